import type { Clock } from '../../../runtime/clock.ts'
import { untilTick } from '../../../runtime/tick.ts'

/** If a timer fires this late, the process was suspended, overloaded or starved of CPU. */
const LATE_MS = 100
/**
 * Once a timeout has been extended by this much, further stalls are ignored, so that a leader that
 * stays overloaded still detects failed nodes.
 */
const MAX_EXTENSION_MS = 20_000
const STALLS_KEPT = 128

interface Stall {
  readonly fromMs: number
  readonly toMs: number
}

/**
 * Records when this process may have been unable to read messages or accept connections. That time
 * does not count towards a node's timeouts. Times are monotonic.
 */
export class Stalls {
  readonly #clock: Clock
  readonly #intervalMs: () => number
  readonly #stalls: Stall[] = []
  #sampledMs = 0
  #dueMs = Infinity
  #cancel: (() => void) | undefined

  /** @param intervalMs returns the time between samples. Shorter stalls may be missed. */
  constructor(clock: Clock, intervalMs: () => number) {
    this.#clock = clock
    this.#intervalMs = intervalMs
    this.sample()
  }

  stop(): void {
    this.#cancel?.()
    this.#dueMs = Infinity
  }

  /** Moves the start of a timeout forward by the duration of the stalls since then. */
  postpone(startMs: number): number {
    // After a stall, the caller may run before the timer does.
    if (this.#isLate()) this.sample()
    let extensionMs = 0
    for (const { fromMs, toMs } of this.#stalls)
      if (toMs > startMs && extensionMs < MAX_EXTENSION_MS)
        extensionMs += toMs - Math.max(fromMs, startMs)
    return startMs + extensionMs
  }

  #isLate(): boolean {
    return this.#clock.monotonic() - this.#dueMs > LATE_MS
  }

  /** Call this when the interval has become shorter. */
  sample(): void {
    const nowMs = this.#clock.monotonic()
    // The stall may have begun at any time since the last sample.
    if (this.#isLate()) this.#stalls.push({ fromMs: this.#sampledMs, toMs: nowMs })
    if (this.#stalls.length > STALLS_KEPT) this.#stalls.shift()
    const delayMs = untilTick(this.#clock, this.#intervalMs())
    this.#sampledMs = nowMs
    this.#dueMs = nowMs + delayMs
    this.#cancel?.()
    this.#cancel = this.#clock.after(delayMs, () => this.sample())
  }
}
