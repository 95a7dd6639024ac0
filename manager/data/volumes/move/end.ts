import { make } from '../../../../proto/codec.ts'
import { v1, type Volume, type VolumeLeftover, type VolumeMove } from '../../../../proto/index.ts'
import { boundDirectory } from '../../../../services/data/bound-volume.ts'
import { isRestoreInPlace } from '../restore/state.ts'
import { marksExcept } from '../marks.ts'
import { withRestoredData } from '../identity.ts'

const { Kind } = v1.VolumeLeftover

/**
 * Commits a move once the destination has all the data. The copy is assigned to the new node, and
 * the old copy is set aside until tasks work with the new one.
 */
export function withMoveCommitted(volume: Volume, nowMs: number): Volume {
  const { move } = volume
  if (!move) return volume
  const { fromNodeId, toNodeId, keepSource, restore } = move
  if (restore)
    return withMoveEnded(withRestoredData(volume, nowMs), '', nowMs, [
      { nodeId: toNodeId, kind: Kind.WORKSPACE },
    ])
  const oldCopy = { volumeId: volume.id, moveId: move.id, nodeId: toNodeId, sinceMs: nowMs }
  const source = { nodeId: fromNodeId, kind: Kind.KEPT_SOURCE, ...(!keepSource && { oldCopy }) }
  return {
    ...withMoveEnded(volume, '', nowMs, [
      { nodeId: toNodeId, kind: Kind.WORKSPACE },
      // The user's directory is never removed.
      ...(boundDirectory(volume) ? [] : [source]),
    ]),
    copies: movedCopies(volume, move, nowMs),
    marks: marksExcept(volume, fromNodeId, toNodeId),
  }
}

/**
 * Returns the volume's list of copies as it will be once the data has moved from the source node to
 * the destination.
 */
export function movedCopies(
  { copies }: Volume,
  { fromNodeId, toNodeId }: VolumeMove,
  nowMs: number,
): Volume['copies'] {
  return copies
    .filter(copy => copy.nodeId !== toNodeId)
    .map(copy =>
      copy.nodeId === fromNodeId ? { ...copy, nodeId: toNodeId, usedAtMs: nowMs } : copy,
    )
}

/**
 * Aborts a volume move, leaving the data on the source node. If the move is a failed restore, it
 * stays recorded on the volume together with its error.
 */
export function withMoveAborted(volume: Volume, error: string, nowMs: number): Volume {
  const { move } = volume
  if (!move) return volume
  if (move.restore) return { ...volume, move: { ...move, error } }
  return withMoveEnded(volume, error, nowMs, [{ nodeId: move.toNodeId, kind: Kind.PARTIAL }])
}

/**
 * Returns the volume with its move cleared. The move's result and any data that it left behind are
 * recorded.
 */
export function withMoveEnded(
  volume: Volume,
  error: string,
  nowMs: number,
  left: readonly Pick<VolumeLeftover, 'nodeId' | 'kind' | 'kept' | 'oldCopy'>[],
): Volume {
  const { move } = volume
  if (!move) return volume
  const { id, fromNodeId, toNodeId, totalBytes, settlingAtMs } = move
  const settlingMs = settlingAtMs === 0 ? 0 : nowMs - settlingAtMs
  const { snapshot = '', reason = '' } = move.restore ?? {}
  const result = { id, fromNodeId, toNodeId, endedAtMs: nowMs, error, totalBytes, settlingMs }
  const lastMove = make(v1.VolumeMoved, {
    ...result,
    ...(isRestoreInPlace(move) && { restored: true, snapshot, reason }),
  })
  const leftovers = left.map(leftover =>
    make(v1.VolumeLeftover, { ...leftover, moveId: id, sinceMs: nowMs }),
  )
  return { ...volume, move: null, lastMove, leftovers: [...volume.leftovers, ...leftovers] }
}
