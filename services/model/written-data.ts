import type { Task } from '../../proto/index.ts'
import { isSystemPath } from './host-path.ts'
import { inheritsVolumes } from './kept-volumes.ts'
import { writtenVolumes } from './task-shutdown.ts'

/** Whether the task can change application data that outlives it. */
export function writesData(task: Task): boolean {
  return writtenVolumes(task).some(source => !isSystemPath(source)) || inheritsVolumes(task)
}
