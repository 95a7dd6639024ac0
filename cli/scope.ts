import type { Clock } from '../runtime/clock.ts'
import { StatusError } from '../runtime/errors.ts'

/** One operation in a scope. */
export interface ScopedOperation {
  /**
   * This signal is aborted when the scope is interrupted or closed, unless the operation has
   * already finished.
   */
  readonly signal: AbortSignal
  /** Removes the operation from the scope. */
  readonly done: () => void
}

/**
 * Tracks the calls, streams and timers of a command, and releases any that are still open when the
 * scope is closed. This ensures that a leaked resource cannot prevent the process from exiting.
 *
 * Each operation has its own signal, because a command may run many operations concurrently and
 * Node.js warns about a leak when a signal has more than ten listeners.
 */
export class Scope {
  /** A clock whose timers are cancelled by close(). */
  readonly clock: Clock
  readonly #interrupt: AbortSignal
  readonly #controller = new AbortController()
  readonly #operations = new Set<AbortController>()
  readonly #timers = new Set<() => void>()
  readonly #onInterrupt = (): void =>
    this.#trap ? this.#trap() : this.#abort(this.#interrupt.reason)
  #trap: (() => void) | undefined
  #isClosed = false

  constructor(clock: Clock, interrupt: AbortSignal) {
    this.#interrupt = interrupt
    this.clock = {
      now: () => clock.now(),
      monotonic: () => clock.monotonic(),
      after: (delayMs, fn) => this.#after(clock, delayMs, fn),
    }
    if (interrupt.aborted) this.#onInterrupt()
    else interrupt.addEventListener('abort', this.#onInterrupt, { once: true })
  }

  /**
   * This signal is aborted by an interrupt or by close(). Concurrent operations should use open()
   * or run() instead.
   */
  get signal(): AbortSignal {
    return this.#controller.signal
  }

  /** Starts an operation that outlives the call that began it, such as a stream. */
  open(): ScopedOperation {
    const operation = new AbortController()
    if (this.signal.aborted) operation.abort(this.signal.reason)
    else this.#operations.add(operation)
    return { signal: operation.signal, done: () => void this.#operations.delete(operation) }
  }

  /** Runs `work` as one operation. */
  async run<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const { signal, done } = this.open()
    try {
      return await work(signal)
    } finally {
      done()
    }
  }

  /**
   * Makes an interrupt call `handler` instead of aborting the scope's operations.
   * @returns a function that removes the handler
   */
  trapInterrupt(handler: () => void): () => void {
    this.#trap = handler
    return () => (this.#trap = undefined)
  }

  /** Aborts all open operations and cancels all timers. */
  close(): void {
    this.#isClosed = true
    this.#interrupt.removeEventListener('abort', this.#onInterrupt)
    this.#abort(new StatusError('Cancelled', 'the command has finished'))
    for (const cancel of this.#timers) cancel()
  }

  #abort(reason: unknown): void {
    this.#controller.abort(reason)
    for (const operation of this.#operations) operation.abort(reason)
    this.#operations.clear()
  }

  #after(clock: Clock, delayMs: number, fn: () => void): () => void {
    if (this.#isClosed) return () => undefined
    const cancel = (): void => {
      this.#timers.delete(cancel)
      cancelTimer()
    }
    const cancelTimer = clock.after(delayMs, () => {
      this.#timers.delete(cancel)
      fn()
    })
    this.#timers.add(cancel)
    return cancel
  }
}
