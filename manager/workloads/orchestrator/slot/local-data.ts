// The data that a slot keeps on its node.
import { type Task, TaskState } from '../../../../proto/index.ts'
import { claimedPaths, mayWriteTo, mountedVolumes } from '../../../../services/data/selections.ts'
import { isSystemPath } from '../../../../services/data/host-path.ts'
import { dataSlotName, observedState } from '../../../../services/task/task.ts'
import { ownCopy } from '../../../data/paths/home.ts'
import { userOf } from '../../../data/paths/users.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import type { PlanDraft } from '../draft.ts'

/** Returns the local volumes and host paths that the task writes to. */
export function localDataOf(task: Task): readonly string[] {
  const volumes = mountedVolumes(task).map(({ name }) => name)
  const paths = claimedPaths(task).map(({ path }) => path)
  return [...volumes.filter(name => mayWriteTo(task, name)), ...paths.filter(p => !isSystemPath(p))]
}

/** The transaction that assigns a task also makes its node the home of the slot's data. */
export function hasTakenData({ situation }: PlanDraft, task: Task, next: Task): boolean {
  if (observedState(next) < TaskState.ASSIGNED || ['', task.nodeId].includes(next.nodeId))
    return false
  const own = localDataOf(task)
  return localDataOf(next).some(each => own.includes(each)) && situation.dataHomeIds.has(next.id)
}

/** Whether the store records the task's node as the home of data that belongs to its slot. */
export function isDataHome(tx: ReadTx, task: Task): boolean {
  const copies = [
    ...mountedVolumes(task).map(({ name }) =>
      tx.byName('volume', name)[0]?.copies.find(copy => copy.owner === dataSlotName(task)),
    ),
    ...claimedPaths(task).map(({ path }) =>
      ownCopy(tx.get('path', path)?.copies ?? [], userOf(task)),
    ),
  ]
  return copies.some(copy => copy?.nodeId === task.nodeId)
}
