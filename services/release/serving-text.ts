// Describes which revision serves after an update has failed, judging by the tasks that run.
import { RolloutStage, type Service, type Task, TaskState } from '../../proto/index.ts'
import { pluralize } from '../format/counted.ts'
import { hasCrashed } from '../task/crash.ts'
import { isDirty } from '../task/outdated.ts'
import { rolloutOf } from './rollout-record.ts'
import {
  byAge,
  isDesired,
  isSameSlot,
  isServing,
  observedState,
  appliedAtMs,
} from '../task/task.ts'
import { migrationText, workingName } from './watch-text.ts'
import { hasFailedRevision, workingService, isLastResort } from './working-revision.ts'
import { writesUnsharedData } from '../data/written-data.ts'
import { rollbackCommand } from './rollback-command.ts'
import { FAILED_MIGRATION_EFFECT, FAILED_MIGRATION_REMEDY, failedMigration } from './migrations.ts'
import { failureText } from './failure-text.ts'

const NEW_REVISION = 'the new revision'

/**
 * Returns which revision serves and, if data keeps a slot from returning, the rollback command. The
 * sentence has no capital and no period. Returns '' unless the service's update has failed.
 * @param undo see rollbackAdvice()
 */
export function servingText(service: Service, tasks: readonly Task[], undo = ''): string {
  if (isStoppedOnData(service))
    return `no task is serving; ${dataObstacle(service, tasks)}; ${rollbackAdvice(service, undo)}`
  if (failedMigration(service, tasks))
    return `the migration ${FAILED_MIGRATION_EFFECT}; ${FAILED_MIGRATION_REMEDY}`
  if (!hasFailedRevision(service) || isLastResort(service)) return ''
  // Its tasks may run, but the route that they took over has returned to its previous service.
  if (service.watch && !service.workingSpec) return 'it has no working revision to return to'
  const own = tasks.filter(task => task.serviceId === service.id)
  const [serving, obstacle] = [servingRevisions(service, own), rollbackRisk(service, own)]
  return obstacle === '' ? serving : `${serving}; ${obstacle}; ${rollbackAdvice(service, undo)}`
}

/** Whether a phase has failed after a `pre_start` step has run a new image on the data. */
export function isStoppedOnData(service: Service): boolean {
  const { stage, reason } = rolloutOf(service)
  if (stage !== RolloutStage.STAGE_STOPPED || !service.previousSpec) return false
  return Boolean(reason?.step || service.watch?.migratedSlots.length)
}

/** For example, `service revision 3 is serving`. */
export function servingRevisions(service: Service, tasks: readonly Task[]): string {
  const serving = tasks.filter(task => isDesired(task) && isServing(task))
  const groups = [...Map.groupBy(serving, task => revisionName(service, task))]
  const [first] = groups
  const crashes = Math.min(...serving.map(task => task.crashCount))
  // A task in a crash loop also runs for a moment after each restart.
  if (groups.length === 1 && first?.[0] === NEW_REVISION && crashes > 0)
    return `${NEW_REVISION} was restarted after ${crashes === 1 ? 'a crash' : `${crashes} crashes in a row`}`
  if (groups.length > 1) {
    const parts = groups.map(([name, own]) => `${name} (${pluralize(own.length, 'task')})`)
    return `${parts.toSorted().join(' and ')} are serving`
  }
  const working = workingName(service)
  const isRollingBack = first?.[0] !== working && tasks.some(task => isReturning(service, task))
  return `${first?.[0] ?? 'no task'} is serving${isRollingBack ? `, and a rollback to ${working} is in progress` : ''}`
}

function isReturning(service: Service, task: Task): boolean {
  return isDesired(task) && observedState(task) < TaskState.RUNNING && runsWorking(service, task)
}

/** Returns why data keeps a slot on the newest revision, or '' if it does not. */
export function dataObstacle(service: Service, tasks: readonly Task[]): string {
  if (isStoppedOnData(service))
    return `there is no automatic rollback to ${workingName(service)}, because a pre_start step may have changed the data`
  if (!service.watch?.workingVersion) return ''
  if (service.watch.migratedSlots.length > 0) return migrationText(service)
  const isStartingOnData = (task: Task): boolean =>
    isDesired(task) &&
    observedState(task) === TaskState.STARTING &&
    writesUnsharedData(service.spec, task) &&
    !runsWorking(service, task) &&
    !tasks.some(
      next => isSameSlot(next, task) && byAge(task, next) < 0 && isReturning(service, next),
    )
  return tasks.some(isStartingOnData)
    ? `there is no automatic rollback to ${workingName(service)}, because a new task is still starting on its data`
    : ''
}

/**
 * Returns why the working revision may not fit the data, or '' if nothing suggests that. A rollback
 * skips a revision that never worked, such as a maintenance page behind which a migration has run.
 */
export function rollbackRisk(service: Service, tasks: readonly Task[]): string {
  const obstacle = dataObstacle(service, tasks)
  if (obstacle !== '' || !service.rollbackVersion || !service.watch?.hookRan) return obstacle
  if (tasks.some(task => isDesired(task) && runsWorking(service, task))) return ''
  return `a rollback returns to ${workingName(service)}, but a migration may have changed the data since`
}

/** @param undo the command for a rollback with data, if the failed release has a checkpoint */
export function rollbackAdvice(service: Service, undo = ''): string {
  if (undo)
    return `deploy a fix, or, to roll back to the code and the data from before the deploy, run: ${undo}`
  return `if ${workingName(service)} can use the data, run: ${rollbackCommand(service)}`
}

/** Returns the task that made the update fail, or the latest that has crashed since. */
export function failedTask(service: Service, tasks: readonly Task[]): Task | undefined {
  const { taskId = '' } = rolloutOf(service).pause ?? {}
  if (taskId === '') return undefined
  const first = tasks.find(({ id }) => id === taskId)
  const crashed = tasks.filter(task => hasCrashed(task) && !isDirty(task, service))
  const latest = crashed.toSorted((a, b) => appliedAtMs(a) - appliedAtMs(b)).at(-1)
  return latest && (!first || appliedAtMs(latest) > appliedAtMs(first)) ? latest : first
}

/** Describes the failure of failedTask(), which may differ from the one that paused the update. */
export function failureCause(service: Service, tasks: readonly Task[]): string {
  const { taskId, failure = '' } = rolloutOf(service).pause ?? {}
  const task = failedTask(service, tasks)
  return task && task.id !== taskId ? `a new task ${failureText(task)}` : failure
}

export function runsWorking(service: Service, task: Task): boolean {
  const working = workingService(service)
  if (!working || isDirty(task, working)) return false
  // The specs look alike if they differ only in live files, or in hidden values.
  return task.specVersion <= (service.watch?.workingVersion ?? 0) || isDirty(task, service)
}

function revisionName(service: Service, task: Task): string {
  if (runsWorking(service, task)) return workingName(service)
  return isDirty(task, service) ? 'an earlier revision' : NEW_REVISION
}
