// Recognizes a stack's migrations, which nothing automatic may interrupt.
import { DependencyCondition, type ServiceSpec, type Task, TaskState } from '../../proto/index.ts'
import { HOOK_LIMIT_MS } from './rollout.ts'
import { appliedAtMs, isRunnable, observedState } from './task.ts'

/** The reason of a migration that counts as complete despite its exit code. */
export const OVERTAKEN = 'overtaken'

/** Returns the names of the services whose completion one of `specs` waits for. */
export function migrationNames(specs: readonly ServiceSpec[]): ReadonlySet<string> {
  return new Set(
    specs
      .flatMap(({ rollout }) => rollout?.dependsOn ?? [])
      .filter(({ condition }) => condition === DependencyCondition.DEPENDENCY_COMPLETED)
      .map(({ service }) => service),
  )
}

/** A prepared task that was told to start may be running before its node reports that. */
export function isExecuting(task: Task): boolean {
  const isStarted = task.desiredState > TaskState.READY
  return isStarted && isRunnable(task) && observedState(task) >= TaskState.READY
}

/** Returns until when updates and drains wait for a migration, which gets as long as a hook. */
export function migrationDeadlineMs(task: Task): number {
  return (task.status?.runningAtMs || appliedAtMs(task)) + HOOK_LIMIT_MS
}
