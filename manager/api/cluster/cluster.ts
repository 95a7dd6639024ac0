import type { Cluster, ClusterSpec, RootCa, UpdateClusterRequest } from '../../../proto/index.ts'
import { formatUnlockKey, newUnlockKey } from '../../../proto/unlock-key.ts'
import { failedPrecondition, StatusError } from '../../../runtime/errors.ts'
import { redact } from '../../../services/kinds/redact.ts'
import { MIN_VALIDITY_MS } from '../../nodes/ca/issue.ts'
import { type NextRoot, nextRoot } from '../../nodes/ca/next-root.ts'
import { joinTokens, newTokenSecret } from '../../nodes/ca/token.ts'
import { equal } from '../../../runtime/equal.ts'
import type { ControlDeps } from '../deps.ts'
import { checkSigners, externalCasOf } from './external-cas.ts'
import { admitProxySettings } from './proxy-settings.ts'
import { checkSequence } from '../sequence.ts'
import { admitSubnetPolicy } from '../../access/subnets.ts'

const MIN_HEARTBEAT_MS = 100

/** Returns the cluster object with its keys and token secrets redacted. */
export async function getCluster(deps: ControlDeps): Promise<{ cluster: Cluster }> {
  const cluster = deps.store.view(tx => tx.cluster())
  return { cluster: redact('cluster', cluster) }
}

/**
 * Updates the cluster settings, the join token secrets, or both. A replaced secret becomes invalid
 * immediately.
 */
export async function updateCluster(
  deps: ControlDeps,
  request: UpdateClusterRequest,
): Promise<{ cluster: Cluster }> {
  const workerSecret = newTokenSecret(deps.random)
  const managerSecret = newTokenSecret(deps.random)
  const unlockKey = newUnlockKey(deps.random)
  const { rotateWorkerToken, rotateManagerToken, rotateUnlockKey } = request
  const current = deps.store.view(tx => tx.cluster())
  const requested = request.spec && {
    ...request.spec,
    externalCas: externalCasOf(request.spec, current, request, deps.clock.now()),
  }
  const next = await rotationFor(deps, current, request, requested ?? current.spec)
  await deps.store.update(tx => {
    const cluster = tx.cluster()
    checkSequence('cluster', cluster, request.specVersion)
    const spec = requested && {
      ...requested,
      proxy: admitProxySettings(tx, requested.proxy),
      subnetPolicy: admitSubnetPolicy(tx, requested.subnetPolicy),
    }
    if (spec) checkClusterSpec(spec, cluster.spec)
    const rootCa = cluster.rootCa && withNextRoot(cluster.rootCa, next)
    if (rootCa) checkSigners(rootCa, (spec ?? cluster.spec)?.externalCas ?? [])
    if (!rootCa && (rotateWorkerToken || rotateManagerToken)) {
      throw failedPrecondition('cannot rotate join tokens because the cluster has no CA')
    }
    const rotated = Number(rotateWorkerToken) + Number(rotateManagerToken)
    tx.update(
      'cluster',
      {
        ...cluster,
        spec: spec ?? cluster.spec,
        unlockKey: unlockKeyOf(cluster, spec ?? cluster.spec, rotateUnlockKey, unlockKey),
        tokenGeneration: cluster.tokenGeneration + rotated,
        rootCa: rootCa && {
          ...rootCa,
          workerSecret: rotateWorkerToken ? workerSecret : rootCa.workerSecret,
          managerSecret: rotateManagerToken ? managerSecret : rootCa.managerSecret,
        },
      },
      { spec: spec !== null },
    )
  })
  return getCluster(deps)
}

/** Enabling autolock creates an unlock key, and disabling it deletes the key. */
function unlockKeyOf(
  cluster: Cluster,
  spec: ClusterSpec | null,
  rotate: boolean,
  next: Uint8Array,
): Uint8Array {
  const isOn = spec?.autolock ?? false
  if (rotate && !isOn) {
    throw failedPrecondition(
      'cannot rotate because autolock is not turned on; turn it on with: skein swarm update --autolock',
    )
  }
  if (!isOn) return new Uint8Array()
  return rotate || cluster.unlockKey.length === 0 ? next : cluster.unlockKey
}

