// Creates a cluster, either by initializing a new one or by restoring one from a backup.
import { networkInterfaces } from 'node:os'
import { removeReturnKey } from '../../agent/identity/return-key.ts'
import { defaultIngressNetwork } from '../../manager/allocator/ingress.ts'
import type { InitRequest, InitResponse } from '../../proto/index.ts'
import { formatUnlockKey, newUnlockKey } from '../../proto/unlock-key.ts'
import { StatusError } from '../../runtime/errors.ts'
import { newId } from '../../runtime/random.ts'
import { etcdPlacement } from '../member/etcd.ts'
import { memberState } from '../member/member-state.ts'
import type { NodeDeps } from '../member/options.ts'
import { secondListener, chooseAddresses } from '../host/choose-addresses.ts'
import { type ForeignAddress, foreignAddress, unverifiedNat } from '../host/nat.ts'
import { choosePools } from '../host/pools.ts'
import type { StoredAddresses } from '../host/stored-addresses.ts'
import type { CurrentMembership } from './current.ts'
import { Preflight } from './preflight.ts'
import { findPreviousNode } from './previous-node.ts'
import type { ClusterRestore } from './restoring.ts'
import { VERSION } from '../version.ts'

const INIT_TIMEOUT_MS = 20_000

/**
 * Initializes a new cluster.
 * @throws StatusError FailedPrecondition if the node is already part of a cluster, or a check fails
 */
export async function initCluster(
  current: CurrentMembership,
  request: InitRequest,
): Promise<InitResponse> {
  requireSupportedOptions(request)
  current.requireNoCluster()
  const { clock, random } = current.deps
  const { place, foreign } = nodeAddresses(current.deps, request)
  const preflight = new Preflight(current.deps, request.skipChecks)
  preflight.judge(unverifiedNat(foreign))
  await preflight.checkHost()
  const { pools, findings } = choosePools(
    request.defaultAddressPools,
    await preflight.routes(),
    await current.deps.checks.swarmSubnets(),
  )
  preflight.judge(findings)
  const [address] = place.managers
  const [clusterId, nodeId] = [newId(random), newId(random)]
  await current.clearState()
  // Imported on demand, because only the node that initializes a cluster creates a CA.
  const { createAuthority, initialObjects } = await import('./initial-state.ts')
  const { httpsSigners } = await import('../member/signers.ts')
  const authority = await createAuthority(
    { clock, random, signers: httpsSigners() },
    { clusterId, nodeId, request },
  )
  const { rootCa, externalCas, identity, workerToken } = authority
  const unlockKey = request.autolock ? newUnlockKey(random) : new Uint8Array()
  const settings = { ...request, defaultAddressPools: pools }
  const facts = { clusterId, nodeId, address, rootCa, externalCas, unlockKey, request: settings }
  await current.enterCluster(identity, place, membership =>
    membership.enter(async ({ manager }) => {
      const { id: raftId } = manager.member.status()
      const { expiresAtMs: certificateExpiresAtMs } = identity
      const own = { raftId, certificateExpiresAtMs, nowMs: clock.now(), release: VERSION }
      const { cluster, node } = initialObjects({ ...facts, ...own })
      const ingress = defaultIngressNetwork(newId(random))
      await manager.initializeCluster(tx => {
        tx.create('cluster', cluster)
        tx.create('node', node)
        tx.create('network', ingress)
      }, INIT_TIMEOUT_MS)
    }),
  )
  const { warnings } = preflight
  return {
    nodeId,
    clusterId,
    workerToken,
    address,
    unlockKey: formatUnlockKey(unlockKey),
    warnings,
  }
}

/**
 * Restores a cluster from a backup, with this host as the only manager at its current addresses.
 * Nothing is changed if validation fails.
 * @throws StatusError FailedPrecondition if the node is already part of a cluster; see also
 * readRestoration()
 */
export async function restore(
  current: CurrentMembership,
  backup: Uint8Array,
  requested: AddressRequest & { readonly node?: string; readonly drill?: boolean | undefined },
): Promise<{ restoration: ClusterRestore; address: string }> {
  current.requireNoCluster()
  const { config, fs, random } = current.deps
  const { place, foreign } = nodeAddresses(current.deps, requested)
  const fault = unverifiedNat(foreign).find(({ verdict }) => verdict === 'fault')
  if (fault) throw new StatusError('InvalidArgument', `${fault.text}; ${fault.next}`)
  const [address] = place.managers
  const { readRestoration, seedRestored } = await import('./restoring.ts')
  const { drill = false } = requested
  const restoration = await readRestoration(
    backup,
    current.deps,
    contents => findPreviousNode(current.deps, contents, requested.node ?? ''),
    { drill },
  )
  const etcd = await etcdPlacement(config, fs)
  if (drill && etcd)
    throw new StatusError(
      'FailedPrecondition',
      'a drill must not write to etcd; restart the daemon without its etcd options, so that the state is stored on this host',
    )
  await current.clearState()
  await current.enterCluster(restoration.identity, place, async membership => {
    const { dataDir } = config
    const member = await memberState(fs, dataDir, random)
    await seedRestored(restoration, { member, address, dataDir, etcd }, current.deps)
    await membership.enter()
    await membership.managing?.manager.untilLeading(INIT_TIMEOUT_MS)
  })
  if (restoration.former.node) await removeReturnKey(fs, config.dataDir)
  return { restoration, address }
}

type AddressRequest = Pick<InitRequest, 'advertiseAddress' | 'dataPathAddress'> &
  Partial<Pick<InitRequest, 'listenAddress' | 'localAddress'>>

/**
 * Chooses this node's addresses. The initial manager list contains only the node itself.
 * @throws StatusError InvalidArgument if an address cannot work
 */
export function nodeAddresses(
  { config }: NodeDeps,
  requested: AddressRequest,
): {
  readonly place: StoredAddresses & { readonly managers: readonly [string] }
  readonly foreign: ForeignAddress | undefined
} {
  const { listen: configured } = config
  const { advertiseAddress: advertise, dataPathAddress: dataPath, listenAddress = '' } = requested
  const interfaces = networkInterfaces()
  const { manager, ...chosen } = chooseAddresses(
    { advertise, dataPath, listen: listenAddress },
    configured,
    interfaces,
  )
  const local = { address: requested.localAddress ?? '', listen: listenAddress }
  const foreign = foreignAddress(chosen, local, interfaces)
  const listen = secondListener(listenAddress, configured)
  const place = {
    ...chosen,
    managers: [manager] as const,
    ...(foreign?.localAddress !== undefined && { localAddress: foreign.localAddress }),
    ...(listen !== undefined && { listen }),
  }
  return { place, foreign }
}

function requireSupportedOptions({ forceNewCluster }: InitRequest): void {
  if (!forceNewCluster) return
  throw new StatusError(
    'FailedPrecondition',
    'swarm init: --force-new-cluster is not supported; to recover from a loss of quorum, run on a surviving manager: skein cluster recover; to restore from a backup, run: skein cluster restore FILE',
  )
}
