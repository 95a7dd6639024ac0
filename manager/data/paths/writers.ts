// A task may leave an empty directory behind only if a check follows the last write to it. All
// users of a path share the time of its last check, so that time alone does not prove this.
import { type Node, type PathCopy, type Task, TaskState } from '../../../proto/index.ts'
import { isReady } from '../../../services/node/node.ts'
import { appliedAtMs, holdsResources, isDesired } from '../../../services/task/task.ts'
import { userOf } from './users.ts'

export interface WriterContext {
  node(id: string): Node | undefined
  tasksOnNode?(id: string): readonly Task[]
}

/** Returns the service's tasks at these copies that were told to stop, or precede `task`. */
export function formerWriters(
  task: Task,
  left: readonly PathCopy[],
  context: WriterContext,
): readonly Task[] {
  const isPredecessor = (other: Task): boolean =>
    other.slot === task.slot && task.desiredState === TaskState.READY
  return left
    .flatMap(({ nodeId }) => context.tasksOnNode?.(nodeId) ?? [])
    .filter(other => other.serviceId === task.serviceId)
    .filter(other => !isDesired(other) || isPredecessor(other))
}

/** Returns the nodes of these copies on which other slots of the task's service keep running. */
export function nodesOfOtherWriters(
  task: Task,
  left: readonly PathCopy[],
  context: WriterContext,
): readonly string[] {
  const isOtherWriter = (other: Task): boolean =>
    other.serviceId === task.serviceId &&
    other.slot !== task.slot &&
    isDesired(other) &&
    holdsResources(other)
  return left
    .filter(({ nodeId, users }) =>
      context.tasksOnNode?.(nodeId).some(other => isOtherWriter(other) && isUser(other, users)),
    )
    .map(({ nodeId }) => nodeId)
    .filter(nodeId => isReady(context.node(nodeId)))
}

function isUser(task: Task, users: readonly string[]): boolean {
  return users.includes(userOf(task)) || users.includes(task.serviceName)
}

/** Returns when the last former writer on a ready node stopped, or Infinity if one has not. */
export function lastWriteMs(task: Task, left: readonly PathCopy[], context: WriterContext): number {
  return formerWriters(task, left, context)
    .filter(({ nodeId }) => isReady(context.node(nodeId)))
    .reduce(
      (last, other) => Math.max(last, holdsResources(other) ? Infinity : appliedAtMs(other)),
      0,
    )
}
