// Tracks the periods in which a route's tasks fail far more requests than they usually do. The
// leader adds up the nodes' counts, and decides whether they are a problem.
import type { ErrorSurge } from '../../../proto/index.ts'

/** A surge has at least this share of errors, and twice the usual one. */
const SHARE_MIN = 0.05
/** Fewer responses show neither what is usual nor that a surge has ended. */
const RESPONSES_MIN = 20
/** The usual counts are halved at this size, so that old responses lose their weight. */
const USUAL_MAX = 100_000
const RECOVERY_MS = 10_000
const WINDOW_MS = 60_000

interface Counts {
  readonly total: number
  readonly errors: number
}

/** All times are monotonic. */
export class SurgeTracker {
  #usual: Counts = { total: 0, errors: 0 }
  /** The last minute of the current surge, oldest first. Empty if there is none. */
  #samples: readonly (Counts & { readonly atMs: number })[] = []
  #startMs = 0
  #lastErrorMs = -Infinity

  /** @param counts the responses since the previous call */
  record(counts: Counts, atMs: number): void {
    if (counts.total === 0) return
    if (!this.current(atMs)) {
      this.#samples = []
      this.#startMs = atMs
    }
    if (counts.errors > 0) this.#lastErrorMs = atMs
    this.#samples = [...this.#since(atMs - WINDOW_MS), { ...counts, atMs }]
    const recent = sum(this.#since(atMs - RECOVERY_MS))
    if (this.#isElevated(recent.total < RESPONSES_MIN ? sum(this.#samples) : recent)) return
    // The errors of a surge are left out, or they would hide the next one.
    const { total, errors } = sum([this.#usual, counts])
    const divisor = total > USUAL_MAX ? 2 : 1
    this.#usual = { total: Math.round(total / divisor), errors: Math.round(errors / divisor) }
    this.#samples = []
  }

  current(nowMs: number): ErrorSurge | null {
    if (this.#samples.length === 0 || nowMs - this.#lastErrorMs >= WINDOW_MS) return null
    return {
      // The first sample may contain a burst that is over, and the responses before it.
      ...sum(this.#since(this.#startMs)),
      usualTotal: this.#usual.total,
      usualErrors: this.#usual.errors,
      durationMs: Math.round(this.#lastErrorMs - this.#startMs),
      idleMs: Math.round(nowMs - this.#lastErrorMs),
    }
  }

  #since(fromMs: number): readonly (Counts & { readonly atMs: number })[] {
    return this.#samples.filter(({ atMs }) => atMs > fromMs)
  }

  #isElevated({ total, errors }: Counts): boolean {
    const usual = this.#usual
    if (usual.total < RESPONSES_MIN) return false
    return errors / total >= Math.max(SHARE_MIN, (2 * usual.errors) / usual.total)
  }
}

function sum(all: readonly Counts[]): Counts {
  return {
    total: all.reduce((count, { total }) => count + total, 0),
    errors: all.reduce((count, { errors }) => count + errors, 0),
  }
}
