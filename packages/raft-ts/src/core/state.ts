import { invariant } from '../errors.ts'
import type { HardState, Membership, Message, Role, Snapshot, SnapshotMeta } from '../types.ts'
import { AdaptiveTimeout } from './adaptive-timeout.ts'
import { CommitLatency } from './commit-latency.ts'
import { electorateOf } from './joint.ts'
import { Lease } from './lease.ts'
import type { RaftLog } from './log.ts'
import { Progress } from './progress.ts'
import type { Electorate } from './quorum.ts'
import { type Read, ReadOnly } from './read-only.ts'
import { VoteWait } from './vote-wait.ts'

/** Options for the Raft core. Times are in milliseconds and sizes are in bytes. */
export interface CoreConfig {
  readonly id: number
  readonly heartbeatMs: number
  readonly electionTimeoutMs: number
  readonly preVote: boolean
  readonly checkQuorum: boolean
  readonly maxInflight: number
  readonly maxInflightBytes: number
  /** Maximum size of the entries in one append, and in one batch to apply. */
  readonly maxBatchBytes: number
  readonly maxUncommittedBytes: number
  /**
   * How long the leader's lease lasts after a heartbeat that a quorum acknowledged: an election
   * timeout minus the maximum clock drift. If 0 or undefined, every read contacts a quorum.
   * Requires `checkQuorum`, and must be the same on every member.
   */
  readonly leaseMs?: number
  /**
   * Defers sending the commit index until the next append or heartbeat. `Raft.tellCommit` sends it
   * immediately.
   */
  readonly lazyCommit?: boolean
  /** Returns a uniform random number in [0, 1). */
  readonly random: () => number
}

/** A message without the sender, which `send` fills in. */
export type Outgoing = Message extends infer M
  ? M extends Message
    ? Omit<M, 'from' | 'term'> & { readonly term?: number }
    : never
  : never

/** Messages that depend on durable state, so they are sent after the write. */
const DEPENDENT: ReadonlySet<Message['type']> = new Set(['voteResponse', 'appendResponse'])

/** Upper limit of the commit latency that timers allow for, in election timeouts. */
const MAX_LATENCY_TIMEOUTS = 10

interface Write {
  readonly number: number
  readonly term: number
  readonly vote: number
}

/**
 * The state variables from raft.pdf figure 2, plus bookkeeping. The protocol rules are in
 * election.ts, replication.ts and follower.ts.
 */
export class RaftState {
  readonly config: CoreConfig
  readonly id: number
  readonly log: RaftLog
  term: number
  vote: number
  role: Exclude<Role, 'learner'> = 'follower'
  leader = 0
  /**
   * True if the connection to the leader broke and no message from the leader has arrived since.
   */
  isLeaderLost = false
  membership!: Membership
  /** The voter sets. A decision requires a majority of each set. */
  electorate!: Electorate
  /** The voters from all voter sets, without duplicates. */
  voters!: readonly number[]
  removed = false

  /** Elapsed time, including pauses of the process. */
  clockMs = 0
  /**
   * Time since the last message from a leader of any term, or since startup if there has been none.
   * Used only for leases.
   */
  sinceLeaderMs = 0
  electionElapsedMs = 0
  heartbeatElapsedMs = 0
  /** Leader only: time since the last quorum check. */
  quorumElapsedMs = 0
  timeoutMs = 0
  readonly patience: AdaptiveTimeout
  readonly voteWait: VoteWait
  readonly commitLatency: CommitLatency

  votes = new Map<number, boolean>()
  /** Pre-candidate only: the votes of its election in this term, which timed out undecided. */
  openVotes: Map<number, boolean> | undefined
  /** The time at which this member's latest vote requests were sent. */
  votesRequestedMs = 0
  /** How often this member has postponed its pre-vote in this term, in favour of a rival. */
  yields = 0
  /** Whether the current pre-vote is postponed, so that it cannot be won. */
  isYielding = false
  progress = new Map<number, Progress>()
  readonly reads = new ReadOnly()
  readonly lease = new Lease()
  /** Reads that arrived before the leader committed an entry of its own term. */
  earlyReads: { from: number; context: number }[] = []
  transferTo = 0
  /** Number of additional election timeouts that the leadership transfer may take. */
  transferExtensions = 0
  /**
   * Set when the member was told to campaign but must first apply a committed membership change.
   */
  campaignWhenApplied = false
  /** New membership changes are rejected until this index is applied. */
  pendingConfigIndex = 0
  uncommittedBytes = 0
  /** With `lazyCommit`, all members are notified immediately of commits up to this index. */
  tellUpTo = 0
  /**
   * The newest snapshot, which is sent to a member if the next entry that it needs has been removed
   * by log compaction.
   */
  snapshot: SnapshotMeta | undefined

  immediate: Message[] = []
  afterWrite: Message[] = []
  readsDone: Read[] = []
  received: Snapshot | undefined
  #writes: Write[] = []
  #writeNumber = 0
  #durableTerm: number
  #handed: HardState

  constructor(config: CoreConfig, log: RaftLog, hardState: HardState, membership: Membership) {
    this.config = config
    this.id = config.id
    this.log = log
    this.patience = new AdaptiveTimeout(config.electionTimeoutMs)
    this.voteWait = new VoteWait(config.electionTimeoutMs)
    this.commitLatency = new CommitLatency(MAX_LATENCY_TIMEOUTS * config.electionTimeoutMs)
    this.term = hardState.term
    this.vote = hardState.vote
    this.setMembership(membership)
    this.#durableTerm = hardState.term
    this.#handed = { term: hardState.term, vote: hardState.vote, commit: log.committed }
    this.resetTimer()
  }

