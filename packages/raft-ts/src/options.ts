import type { RefusalReason } from './driver/gate.ts'
import type { Encryption, RaftFs } from './fs.ts'
import type { Joint, Member, Message, Role } from './types.ts'

/** The node's time source. */
export interface RaftClock {
  /** Milliseconds since an arbitrary origin; never goes back. */
  monotonic(): number
  /** Calls `fn` once, after at least `delayMs`. Returns a function that cancels the call. */
  after(delayMs: number, fn: () => void): () => void
  /**
   * Calls `fn` once, after all input that has already arrived was delivered, like `setImmediate`.
   * All of this input then shares one append and one record. Default: a microtask, so that only the
   * input of one task is shared.
   */
  soon?(fn: () => void): void
}

/**
 * The replicated application. An exception from any of these methods ends the node, because the
 * members' states would diverge.
 */
export interface StateMachine {
  /**
   * Called in log order with committed entries of the kind `normal`. Returns one value for each
   * entry; `propose` resolves with it. The data of entries received together are views of one block
   * of memory, so copy parts that are kept for long.
   */
  apply(
    entries: readonly {
      readonly index: number
      readonly term: number
      readonly data: Uint8Array
    }[],
  ): readonly unknown[]
  /**
   * Returns the state after the last applied entry. It must be captured synchronously during the
   * call.
   */
  snapshot(): Uint8Array | Promise<Uint8Array>
  /**
   * Optional. Called before `restore` with the same bytes. Decodes them in slices without changing
   * the state, so that a large snapshot does not block the event loop. No entries are applied
   * meanwhile, and `restore` may not follow. A rejection ends the node before the snapshot is
   * written to disk.
   */
  prepare?(snapshot: Uint8Array, index: number): Promise<void>
  /** Replaces the whole state. */
  restore(snapshot: Uint8Array, index: number): void
}

/** Receives messages for operators. */
export interface RaftLogger {
  info(message: string, fields?: object): void
  warn(message: string, fields?: object): void
  error(message: string, fields?: object): void
}

/**
 * `silence`: no message from the leader for an election timeout. `connection`: the connection to
 * the leader was lost, and no message followed. `asked`: `RaftNode.campaign` was called.
 */
export type CampaignCause = 'silence' | 'connection' | 'asked'

/** Callbacks for metrics. They must be fast and must not throw. */
export interface RaftMetrics {
  fsync?(seconds: number): void
  written?(bytes: number): void
  message?(direction: 'sent' | 'received', type: Message['type']): void
  /** Delay of a tick, caused by a blocked event loop. */
  tickLag?(seconds: number): void
  /**
   * Length of a silence of the leader of more than two heartbeats, including pauses of this
   * process. Called at the end of the silence.
   */
  silence?(seconds: number): void
  /** This member starts an election. */
  campaign?(cause: CampaignCause): void
  /** This leader steps down, because no majority has answered for an election timeout. */
  quorumLost?(): void
  applied?(entries: number, seconds: number): void
  /**
   * `seconds`: from the capture of the state until it was on disk, or the duration of `restore`.
   */
  snapshot?(direction: 'taken' | 'installed', bytes: number, seconds: number): void
  /** This leader steps down, because its disk has completed no write for this time. */
  diskStalled?(seconds: number): void
  /** A message was refused without effect. */
  refused?(reason: RefusalReason): void
  /** Called at each check of the disk. `isLow`: proposals are refused. */
  disk?(freeBytes: number, isLow: boolean): void
}

