// A database may be recovering until its health check first passes, and a kill starts that over.
// @see docs/design/groups.md#tasks-that-have-never-been-healthy
import { type Task, TaskState } from '../../proto/index.ts'
import { isJobTask, observedState } from '../task/task.ts'
import { writesData } from './written-data.ts'

/** Whether the task has writable data, and may have a health check that has not passed yet. */
export function mayBeRecovering(task: Task): boolean {
  const state = observedState(task)
  // An image can declare a check as well, and the managers do not know its settings.
  const mayBeChecked = state === TaskState.STARTING || Boolean(task.spec?.container?.healthcheck)
  return state < TaskState.RUNNING && mayBeChecked && !isJobTask(task) && writesData(task)
}

/** See Task.health_overdue. */
export function isHealthOverdue(task: Task): boolean {
  return task.healthOverdue && observedState(task) === TaskState.STARTING
}
