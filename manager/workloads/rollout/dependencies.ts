import {
  type Dependency,
  DependencyCondition,
  DependencyObstacle,
  type Node,
  type Service,
  type Task,
  TaskState,
  type UnmetDependency,
} from '../../../proto/index.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { isRolloutHeld } from '../../../services/release/rollout.ts'
import { desiredReplicas } from '../../../services/service/service.ts'
import { lastHolder } from '../../../services/task/restart.ts'
import { hasCompleted, isDesired, isRunnable, observedState } from '../../../services/task/task.ts'
import { isRollback, isUpdating } from '../../../services/release/update.ts'
import {
  hasFailedRevision,
  hasFallenBack,
  slotName,
} from '../../../services/release/working-revision.ts'
import { isDirty } from '../../../services/task/outdated.ts'
import type { RolloutInput, ServiceTasks } from './input.ts'
import { rolloutOf } from '../../../services/release/rollout-record.ts'

const NOT_PROBED = "the engine's health check has not passed yet"

/**
 * Returns the reason why a dependency is not met, or undefined if it is met. Only tasks of the
 * dependency's newest revision are considered, so that the order also holds when one deploy changes
 * both services.
 * @param found the service that is depended on, or undefined if it does not exist
 */
export function unmetCondition(
  dependency: Dependency,
  found: ServiceTasks | undefined,
  nodes: ReadonlyMap<string, Node>,
): UnmetDependency | undefined {
  const { service: name, condition, optional } = dependency
  const unmet = (obstacle: DependencyObstacle, task?: Task): UnmetDependency => ({
    service: name,
    condition,
    obstacle,
    taskState: task ? observedState(task) : TaskState.NEW,
    taskError: task && awaitsProbe(task) ? NOT_PROBED : (task?.status?.error ?? ''),
  })
  if (!found?.service.spec)
    return optional ? undefined : unmet(DependencyObstacle.OBSTACLE_NO_SERVICE)
  const { service, tasks } = found
  // The next run of a scheduled job may be days away, so only its definition is awaited.
  if (service.spec?.schedule)
    return isRolloutHeld(service) ? unmet(DependencyObstacle.OBSTACLE_UPDATE) : undefined
  const wanted = desiredReplicas(found.service.spec, service.scaling)
  if (wanted === 0) return undefined
  const iteration = service.jobStatus?.iteration ?? 0
  const isOld = (task: Task): boolean =>
    task.jobIteration !== iteration || isDirty(task, service, nodes.get(task.nodeId))
  const isChanging = isBeingReplaced(found, isOld)
  // The history may hold tasks from an earlier deploy of the same spec.
  const isHistory = (task: Task): boolean =>
    isChanging &&
    !isDesired(task) &&
    (task.specVersion < (service.meta?.specVersion ?? 0) ||
      observedState(task) === TaskState.SHUTDOWN)
  const present = tasks.filter(
    task => task.desiredState < TaskState.REMOVE && !isOld(task) && !isHistory(task),
  )
  if (condition === DependencyCondition.DEPENDENCY_COMPLETED) {
    const ended = present.filter(task => hasCompleted(task))
    const slots = new Set(ended.map(task => task.slot || task.nodeId))
    if (slots.size >= (wanted ?? 1)) return undefined
  } else if (condition === DependencyCondition.DEPENDENCY_STARTED) {
    // With start-first, connections reach the old task until the new one has taken over.
    const held = new Set(
      tasks.filter(task => isChanging && isRunnable(task) && isOld(task)).map(slotName),
    )
    if (present.some(task => hasBegunStarting(task) && !held.has(slotName(task)))) return undefined
  } else if (present.some(task => isHealthy(task) || hasCompleted(task))) {
    if (!tasks.some(task => isRunnable(task) && isOld(task))) return undefined
    return unmet(DependencyObstacle.OBSTACLE_UPDATE)
  }
  const last = present.toSorted((a, b) => b.createdOrder - a.createdOrder)[0]
  return unmet(last ? DependencyObstacle.OBSTACLE_TASK : DependencyObstacle.OBSTACLE_NO_TASK, last)
}

