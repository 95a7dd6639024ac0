// Decides how long a status report may be delayed so that it can be batched with others. Each batch
// causes a write on every manager, which costs far more than the individual statuses in it.
import { type Task, TaskState, type TaskStatus } from '../proto/index.ts'
import { isMonitored } from '../services/release/monitor.ts'
import { awaitsPorts } from '../services/task/listening.ts'

/**
 * Delay for reporting urgent changes. Those that occur within this window are sent in one batch.
 */
const URGENT_MS = 3
/** Delay for reporting a transient state. */
const TRANSIENT_MS = 1_000
/**
 * Extra delay before reporting that a task has started. It is added once for each task of the same
 * service that is still starting on this node.
 */
const SIBLING_MS = 100
/** Maximum delay that a manager may request. */
const MAX_REQUESTED_MS = 5_000

export class ReportDelays {
  /** Service IDs by task ID, for tasks that are starting. */
  readonly #starting = new Map<string, string>()
  /** Number of starting tasks, by service ID. */
  readonly #counts = new Map<string, number>()
  #requestedMs = 0

  /** Sets the delay that a busy leader has requested (Assignments.report_within_ms). */
  setRequestedDelay(ms: number): void {
    this.#requestedMs = Math.min(ms, MAX_REQUESTED_MS)
  }

  /** Records a task's new status. @returns the maximum time by which the report may be delayed */
  delayMs(task: Task, status: TaskStatus): number {
    this.forget(task.id)
    if (isFailure(status)) return URGENT_MS
    // This report adds the task to DNS, which it may need in order to listen.
    if (awaitsPorts({ status })) return URGENT_MS
    if (status.state < Math.min(task.desiredState, TaskState.RUNNING)) {
      if (isStarting(task, status)) this.#add(task)
      return TRANSIENT_MS + this.#requestedMs
    }
    if (status.state !== TaskState.RUNNING) return URGENT_MS
    const siblings = this.#counts.get(task.serviceId) ?? 0
    const siblingsMs = Math.min(TRANSIENT_MS, siblings * SIBLING_MS)
    const isProvenSoon = isMonitored(task) && task.monitorMs < this.#requestedMs
    return Math.max(URGENT_MS, siblingsMs, isProvenSoon ? this.#requestedMs : 0)
  }

  forget(taskId: string): void {
    const serviceId = this.#starting.get(taskId)
    if (serviceId === undefined) return
    this.#starting.delete(taskId)
    const left = (this.#counts.get(serviceId) ?? 0) - 1
    if (left > 0) this.#counts.set(serviceId, left)
    else this.#counts.delete(serviceId)
  }

  #add({ id, serviceId }: Task): void {
    this.#starting.set(id, serviceId)
    this.#counts.set(serviceId, (this.#counts.get(serviceId) ?? 0) + 1)
  }
}

function isFailure({ error, container }: TaskStatus): boolean {
  return error !== '' || container?.health === 'unhealthy'
}

/**
 * Whether the task is about to start. This excludes tasks whose container is already running,
 * because they are waiting for a health check, which may take minutes.
 */
function isStarting({ serviceId, desiredState }: Task, { container }: TaskStatus): boolean {
  return serviceId !== '' && desiredState === TaskState.RUNNING && !container?.pid
}
