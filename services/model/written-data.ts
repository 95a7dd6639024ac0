import type { Task } from '../../proto/index.ts'
import { isSystemPath } from './host-path.ts'
import { inheritsVolumes } from './kept-volumes.ts'
import { writtenVolumes } from './task-shutdown.ts'

/** Whether the task can change application data that outlives it. */
export function writesData(task: Task): boolean {
  return writtenVolumes(task).some(source => !isSystemPath(source)) || inheritsVolumes(task)
}

/** Whether the task may have stored application data that `other` does not write to. */
export function hasRunOnOtherData(task: Task, other: Task): boolean {
  const shared = writtenVolumes(other)
  const isOwn = (source: string): boolean => !isSystemPath(source) && !shared.includes(source)
  return Boolean(task.status?.runningAtMs) && writtenVolumes(task).some(isOwn)
}