/**
 * Returns the direct and indirect dependencies that the same deploy changed, and that have fallen
 * back since, and migrations that were rolled back since. The waiting revision may not work with
 * their old revisions.
 * @param startedAtMs when the waiting revision was accepted
 */
export function failedDependencies(
  dependencies: readonly Dependency[],
  find: RolloutInput['find'],
  startedAtMs: number,
): readonly UnmetDependency[] {
  const conditions = new Map(dependencies.map(each => [each.service, each.condition]))
  const fallen: UnmetDependency[] = []
  for (const [name, condition] of conditions) {
    const service = find(name)?.service
    for (const each of service?.spec?.rollout?.dependsOn ?? [])
      conditions.set(each.service, each.condition)
    if (!service) continue
    const isUndone =
      condition === DependencyCondition.DEPENDENCY_COMPLETED &&
      isRollback(service) &&
      rolloutOf(service).updateStartedAtMs > startedAtMs
    const hasReturned = service.watch?.startedAtMs === startedAtMs && hasFallenBack(service)
    if (!isUndone && !hasReturned) continue
    fallen.push({
      service: name,
      condition,
      obstacle: DependencyObstacle.OBSTACLE_TASK,
      taskState: TaskState.FAILED,
      taskError: 'its failed tasks were rolled back',
    })
  }
  return fallen
}

/**
 * Whether one of the services, or a dependency that it waits for, has had no chance to start. A
 * timeout would then roll back a revision in which nothing has failed.
 */
export function isAnyBlocked(services: readonly string[], find: RolloutInput['find']): boolean {
  const names = new Set(services)
  for (const name of names) {
    const { service, tasks = [] } = find(name) ?? {}
    if (service && tasks.some(task => isBlocked(task, service))) return true
    const unmet = service && isRolloutHeld(service) ? service.rollout?.reason?.unmet : undefined
    for (const each of unmet ?? []) names.add(each.service)
  }
  return false
}

/**
 * Whether the task has no node or address, or waits for its group, for another service to stop or
 * for the engine's probe. The replacement of a crashed task does not count, because its service has
 * had its chance.
 */
function isBlocked(task: Task, { predecessors }: Service): boolean {
  if (!isDesired(task) || task.crashCount > 0) return false
  if (awaitsProbe(task) || task.groupWait) return true
  if (observedState(task) < TaskState.ASSIGNED && task.status?.error) return true
  const isPrepared =
    task.desiredState === TaskState.READY && observedState(task) === TaskState.READY
  return isPrepared && predecessors.length > 0
}

/** Whether an update is in progress, or the orchestrator is about to begin one. */
function isBeingReplaced(
  { service, tasks }: ServiceTasks,
  isOld: (task: Task) => boolean,
): boolean {
  if (hasFailedRevision(service)) return false
  if (isRolloutHeld(service) || isUpdating(service)) return true
  const last = lastHolder(tasks.toSorted((a, b) => a.createdOrder - b.createdOrder))
  // A rollback does not run a finished task again, so no replacement is coming for such a task.
  return !isRollback(service) && last !== undefined && isOld(last)
}

function hasBegunStarting(task: Task): boolean {
  const state = observedState(task)
  return state >= TaskState.STARTING && state !== TaskState.REJECTED && state < TaskState.REMOVE
}

/** Whether the task has passed its agent's early probe, but none of the engine's probes yet. */
function awaitsProbe(task: Task): boolean {
  return observedState(task) === TaskState.RUNNING && task.status?.container?.health === 'starting'
}

export function isHealthy(task: Task): boolean {
  return observedState(task) === TaskState.RUNNING && !awaitsProbe(task)
}

/** Returns what a service's `after` hook is waiting for, if no task has been probed yet. */
export function unprobedService({ service, tasks }: ServiceTasks): UnmetDependency | undefined {
  const live = tasks.filter(isRunnable)
  if (live.length === 0 || !live.every(awaitsProbe)) return undefined
  return {
    service: nameOf(service),
    condition: DependencyCondition.DEPENDENCY_HEALTHY,
    obstacle: DependencyObstacle.OBSTACLE_TASK,
    taskState: TaskState.RUNNING,
    taskError: NOT_PROBED,
  }
}
