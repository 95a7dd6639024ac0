import type { Clock } from '../runtime/clock.ts'
import { StatusError } from '../runtime/errors.ts'

/** One operation in a scope. */
export interface Operation {
  /** Aborted when the scope is interrupted or closed, unless the operation is done by then. */
  readonly signal: AbortSignal
  /** Removes the operation from the scope. */
  readonly done: () => void
}

/**
 * Owns the calls, streams and timers of a command, and releases those that are still open when it
 * is closed. Nothing that a command forgets can therefore keep the process alive.
 *
 * Each operation has its own signal. A command may run any number of operations concurrently, and
 * Node.js warns about a leak when more than ten of them listen to one signal.
 */
export class Scope {
  /** A clock whose timers are cancelled by close(). */
  readonly clock: Clock
  readonly #interrupt: AbortSignal
  readonly #controller = new AbortController()
  readonly #operations = new Set<AbortController>()
  readonly #timers = new Set<() => void>()
  readonly #onInterrupt = (): void => this.#abort(this.#interrupt.reason)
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

  /** Aborted by the interrupt and by close(). Concurrent operations use open() or run() instead. */
  get signal(): AbortSignal {
    return this.#controller.signal
  }

  /** Starts an operation that outlives the call that began it, such as a stream. */
  open(): Operation {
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
