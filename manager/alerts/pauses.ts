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
  readonly specVersion: number | undefined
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

  forget(id: string): void {
    this.#pauses.delete(id)
  }

  remainingMs(receiver: Receiver): number {
    const untilMs = this.#pauseOf(receiver)?.untilMs ?? 0
    return Math.max(0, Math.ceil(untilMs - this.#clock.monotonic()))
  }

  succeeded(receiver: Receiver, pauseMs = 0): void {
    this.#pause(receiver, pauseMs, 0)
  }

  /** Returns the number of consecutive failures, including this one. */
  failed(receiver: Receiver, error: unknown): number {
    const earlier = this.#pauseOf(receiver)?.failures ?? 0
    this.#pause(receiver, retryDelayMs(error, earlier), earlier + 1)
    return earlier + 1
  }

  #pause({ id, meta }: Receiver, pauseMs: number, failures: number): void {
    const untilMs = this.#clock.monotonic() + pauseMs
    this.#pauses.set(id, { specVersion: meta?.specVersion, untilMs, failures })
  }

  #pauseOf({ id, meta }: Receiver): Pause | undefined {
    const pause = this.#pauses.get(id)
    return pause?.specVersion === meta?.specVersion ? pause : undefined
  }
}
