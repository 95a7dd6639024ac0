// Compose runs a service without `restart:` once, and Swarm repeats it forever. Unless the file
// declares a server, Skein restarts such a task until its agent confirms that it has completed.
// A manager or agent that does not know these fields therefore restarts it.
// @see docs/design/tasks.md#completion
import { RestartCondition, type ServiceSpec, type Task, type TaskSpec } from '../../proto/index.ts'
import { hasCompleted } from './task.ts'

/** Returns the restart condition that applies to the task as it has ended. */
export function restartCondition({ spec, status }: Task): RestartCondition {
  const { condition = RestartCondition.ANY, unlessCompleted } = spec?.restart ?? {}
  const isDone = unlessCompleted && status?.container?.finishedWork
  return isDone && condition === RestartCondition.ANY ? RestartCondition.ON_FAILURE : condition
}

/** Whether a task of this spec can stay stopped after it exits with 0. */
export function mayComplete(spec: TaskSpec | null | undefined): boolean {
  return Boolean(spec?.restart?.condition || spec?.restart?.unlessCompleted)
}

/** Whether the task has completed, and a service with this spec does not restart it. */
export function staysCompleted(task: Task, spec: ServiceSpec | null): boolean {
  const { condition, unlessCompleted } = spec?.task?.restart ?? {}
  const isFinal = condition || (unlessCompleted && task.status?.container?.finishedWork)
  return Boolean(isFinal) && hasCompleted(task)
}

/**
 * Returns a spec for comparisons. These settings change when a file gains a `deploy:` section, for
 * example, which is no reason to stop a container or to repeat a migration.
 */
export function withoutCompletion(spec: TaskSpec): TaskSpec {
  if (!spec.restart) return spec
  const { unlessCompleted, unlessFailed, ...restart } = spec.restart
  return (unlessCompleted ?? unlessFailed) === undefined ? spec : { ...spec, restart }
}
