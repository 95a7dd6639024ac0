// How long a status may wait for others to share its message. Each message is a write on all
// managers, which costs far more than the statuses in it.
import { type Task, TaskState, type TaskStatus } from '../proto/index.ts'
import { isMonitored } from '../services/model/monitor.ts'

/** Urgent changes within this time share one message. */
const URGENT_MS = 3
/** Delay of a transient state. */
const PASSING_MS = 1_000
/** Delay of a started task for each one of its service that this node is still starting. */
const SIBLING_MS = 100
/** Limit of the delay that a manager may ask for. */
const ASKED_MAX_MS = 5_000

export class ReportDelays {
  /** The service of each task that is being started. */
  readonly #starting = new Map<string, string>()
  /** Number of these tasks, by service. */
  readonly #counts = new Map<string, number>()
  #askedMs = 0

  /** Sets the delay that a busy leader asks for (Assignments.report_within_ms). */
  ask(ms: number): void {
    this.#askedMs = Math.min(ms, ASKED_MAX_MS)
  }

  /** Records a task's new status. @returns the longest time that it may wait */
  delayMs(task: Task, status: TaskStatus): number {
    this.forget(task.id)
    if (isBadNews(status)) return URGENT_MS
    if (status.state < Math.min(task.desiredState, TaskState.RUNNING)) {
      if (isStarting(task, status)) this.#add(task)
      return PASSING_MS + this.#askedMs
    }
    if (status.state !== TaskState.RUNNING) return URGENT_MS
    const siblings = this.#counts.get(task.serviceId) ?? 0
    const siblingsMs = Math.min(PASSING_MS, siblings * SIBLING_MS)
    const isProvenSoon = isMonitored(task) && task.monitorMs < this.#askedMs
    return Math.max(URGENT_MS, siblingsMs, isProvenSoon ? this.#askedMs : 0)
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

function isBadNews({ error, container }: TaskStatus): boolean {
  return error !== '' || container?.health === 'unhealthy'
}

/** A task whose container runs waits for its health check, which may take minutes. */
function isStarting({ serviceId, desiredState }: Task, { container }: TaskStatus): boolean {
  return serviceId !== '' && desiredState === TaskState.RUNNING && !container?.pid
}
