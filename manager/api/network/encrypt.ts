// @see docs/design/network.md#encrypting-a-network-in-place
import {
  EncryptionStep,
  type EncryptNetworksRequest,
  type EncryptNetworksResponse,
  type Network,
  type NetworkSpec,
} from '../../../proto/index.ts'
import { failedPrecondition, objectError } from '../../../runtime/errors.ts'
import { displayName } from '../../../services/kinds/object-names.ts'
import { IPV6_MTU_MIN, requiredLinkMtu } from '../../../services/net/mtu.ts'
import { isAllocated, isOverlay } from '../../allocator/allocated.ts'
import { mtuForLinks } from '../../allocator/networks.ts'
import { requireUpgraded } from '../../state/peer-release.ts'
import type { ReadTx } from '../../state/store/types.ts'
import type { ControlDeps } from '../deps.ts'
import { requireTunnels } from './tunnel-check.ts'

/** The containers keep their bridge and MAC addresses, so VXLAN continues inside the tunnel. */
const ENCAPSULATION = { encrypted: true, routed: false }

export async function encryptNetworks(
  deps: ControlDeps,
  { dryRun }: EncryptNetworksRequest,
): Promise<EncryptNetworksResponse> {
  const { clock, store } = deps
  const { plan, nodes, isDefault } = store.view(tx => ({
    plan: planEncryption(tx, clock.now()),
    nodes: tx.list('node'),
    isDefault: tx.cluster().spec?.encryptNetworks === true,
  }))
  // A repeated call only waits, which must also work while a node is down.
  if (plan.started.length === 0 && isDefault) return plan
  const mtu = Math.max(0, ...plan.started.map(network => network.mtu))
  await requireTunnels(deps, nodes, requiredLinkMtu(mtu, ENCAPSULATION))
  if (dryRun) return plan
  return store.update(tx => {
    if (tx.list('node').some(({ id }) => !nodes.some(checked => checked.id === id)))
      throw failedPrecondition('a node joined during the check; run the command again')
    const current = planEncryption(tx, clock.now())
    for (const network of current.started) tx.update('network', network)
    const cluster = tx.cluster()
    if (cluster.spec && !cluster.spec.encryptNetworks)
      tx.update(
        'cluster',
        { ...cluster, spec: { ...cluster.spec, encryptNetworks: true } },
        { spec: true },
      )
    return current
  })
}

/** @throws StatusError FailedPrecondition if a network cannot be encrypted */
function planEncryption(tx: ReadTx, nowMs: number): EncryptNetworksResponse {
  requireUpgraded(tx.list('node'), 'encrypting the existing networks')
  const plain = tx.list('network').filter(it => isOverlay(it) && !it.encrypted && !it.encryption)
  const encryption = {
    step: EncryptionStep.ENCRYPTION_RECEIVING,
    sinceMs: nowMs,
    awaitedNodeIds: [],
  }
  // The others take the cluster's default when they are allocated.
  const started = plain
    .filter(network => isAllocated(network) && !isDeclined(network))
    .map(network => {
      const spec = network.spec && withoutOptOut(network.spec)
      return { ...network, spec, mtu: encryptedMtu(tx, network), encryption }
    })
  return { started, declined: plain.filter(isDeclined) }
}

/**
 * Renumbering gives an unencrypted ingress network the same option as a user's opt-out, so on that
 * network the option is not evidence of a choice.
 */
function isDeclined(network: Network): boolean {
  const { spec } = network
  return spec?.driverOptions['encrypted'] === 'false' && !(spec.ingress && isAllocated(network))
}

function withoutOptOut(spec: NetworkSpec): NetworkSpec {
  const { encrypted: _, ...driverOptions } = spec.driverOptions
  return { ...spec, driverOptions }
}

function encryptedMtu(tx: ReadTx, network: Network): number {
  const limit = mtuForLinks(tx, ENCAPSULATION)
  const fail = (problem: string, remedy: string): never => {
    const optOut = 'give it the driver option encrypted=false'
    const text = `${problem}, but the nodes' links allow only ${limit} with encryption; ${remedy}, or ${optOut}`
    throw objectError('FailedPrecondition', `network ${displayName(network)}`, text)
  }
  if (limit === 0) throw failedPrecondition('no node has reported its MTU yet; try again shortly')
  const declared = network.spec?.mtu ?? 0
  if (declared > limit)
    fail(`it declares an MTU of ${declared}`, `deploy or create it with an MTU of at most ${limit}`)
  if (network.ipv6Subnet !== '' && limit < IPV6_MTU_MIN)
    fail(`IPv6 requires an MTU of at least ${IPV6_MTU_MIN}`, 'deploy or create it without IPv6')
  return Math.min(network.mtu || limit, limit)
}
