import { v1, type Volume, type VolumeCopy } from '../../../proto/index.ts'
import { isRemote } from '../../../services/data/volume-driver.ts'
import { isReverting } from '../../../services/project/seed.ts'
import { backupsOf } from '../../../services/backup/destinations.ts'
import { hasWrongDataOn } from './restore/state.ts'

/** The properties of a task that determine which copy of a volume it uses. */
export interface VolumeConsumer {
  /** The owner of the volume copy: `<service>.<slot>`, or the name of a standalone container. */
  readonly owner: string
  /**
   * The kind of consumer: `slot` for a replicated service's task, `node` for a global service's
   * task, or `container` for a container created with `docker run`.
   */
  readonly kind: 'slot' | 'node' | 'container'
  /**
   * The number of slots in the service. If there are several, each slot may have its own copy of
   * the volume.
   */
  readonly slots: number
  /** Whether the task's service is the only service that mounts the volume. */
  readonly isAlone: boolean
  /** Whether the service's slots share one copy, if its spec declares that. */
  readonly shared: boolean | undefined
}

/** The location of a volume's data for a task that mounts it. */
export interface VolumeHome {
  /**
   * The nodes that have the data. Empty if there is no data yet, in which case any node can be
   * used.
   */
  readonly nodeIds: readonly string[]
  /** The owner to record for the task's copy (see VolumeCopy), or undefined to record nothing. */
  readonly owner: string | undefined
  /**
   * Whether several nodes have unused data under this volume name, in which case a user must choose
   * which copy to use.
   */
  readonly isUnsettled?: boolean
  /**
   * Nodes that have a copy of this volume that no task uses. These nodes are preferred if the task
   * can run on any node.
   */
  readonly preferred?: readonly string[]
}

/**
 * Locates a volume's data for a task that mounts it. In order of preference, the task uses its own
 * slot's copy, the shared copy, or another service's copy. If only one service mounts the volume,
 * each of its slots has its own copy. A global service has one copy per node. A slot's `shared`
 * setting takes precedence, but never separates a slot from the copy that it has.
 */
export function homeOf(volume: Volume | undefined, mounter: VolumeConsumer): VolumeHome {
  const { owner, kind } = mounter
  if (kind === 'node') return { nodeIds: [], owner: undefined }
  const declared = kind === 'slot' ? mounter.shared : undefined
  const ownsCopy = kind === 'slot' && !(declared ?? !mounter.isAlone)
  const first = ownsCopy ? owner : ''
  if (!volume) return { nodeIds: [], owner: first }
  if (isRemote(volume.spec?.driver ?? '', volume.spec?.options ?? {}))
    return { nodeIds: [], owner: undefined }
  const claimed = volume.copies.filter(copy => !copy.unclaimed)
  const claimedNodes = nodesOf(claimed)
  if (declared && claimedNodes.length === 1) return { nodeIds: claimedNodes, owner: '' }
  const own = kind === 'slot' ? claimed.filter(copy => copy.owner === owner) : []
  if (own.length > 0) return { nodeIds: nodesOf(own), owner }
  const free = nodesOf(volume.copies.filter(copy => copy.unclaimed))
  if (declared === false && claimed.length > 0) {
    // Data that none of the slots has yet must be in use before any slot starts empty.
    const taken = nodesOf(claimed.filter(copy => isOfService(copy.owner, owner)))
    return { nodeIds: claimedNodes.filter(id => !taken.includes(id)), owner, preferred: free }
  }
  const shared = claimed.filter(copy => copy.owner === '')
  if (shared.length > 0) return { nodeIds: nodesOf(shared), owner: '' }
  if (declared && claimed.length > 0) return { nodeIds: claimedNodes, owner: '', isUnsettled: true }
  const isOnlyOurs = mounter.isAlone && claimed.every(copy => isOfService(copy.owner, owner))
  if (claimed.length > 0 && !(kind === 'slot' && isOnlyOurs))
    return { nodeIds: claimedNodes, owner: kind === 'slot' ? owner : undefined }
  const hasCopies = ownsCopy && mounter.slots > 1
  if (claimed.length > 0 || (hasCopies && free.length > 1))
    return { nodeIds: [], owner, preferred: free }
  if (free.length === 0) return { nodeIds: [], owner: first }
  return { nodeIds: free, owner: declared === false ? owner : '', isUnsettled: free.length > 1 }
}

/**
 * Returns the owner of the copy that the task uses on its node. A task that does not require the
 * volume's data may run on another node, where it owns a new copy.
 */
export function ownerOn(
  nodeId: string,
  { nodeIds, owner }: VolumeHome,
  ownName: string,
): string | undefined {
  return nodeIds.length === 0 || nodeIds.includes(nodeId) ? owner : ownName
}

/**
 * Returns the volume's list of copies as it will be once a task is placed on the node. Returns the
 * same list if nothing changes.
 */
export function copiesAfter(
  copies: readonly VolumeCopy[],
  { owner }: Pick<VolumeHome, 'owner'>,
  nodeId: string,
  nowMs: number,
): readonly VolumeCopy[] {
  const before = copies.find(copy => copy.owner === owner && !copy.unclaimed)
  if (owner === undefined || before?.nodeId === nodeId) return copies
  const others = copies.filter(
    copy => copy !== before && !(copy.unclaimed && copy.nodeId === nodeId),
  )
  return [...others, { nodeId, owner, usedAtMs: nowMs, unclaimed: false }]
}

/**
 * Returns the move that blocks tasks from mounting the volume on this node, or undefined if there
 * is none. The destination is blocked until it has all the data, and the source is blocked once the
 * move is in its final phase. During a restore on the volume's own node, the old data also stays in
 * use until the final phase.
 */
export function blockingMove(
  move: Volume['move'] | undefined,
  nodeId: string,
): { readonly toNodeId: string } | undefined {
  if (!move) return undefined
  const { fromNodeId, toNodeId, phase } = move
  const isHeld =
    nodeId === fromNodeId ? phase === v1.VolumeMove.Phase.SETTLING : nodeId === toNodeId
  return isHeld ? { toNodeId } : undefined
}

/** Whether a move, a backup or a failed restore keeps a slot's task from its data on the node. */
export function isSlotDataHeld(volume: Volume | undefined, nodeId: string): boolean {
  const isMoving = blockingMove(volume?.move, nodeId) !== undefined
  return isMoving || isHeldForBackup(volume) || hasWrongDataOn(volume, nodeId)
}

/**
 * Whether the volume is temporarily unavailable to tasks because a backup is reading its final
 * changes.
 */
export function isHeldForBackup(volume: Volume | undefined): boolean {
  return volume !== undefined && backupsOf(volume).some(each => each.stoppedSinceMs !== 0)
}

/**
 * Whether new tasks must wait for a rollback to restore the volume's files or data. A move is not
 * held up, because it needs its replacement tasks, and the rollback waits for the move.
 */
export function isHeldForRollback(volume: Volume | undefined): boolean {
  return Boolean(volume?.restoringStack) || (isReverting(volume?.seed) && !volume?.move)
}

function nodesOf(copies: readonly VolumeCopy[]): readonly string[] {
  return [...new Set(copies.map(({ nodeId }) => nodeId))]
}

/** Whether the copy's owner is a slot of the same service as `slot`. */
export function isOfService(owner: string, slot: string): boolean {
  const service = slot.slice(0, slot.lastIndexOf('.') + 1)
  return owner.startsWith(service) && /^\d+$/.test(owner.slice(service.length))
}
