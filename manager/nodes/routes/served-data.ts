// A port or route leads to data. While it passes between services, a task with other data must not
// serve it, because the writes that it acknowledges would be missing afterwards.
// @see docs/design/handover.md#ports-and-routes-with-data
import type { Service, Task, TaskSpec } from '../../../proto/index.ts'
import { memoized } from '../../../runtime/collections.ts'
import { withoutBindVolumes } from '../../../services/model/bound-volume.ts'
import { isSystemPath } from '../../../services/model/host-path.ts'
import { writtenVolumes } from '../../../services/model/task-shutdown.ts'
import { isDesired } from '../../../services/model/task.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { takesRequests } from './in-force.ts'

/** Identifies the volumes and host paths that a task writes to. */
export function dataKey(spec: TaskSpec | null | undefined): string {
  return spec ? keyOf(spec) : ''
}

/** The tasks of a revision share one spec. */
const keyOf = memoized((spec: TaskSpec): string => {
  const own = withoutBindVolumes(spec)
  const written = writtenVolumes({ spec: own }).filter(source => !isSystemPath(source))
  const locations = (own.container?.mounts ?? [])
    .filter(({ source, readOnly }) => !readOnly && written.includes(source))
    .map(({ source, volumeSubpath }) => `${source}:${volumeSubpath}`)
  return [...new Set(locations)].toSorted().join('\n')
})

/** Returns the data of the tasks that a service has before a deploy, if it has any. */
export function servedData(tx: ReadTx, { id }: Service): { dataKey?: string } {
  const tasks = tx.tasksOfService(id)
  const task = tasks.find(takesRequests) ?? tasks.find(isDesired)
  return task ? { dataKey: dataKey(task.spec) } : {}
}

/**
 * Returns the tasks that take requests with other data. Nodes balance over all tasks of a service,
 * so one such task closes the port or route.
 * @param key undefined if the data is not known
 */
export function tasksWithOtherData(
  tx: ReadTx,
  { id }: Service,
  key: string | undefined,
): readonly Task[] {
  if (key === undefined) return []
  return tx.tasksOfService(id).filter(task => takesRequests(task) && dataKey(task.spec) !== key)
}
