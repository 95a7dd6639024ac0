import { type ContainerSpec, type Task, TaskState } from '../../proto/index.ts'
import { awaitsPorts } from '../task/listening.ts'
import { isDesired, isSameSlot, observedState } from '../task/task.ts'

// A service's containers can join the network, PID or IPC namespace of another service's containers
// by using a mode such as `service:vpn`. Each task then runs on the same node as its counterpart in
// the other service. The counterpart is the task with the same slot or, for global services, the
// task on the same node.

const PREFIX = 'service:'

/**
 * Extracts the service name from a mode such as `service:vpn`. Returns undefined for any other
 * mode.
 */
export function serviceOfMode(mode: string): string | undefined {
  return mode.startsWith(PREFIX) ? mode.slice(PREFIX.length) : undefined
}

export function joiningMode(service: string): string {
  return `${PREFIX}${service}`
}

/** The name of the service whose namespaces this container joins, or undefined if there is none. */
export function joinedService(container: ContainerSpec | null | undefined): string | undefined {
  if (!container) return undefined
  const { networkMode, pidMode, ipcMode } = container
  return serviceOfMode(networkMode) ?? serviceOfMode(pidMode) ?? serviceOfMode(ipcMode)
}

/** A task that only awaits its ports can be joined, because the joining container may open them. */
export function isJoinable(task: Task): boolean {
  return observedState(task) === TaskState.RUNNING || awaitsPorts(task)
}

/**
 * Finds the task in the other service whose namespaces `task` joins. Returns undefined if no such
 * task is running.
 */
export function joinedTask(task: Task, others: readonly Task[]): Task | undefined {
  let newest: Task | undefined
  for (const other of others) {
    const isTarget = isSameSlot(task, other) && isDesired(other) && isJoinable(other)
    if (isTarget && other.createdOrder > (newest?.createdOrder ?? -1)) newest = other
  }
  return newest
}
