// Describes how a task of a new revision has failed.
import { type Task, TaskState } from '../../proto/index.ts'
import { isHealthOverdue } from './first-health.ts'
import { hasFailedToListen } from './listening.ts'
import { observedState } from './task.ts'

/** Leaves out the output of the task and of its health check, which not every user may read. */
export function failureText(task: Task): string {
  const { container, error, reason } = task.status ?? {}
  if (container?.oomKilled) return 'ran out of memory'
  if (reason === 'unhealthy' || isHealthOverdue(task)) return 'failed its health check'
  if (hasFailedToListen(task))
    return `did not become ready: ${error} (to allow more time, raise deploy.update_config.monitor above 2m)`
  if (observedState(task) === TaskState.REJECTED) return `could not start: ${error}`
  const hasExited = container?.exitCode || observedState(task) === TaskState.COMPLETE
  return hasExited ? `exited with code ${container?.exitCode ?? 0}` : 'failed'
}
