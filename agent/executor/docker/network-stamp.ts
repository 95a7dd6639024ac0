import type { Clock } from '../../../runtime/clock.ts'

/** The check starts on the same tick as the stamp's readers, so it is usually in progress. */
const OVERDUE_MS = 1_000

/** Detects that the engine's networks have not changed, without listing them. */
export class NetworkStamp {
  readonly #clock: Clock
  #changes = 0
  #isStreamOpen = false
  /** When the check in progress began, or -Infinity if the last one failed. */
  #checkedSinceMs = Infinity

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Undefined while a change could go unreported. */
  get value(): number | undefined {
    const isResponsive = this.#clock.monotonic() - this.#checkedSinceMs < OVERDUE_MS
    return this.#isStreamOpen && isResponsive ? this.#changes : undefined
  }

  networkChanged(): void {
    this.#changes += 1
  }

  streamChanged(isOpen: boolean): void {
    this.#isStreamOpen = isOpen
    this.#changes += 1
  }

  /** A frozen engine keeps its event stream open, so the stamp ends if a check fails or is overdue. */
  async suspendUntil(check: Promise<void>): Promise<void> {
    this.#checkedSinceMs = Math.min(this.#checkedSinceMs, this.#clock.monotonic())
    await check.catch((error: unknown) => {
      this.#checkedSinceMs = -Infinity
      throw error
    })
    this.#checkedSinceMs = Infinity
  }
}
