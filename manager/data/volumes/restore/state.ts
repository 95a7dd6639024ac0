// Functions that query the state of a volume's in-place restore and of the data that the restore
// replaces.
import {
  type Node,
  v1,
  type Volume,
  type VolumeLeftover,
  type VolumeMove,
} from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { nameOf } from '../../../state/store/kinds.ts'
import { waitingRequests } from '../backup/requests.ts'
import { isEngineDown, isLostNode } from '../../../../services/node/node.ts'

const { Kind } = v1.VolumeLeftover

export function isRestoreInPlace(move: VolumeMove | null | undefined): boolean {
  return Boolean(move?.restore) && move?.fromNodeId !== ''
}

/** Whether the node's volumes are out of reach, because it is lost or its engine does not respond. */
export function isOutOfService(node: Node | undefined): boolean {
  return isLostNode(node) || isEngineDown(node)
}

/**
 * Returns the nodes that have the volume's data. Unclaimed copies (those that were found on an
 * engine and that no task uses) are considered only if there is no claimed copy.
 */
export function homeNodeIds({ copies }: Volume): readonly string[] {
  const claimed = copies.filter(copy => !copy.unclaimed)
  return [...new Set((claimed.length > 0 ? claimed : copies).map(({ nodeId }) => nodeId))]
}

/** The remedy for an operation that fails because several nodes have the volume's data. */
export function settleAdvice(volume: Volume): string {
  const isPerReplica = volume.copies.filter(({ owner }) => owner !== '').length > 1
  const condition = isPerReplica
    ? 'only if one copy has all the data that you need'
    : 'to choose the copy to use'
  return `${condition}, run: skein volume settle ${nameOf('volume', volume)} --node NODE`
}

/** @throws StatusError FailedPrecondition unless exactly one node has the volume's data */
export function homeNodeId(volume: Volume): string {
  const [first, second] = homeNodeIds(volume)
  if (first !== undefined && second === undefined) return first
  const problem = first === undefined ? 'has no data to replace' : 'has data on several nodes'
  const other = first === undefined ? '' : ` or, ${settleAdvice(volume)}`
  throw new StatusError(
    'FailedPrecondition',
    `volume ${nameOf('volume', volume)} ${problem}; restore it under another name with --as${other}`,
  )
}

/**
 * Whether the leftover data is still stored under the volume's name on its node, so that the node
 * has the wrong data for the volume.
 */
export function blocksTasks({ kind }: VolumeLeftover): boolean {
  return kind === Kind.SUPERSEDED || kind === Kind.ROLLBACK
}

/**
 * Whether the node has to clean up before it can receive the volume's data. Replaced data has
 * another name, and its record waits for healthy tasks, which may in turn wait for that data.
 */
export function needsCleanupOn({ leftovers }: Volume, nodeId: string): boolean {
  return leftovers.some(each => each.nodeId === nodeId && each.kind !== Kind.REPLACED)
}

/** Whether the node's local data for this volume is invalid and must not be used. */
export function hasWrongDataOn(volume: Volume | undefined, nodeId: string): boolean {
  return volume?.leftovers.some(each => each.nodeId === nodeId && blocksTasks(each)) ?? false
}

/**
 * Whether the volume's node still has to clean up after a move or restore, in which case no backup
 * can start.
 */
export function hasPendingCleanup(volume: Volume): boolean {
  const homes = homeNodeIds(volume)
  return volume.leftovers.some(
    ({ nodeId, kind }) =>
      homes.includes(nodeId) && (kind === Kind.ROLLBACK || kind === Kind.WORKSPACE),
  )
}

/**
 * Scheduled backups are suspended until tasks are healthy with the restored data, because the
 * retention policy would delete snapshots that a user may want to restore next.
 */
export function isScheduleSuspended({ backup, move, leftovers }: Volume): boolean {
  if (backup?.runId !== '' || waitingRequests(backup).length > 0) return false
  return isRestoreInPlace(move) || leftovers.some(({ kind }) => kind === Kind.REPLACED)
}
