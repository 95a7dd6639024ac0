import type { RaftNode, RaftStatus } from 'raft-ts'
import { type Clock, sleep } from '../../../runtime/clock.ts'
import { detach } from '../../../runtime/detach.ts'
import { messageOf } from '../../../runtime/errors.ts'
import type { Log } from '../../../runtime/log.ts'
import { LeadershipNotifier } from '../leadership.ts'

const RETRY_MS = 20
/** How long an election may take on slow disks once its term has started. */
const ELECTION_MS = 10_000

/**
 * Derives leadership from the Raft role. A new leader is announced only after a ReadIndex in its
 * term, so that its control loops never act on state that is missing the previous leader's last
 * writes.
 */
export class LeadershipWatch extends LeadershipNotifier {
  readonly #clock: Clock
  readonly #log: Log
  #status: RaftStatus | undefined
  /**
   * `#currentTerm` is the term whose ReadIndex has completed, and `#confirmingTerm` is the term
   * whose ReadIndex is pending.
   */
  #currentTerm = 0
  #confirmingTerm = 0
  #stopped = false
  /** When the current term started, if it has not had a leader yet. */
  #electingSinceMs = Number.NEGATIVE_INFINITY

  constructor(clock: Clock, log: Log) {
    super(log)
    this.#clock = clock
    this.#log = log
  }

  /** Processes a change of role, term, leader or members. */
  update(node: RaftNode, status: RaftStatus): void {
    if (this.#stopped) return
    if (status.leader !== undefined) this.#electingSinceMs = Number.NEGATIVE_INFINITY
    else if (status.term > (this.#status?.term ?? status.term))
      this.#electingSinceMs = this.#clock.monotonic()
    this.#status = status
    this.#publish()
    if (status.role === 'leader' && this.#currentTerm !== status.term)
      detach(this.#log, 'leadership confirmation', this.#confirm(node, status.term))
  }

  /** Whether a leader is elected or being elected. A term starts only with a quorum's pre-votes. */
  expectsLeader(): boolean {
    if (this.#stopped || this.#status?.removed) return false
    const isElecting = this.#clock.monotonic() - this.#electingSinceMs < ELECTION_MS
    return isElecting || this.#status?.leader !== undefined
  }

  /**
   * Announces that this member is no longer the leader, and ignores any later leadership changes.
   */
  stop(): void {
    if (this.#stopped) return
    this.#stopped = true
    this.announce({ leader: false, term: this.state.term })
  }

  async #confirm(node: RaftNode, term: number): Promise<void> {
    if (this.#confirmingTerm === term) return
    this.#confirmingTerm = term
    while (this.#leads(term)) {
      try {
        await node.readIndex()
        if (this.#leads(term)) this.#currentTerm = term
        break
      } catch (error) {
        if (!this.#leads(term)) break
        this.#log.warn('new leader failed to confirm its term, will retry', {
          term,
          error: messageOf(error),
        })
        await sleep(this.#clock, RETRY_MS)
      }
    }
    this.#publish()
  }

  #leads(term: number): boolean {
    return !this.#stopped && this.#status?.role === 'leader' && this.#status.term === term
  }

  #publish(): void {
    const status = this.#status
    if (status === undefined || this.#stopped) return
    const { term, leader: leaderId, members, role } = status
    const address = members.find(member => member.id === leaderId)?.address
    this.announce({
      leader: role === 'leader' && this.#currentTerm === term,
      term,
      ...(leaderId !== undefined && { leaderId }),
      ...(address !== undefined && { leaderAddress: address }),
    })
  }
}
