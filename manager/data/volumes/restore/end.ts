// The transactions that commit or abort an in-place restore.
import { v1, type Volume, type VolumeLeftover } from '../../../../proto/index.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { withMoveEnded, movedCopies } from '../move/end.ts'
import { boundDirectory } from '../../../../services/data/bound-volume.ts'
import { releaseDirectory } from '../directories/release.ts'
import { blocksTasks } from './state.ts'
import { recordSetAside } from './set-aside.ts'
import { marksExcept } from '../marks.ts'
import { dataIdOf, withRestoredData } from '../identity.ts'
import { rehomeKeptSlot } from '../anonymous.ts'

const { Kind } = v1.VolumeLeftover
/** Maximum number of leftover data records to keep for removed nodes that might rejoin. */
const REMOVED_HOMES_MAX = 8

/**
 * Commits a restore, making the swapped-in data the volume's current data.
 * @param how.id the ID for the new volume that holds the previous data
 */
export function commitRestore(
  tx: Tx,
  volume: Volume,
  how: { readonly hasSetAside: boolean; readonly id: string; readonly nowMs: number },
): void {
  const { move } = volume
  if (!move) return
  const { fromNodeId, toNodeId, restore } = move
  const { hasSetAside, id, nowMs } = how
  const isElsewhere = fromNodeId !== toNodeId
  const left: Pick<VolumeLeftover, 'nodeId' | 'kind' | 'kept' | 'discard'>[] = [
    { nodeId: toNodeId, kind: Kind.WORKSPACE },
  ]
  const path = boundDirectory(volume)
  const isBound = path !== undefined
  if (isElsewhere && !isBound) left.push({ nodeId: fromNodeId, kind: Kind.SUPERSEDED })
  // A lost node's data is kept, because it is newer than the backup and no user chose to discard
  // it.
  const isReplaced = isElsewhere ? restore?.homeLost === false : hasSetAside || isBound
  const fate = restore?.discard && !isBound ? { discard: true } : { kept: true }
  if (isReplaced) left.push({ nodeId: fromNodeId, kind: Kind.REPLACED, ...fate })
  const { lastMove, leftovers } = withMoveEnded(volume, '', nowMs, left)
  tx.update('volume', {
    ...withRestoredData(volume, nowMs),
    marks: marksExcept(volume, fromNodeId, toNodeId),
    move: null,
    lastMove,
    leftovers: boundedLeftovers(tx, leftovers),
    copies: isElsewhere ? movedCopies(volume, move, nowMs) : volume.copies,
  })
  releaseDirectory(tx, volume.id, nowMs)
  if (isElsewhere) rehomeKeptSlot(tx, volume)
  const details = { id, atMs: nowMs, reason: 'replaced by a restore', dataId: dataIdOf(volume) }
  if (hasSetAside) recordSetAside(tx, volume, { nodeId: toNodeId, moveId: move.id }, details)
  else if (path && !restore?.discard)
    recordSetAside(tx, volume, { nodeId: fromNodeId, moveId: move.id }, { ...details, path })
}

/** Drops the oldest records of removed nodes. */
export function boundedLeftovers(tx: ReadTx, leftovers: Volume['leftovers']): Volume['leftovers'] {
  const forgotten = leftovers
    .filter(each => blocksTasks(each) && !tx.get('node', each.nodeId))
    .slice(0, -REMOVED_HOMES_MAX)
  return leftovers.filter(each => !forgotten.includes(each))
}

/** Aborts a restore. Tasks keep running, or restart, with the old data. */
export function abandonRestore(tx: Tx, volume: Volume, error: string, nowMs: number): void {
  const { move } = volume
  if (!move) return
  const kind = move.phase === v1.VolumeMove.Phase.SETTLING ? Kind.ROLLBACK : Kind.WORKSPACE
  tx.update('volume', withMoveEnded(volume, error, nowMs, [{ nodeId: move.toNodeId, kind }]))
}
