import { type Task, TaskState } from '../../proto/index.ts'
import { isSameSlot } from './task.ts'

/**
 * Whether the task is only being prepared, and starts after the other tasks of its slot have
 * stopped. It may therefore share their reservations, ports, addresses and exclusive volumes.
 */
export function isStandby({ desiredState, awaitsMove, serviceId }: Task): boolean {
  return desiredState === TaskState.READY && awaitsMove === '' && serviceId !== ''
}

/** Whether `task` is a standby in the slot of `other`. */
export function isStandbyFor(task: Task, other: Task): boolean {
  const isSibling = task.id !== other.id && task.serviceId === other.serviceId
  return isSibling && isStandby(task) && isSameSlot(task, other)
}
