/** Raft's data types. IDs, terms and indexes are integers below 2^53. The ID 0 means no member. */

/** A member of a cluster. */
export interface Member {
  readonly id: number
  /** Address for the transport. Raft does not interpret it. */
  readonly address: string
  /** A learner receives the log, but does not vote or count toward quorum. */
  readonly learner: boolean
}

/** The current members, and the IDs of removed members, which are never reused. */
export interface Membership {
  /**
   * The current members. In a joint configuration, this includes the members being removed, which
   * are listed as learners because they still need the log.
   */
  readonly members: readonly Member[]
  readonly removed: readonly number[]
  /** Set while the cluster is in a joint configuration. */
  readonly joint?: Joint
}

/**
 * The old half of a joint configuration (raft thesis §4.3). Until the change ends, every decision
 * needs a majority of the outgoing voters and a majority of the new ones, which are the members
 * that are not learners.
 */
export interface Joint {
  /** IDs of the voters before the change. Each of them is still listed as a member. */
  readonly outgoing: readonly number[]
  /**
   * IDs of the outgoing voters that are removed when the cluster leaves the joint configuration.
   */
  readonly leaving: readonly number[]
  /**
   * Whether the leader leaves the joint configuration automatically once it is committed. Otherwise
   * the caller must call `leaveJoint`.
   */
  readonly autoLeave: boolean
}

/**
 * The kind of a log entry: `empty` starts a leader's term, `normal` carries data for the state
 * machine, and `config` changes the membership.
 */
export type EntryKind = 'empty' | 'normal' | 'config'

/** A log entry (raft.pdf figure 2). Raft interprets `data` only for `config` entries. */
export interface Entry {
  readonly index: number
  readonly term: number
  readonly kind: EntryKind
  readonly data: Uint8Array
}

/**
 * The state that must survive a crash in addition to the log (raft.pdf figure 2), and the last
 * written commit index.
 */
export interface HardState {
  readonly term: number
  readonly vote: number
  readonly commit: number
}

/** The last entry that a snapshot includes, and the membership as of that entry. */
export interface SnapshotMeta {
  readonly index: number
  readonly term: number
  readonly membership: Membership
}

/** The state machine's data, with its position in the log. */
export interface Snapshot {
  readonly meta: SnapshotMeta
  readonly data: Uint8Array
}

interface Envelope {
  readonly from: number
  readonly to: number
  readonly term: number
}

/**
 * Vote requests and responses identify the sender's last committed entry. A receiver that has this
 * entry may commit it. This lets the receiver apply a membership change that it may need in order
 * to reach a quorum (as raft-rs does in `maybe_commit_by_vote`).
 */
interface CommitFact {
  readonly commit: number
  readonly commitTerm: number
}

/**
 * RequestVote (raft.pdf §5.2). A `preVote` request is sent before the term is incremented, and
 * contains the term of the planned election (raft thesis §9.6).
 */
export interface VoteRequest extends Envelope, CommitFact {
  readonly type: 'vote' | 'preVote'
  readonly lastIndex: number
  readonly lastTerm: number
  /**
   * True if the leader requested this election, in which case followers may vote even though they
   * have a leader (raft thesis §3.10).
   */
  readonly transfer: boolean
}

/**
 * The response to a vote request. A granted vote contains the requested term, and a rejection
 * contains the responder's term.
 */
export interface VoteResponse extends Envelope, CommitFact {
  readonly type: 'voteResponse' | 'preVoteResponse'
  readonly reject: boolean
}

/** AppendEntries (raft.pdf §5.3). The entries follow the one at `prevIndex` with `prevTerm`. */
export interface AppendRequest extends Envelope {
  readonly type: 'append'
  readonly prevIndex: number
  readonly prevTerm: number
  readonly commit: number
  readonly entries: readonly Entry[]
}

/**
 * The response to an append. It reports the follower's durable log position or, on rejection, a
 * position at which the logs may match.
 */
export interface AppendResponse extends Envelope {
  readonly type: 'appendResponse'
  /** The last index known to match or, on rejection, the rejected `prevIndex`. */
  readonly index: number
  readonly reject: boolean
  /**
   * On rejection, the index at which the follower's log may match. Together with the follower's
   * term at that index, it lets the leader skip whole terms.
   */
  readonly hintIndex: number
  readonly hintTerm: number
}

