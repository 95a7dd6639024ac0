import {
  type Dependency,
  DependencyCondition,
  DependencyObstacle,
  type Node,
  type Task,
  TaskState,
  type UnmetDependency,
} from '../../../proto/index.ts'
import { isRolloutHeld } from '../../../services/model/rollout.ts'
import { desiredReplicas } from '../../../services/model/service.ts'
import { isRunnable, observedState } from '../../../services/model/task.ts'
import { isDirty } from '../../../services/model/outdated.ts'
import type { ServiceTasks } from './input.ts'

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
    taskError: task?.status?.error ?? '',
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
  const present = tasks.filter(task => task.desiredState < TaskState.REMOVE && !isOld(task))
  const reached = (state: TaskState): boolean => present.some(task => observedState(task) === state)
  if (condition === DependencyCondition.DEPENDENCY_COMPLETED) {
    const ended = present.filter(task => observedState(task) === TaskState.COMPLETE)
    const slots = new Set(ended.map(task => task.slot || task.nodeId))
    if (slots.size >= (wanted ?? 1)) return undefined
  } else if (condition === DependencyCondition.DEPENDENCY_STARTED) {
    if (present.some(hasStarted)) return undefined
  } else if (reached(TaskState.RUNNING) || reached(TaskState.COMPLETE)) {
    if (!tasks.some(task => isRunnable(task) && isOld(task))) return undefined
    return unmet(DependencyObstacle.OBSTACLE_UPDATE)
  }
  const last = present.toSorted((a, b) => b.createdOrder - a.createdOrder)[0]
  return unmet(last ? DependencyObstacle.OBSTACLE_TASK : DependencyObstacle.OBSTACLE_NO_TASK, last)
}

function hasStarted(task: Task): boolean {
  const state = observedState(task)
  return state >= TaskState.STARTING && state !== TaskState.REJECTED && state < TaskState.REMOVE
}
