/** Measures how long a quorum takes to store a leader's entry, sampling one entry at a time. */
export class CommitLatency {
  /** The estimate. It rises immediately, and falls by at most half per sample. */
  ms = 0
  readonly #maxMs: number
  #index = 0
  #sinceMs = 0

  /** @param maxMs upper limit of the estimate, because a longer wait indicates an outage */
  constructor(maxMs: number) {
    this.#maxMs = maxMs
  }

  appended(index: number, nowMs: number): void {
    if (this.#index !== 0) return
    this.#index = index
    this.#sinceMs = nowMs
  }

  committed(index: number, nowMs: number): void {
    if (this.#index === 0 || index < this.#index) return
    this.#index = 0
    this.ms = Math.min(Math.max(nowMs - this.#sinceMs, this.ms / 2), this.#maxMs)
  }

  reset(): void {
    this.#index = 0
    this.ms = 0
  }
}
