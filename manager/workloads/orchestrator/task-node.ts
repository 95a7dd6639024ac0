// What the state of a task's node means for the task.
import { type Node, NodeState, type Task, TaskState } from '../../../proto/index.ts'
import { isDrainedFor, isLostNode } from '../../../services/node/node.ts'
import { observedState } from '../../../services/task/task.ts'

interface Nodes {
  node(id: string): Node | undefined
}

/** Whether the task is unreachable because its node has been deleted or is DOWN. */
export function onLostNode(nodes: Nodes, task: Task): boolean {
  return task.nodeId !== '' && isLostNode(nodes.node(task.nodeId))
}

/**
 * Whether the task is waiting to start on a node that cannot start containers. Tasks that are
 * already running on such a node are not affected.
 */
export function onUnableNode(nodes: Nodes, task: Task): boolean {
  const isUnable = nodes.node(task.nodeId)?.status?.state === NodeState.UNABLE
  return isUnable && observedState(task) < TaskState.STARTING
}

/** Whether the task's node has availability DRAIN. */
export function onDrainedNode(nodes: Nodes, task: Task): boolean {
  if (task.nodeId === '') return false
  return isDrainedFor(nodes.node(task.nodeId), task.serviceId)
}
