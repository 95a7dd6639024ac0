// Managers replicate the cluster's state through their own Raft log or through an existing etcd
// cluster. This file defines the interface that both backends share.
import type { PlainOf } from '../../proto/codec.ts'
import type { v1 } from '../../proto/index.ts'
import type { Duplex } from '../../runtime/duplex.ts'
import type { LeadershipState } from './leadership.ts'
import type { MemoryStore } from './store/memory-store.ts'

type Envelope = PlainOf<(typeof v1)['RaftEnvelope']>

/** One manager in the group. */
export interface GroupPeer {
  readonly id: number
  /** The host:port at which other managers reach this manager. */
  readonly address: string
  /** Whether this manager is still a non-voting member. */
  readonly learner: boolean
}

/**
 * A member's current view of itself and the group. Indexes are log indexes, which equal store
 * versions.
 */
export interface MemberStatus {
  readonly id: number
  readonly term: number
  readonly role: 'leader' | 'follower' | 'candidate' | 'precandidate' | 'learner'
  readonly leader: number | undefined
  /** Time since the last message from the leader. Undefined unless another member is the leader. */
  readonly leaderContactMs?: number | undefined
  readonly members: readonly GroupPeer[]
  readonly firstIndex: number
  readonly lastIndex: number
  readonly lastTerm: number
  readonly commitIndex: number
  readonly appliedIndex: number
  readonly snapshotIndex: number
  /** Disk space used by the Raft log. Not set with the etcd backend. */
  readonly logBytes?: number
  readonly pendingProposals: number
  /**
   * Available only on the leader. `lastContactMs` is undefined for a peer that has never responded.
   */
  readonly peers: readonly {
    readonly id: number
    readonly matchIndex: number
    readonly lastContactMs: number | undefined
  }[]
  /** Whether the member has been permanently removed from the group. */
  readonly removed: boolean
  /**
   * Whether a manager can lead even when all other managers are down, because etcd provides the
   * quorum. Defaults to false.
   */
  readonly oneSuffices?: boolean
  /** The reason that writes are currently failing, if the cause is external to the managers. */
  readonly trouble?: string | undefined
}

/** One manager's membership in the group. */
export interface ManagerGroupMember {
  readonly store: MemoryStore
  readonly leadership: LeadershipState
  status(): MemberStatus
  /** Raft only: how long a write to the log currently takes, or 0 if unknown. */
  diskWriteMs?(): number
  /** Raft only: whether a quorum has elected a leader or is electing one. */
  expectsLeader?(): boolean
  /** Calls `listener` on every leadership change. Returns a function that unsubscribes. */
  onLeadership(listener: (state: LeadershipState) => void): () => void
  /**
   * Resolves when the store contains every write that was acknowledged before the call.
   * @throws StatusError Unavailable
   */
  readIndex(timeoutMs?: number): Promise<void>
  /**
   * Adds a manager to the group. Must be called on the leader. The call is idempotent.
   * @throws StatusError Unavailable, FailedPrecondition
   */
  join(request: {
    readonly raftId: number
    readonly address: string
  }): Promise<{ readonly clusterId: string; readonly members: readonly GroupPeer[] }>
  /**
   * Removes a manager permanently. Must be called on the leader.
   * @throws StatusError Unavailable, FailedPrecondition
   */
  leave(raftId: number): Promise<void>
  /**
   * Transfers leadership to `to` or, if it is omitted, to any suitable member.
   * @throws StatusError Unavailable
   */
  transferLeadership(to?: number): Promise<void>
  /** Serves a stream of Raft messages that another manager has opened. */
  handleMessages(peer: string, stream: Duplex<Envelope, Envelope>): void
  /** IDs of the data keys that are still needed to decrypt this member's files. */
  keysInUse(): ReadonlySet<string>
  /**
   * Stops this member. If it is the leader, it first transfers leadership, unless `transfer` is
   * false.
   */
  stop(options?: { readonly transfer?: boolean }): Promise<void>
}
