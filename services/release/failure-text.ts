// Describes how a task has failed.
import { type Task, TaskState } from '../../proto/index.ts'
import { hasExitedEarly } from '../task/early-exit.ts'
import { isHealthOverdue } from '../data/first-health.ts'
import { hasFailedToListen } from '../task/listening.ts'
import { isTerminal, observedState } from '../task/task.ts'

/**
 * Leaves out the output of the task and of its health check, which not every user may read.
 * @param otherwise the text for a failure of no known kind
 */
export function failureText(task: Task, otherwise = ''): string {
  const { container, error, reason } = task.status ?? {}
  if (container?.oomKilled) return 'ran out of memory'
  if (reason === 'unhealthy' || isHealthOverdue(task)) return 'failed its health check'
  if (hasFailedToListen(task))
    return `did not become ready: ${error} (to allow more time, raise deploy.update_config.monitor above 2m)`
  if (observedState(task) === TaskState.REJECTED) return `could not start: ${error}`
  const hasExited = container?.exitCode || observedState(task) === TaskState.COMPLETE
  return hasExited ? `exited with code ${container?.exitCode ?? 0}` : otherwise || 'failed'
}

/**
 * Returns a one-line failure reason, such as `exited with code 3`, `out of memory`, or the Docker
 * Engine error.
 */
export function failureReason(task: Task): string {
  const container = task.status?.container
  if (container?.oomKilled === true) return 'out of memory'
  const error = task.status?.error ?? ''
  if (error !== '') return error
  if (hasExitedEarly(task)) return 'exited with code 0 soon after starting'
  if (container != null && container.exitCode !== 0) return `exited with code ${container.exitCode}`
  return isTerminal(observedState(task)) ? (task.status?.message ?? '') : ''
}
