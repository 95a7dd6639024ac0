const SAMPLES = 3
/** An idle cluster writes nothing, so old samples must not keep a recovered disk listed as slow. */
const EXPIRY_MS = 300_000
/** A write that is still in progress after this time is reported before it completes. */
const STALL_MS = 2_500

/** Tracks how long the log's writes currently take. One slow write in the past is ignored. */
export class WriteLatency {
  readonly #samples: { readonly atMs: number; readonly ms: number }[] = []

  observe(ms: number, nowMs: number): void {
    if (this.#samples.push({ atMs: nowMs, ms }) > SAMPLES) this.#samples.shift()
  }

  /** Returns the median of the latest writes, or the age of a stalled write. 0 if unknown. */
  currentMs(nowMs: number, pendingMs: number): number {
    const recent = this.#samples.filter(({ atMs }) => nowMs - atMs < EXPIRY_MS)
    const medianMs = recent.map(({ ms }) => ms).toSorted((a, b) => b - a)[1] ?? 0
    return Math.max(medianMs, pendingMs >= STALL_MS ? pendingMs : 0)
  }
}