/**
 * Returns the key that unlocks managers after a restart, or an empty string if autolock is
 * disabled.
 */
export async function getUnlockKey(deps: ControlDeps): Promise<{ key: string }> {
  return { key: formatUnlockKey(deps.store.view(tx => tx.cluster().unlockKey)) }
}

function rotationFor(
  deps: ControlDeps,
  { id: clusterId, rootCa }: Cluster,
  request: UpdateClusterRequest,
  spec: ClusterSpec | null,
): Promise<NextRoot | undefined> {
  const { rotateRoot, rootCertificatePem: certificatePem, rootKeyPem: keyPem } = request
  if (!rotateRoot) {
    if (certificatePem === '' && keyPem === '') return Promise.resolve(undefined)
    throw new StatusError(
      'InvalidArgument',
      'a root certificate and key can only be specified when rotating the root CA',
    )
  }
  if (!rootCa) throw failedPrecondition('the cluster has no CA to rotate')
  checkNotRotating(rootCa, rootCa.certificatePem)
  const supplied = { certificatePem, keyPem }
  return nextRoot(deps, { clusterId, rootCa }, supplied, spec?.externalCas ?? [])
}

function withNextRoot(rootCa: RootCa, next: NextRoot | undefined): RootCa {
  if (!next) return rootCa
  const { currentPem, root, crossPem } = next
  checkNotRotating(rootCa, currentPem)
  return {
    ...rootCa,
    nextCertificatePem: root.certificatePem,
    nextKeyPem: root.keyPem,
    crossCertificatePem: crossPem,
    issueNext: false,
  }
}

function checkNotRotating(rootCa: RootCa, currentPem: string): void {
  if (rootCa.nextCertificatePem !== '' || rootCa.certificatePem !== currentPem) {
    throw failedPrecondition(
      'a root CA rotation is already in progress; to see which nodes still need rotation, run: skein node ls --format "{{.Hostname}} {{.TLSStatus}}"; remove nodes that are permanently down with: skein node rm NODE',
    )
  }
}

/** Returns the worker and manager join tokens and the managers' addresses. */
export async function getJoinTokens(
  deps: ControlDeps,
): Promise<{ worker: string; manager: string; managerAddresses: string[] }> {
  return deps.store.view(tx => {
    const { rootCa } = tx.cluster()
    if (!rootCa) throw failedPrecondition('the cluster has no join tokens because it has no CA')
    const managerAddresses = tx.list('node').flatMap(node => node.manager?.address || [])
    return { ...joinTokens(rootCa), managerAddresses }
  })
}

/** @throws StatusError InvalidArgument with the invalid field and its limit */
function checkClusterSpec(spec: ClusterSpec, before: ClusterSpec | null): void {
  if (spec.heartbeatMs !== 0 && spec.heartbeatMs < MIN_HEARTBEAT_MS) {
    throw invalid(
      `heartbeat period must be at least ${MIN_HEARTBEAT_MS} ms (got ${spec.heartbeatMs} ms)`,
    )
  }
  const { certificateValidityMs, nodeDownGraceMs } = spec
  if (certificateValidityMs !== 0 && certificateValidityMs < MIN_VALIDITY_MS) {
    throw invalid('minimum certificate expiry time is 1 h')
  }
  if (nodeDownGraceMs < 0) throw invalid('node down grace period cannot be negative')
  if (!before) return
  if (
    !equal(spec.defaultAddressPools, before.defaultAddressPools) ||
    spec.defaultSubnetSize !== before.defaultSubnetSize
  ) {
    throw invalid(
      'address pools and subnet size cannot be changed after the cluster is initialized',
    )
  }
}

function invalid(what: string): StatusError {
  return new StatusError('InvalidArgument', `cluster: ${what}`)
}