/**
 * A heartbeat (raft.pdf §5.2). It carries no entries, because those are sent in append messages.
 */
export interface Heartbeat extends Envelope {
  readonly type: 'heartbeat'
  readonly commit: number
  /** The newest ReadIndex round awaiting a quorum, or 0 if there is none. */
  readonly round: number
}

/** The response to a heartbeat. It echoes the heartbeat's `round`. */
export interface HeartbeatResponse extends Envelope {
  readonly type: 'heartbeatResponse'
  readonly round: number
}

/** A snapshot for a follower. The driver sends it as `snapshotChunk` messages. */
export interface InstallSnapshot extends Envelope {
  readonly type: 'snapshot'
  readonly snapshot: Snapshot
}

/**
 * One chunk of the snapshot whose last entry is `index`. `data` starts at byte `offset` in the
 * snapshot, which is `total` bytes long.
 */
export interface SnapshotChunk extends Envelope {
  readonly type: 'snapshotChunk'
  readonly index: number
  readonly offset: number
  readonly total: number
  readonly data: Uint8Array
  /**
   * SHA-256 hash (32 bytes) of the whole snapshot, set only in the last chunk. A snapshot without a
   * hash is rejected.
   */
  readonly hash?: Uint8Array
}

/** Acknowledges received chunks and requests the data after `offset`. */
export interface SnapshotChunkResponse extends Envelope {
  readonly type: 'snapshotChunkResponse'
  readonly index: number
  /** Number of contiguous bytes that the receiver has received so far. */
  readonly offset: number
}

/** Makes the receiver campaign immediately (raft thesis §3.10). */
export interface TimeoutNow extends Envelope {
  readonly type: 'timeoutNow'
}

/**
 * Requests a read index for a follower (raft thesis §6.4). `context` is the request ID chosen by
 * the follower.
 */
export interface ReadIndexRequest extends Envelope {
  readonly type: 'readIndex'
  readonly context: number
}

/** The response to a `readIndex` request. The read may be served once `index` is applied. */
export interface ReadIndexResponse extends Envelope {
  readonly type: 'readIndexResponse'
  readonly context: number
  readonly index: number
}

/** Notifies a member that its removal is committed, so that it stops campaigning. */
export interface RemovedNotice extends Envelope {
  readonly type: 'removed'
}

/**
 * A request that forwards a follower's proposals to the leader of `term`. The request is never
 * retransmitted.
 */
export interface ForwardRequest extends Envelope {
  readonly type: 'forward'
  /** The request ID chosen by the sender. */
  readonly id: number
  readonly proposals: readonly Uint8Array[]
}

/** The reason that forwarded proposals were not appended, or `none` if they were appended. */
export type ForwardRefusal =
  'none' | 'notLeader' | 'transferring' | 'full' | 'pending' | 'tooLarge' | 'stranger' | 'off'

/**
 * The log positions of consecutive proposals from a `forward` request, or the reason why they were
 * rejected.
 */
export interface ForwardResponse extends Envelope {
  readonly type: 'forwardResponse'
  readonly id: number
  /** Zero-based position, within the request, of the first proposal in this group. */
  readonly first: number
  readonly count: number
  /**
   * Log index of the first proposal, or 0 if it was rejected. The other proposals follow
   * consecutively, all in this message's term.
   */
  readonly index: number
  readonly refused: ForwardRefusal
}

/** Any message exchanged between members. */
export type Message =
  | VoteRequest
  | VoteResponse
  | AppendRequest
  | AppendResponse
  | Heartbeat
  | HeartbeatResponse
  | InstallSnapshot
  | SnapshotChunk
  | SnapshotChunkResponse
  | TimeoutNow
  | ReadIndexRequest
  | ReadIndexResponse
  | RemovedNotice
  | ForwardRequest
  | ForwardResponse

/**
 * A member's role. A `precandidate` is checking whether it could win an election. A `learner` is a
 * non-voting follower.
 */
export type Role = 'leader' | 'candidate' | 'precandidate' | 'follower' | 'learner'

/**
 * Returns the approximate size of an entry in memory and on the wire. Used to enforce size limits.
 */
export function entryBytes(entry: Entry): number {
  return entry.data.length + 24
}
