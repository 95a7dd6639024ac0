// Recognizes a stack's migrations, which nothing automatic may interrupt.
import {
  RolloutCode,
  type RolloutReason,
  type ServiceOutcome,
  type Service,
  DependencyCondition,
  type ServiceSpec,
  type Task,
  TaskState,
} from '../../proto/index.ts'
import { HOOK_LIMIT_MS } from './rollout.ts'
import { hasSameImage } from './same-tasks.ts'
import {
  exitCodeOf,
  hasCompleted,
  appliedAtMs,
  isRunnable,
  observedState,
  byAge,
} from '../task/task.ts'
import { isJob } from '../service/service.ts'
import { hasCrashed } from '../task/crash.ts'
import { mayRestart } from '../task/restart.ts'
import { isDirty } from '../task/outdated.ts'

export const IGNORE_ERRORS_FLAG = '--ignore-migration-errors'

/** Describes the error that a deploy has ignored, or returns '' if the task had none. */
export function ignoredErrorText(task: Task): string {
  if (!hasCompleted(task) || exitCodeOf(task) === 0) return ''
  return `exited with code ${task.status?.container?.exitCode}; ignored, because its deploy ignores migration errors`
}

/** Returns the service without a deploy's permission to ignore errors. */
export function withoutIgnoredErrors(service: Service): Service {
  const { ignoresFailure: _own, ignoresHookFailure: _hooks, ...rest } = service
  return rest
}

/** Returns the names of the services whose completion one of `specs` waits for. */
export function migrationNames(specs: readonly ServiceSpec[]): ReadonlySet<string> {
  return new Set(
    specs
      .flatMap(({ rollout }) => rollout?.dependsOn ?? [])
      .filter(({ condition }) => condition === DependencyCondition.DEPENDENCY_COMPLETED)
      .map(({ service }) => service),
  )
}

/**
 * Returns the name of a dependency that has to complete, and runs the service's new image. That is
 * how Compose files write a hook.
 */
export function migrationJobOf(
  { spec, workingSpec }: Service,
  find: (name: string) => Service | undefined,
): string | undefined {
  if (!spec || hasSameImage(spec.task, workingSpec?.task)) return undefined
  return [...migrationNames([spec])].find(name => hasSameImage(find(name)?.spec?.task, spec.task))
}

/** Whether the tasks of a service whose completion others wait for are migrations. */
export function runsOnce(spec: ServiceSpec | null): boolean {
  return spec !== null && !spec.schedule && (isJob(spec) || Boolean(spec.task?.restart?.condition))
}

export const FAILED_MIGRATION_EFFECT =
  'is not retried, and the services that wait for it are not started or updated'
export const FAILED_MIGRATION_REMEDY = 'fix the cause, then deploy again'

/** Returns the last attempt of a migration that has failed, and only runs again if a user asks. */
export function failedMigration(service: Service, tasks: readonly Task[]): Task | undefined {
  const own = tasks.filter(task => task.serviceId === service.id && task.isMigration)
  return [...Map.groupBy(own.toSorted(byAge), task => task.slot || task.nodeId).values()]
    .flatMap(slot => slot.slice(-1).filter(last => hasCrashed(last) && !mayRestart(last, slot)))
    .find(task => !isDirty(task, service))
}

/** Whether a service's part in a deploy has failed because of a migration or hook. */
export function isMigrationFailure(
  { name, reason }: Pick<ServiceOutcome, 'name' | 'reason'>,
  specs: readonly ServiceSpec[],
): boolean {
  return hasHookExited(reason) || (!!reason && migrationNames(specs).has(name))
}

/** Whether a hook has exited with an error, which is the only failure that a deploy can ignore. */
export function hasHookExited(reason: RolloutReason | null | undefined): boolean {
  return reason?.code === RolloutCode.HOOK_FAILED && reason.exitCode !== 0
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
