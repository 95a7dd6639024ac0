/**
 * An injectable clock. Use wall time for display and timestamps, and monotonic time for durations.
 */
export interface Clock {
  /**
   * Returns the wall-clock time in whole Unix milliseconds. The value may jump forwards or
   * backwards.
   */
  now(): number
  /** Milliseconds since an arbitrary origin. Never decreases. */
  monotonic(): number
  /** Calls `fn` once, after at least `delayMs`. Returns a function that cancels the call. */
  after(delayMs: number, fn: () => void): () => void
  /**
   * Calls `fn` once, after pending I/O has been processed. If this method is undefined, callers run
   * `fn` immediately.
   */
  soon?(fn: () => void): void
  /**
   * Like soon(), but runs each function in its own event loop iteration, so that concurrent
   * long-running jobs do not block the loop for their combined time.
   */
  apart?(fn: () => void): void
}

/**
 * Maximum timer delay, about 24.8 days. If the delay is longer, Node.js fires the timer after 1 ms.
 */
const MAX_TIMER_MS = 2 ** 31 - 1

export const systemClock: Clock = {
  now: () => Date.now(),
  // performance.now() reads the same clock, but its first call loads modules for 2 ms.
  monotonic: () => process.uptime() * 1_000,
  after(delayMs, fn) {
    let timer: NodeJS.Timeout
    const wait = (leftMs: number): void => {
      timer =
        leftMs > MAX_TIMER_MS
          ? setTimeout(wait, MAX_TIMER_MS, leftMs - MAX_TIMER_MS)
          : setTimeout(fn, leftMs)
    }
    wait(delayMs)
    return () => clearTimeout(timer)
  },
  soon(fn) {
    setImmediate(fn)
  },
  apart: oneEachTurn(setImmediate),
}

/** @param soon calls a function in the next turn of the event loop */
export function oneEachTurn(soon: (fn: () => void) => void): (fn: () => void) => void {
  const waiting: (() => void)[] = []
  const next = (): void => {
    const fn = waiting.shift()
    if (waiting.length > 0) soon(next)
    fn?.()
  }
  return fn => {
    waiting.push(fn)
    if (waiting.length === 1) soon(next)
  }
}

/**
 * A simulated clock that must be advanced manually. Timers fire in order of due time, and ties are
 * broken by creation order.
 */
export class SimClock implements Clock {
  #nowMs: number
  #seq = 0
  #timers: { dueMs: number; seq: number; fn: () => void }[] = []

  constructor(startMs = 0) {
    this.#nowMs = startMs
  }

  now(): number {
    return Math.floor(this.#nowMs)
  }

  monotonic(): number {
    return this.#nowMs
  }

  after(delayMs: number, fn: () => void): () => void {
    const timer = { dueMs: this.#nowMs + Math.max(0, delayMs), seq: this.#seq++, fn }
    const at = this.#timers.findIndex(other => other.dueMs > timer.dueMs)
    if (at < 0) this.#timers.push(timer)
    else this.#timers.splice(at, 0, timer)
    return () => {
      const index = this.#timers.indexOf(timer)
      if (index >= 0) this.#timers.splice(index, 1)
    }
  }

  /** Returns the time at which the next timer is due, or undefined if there are no timers. */
  nextDueMs(): number | undefined {
    return this.#timers[0]?.dueMs
  }

  /** Advances the time by `ms` and fires all timers that become due. */
  advance(ms: number): void {
    const untilMs = this.#nowMs + ms
    while (this.step(untilMs));
    this.#nowMs = untilMs
  }

  /**
   * Advances the clock to the next timer that is due by `untilMs`, and fires only that timer.
   * @returns false if there is no such timer
   */
  step(untilMs: number): boolean {
    const next = this.#timers[0]
    if (next === undefined || next.dueMs > untilMs) return false
    this.#timers.shift()
    this.#nowMs = Math.max(this.#nowMs, next.dueMs)
    next.fn()
    return true
  }
}

/** Yields to the event loop at least once. Call it between slices of a long-running job. */
export function yieldToEventLoop(clock: Clock): Promise<void> {
  if (clock.apart) return new Promise(resolve => clock.apart?.(resolve))
  if (clock.soon) return new Promise(resolve => clock.soon?.(resolve))
  return sleep(clock, 0)
}

/** Resolves after `delayMs`. Rejects with the signal's reason if it aborts first. */
export function sleep(clock: Clock, delayMs: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted) return reject(signal.reason as Error)
    const onAbort = (): void => {
      cancel()
      reject(signal?.reason as Error)
    }
    const cancel = clock.after(delayMs, () => {
      signal?.removeEventListener('abort', onAbort)
      resolve()
    })
    signal?.addEventListener('abort', onAbort, { once: true })
  })
}