/** Times in milliseconds, sizes in bytes. */
export interface RaftNodeOptions {
  /** Random integer from 1 to 2^53 - 1 that was never used before in this cluster. */
  readonly id: number
  /**
   * Included in each message by `encode`, and checked by `receive`. Default: none, without a check.
   */
  readonly clusterId?: string
  /** Directory for this member's data. Nothing else may write to it. */
  readonly dir: string
  readonly fs: RaftFs
  readonly clock: RaftClock
  /** Uniform in [0, 1). */
  readonly random: () => number
  readonly stateMachine: StateMachine
  /** Sends messages without waiting. Messages may be lost, duplicated or reordered. */
  send(messages: readonly Message[]): void
  readonly log?: RaftLogger
  /** Interval between the leader's heartbeats. Default 100. */
  readonly heartbeatMs?: number
  /**
   * A follower campaigns after one to two times this time without a message from the leader.
   * Default 1000.
   */
  readonly electionTimeoutMs?: number
  /**
   * Returns the longest silence of a working leader that the application expects now, for example
   * from the size of its state. Members wait twice as long, at most four election timeouts. A
   * broken connection is still noticed at once. Default: only silences that have occurred count.
   */
  readonly expectedSilenceMs?: () => number
  /**
   * Before it raises the term, a candidate asks whether it could win (raft thesis §9.6). So a
   * returning member does not depose the leader. Default true.
   */
  readonly preVote?: boolean
  /**
   * A leader that reaches no majority steps down, and followers refuse votes while they have a
   * leader. Default true.
   */
  readonly checkQuorum?: boolean
  /**
   * A leader answers reads without contacting a majority while its lease is valid (raft thesis
   * §6.4.1). This depends on clocks: a host whose clock stops while others continue, such as a
   * suspended virtual machine, may serve a stale read. Requires `checkQuorum`, and the same value
   * on every member. A broken connection then no longer shortens failover. Default false:
   * ReadIndex.
   */
  readonly leaseReads?: boolean
  /**
   * A follower forwards proposals to the leader, which accepts them only if it has this option too.
   * Default false: `propose` rejects with `NotLeader`.
   */
  readonly forwardProposals?: boolean
  /** Maximum relative difference in speed between the members' clocks, for leases. Default 0.1. */
  readonly maxClockDrift?: number
  /** Entries applied between two snapshots. Default 10,000. */
  readonly snapshotEntries?: number
  /** Size of the log in memory above which a snapshot is taken too. Default 64 MiB. */
  readonly snapshotLogBytes?: number
  /**
   * Entries before a snapshot that are kept for slow followers, up to a quarter of
   * `snapshotLogBytes`. Default half of `snapshotEntries`.
   */
  readonly snapshotTailEntries?: number
  /** Maximum size of a snapshot, taken or received. Default 1 GiB. */
  readonly maxSnapshotBytes?: number
  /**
   * Bytes of a snapshot in one message. Up to four such messages are in flight. Default 256 KiB.
   */
  readonly snapshotChunkBytes?: number
  /** Maximum size of a proposal. Default 2 MiB. */
  readonly maxEntryBytes?: number
  /**
   * Maximum size of the entries in one append or one batch to apply. A single entry may exceed it.
   * Default 1 MiB.
   */
  readonly maxBatchBytes?: number
  /** Maximum number of appends in flight to one follower. Default 256. */
  readonly maxInflight?: number
  /** Maximum size of the entries in flight to one follower. Default 16 MiB. */
  readonly maxInflightBytes?: number
  /** Maximum size of all uncommitted entries. Further proposals are refused. Default 64 MiB. */
  readonly maxUncommittedBytes?: number
  /** Maximum number of waiting proposals, and of waiting reads. Default 65,536 each. */
  readonly maxPending?: number
  /** Size of a log file after which a new one is started. Default 16 MiB. */
  readonly segmentBytes?: number
  /**
   * Free disk space below which proposals are refused. 0: no check. Default 64 MiB, or two segments
   * if that is more.
   */
  readonly minFreeBytes?: number
  /** Time limit for calls without `timeoutMs`. Default 10,000. */
  readonly defaultTimeoutMs?: number
  /** Encrypts log records and snapshots on disk. Default: no encryption. */
  readonly encrypt?: Encryption
  /** Called after a change of leader, term, role or members. */
  onChange?(status: RaftStatus): void
  /**
   * Called once after a failed sync, damage to the log, or an exception of the state machine. The
   * process must exit.
   */
  onFatal(error: Error): void
  readonly metrics?: RaftMetrics
}

/** A leader's view of another member. */
export interface PeerStatus {
  readonly id: number
  readonly matchIndex: number
  /** Time since the last message from the member; undefined without one. */
  readonly lastContactMs: number | undefined
  readonly state: 'probe' | 'replicate' | 'snapshot'
}

/** The present state of a member and its view of the cluster. */
export interface RaftStatus {
  readonly id: number
  readonly term: number
  readonly role: Role
  readonly leader: number | undefined
  /** Time since the last message from another member that leads; undefined without one. */
  readonly leaderContactMs: number | undefined
  readonly members: readonly Member[]
  /** Present during a joint change of membership. */
  readonly joint?: Joint
  readonly firstIndex: number
  readonly lastIndex: number
  /**
   * The term of the last entry. Of two logs the one with the higher term is newer, regardless of
   * length (raft.pdf §5.4.1).
   */
  readonly lastTerm: number
  readonly commitIndex: number
  readonly appliedIndex: number
  readonly snapshotIndex: number
  /** Disk space of the log, without preallocated files. */
  readonly logBytes: number
  readonly pendingProposals: number
  /** Empty unless this member leads. */
  readonly peers: readonly PeerStatus[]
  readonly removed: boolean
  /** Present after the node was stopped or killed. The other fields then have their last values. */
  readonly stopped?: true
}
