import { type Leaving, Monitoring, type Task, TaskState } from '../../proto/index.ts'
import type { Clock } from '../../runtime/clock.ts'
import { isMonitored } from '../../services/release/monitor.ts'
import { DRAIN_WAIT_MS } from '../../services/task/shutdown.ts'
import type { TaskManagerDeps } from './deps.ts'

/** Minimum interval between inspections of a new task's container. */
const MIN_OBSERVE_INTERVAL_MS = 20
/**
 * How long to wait before stopping an unhealthy task, so that other nodes can stop sending traffic
 * to it.
 */
const UNHEALTHY_WAIT_MS = 1_000
/**
 * How long a draining task must be without clients before it stops early. This covers connection
 * attempts that were under way when the last node removed the task.
 */
const IDLE_MS = 200
/** Limits the extension of the default drain wait, because a WebSocket never finishes. */
const SLOW_REQUEST_MS = 8_000

/**
 * Tracks a task's drain period (how long it keeps running before it is stopped) and its monitoring
 * period. The agent measures both with its monotonic clock, because clocks may differ between
 * hosts. Both periods start over when the agent restarts.
 */
export class TaskPeriods {
  readonly #clock: Clock
  readonly #deps: TaskManagerDeps
  #idleCheck: { readonly nextMs: number; readonly accepted: number | undefined } | undefined
  /** End of the connection drain period, or undefined if the period has not started. */
  #lingersUntilMs: number | undefined
  /** End of the monitoring period, or undefined if the task is not running yet. */
  #provenAtMs: number | undefined
  #isSuspended = false

  constructor(deps: TaskManagerDeps) {
    this.#clock = deps.clock
    this.#deps = deps
  }

  /**
   * Starts the connection drain period once all nodes have stopped sending new connections to the
   * task.
   */
  withdraw(leaving: Leaving | null): void {
    if (leaving === null || leaving.withdrawnAtMs === 0) return
    this.#lingersUntilMs ??= this.#clock.monotonic() + leaving.waitMs
  }

  /** Starts the delay after which an unhealthy running task is stopped. */
  condemn(): void {
    this.#lingersUntilMs = this.#clock.monotonic() + UNHEALTHY_WAIT_MS
  }

  /**
   * Returns how many more milliseconds a stopping task must keep running so that its connections
   * can drain, or until they are checked again. Returns 0 if it can stop now, or Infinity if
   * draining has not started.
   */
  lingersMs({ desiredState, leaving }: Task, isCondemned: boolean): number {
    const isLeaving = desiredState >= TaskState.SHUTDOWN && leaving !== null
    if (!isLeaving && !isCondemned) return 0
    const untilMs = this.#lingersUntilMs ?? (isLeaving ? Infinity : 0)
    const leftMs = Math.max(0, untilMs - this.#clock.monotonic())
    if (leftMs === 0 && leaving && !isCondemned && this.#awaitsRequest(leaving, untilMs))
      return IDLE_MS
    // A node that did not acknowledge the withdrawal may still send new connections.
    const mayEndEarly =
      leaving?.endsWhenIdle && leaving.withdrawnAtMs > 0 && leaving.unacknowledged === ''
    return mayEndEarly && leftMs > 0 ? Math.min(leftMs, this.#checkIdle()) : leftMs
  }

  /** Many programs drop their requests on the stop signal. An outage is not prolonged. */
  #awaitsRequest({ waitMs, stopFirst, hasPeers }: Leaving, untilMs: number): boolean {
    if (waitMs !== DRAIN_WAIT_MS || (stopFirst !== '' && !hasPeers)) return false
    if (this.#clock.monotonic() >= untilMs + SLOW_REQUEST_MS) return false
    return this.#deps.controller.hasRequest?.() === true
  }

  /**
   * Ends the drain period if the task had no client at two checks, and accepted none in between.
   * @returns the time until the next check, or 0 if the period has ended
   */
  #checkIdle(): number {
    const [last, nowMs] = [this.#idleCheck, this.#clock.monotonic()]
    if (last && nowMs < last.nextMs) return last.nextMs - nowMs
    const accepted = this.#deps.controller.acceptedIfIdle?.()
    this.#idleCheck = { nextMs: nowMs + IDLE_MS, accepted }
    if (accepted === undefined || accepted !== last?.accepted) return IDLE_MS
    this.#deps.log.info('task has no open connections; ending its drain wait')
    this.#lingersUntilMs = nowMs
    return 0
  }

  /** The monitoring period of an unhealthy task starts over once it is healthy again. */
  suspendMonitoring(isSuspended: boolean): void {
    this.#isSuspended = isSuspended
    if (isSuspended) this.#provenAtMs = undefined
  }

  /**
   * Returns the monitoring state of a running task. The monitoring period is measured between two
   * container inspections, because a busy agent may process the engine's response late.
   * @param observationStartMs monotonic time at which the last inspection started
   */
  monitoring({ monitorMs }: Task, before: Monitoring, observationStartMs: number): Monitoring {
    if (monitorMs === 0 || before === Monitoring.PROVEN || this.#isSuspended) return before
    this.#provenAtMs ??= this.#clock.monotonic() + monitorMs
    return observationStartMs >= this.#provenAtMs ? Monitoring.PROVEN : Monitoring.MONITORED
  }

  /**
   * Returns the number of milliseconds until a monitored task's container must be inspected again,
   * or Infinity if the task is not being monitored.
   */
  provenInMs(task: Task): number {
    if (!isMonitored(task) || this.#provenAtMs === undefined) return Infinity
    // The last container inspection may have started just before the monitoring period ended, so
    // enforce a minimum delay before the next one.
    return Math.max(MIN_OBSERVE_INTERVAL_MS, this.#provenAtMs - this.#clock.monotonic())
  }
}
