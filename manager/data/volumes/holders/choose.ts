// Chooses the nodes (holders) that store the backups of a group of volumes.
import { hash } from 'node:crypto'

export interface HolderCandidate {
  readonly nodeId: string
  /**
   * Whether the node is ready. A node that is not ready can only keep the copies it already has.
   */
  readonly isReady: boolean
  /**
   * The time at which the node last failed to store a backup for the volume group, or 0 if it has
   * never failed or has succeeded since.
   */
  readonly failedAtMs: number
  /** Whether the node has other data of the same stack's set, whose restore needs all backups. */
  readonly hasSetData?: boolean
  /** The number of volumes in the group for which this node stores a backup. */
  readonly held: number
  /** Capture time of the node's newest copy. */
  readonly capturedAtMs: number
  /**
   * Whether the group's tasks could run on the node, in which case a failover would not need to
   * transfer the data.
   */
  readonly canRun: boolean
  /** The number of other volumes for which this node stores a backup. */
  readonly load: number
}

/**
 * Ranks the candidate nodes. A volume with N backup copies uses the first N nodes. Copies stay
 * where they are unless their node has failed.
 * @param groupId breaks ties so that groups are spread across otherwise equal nodes
 */
export function rankHolders(
  candidates: readonly HolderCandidate[],
  groupId: string,
): readonly string[] {
  const tieBreaker = (nodeId: string): number =>
    hash('sha256', `${groupId}/${nodeId}`, 'buffer').readUInt32BE()
  return candidates
    .filter(({ isReady, held }) => isReady || held > 0)
    .map(candidate => ({ ...candidate, lot: tieBreaker(candidate.nodeId) }))
    .toSorted(
      (a, b) =>
        a.failedAtMs - b.failedAtMs ||
        Number(a.hasSetData ?? false) - Number(b.hasSetData ?? false) ||
        b.held - a.held ||
        b.capturedAtMs - a.capturedAtMs ||
        Number(b.canRun) - Number(a.canRun) ||
        a.load - b.load ||
        a.lot - b.lot,
    )
    .map(({ nodeId }) => nodeId)
}
