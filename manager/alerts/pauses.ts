// Tracks when each receiver may be called again. A new spec starts without a pause.
import type { Meta } from '../../proto/index.ts'
import type { Clock } from '../../runtime/clock.ts'
import { retryDelayMs } from './send.ts'

/** An alert channel or a Git link. */
interface Receiver {
  readonly id: string
  readonly meta: Meta | null
}

interface Pause {
  /** Monotonic. */
  readonly untilMs: number
  readonly failures: number
}

export class DeliveryPauses {
  readonly #clock: Clock
  readonly #pauses = new Map<string, Pause>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Discards the pauses of all other receivers, and of earlier specs. */
  retain(receivers: readonly Receiver[]): void {
    const keys = new Set(receivers.map(keyOf))
    for (const key of this.#pauses.keys()) if (!keys.has(key)) this.#pauses.delete(key)
  }

  remainingMs(receiver: Receiver): number {
    const untilMs = this.#pauses.get(keyOf(receiver))?.untilMs ?? 0
    return Math.max(0, Math.ceil(untilMs - this.#clock.monotonic()))
  }

  succeeded(receiver: Receiver, pauseMs = 0): void {
    this.#pauses.set(keyOf(receiver), { untilMs: this.#clock.monotonic() + pauseMs, failures: 0 })
  }

  /** Returns the number of consecutive failures, including this one. */
  failed(receiver: Receiver, error: unknown): number {
    const earlier = this.#pauses.get(keyOf(receiver))?.failures ?? 0
    const untilMs = this.#clock.monotonic() + retryDelayMs(error, earlier)
    this.#pauses.set(keyOf(receiver), { untilMs, failures: earlier + 1 })
    return earlier + 1
  }
}

function keyOf({ id, meta }: Receiver): string {
  return `${id}/${meta?.specVersion ?? 0}`
}
