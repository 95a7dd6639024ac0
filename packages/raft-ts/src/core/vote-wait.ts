/** How long to wait for the other members' writes, as a multiple of this member's write. */
const MARGIN = 1.5
/** Upper limit of that wait, in election timeouts, so that one long stall is not paid twice. */
const MAX_TIMEOUTS = 10

/**
 * The time that an election spends waiting for disks. An election needs two consecutive durable
 * writes, the candidate's and the voters'. A member therefore waits while it writes its term and
 * vote, and then for a similar write on the other members. On fast disks this takes milliseconds.
 */
export class VoteWait {
  readonly #maxMs: number
  #write: { readonly number: number; readonly sinceMs: number } | undefined
  #untilMs = Number.NEGATIVE_INFINITY

  constructor(electionTimeoutMs: number) {
    this.#maxMs = MAX_TIMEOUTS * electionTimeoutMs
  }

  /** The time at which the wait ends. Infinite while the write is in progress. */
  get untilMs(): number {
    return this.#write === undefined ? this.#untilMs : Number.POSITIVE_INFINITY
  }

  /** Records that write `number` changes the term or the vote. */
  writing(number: number, nowMs: number): void {
    this.#write = { number, sinceMs: nowMs }
  }

  written(number: number, nowMs: number): void {
    if (this.#write === undefined || number < this.#write.number) return
    this.#untilMs = nowMs + Math.min(MARGIN * (nowMs - this.#write.sinceMs), this.#maxMs)
    this.#write = undefined
  }

  /** Ends the wait, because the election has a winner. */
  end(): void {
    this.#write = undefined
    this.#untilMs = Number.NEGATIVE_INFINITY
  }
}
