// Determines when tasks have been healthy for long enough to prove that the data of a restore or
// move works.
import { type Service, type Task, TaskState, type Volume } from '../../../../proto/index.ts'
import { groupByEach, memoized } from '../../../../runtime/collections.ts'
import { serviceVolumes } from '../../../../services/data/selections.ts'
import { isJob, desiredReplicas } from '../../../../services/service/service.ts'
import {
  hasCompleted,
  isStandalone,
  isDesired,
  observedState,
} from '../../../../services/task/task.ts'
import { nameOf } from '../../../state/store/kinds.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { homeNodeIds } from './state.ts'
import { tasksUsing } from '../users.ts'
import { isLostNode } from '../../../../services/node/node.ts'

/**
 * How long tasks must stay healthy. Without a health check, a process that cannot use its data
 * appears to be running until it exits.
 */
export const HEALTHY_FOR_MS = 30_000
/**
 * If the tasks are still not healthy this long after a restore, the data that the restore replaced
 * is kept.
 */
export const PROBATION_MS = 900_000

/**
 * Tracks how long the same set of processes has been healthy. The timer restarts when a new leader
 * is elected.
 */
export class HealthyTimer {
  readonly #seen = new Map<string, { readonly processes: string; readonly sinceMs: number }>()

  /**
   * Returns the time, in Unix milliseconds, at which the volume's tasks will have been healthy for
   * long enough, or Infinity if they are not healthy.
   */
  passedAtMs(
    tx: ReadTx,
    volume: Volume,
    key: string,
    nowMs: number,
    nodeId: string = homeNodeIds(volume)[0] ?? '',
  ): number {
    const processes = healthyProcesses(tx, volume, nodeId)
    const before = this.#seen.get(key)
    const sinceMs = before?.processes === processes ? before.sinceMs : nowMs
    this.#seen.set(key, { processes, sinceMs })
    return processes === '' ? Infinity : sinceMs + HEALTHY_FOR_MS
  }

  forget(key: string): void {
    this.#seen.delete(key)
  }

  keepOnly(keys: ReadonlySet<string>): void {
    for (const key of this.#seen.keys()) if (!keys.has(key)) this.#seen.delete(key)
  }
}

/**
 * Returns a key that identifies the processes that are using the volume. Returns an empty string if
 * any expected task is missing or not healthy.
 */
function healthyProcesses(tx: ReadTx, volume: Volume, nodeId: string): string {
  const name = nameOf('volume', volume)
  if (isLostNode(tx.get('node', nodeId))) return ''
  const tasks = tasksUsing(tx, name, nodeId).filter(shouldRun)
  const isMissing = expectedServices(tx, name).some(
    ({ id }) => !tasks.some(({ serviceId }) => serviceId === id),
  )
  if (isMissing || !tasks.every(isHealthy)) return ''
  return tasks
    .map(({ id, status }) => `${id}/${status?.container?.pid ?? 0}`)
    .toSorted()
    .join()
}

const byVolume = memoized((services: readonly Service[]) =>
  groupByEach(services, ({ spec, keptVolumes }) => [
    ...serviceVolumes(spec),
    ...(keptVolumes?.slots.flatMap(({ volumes }) => Object.values(volumes)) ?? []),
  ]),
)

/** Returns the services that mount the volume, and are neither stopped nor scripts that are done. */
function expectedServices(tx: ReadTx, name: string): readonly Service[] {
  return (byVolume(tx.list('service')).get(name) ?? []).filter(({ id, spec, stopped }) => {
    if (!spec || stopped || isJob(spec) || desiredReplicas(spec) === 0) return false
    const newest = tx.tasksOfService(id).toSorted((a, b) => b.createdOrder - a.createdOrder)[0]
    return !newest || !hasCompleted(newest)
  })
}

/**
 * Whether the task is expected to be running. False for job tasks and for containers that were
 * stopped before the restore.
 */
function shouldRun(task: Task): boolean {
  if (!isDesired(task) || task.desiredState === TaskState.COMPLETE) return false
  return task.engine?.start !== false || task.status?.container?.state !== 'created'
}

function isHealthy(task: Task): boolean {
  const { state = '', health = '' } = task.status?.container ?? {}
  const runs = observedState(task) === TaskState.RUNNING
  return runs && (!isStandalone(task) || state === 'running') && ['', 'healthy'].includes(health)
}