  setMembership(membership: Membership): void {
    this.membership = membership
    this.electorate = electorateOf(membership)
    this.voters = [...new Set(this.electorate.flat())].sort((a, b) => a - b)
    this.removed ||= membership.removed.includes(this.id)
  }

  get isVoter(): boolean {
    return this.voters.includes(this.id)
  }

  /**
   * Whether the member may campaign: it is a voter, has not been removed, and has applied every
   * membership change up to its commit index.
   */
  get promotable(): boolean {
    return this.isVoter && !this.removed && !this.log.hasUnappliedConfig()
  }

  get writeNumber(): number {
    return this.#writeNumber
  }

  get leaseMs(): number {
    return this.config.leaseMs ?? 0
  }

  /**
   * Whether the member has a healthy leader and therefore rejects vote requests. A leader is
   * healthy if it sent a message within the election timeout (see AdaptiveTimeout) and its
   * connection is not broken.
   */
  get inLease(): boolean {
    const { checkQuorum, electionTimeoutMs } = this.config
    const timeoutMs = electionTimeoutMs * this.patience.factor
    const isHeard = this.leader !== 0 && !this.isLeaderLost && this.electionElapsedMs < timeoutMs
    return this.promised || (checkQuorum && isHeard)
  }

  /** Time left until the election timer expires. The member may campaign once this is 0 or less. */
  get patienceLeftMs(): number {
    const factor = this.leader === 0 ? 1 : this.patience.factor
    return this.timeoutMs * factor - this.electionElapsedMs
  }

  /**
   * Whether a leader may still rely on a lease that this member acknowledged. If so, the member
   * neither votes nor campaigns, even after a restart, a term change or a lost connection.
   */
  get promised(): boolean {
    return (
      this.leaseMs > 0 &&
      this.role !== 'leader' &&
      this.sinceLeaderMs < this.config.electionTimeoutMs
    )
  }

  /**
   * Queues a message. A message that depends on unwritten state, or on a term that is not yet
   * durable, is sent after the write. To avoid copying the message for every batch and member, the
   * sender's ID is written into the given object, so the caller must not reuse it.
   */
  send(message: Outgoing): void {
    const unsigned = message as { from?: number; term?: number }
    unsigned.from = this.id
    unsigned.term ??= this.term
    const full = message as Message
    invariant(full.to !== this.id, 'a member cannot send a message to itself')
    const dependent = DEPENDENT.has(full.type) || !this.isTermDurable
    ;(dependent ? this.afterWrite : this.immediate).push(full)
  }

  get isTermDurable(): boolean {
    return this.term === this.#durableTerm
  }

  becomeFollower(term: number, leader: number): void {
    this.reset(term)
    this.role = 'follower'
    this.leader = leader
  }

  reset(term: number): void {
    if (term !== this.term) {
      this.term = term
      this.vote = 0
      this.yields = 0
    }
    this.leader = 0
    this.isLeaderLost = false
    this.electionElapsedMs = 0
    this.heartbeatElapsedMs = 0
    this.quorumElapsedMs = 0
    this.votes = new Map()
    this.openVotes = undefined
    this.isYielding = false
    this.commitLatency.reset()
    this.progress = new Map()
    this.reads.reset()
    this.lease.reset()
    this.earlyReads = []
    this.transferTo = 0
    this.campaignWhenApplied = false
    this.uncommittedBytes = 0
    this.tellUpTo = 0
    this.resetTimer()
  }

  resetTimer(): void {
    this.timeoutMs = this.config.electionTimeoutMs * (1 + this.config.random())
  }

  newProgress(): Progress {
    return new Progress(this.log.lastIndex + 1, this.config, this.clockMs)
  }

  hardState(): HardState {
    return { term: this.term, vote: this.vote, commit: this.log.committed }
  }

  /** Sequence number of the next write. A received snapshot is persisted as part of that write. */
  get nextWriteNumber(): number {
    return this.#writeNumber + 1
  }

  hasWrite(): boolean {
    return (
      this.#mustWrite() || this.log.committed !== this.#handed.commit || this.afterWrite.length > 0
    )
  }

  /** Starts a write. Call `writeDone` with its number once its content is durable. */
  beginWrite(): { number: number; mustSync: boolean } {
    const mustSync = this.#mustWrite()
    const number = ++this.#writeNumber
    this.#writes.push({ number, term: this.term, vote: this.vote })
    if (this.leader === 0 && this.#isVoteChanged()) this.voteWait.writing(number, this.clockMs)
    this.#handed = this.hardState()
    return { number, mustSync }
  }

  /**
   * @returns whether the vote that the member cast for itself in the current term is now durable
   */
  writeDone(number: number): boolean {
    let votedForSelf = false
    while (this.#writes[0] !== undefined && this.#writes[0].number <= number) {
      const write = this.#writes.shift() as Write
      this.#durableTerm = write.term
      votedForSelf ||= write.term === this.term && write.vote === this.id
    }
    this.voteWait.written(number, this.clockMs)
    this.log.writeDone(number)
    return votedForSelf
  }

  #mustWrite(): boolean {
    return this.log.hasUnwritten() || this.received !== undefined || this.#isVoteChanged()
  }

  #isVoteChanged(): boolean {
    return this.term !== this.#handed.term || this.vote !== this.#handed.vote
  }
}
