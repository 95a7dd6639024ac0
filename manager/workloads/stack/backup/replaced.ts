// The data that a stack's restore replaces becomes a set-aside checkpoint, as after a rollback with
// data, so the same commands bring it back or delete it.
import { make } from '../../../../proto/codec.ts'
import { type CheckpointData, v1 } from '../../../../proto/index.ts'
import { directoryOn } from '../../../../services/model/bound-volume.ts'
import { isLostNode } from '../../../../services/model/node.ts'
import { nameOf } from '../../../../services/model/object-names.ts'
import { setAsideName } from '../../../../services/model/set-aside.ts'
import type { RestoreMember } from '../../../data/volumes/restore/step.ts'
import type { Tx } from '../../../state/store/types.ts'
import { stackData } from '../../checkpoints/coverage.ts'
import { changeCheckpoints } from '../../checkpoints/records.ts'
import { runningRevision } from '../history/as-found.ts'

/** Call this before the restore is committed. It does nothing for a restore of single volumes. */
export function recordReplacedData(tx: Tx, members: readonly RestoreMember[], nowMs: number): void {
  // Finds the first volume's restore. The IDs of the others are its ID with a suffix.
  const move = members.find(each => !each.move.id.includes('-'))?.move
  const [stack] = move?.restore?.stack ? tx.byName('stack', move.restore.stack) : []
  if (!move || !stack || move.restore?.discard) return
  const { covered } = stackData(tx, nameOf(stack), { isForBackup: true })
  const data = members.flatMap(
    ({ volume, job, move: { fromNodeId, toNodeId } }): readonly CheckpointData[] => {
      const name = nameOf(volume)
      const leftAt = directoryOn(volume, fromNodeId)
      // An empty volume has no data. A lost node sets its own data aside when it returns.
      if (fromNodeId === toNodeId && !(leftAt || job.hasSetAside)) return []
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
