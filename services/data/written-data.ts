import type { ServiceSpec, Task } from '../../proto/index.ts'
import { isSystemPath } from './host-path.ts'
import { inheritsVolumes } from './kept-volumes.ts'
import { writtenVolumes } from '../task/shutdown.ts'
import { unsharedVolumes } from './shared-data.ts'

/** Whether the task can change application data that outlives it. */
export function writesData(task: Task): boolean {
  return writtenVolumes(task).some(source => !isSystemPath(source)) || inheritsVolumes(task)
}

/** Like writesData(), but ignores the data that the service declares fit for two versions. */
export function writesUnsharedData(spec: ServiceSpec | null | undefined, task: Task): boolean {
  const sources = unsharedVolumes(spec, task.spec)
  return sources.some(source => !isSystemPath(source)) || inheritsVolumes(task)
}

/** Whether the task may have stored application data that `other` does not write to. */
export function hasRunOnOtherData(task: Task, other: Task): boolean {
  const shared = writtenVolumes(other)
  const isOwn = (source: string): boolean => !isSystemPath(source) && !shared.includes(source)
  return Boolean(task.status?.runningAtMs) && writtenVolumes(task).some(isOwn)
}
