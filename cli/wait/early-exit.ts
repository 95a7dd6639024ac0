// Services whose command exits with 0 soon after its start, and whose restart policy starts it
// again each time. Such a service is not up; usually it was meant to run once.
import { RestartCondition, type Task, TaskState } from '../../proto/index.ts'
import { appliedAtMs, isJobTask, isTerminal, observedState } from '../../services/model/task.ts'

/** Number of early exits in a row after which a wait fails. */
export const EARLY_EXITS = 2
/** A longer run counts as a successful start, as it does for Docker's restart policies. */
const EARLY_MS = 10_000

export const EARLY_EXIT_ADVICE =
  'to run it once, set restart: "no" in its compose file or pass --restart-condition none; a server must stay in the foreground'

export function hasExitedEarly(task: Task): boolean {
  return (
    observedState(task) === TaskState.COMPLETE &&
    !isJobTask(task) &&
    (task.spec?.restart?.condition ?? RestartCondition.ANY) === RestartCondition.ANY &&
    runMs(task) < EARLY_MS
  )
}

/**
 * The early exits since the slot's last task that ended in another way.
 *
 * @param tasks of one slot, newest first
 */
export function earlyExits(tasks: readonly Task[]): readonly Task[] {
  const ended = tasks.filter(task => isTerminal(observedState(task)))
  const other = ended.findIndex(task => !hasExitedEarly(task))
  return other < 0 ? ended : ended.slice(0, other)
}

/** How long an ended task ran; 0 when it exited before it was reported as running. */
export function runMs(task: Task): number {
  const sinceMs = task.status?.runningAtMs ?? 0
  return sinceMs === 0 ? 0 : appliedAtMs(task) - sinceMs
}
