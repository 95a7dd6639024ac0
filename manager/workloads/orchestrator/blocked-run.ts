// An update does not restart a scheduled job's run. A run that cannot start under the earlier spec
// would never end, however, and later runs would be skipped or queued behind it.
import { type Task, TaskState } from '../../../proto/index.ts'
import { isDesired, observedState } from '../../../services/task/task.ts'
import type { PlanDraft } from './draft.ts'
import { isExcluded } from './global.ts'
import { hasEnded } from './job-end.ts'
import { isStopped, slotsOf } from './slots.ts'

/** Removes outdated tasks that have not started, so that their slots get the current spec. */
export function unblockRun(draft: PlanDraft, global: boolean): void {
  for (const slot of slotsOf(draft, global)) {
    const unfinished = slot.tasks.filter(task => !isStopped(task))
    // A failed task on an excluded node gets no replacement, so the run must not wait for its slot.
    const isDropped = isExcluded(draft, slot) && unfinished.every(isUnstarted) && !hasEnded(slot)
    const removed = isDropped
      ? slot.tasks
      : unfinished.filter(task => isUnstarted(task) && draft.isDirty(task))
    for (const task of removed) draft.stop(task, { cause: 'request', removes: true })
  }
}

/**
 * Whether the task is known not to have begun its work. Reports arrive late, so a task that its
 * node is allowed to start qualifies only while the node reports that it cannot prepare it.
 */
function isUnstarted(task: Task): boolean {
  if (!isDesired(task) || task.awaitsMove !== '') return false
  const state = observedState(task)
  if (state < TaskState.ASSIGNED || task.desiredState === TaskState.READY) return true
  return state === TaskState.PREPARING && Boolean(task.status?.error)
}
