// Detects services whose command exits with code 0 soon after starting and is restarted each time
// by the restart policy. Such a service is not considered up. Usually it was meant to run only
// once.
import { RestartCondition, type Task, TaskState } from '../../proto/index.ts'
import { restartCondition } from './completion.ts'
import { appliedAtMs, isJobTask, isTerminal, observedState } from './task.ts'

/**
 * A task that runs longer than this has started successfully. Docker's restart policies use the
 * same threshold.
 */
const EARLY_MS = 10_000

export function hasExitedEarly(task: Task): boolean {
  return (
    observedState(task) === TaskState.COMPLETE &&
    !isJobTask(task) &&
    restartCondition(task) === RestartCondition.ANY &&
    runMs(task) < EARLY_MS
  )
}

/**
 * Returns the slot's most recent consecutive early exits.
 *
 * @param tasks the tasks of one slot, newest first
 */
export function earlyExits(tasks: readonly Task[]): readonly Task[] {
  const ended = tasks.filter(task => isTerminal(observedState(task)))
  const other = ended.findIndex(task => !hasExitedEarly(task))
  return other < 0 ? ended : ended.slice(0, other)
}

/** How long a finished task ran. Returns 0 if it exited before it was reported as running. */
export function runMs(task: Task): number {
  const sinceMs = task.status?.runningAtMs ?? 0
  return sinceMs === 0 ? 0 : appliedAtMs(task) - sinceMs
}
