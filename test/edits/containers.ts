// Makes the containers of simulated nodes take time to start and to stop, and records their lives.
import { Monitoring, type Task, TaskState } from '../../proto/index.ts'
import type { SimulatedCluster } from '../histories/cluster.ts'
import type { SimulatedNode } from '../histories/node.ts'
import { SECOND } from '../manager/world.ts'
import { CRASHING_TAG } from './model.ts'

/** A time is Infinity until the event has happened. */
export interface Container {
  readonly task: Task
  readonly startedMs: number
  readyMs: number
  endedMs: number
}

export const imageOf = ({ task }: Container): string => task.spec?.container?.image ?? ''
export const crashes = (container: Container): boolean =>
  imageOf(container).includes(`:${CRASHING_TAG}`)
export const isReadyAt = ({ readyMs, endedMs }: Container, ms: number): boolean =>
  readyMs <= ms && ms < endedMs
export const overlap = (a: Container, b: Container): boolean =>
  a !== b && a.startedMs < b.endedMs && b.startedMs < a.endedMs

export class Containers {
  /** By task ID. */
  readonly all = new Map<string, Container>()
  readonly #cluster: SimulatedCluster

  constructor(cluster: SimulatedCluster, onChange: () => void) {
    this.#cluster = cluster
    for (const node of cluster.nodes) {
      const mountVolumes = node.outcome
      node.outcome = task => {
        if (!this.all.has(task.id)) {
          mountVolumes(task)
          this.#start(node, task)
        }
        return TaskState.STARTING
      }
      // An agent monitors a new container for longer than a crashing one runs, and groups wait.
      const { details } = node
      node.details = (task, state) => {
        const container = this.all.get(task.id)
        const isMonitored = state === TaskState.RUNNING && container && crashes(container)
        return { ...details(task, state), ...(isMonitored && { monitoring: Monitoring.MONITORED }) }
      }
      node.stopMs = ({ id }) => (this.all.get(id)?.endedMs === Infinity ? SECOND : 0)
      node.onReport = (task, state) => {
        this.#record(task, state)
        onChange()
      }
    }
  }

  /** A crashing container with a health check never becomes ready. */
  #start(node: SimulatedNode, task: Task): void {
    const { clock } = this.#cluster
    const container = { task, startedMs: clock.now(), readyMs: Infinity, endedMs: Infinity }
    this.all.set(task.id, container)
    const reportAfter = (ms: number, state: TaskState): void =>
      void clock.after(ms, () => container.endedMs === Infinity && node.report(task, state))
    const isChecked = Boolean(task.spec?.container?.healthcheck)
    if (!isChecked) reportAfter(SECOND / 2, TaskState.RUNNING)
    if (crashes(container)) reportAfter(SECOND, TaskState.FAILED)
    else if (isChecked) reportAfter(3 * SECOND, TaskState.RUNNING)
  }

  #record({ id }: Task, state: TaskState): void {
    const container = this.all.get(id)
    const nowMs = this.#cluster.clock.now()
    if (!container) return
    if (state === TaskState.RUNNING) container.readyMs = Math.min(container.readyMs, nowMs)
    if (state > TaskState.RUNNING) container.endedMs = Math.min(container.endedMs, nowMs)
  }
}
