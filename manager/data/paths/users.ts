// The name that identifies a task in path records.
import type { Task } from '../../../proto/index.ts'
import { dataSlotName, isStandalone } from '../../../services/task/task.ts'

/** Returns the string that identifies the task in PathCopy.users. */
export function userOf(task: Task): string {
  return isStandalone(task) ? `/${task.serviceName}` : dataSlotName(task)
}

/**
 * Extracts the service name from an entry in PathCopy.users. An entry for a standalone container is
 * returned unchanged.
 */
export function serviceOfUser(user: string): string {
  return user.startsWith('/') ? user : user.replace(/\.\d+$/, '')
}
