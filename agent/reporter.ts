import type { AgentMessage, Task, TaskStatus } from '../proto/index.ts'
import type { Clock } from '../runtime/clock.ts'
import { isSameStatus } from '../services/task/fields.ts'
import { ReportDelays } from './report-delays.ts'

/** Maximum number of reports in a batch. */
const MAX_BATCH = 500
/** Maximum number of unacknowledged batches. */
const MAX_UNACKED = 4
/** Minimum interval between batches while statuses keep changing (Swarm's `maxBatchInterval`). */
const PERIOD_MS = 100

type Send = (message: AgentMessage) => void

/**
 * Reports the latest status of each task to the managers. Only one status is stored per task, so
 * memory use is bounded by the number of tasks on the node. A status is resent until a manager
 * acknowledges it, and is sent again if a later session shows that the managers have a different
 * status.
 */
export class Reporter {
  readonly #clock: Clock
  #send: Send | undefined
  /** The latest status of each task. */
  readonly #newest = new Map<string, TaskStatus>()
  /** IDs of tasks whose latest status has not been sent yet. */
  readonly #unsent = new Set<string>()
  readonly #unacked = new Map<number, ReadonlyMap<string, TaskStatus>>()
  readonly #delays = new ReportDelays()
  /**
   * True if unsent statuses are already due, and are only waiting for an earlier batch to be
   * acknowledged.
   */
  #isOverdue = false
  #sequence = 0
  #sentMs = -Infinity
  #timer: { readonly dueMs: number; cancel(): void } | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Number of statuses that no manager has acknowledged. */
  get queueLength(): number {
    let length = this.#unsent.size
    for (const batch of this.#unacked.values()) length += batch.size
    return length
  }

  /** Queues a task's latest status, replacing any older status that has not been sent. */
  report(task: Task): void {
    if (!task.status) return
    this.#newest.set(task.id, task.status)
    this.#unsent.add(task.id)
    this.#schedule(this.#delays.delayMs(task, task.status))
  }

  /**
   * Delays the reporting of transient statuses by the given time, at the request of a busy leader.
   */
  slowDown(ms: number): void {
    this.#delays.setRequestedDelay(ms)
  }

  /** Stops reporting a task that is no longer assigned to this node. */
  forget(taskId: string): void {
    this.#newest.delete(taskId)
    this.#unsent.delete(taskId)
    this.#delays.forget(taskId)
  }

  /** Starts reporting to a new session. Unacknowledged statuses are sent again. */
  attach(send: Send): void {
    this.detach()
    this.#send = send
    this.#flush()
  }

  /**
   * Resends task statuses that the managers acknowledged but have not stored. This happens if the
   * managers' store rejected a status or was restored from a backup.
   * @param stored all of the node's tasks, as stored by the managers
   */
  compare(stored: readonly Task[]): void {
    const sent = new Set([...this.#unacked.values()].flatMap(batch => [...batch.keys()]))
    for (const { id, status } of stored) {
      const newest = this.#newest.get(id)
      if (newest && !sent.has(id) && !(status && isSameStatus(status, newest))) this.#unsent.add(id)
    }
    this.#flush()
  }

  /** Stops reporting to the current session. Later changes are queued for the next session. */
  detach(): void {
    this.#send = undefined
    for (const batch of this.#unacked.values())
      for (const taskId of batch.keys()) if (this.#newest.has(taskId)) this.#unsent.add(taskId)
    this.#unacked.clear()
    this.#cancelTimer()
  }

  /** Records that a manager has stored the status batch with this sequence number. */
  acknowledge(sequence: number): void {
    if (this.#unacked.delete(sequence) && this.#isOverdue) this.#flush()
  }

  #schedule(withinMs: number): void {
    if (!this.#send) return
    const nowMs = this.#clock.monotonic()
    const dueMs = Math.max(nowMs + withinMs, this.#sentMs + PERIOD_MS)
    if (this.#timer && this.#timer.dueMs <= dueMs) return
    this.#cancelTimer()
    const cancel = this.#clock.after(dueMs - nowMs, () => this.#flush())
    this.#timer = { dueMs, cancel }
  }

  #cancelTimer(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }

  #flush(): void {
    this.#cancelTimer()
    while (this.#send && this.#unsent.size > 0 && this.#unacked.size < MAX_UNACKED) {
      const batch = new Map<string, TaskStatus>()
      for (const taskId of this.#unsent) {
        if (batch.size >= MAX_BATCH) break
        this.#unsent.delete(taskId)
        const status = this.#newest.get(taskId)
        if (status) batch.set(taskId, status)
      }
      this.#sentMs = this.#clock.monotonic()
      this.#sequence += 1
      this.#unacked.set(this.#sequence, batch)
      const tasks = [...batch].map(([taskId, status]) => ({ taskId, status }))
      this.#send({ message: 'report', report: { sequence: this.#sequence, tasks } })
    }
    this.#isOverdue = this.#unsent.size > 0
  }
}
