// A port or route leads to data. While it passes between services, a task with other data must not
// serve it, because the writes that it acknowledges would be missing afterwards.
// @see docs/design/handover.md#ports-and-routes-with-data
import { hash } from 'node:crypto'
import type { Service, Task, TaskSpec } from '../../proto/index.ts'
import { memoized } from '../../runtime/collections.ts'
import { withoutBindVolumes } from '../../services/data/bound-volume.ts'
import { isSystemPath } from '../../services/data/host-path.ts'
import { isLostNode } from '../../services/node/node.ts'
import { writtenVolumes } from '../../services/task/shutdown.ts'
import { isDesired, isServing } from '../../services/task/task.ts'
import type { ReadTx } from '../state/store/types.ts'
import { takesRequests } from './in-force.ts'

/** Identifies where a task writes: its mounts, and the settings that can name a database. */
export function dataKey(spec: TaskSpec | null | undefined): string {
  return spec ? keyOf(spec) : ''
}

/** The tasks of a revision share one spec. */
const keyOf = memoized((spec: TaskSpec): string => {
  const { env = [], command, args, secrets = [], configs = [] } = spec.container ?? {}
  const files = [...secrets.map(it => it.secretId), ...configs.map(it => it.configId)]
  const settings = [env.toSorted(), command, args, files.toSorted()]
  return hash('sha256', JSON.stringify([writtenMounts(spec), settings]))
})

const writtenMounts = memoized((spec: TaskSpec): string => {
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

/**
 * Whether a task still runs with other data than the service's newest revision. One that has been
 * told to stop counts, because a node may learn of a new route before it learns of that.
 */
export function runsWithOtherData(tx: ReadTx, { id, spec }: Service): boolean {
  return tx
    .tasksOfService(id)
    .filter(task => isServing(task) && !isLostNode(tx.get('node', task.nodeId)))
    .some(task => dataKey(task.spec) !== dataKey(spec?.task))
}

/**
 * Returns the tasks that take requests with other mounts than the spec. This applies to a port or
 * route that the service already has, where a change of a setting is an ordinary update.
 */
export function tasksWithOtherMounts(
  tx: ReadTx,
  { id }: Service,
  spec: TaskSpec | null | undefined,
): readonly Task[] {
  const mounts = spec && writtenMounts(spec)
  return tx
    .tasksOfService(id)
    .filter(task => takesRequests(task) && task.spec && writtenMounts(task.spec) !== mounts)
}
