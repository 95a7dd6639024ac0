import type { AgentMessage, Task, TaskStatus } from '../proto/index.ts'
import type { Clock } from '../runtime/clock.ts'
import { isSameStatus } from '../services/model/task-fields.ts'
import { ReportDelays } from './report-delays.ts'

/** Maximum number of reports in a batch. */
const MAX_BATCH = 500
/** Maximum number of batches without an acknowledgement. */
const MAX_UNACKED = 4
/** Continuous changes cause one message in this time (Swarm's `maxBatchInterval`). */
const PERIOD_MS = 100

type Send = (message: AgentMessage) => void

/**
 * Reports the latest status of each task to the managers. It stores one status for each task, so
 * its size is bounded by the node's tasks. A status is sent until a manager has acknowledged it,
 * and again when a later session shows that the managers have another (row DP-15).
 */
export class Reporter {
  readonly #clock: Clock
  #send: Send | undefined
  /** The latest status of each task. */
  readonly #newest = new Map<string, TaskStatus>()
  /** Tasks whose latest status was not sent yet. */
  readonly #unsent = new Set<string>()
  readonly #unacked = new Map<number, ReadonlyMap<string, TaskStatus>>()
  readonly #delays = new ReportDelays()
  /** Whether unsent statuses wait for an acknowledgement instead of their time. */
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

  /** Queues a task's latest status. It replaces an older one that was not sent. */
  report(task: Task): void {
    if (!task.status) return
    this.#newest.set(task.id, task.status)
    this.#unsent.add(task.id)
    this.#schedule(this.#delays.delayMs(task, task.status))
  }

  /** Lets statuses that will soon be replaced wait this long, as a busy leader asks. */
  slowDown(ms: number): void {
    this.#delays.ask(ms)
  }

  /** Stops reporting a task that left this node. */
  forget(taskId: string): void {
    this.#newest.delete(taskId)
    this.#unsent.delete(taskId)
    this.#delays.forget(taskId)
  }

  /** Starts reporting to a new session. Statuses without an acknowledgement are sent again. */
  attach(send: Send): void {
    this.detach()
    this.#send = send
    this.#flush()
  }

  /**
   * Sends the statuses that the managers lack although they have acknowledged them: their store
   * refused one, or was restored from a backup.
   * @param stored all tasks of the node, as the managers have them
   */
  compare(stored: readonly Task[]): void {
    const sent = new Set([...this.#unacked.values()].flatMap(batch => [...batch.keys()]))
    for (const { id, status } of stored) {
      const newest = this.#newest.get(id)
      if (newest && !sent.has(id) && !(status && isSameStatus(status, newest))) this.#unsent.add(id)
    }
    this.#flush()
  }

  /** Ends reporting to a session. Later changes wait for the next one. */
  detach(): void {
    this.#send = undefined
    for (const batch of this.#unacked.values())
      for (const taskId of batch.keys()) if (this.#newest.has(taskId)) this.#unsent.add(taskId)
    this.#unacked.clear()
    this.#cancelTimer()
  }

  /** Records that a manager has stored the batch `sequence`. */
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
