import type { RaftState } from '../core/state.ts'

/** Total delay of consecutive late writes that a leader may cause, in election timeouts. */
const MAX_DELAY_TIMEOUTS = 6

/**
 * Detects a leader whose disk has stalled or is much slower than the other members' disks: entries
 * commit on the other members, but the leader's log does not become durable. Such a leader retains
 * leadership because the other members form a quorum, but it cannot apply entries or complete
 * calls. A short stall is tolerated, and so is a disk that is about as slow as the others.
 */
export class DiskWatch {
  readonly #timeoutMs: number
  #stable = 0
  /** How long committed entries have been waiting for the current write. */
  #stalledMs = 0
  /** The delay caused by the late writes that directly preceded the current write. */
  #earlierMs = 0

  constructor(electionTimeoutMs: number) {
    this.#timeoutMs = electionTimeoutMs
  }

  /**
   * @param elapsedMs time since the last call; the caller may exclude process pauses
   * @returns the total delay if it exceeds the limit, which also resets the timer; otherwise
   * undefined
   */
  check(s: RaftState, elapsedMs: number): number | undefined {
    const { stable, committed } = s.log
    const leads = s.role === 'leader'
    const lateMs = this.#timeoutMs + 2 * s.commitLatency.ms
    if (!leads || stable !== this.#stable) {
      this.#earlierMs = leads && this.#stalledMs > lateMs ? this.#earlierMs + this.#stalledMs : 0
      this.#stalledMs = 0
      this.#stable = stable
    } else if (stable < committed) this.#stalledMs += elapsedMs
    const totalMs = this.#earlierMs + this.#stalledMs
    if (this.#stalledMs <= lateMs || totalMs <= MAX_DELAY_TIMEOUTS * this.#timeoutMs)
      return undefined
    this.#stalledMs = 0
    this.#earlierMs = 0
    return totalMs
  }
}
