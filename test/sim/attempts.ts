// Counts each slot's failures. Nothing else may use up the attempts of a restart policy.
import { RestartCondition, type Task, TaskState } from '../../proto/index.ts'
import { observedState } from '../../services/task/task.ts'
import type { TaskChange } from './promises/availability.ts'
import { slotOf } from './slots.ts'

const FAILURES: readonly TaskState[] = [TaskState.COMPLETE, TaskState.FAILED, TaskState.REJECTED]

export class Attempts {
  readonly #failures = new Map<string, number>()

  changed({ before, after }: TaskChange): void {
    if (!before || !after || observedState(before) === observedState(after)) return
    if (!FAILURES.includes(observedState(after))) return
    this.#failures.set(keyOf(after), (this.#failures.get(keyOf(after)) ?? 0) + 1)
  }

  /** Whether the task's restart policy allows its slot to stay empty. */
  areUsedUp(task: Task): boolean {
    const { condition, maxAttempts = 0 } = task.spec?.restart ?? {}
    if (condition === RestartCondition.NONE) return true
    const isComplete = observedState(task) === TaskState.COMPLETE
    if (condition === RestartCondition.ON_FAILURE && isComplete) return true
    return maxAttempts > 0 && (this.#failures.get(keyOf(task)) ?? 0) > maxAttempts
  }
}

/** The first variable identifies the revision. */
const keyOf = (task: Task): string => `${slotOf(task)} ${task.spec?.container?.env[0]}`
