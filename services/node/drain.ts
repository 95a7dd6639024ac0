// The parts of a drain plan that do not depend on the scheduler. The leader computes the full plan
// (manager/workloads/drain).
import {
  type DrainStep,
  RestartCondition,
  type Service,
  type Task,
  TaskState,
} from '../../proto/index.ts'
import { isGlobal } from '../service/service.ts'
import { isStandalone, isTerminal, isDesired, observedState, taskName } from '../task/task.ts'

/**
 * Returns the tasks that occupy the node. A task occupies its node from assignment until it is
 * reported as stopped.
 */
export function occupyingTasks(tasks: readonly Task[]): readonly Task[] {
  return tasks.filter(task => {
    const state = observedState(task)
    return state >= TaskState.ASSIGNED && !isTerminal(state)
  })
}

/** Whether a pending task is only waiting for the managers to move its slot's data. */
export function isDataOnItsWay({ nodeId, storage }: Task): boolean {
  return nodeId === '' && Boolean(storage?.awaitsDataFrom) && !storage?.moveObstacle
}

export function drainStep(
  task: Task,
  action: 'move' | 'stay' | 'stop' | 'stop-then-move',
  text: string,
): DrainStep {
  const name = taskName(task)
  return { taskId: task.id, name, action, text, toNodeId: '', blocked: false, followsVolume: false }
}

/** Returns the step for a task that a drain never replaces, or undefined for any other task. */
export function stepWithoutReplacement(
  task: Task,
  service: Service | undefined,
): DrainStep | undefined {
  const stop = (text: string): DrainStep => drainStep(task, 'stop', text)
  // As in Swarm, draining a node does not affect standalone containers.
  if (isStandalone(task)) return drainStep(task, 'stay', 'stays: it is a standalone container')
  if (service?.spec == null || !isDesired(task)) return stop('stops: it is no longer needed')
  if (isGlobal(service.spec))
    return stop('stops until the node is active again: its service has one task per node')
  return task.spec?.restart?.condition === RestartCondition.NONE
    ? stop('stops permanently: its restart policy does not allow a replacement')
    : undefined
}
