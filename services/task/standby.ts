import { type Task, TaskState } from '../../proto/index.ts'
import { isSameSlot } from './task.ts'

/**
 * Whether the task is only being prepared, and starts after the other tasks of its slot have
 * stopped. It may therefore share their reservations, ports, addresses and exclusive volumes.
 */
export function isStandby(task: Task): boolean {
  return task.desiredState === TaskState.READY && task.awaitsMove === '' && task.serviceId !== ''
}

/** Whether `task` is a standby in the slot of `other`. */
export function isStandbyFor(task: Task, other: Task): boolean {
  const isSibling = task.id !== other.id && task.serviceId === other.serviceId
  return isSibling && isStandby(task) && isSameSlot(task, other)
}

/** Whether the task's image was found when its spec was accepted, or one of `others` has run it. */
export function isImageKnown({ spec }: Pick<Task, 'spec'>, others: readonly Task[]): boolean {
  const { image, imagePlatforms = [] } = spec?.container ?? {}
  return (
    imagePlatforms.length > 0 ||
    others.some(other => other.status?.runningAtMs && other.spec?.container?.image === image)
  )
}
