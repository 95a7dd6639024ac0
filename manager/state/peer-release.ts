// The only module that checks a peer's release. It rejects the releases that cannot share a cluster
// with this one, and holds back new features while a node runs the previous release. That release
// has the same log format as this one, so only a node's version tells them apart. Its managers drop
// the fields that they do not know, and its agents ignore them.
// @see docs/design/store.md#managers-of-different-releases
import type { Cluster, IssueCertificateRequest, Node, NodeDescription } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { nodeName } from '../../services/kinds/object-names.ts'
import { isOutdated } from '../../services/node/outdated.ts'

export { isOutdated }

/** The oldest release that can share a cluster with this one. */
export const OLDEST_PEER = '0.6.0'

const UNSUPPORTED_VERSION = /^0\.[0-5]\./

/**
 * Accepts a description without a version, which an agent sends until it has read its host.
 * @param peer the subject of the error message
 * @throws StatusError FailedPrecondition
 */
export function requireSupportedPeer(peer: string, description: NodeDescription | null): void {
  const version = description?.skeinVersion ?? ''
  if (UNSUPPORTED_VERSION.test(version)) throw unsupportedError(peer, `Skein ${version}`)
}

/**
 * A join request has no version, and is the same in 0.5 and 0.6. Older releases are recognized by
 * the flag that they lack. A host with 0.5 is rejected when it opens its session.
 * @throws StatusError FailedPrecondition
 */
export function requireSupportedJoin({ keepsRestores }: IssueCertificateRequest): void {
  if (!keepsRestores) throw unsupportedError('this host', 'an older release of Skein')
}

/**
 * Rejects a prospective manager that cannot read the Raft log.
 * @param logFormat the newest format version that the candidate can read
 * @throws StatusError FailedPrecondition
 */
export function requireLogReader(
  cluster: Cluster,
  logFormat: number,
  candidate: { readonly name: string; readonly remedy: string },
): void {
  if (logFormat >= cluster.logFormat) return
  throw new StatusError(
    'FailedPrecondition',
    `${candidate.name} runs an older release of Skein that cannot read the Raft log; install the release that the managers run (version ${cluster.logRelease || 'unknown'}) on it, then ${candidate.remedy}`,
  )
}

/**
 * @param feature what needs this release, as the subject of a sentence
 * @throws StatusError FailedPrecondition if one of the nodes has not been upgraded yet
 */
export function requireUpgraded(nodes: readonly Node[], feature: string): void {
  const outdated = nodes.filter(isOutdated)
  if (outdated.length === 0) return
  throw new StatusError(
    'FailedPrecondition',
    `${feature} is not available while ${outdatedNodesText(outdated)}; run: skein upgrade`,
  )
}

function unsupportedError(peer: string, release: string): StatusError {
  return new StatusError(
    'FailedPrecondition',
    `${peer} runs ${release}, but this cluster requires ${OLDEST_PEER} or later; install the release that the managers run on it`,
  )
}

export function outdatedNodesText(nodes: readonly Node[]): string {
  return `these nodes run an earlier release: ${nodes.map(nodeName).join(', ')}`
}
