// The data that a stack's restore replaces becomes a set-aside checkpoint, as after a rollback with
// data, so the same commands bring it back or delete it.
import { make } from '../../../../proto/codec.ts'
import { type CheckpointData, v1 } from '../../../../proto/index.ts'
import { directoryOn } from '../../../../services/data/bound-volume.ts'
import { isLostNode } from '../../../../services/node/node.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { setAsideName } from '../../../../services/data/set-aside.ts'
import type { RestoredMember } from '../../../data/operation/volume-record.ts'
import type { Tx } from '../../../state/store/types.ts'
import { stackData } from '../../../data/checkpoints/coverage.ts'
import { changeCheckpoints } from '../../../data/checkpoints/records.ts'
import { runningRevision } from '../history/as-found.ts'

/** Call this before the restore is committed. It does nothing for a restore of single volumes. */
export function recordReplacedData(
  tx: Tx,
  members: readonly RestoredMember[],
  nowMs: number,
): void {
  // Finds the first volume's restore. The IDs of the others are its ID with a suffix.
  const move = members.find(each => !each.move.id.includes('-'))?.move
  const [stack] = move?.restore?.stack ? tx.byName('stack', move.restore.stack) : []
  if (!move || !stack || move.restore?.discard) return
  const { covered } = stackData(tx, nameOf(stack), { isForBackup: true })
  const data = members.flatMap(
    ({ volume, hasSetAside, move: { fromNodeId, toNodeId } }): readonly CheckpointData[] => {
      const name = nameOf(volume)
      const leftAt = directoryOn(volume, fromNodeId)
      // An empty volume has no data. A lost node sets its own data aside when it returns.
      if (fromNodeId === toNodeId && !(leftAt || hasSetAside)) return []
      const known = covered.find(each => each.volume === name)
      const place = { volume: name, nodeId: fromNodeId, copy: setAsideName(name, move.id) }
      return [make(v1.CheckpointData, { name, ...known, ...place, ...(leftAt && { leftAt }) })]
    },
  )
  // Retention would delete a record that has none of its data yet.
  if (data.every(({ nodeId }) => isLostNode(tx.get('node', nodeId)))) return
  const setAside = make(v1.Checkpoint, {
    id: move.id,
    cause: v1.Checkpoint.Cause.SET_ASIDE,
    state: v1.Checkpoint.State.READY,
    revision: runningRevision(tx, stack),
    requestedAtMs: move.startedAtMs,
    takenAtMs: nowMs,
    data,
  })
  changeCheckpoints(tx, stack.id, all => [...all, setAside])
}
