/**
 * Factor between the longest recent silence that ended and the time after which a leader counts as
 * lost.
 */
const MARGIN = 2
/** Maximum patience in election timeouts. */
const MAX_FACTOR = 4
/** Half-life of the longest silence, in election timeouts. */
const HALF_LIFE = 60

/**
 * How long a member waits for messages from its leader, and a leader for a majority, as a multiple
 * of the election timeout. It is 1, and grows after silences that ended. On overloaded hosts all
 * processes are slow, and another leader would be slow too. Adaptive failure detectors are
 * described by Chen, Toueg and Aguilera, "On the quality of service of failure detectors", 2002,
 * §6, and Hayashibara et al., "The φ accrual failure detector", 2004.
 *
 * The cost: on an overloaded host, detecting a leader that is lost silently takes up to four times
 * as long. A process that exits breaks its connections, which is detected at once (see
 * `RaftNode.reportUnreachable`).
 */
export class Patience {
  readonly #electionTimeoutMs: number
  /** The longest recent silence, reduced with time. */
  #longestMs = 0

  constructor(electionTimeoutMs: number) {
    this.#electionTimeoutMs = electionTimeoutMs
  }

  get factor(): number {
    const learned = (MARGIN * this.#longestMs) / this.#electionTimeoutMs
    return Math.min(Math.max(1, learned), MAX_FACTOR)
  }

  /**
   * Records the end of a silence of the leader, or of a follower. Silences longer than the maximum
   * patience are ignored, because the member was away.
   */
  heardAfter(silentMs: number): void {
    if (silentMs <= MAX_FACTOR * this.#electionTimeoutMs)
      this.#longestMs = Math.max(this.#longestMs, silentMs)
  }

  /** Counts a silence that may occur like one that has. */
  expect(silentMs: number): void {
    this.heardAfter(Math.min(silentMs, (MAX_FACTOR * this.#electionTimeoutMs) / MARGIN))
  }

  passed(elapsedMs: number): void {
    this.#longestMs *= 0.5 ** (elapsedMs / (HALF_LIFE * this.#electionTimeoutMs))
  }
}
