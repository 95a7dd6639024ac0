// The interface of the core. Inputs are messages, elapsed time, proposals and completed writes; the
// output is a `Ready`, as plain data. The core uses no clock, random source, disk or promise, so
// its behaviour depends only on its inputs and can be replayed.
import type { Entry, HardState, Membership, Message, Snapshot, SnapshotMeta } from '../types.ts'
import { adopt, leaveJointWhenDue } from './adopt.ts'
import { campaign, ownVoteDurable } from './election.ts'
import type { RaftLog } from './log.ts'
import {
  applyChange,
  type Change,
  type ChangeOutcome,
  decodeChange,
  encodeChange,
} from './membership.ts'
import type { Read } from './read-only.ts'
import {
  appendAsLeader,
  checkQuorum,
  heartbeat,
  maybeHandOver,
  ownEntriesDurable,
  replicate,
  startRead,
} from './replication.ts'
import { type CoreConfig, RaftState } from './state.ts'
import { step } from './step.ts'

/**
 * Maximum total size of the committed entries in one `Ready`, so that the driver can yield between
 * batches.
 */
const APPLY_BYTES = 128 * 1024
/** Tick interval for a leader that has no followers, in election timeouts. */
const ALONE_TIMEOUTS = 10
/** Writes by a transfer's target: the write in progress, the remaining entries, and its vote. */
const TRANSFER_WRITES = 3

/**
 * A batch of work for the driver, which must make the write durable before it sends the
 * `afterWrite` messages.
 */
export interface Ready {
  /**
   * Sequence number of the write. Pass it to `written` when this write and all earlier writes are
   * durable.
   */
  readonly write: number
  /**
   * If false, there is nothing to persist, and the driver can call `written` as soon as earlier
   * writes complete.
   */
  readonly mustSync: boolean
  readonly hardState: HardState
  /** Entries to append. If the first index is already stored, the log is truncated there. */
  readonly entries: readonly Entry[]
  /** Snapshot to write before the entries. After the write, restore the state machine from it. */
  readonly snapshot: Snapshot | undefined
  /** Messages that may be sent before the disk write completes. */
  readonly messages: readonly Message[]
  /** Messages that may only be sent after the write is durable. */
  readonly afterWrite: readonly Message[]
  /** Entries that are committed and durable. The caller must apply them and then call `applied`. */
  readonly committed: readonly Entry[]
  /** Confirmed local reads. Serve each read once its `index` is applied. */
  readonly reads: readonly Read[]
}

/**
 * The appended entry's position, or the reason that nothing was appended: `transferring` during a
 * leadership transfer, `full` if `maxUncommittedBytes` is exceeded, or `pending` if the previous
 * membership change has not been applied yet.
 */
export type ProposeOutcome =
  | { readonly index: number; readonly term: number }
  | { readonly refused: 'notLeader' | 'transferring' | 'full' | 'pending' }

/**
 * The Raft protocol state machine of one member. The driver passes in messages, elapsed time and
 * proposals, processes each `Ready`, and reports progress with `written` and `applied`. All methods
 * are synchronous. An exception indicates a violated invariant, after which the process must exit.
 */
export class Raft {
  readonly state: RaftState

  constructor(
    config: CoreConfig,
    start: { log: RaftLog; hardState: HardState; membership: Membership; snapshot?: SnapshotMeta },
  ) {
    this.state = new RaftState(config, start.log, start.hardState, start.membership)
    this.state.snapshot = start.snapshot
  }

  /**
   * @param realMs actual time since the last call, including any process pause that `elapsedMs`
   * excludes
   */
  tick(elapsedMs: number, realMs = elapsedMs): void {
    const s = this.state
    s.clockMs += realMs
    s.sinceLeaderMs += elapsedMs
    // The election timer does not run while an election is waiting for disks.
    s.electionElapsedMs += Math.max(0, Math.min(elapsedMs, s.clockMs - s.voteWait.untilMs))
    s.patience.passed(elapsedMs)
    if (s.role === 'leader') this.#tickLeader(elapsedMs)
    else if (s.patienceLeftMs <= 0 && s.promotable) this.campaign()
  }

  /**
   * Milliseconds until the next tick is needed. This is at most one heartbeat interval, unless this
   * member is a leader with no followers. New input may shorten the time.
   */
  get restMs(): number {
    const s = this.state
    const { electionTimeoutMs, heartbeatMs } = s.config
    // A leader without followers has no heartbeats to send and cannot lose quorum.
    if (s.role === 'leader' && s.progress.size === 1) return ALONE_TIMEOUTS * electionTimeoutMs
    const leftMs = s.role === 'leader' ? heartbeatMs - s.heartbeatElapsedMs : s.patienceLeftMs
    // If the election timer has expired but the member is not allowed to campaign, no earlier tick
    // is needed.
    return leftMs > 0 ? Math.min(leftMs, heartbeatMs) : heartbeatMs
  }

  /** Advances the lease clock between ticks. */
  elapse(realMs: number): void {
    this.state.clockMs += realMs
  }

  campaign(): void {
    campaign(this.state, this.state.config.preVote ? 'preVote' : 'vote')
  }

  /**
   * Clears a follower's leader when that leader is known to be down. The follower keeps its term
   * and vote, and may grant votes immediately. Has no effect on a leader.
   */
  forgetLeader(): void {
    const s = this.state
    if (s.role === 'follower') s.leader = 0
  }

  /**
   * Reports that the transport lost its connection to `id`, which probably also lost any messages
   * in flight. If `id` is the leader, this follower is free to grant votes until it receives
   * another message from the leader.
   */
  reportUnreachable(id: number): void {
    const s = this.state
    const p = s.progress.get(id)
    if (p?.state === 'replicate' && id !== s.id) p.becomeProbe()
    if (s.role === 'follower' && s.leader === id) s.isLeaderLost = true
  }

  /**
   * Reports whether the snapshot was delivered to member `id`. In either case, the member's log is
   * probed again after the next heartbeat.
   */
  reportSnapshot(id: number, delivered: boolean): void {
    const p = this.state.progress.get(id)
    if (p?.state === 'snapshot') p.snapshotSent(delivered)
  }

  propose(data: Uint8Array): ProposeOutcome {
    return this.#propose('normal', data)
  }

  /**
   * Proposes a membership change. Returns `pending` if the previous change, possibly from an
   * earlier leader, has not been applied locally yet.
   */
  proposeChange(change: Change): ProposeOutcome {
    const s = this.state
    if (s.role === 'leader' && s.log.applied < s.pendingConfigIndex) return { refused: 'pending' }
    const outcome = this.#propose('config', encodeChange(change))
    if ('index' in outcome) s.pendingConfigIndex = outcome.index
    return outcome
  }

  /**
   * Requests a read index. The result arrives in a later `Ready.reads`. The request may be lost, so
   * the caller must retry it.
   * @returns false if there is no leader or the read was dropped
   */
  readIndex(context: number): boolean {
    const s = this.state
    if (s.role === 'leader') return startRead(s, s.id, context)
    if (s.leader === 0) return false
    s.send({ type: 'readIndex', to: s.leader, context })
    return true
  }

  /**
   * With `lazyCommit`, notifies member `to` (or all members) of commits up to `index` without
   * waiting for the next append.
   */
  tellCommit(index: number, to?: number): void {
    const s = this.state
    if (s.role !== 'leader') return
    const told = to === undefined ? s : s.progress.get(to)
    if (told !== undefined) told.tellUpTo = Math.max(told.tellUpTo, index)
  }

  /**
   * Transfers leadership (raft thesis §3.10). Proposals are rejected during the transfer. The
   * attempt is aborted after an election timeout, plus the time for the target's writes.
   */
  transferTo(id: number): boolean {
    const s = this.state
    if (s.role !== 'leader' || id === s.id || !s.voters.includes(id)) return false
    s.transferTo = id
    const writesMs = TRANSFER_WRITES * s.commitLatency.ms
    s.transferExtensions = Math.floor(writesMs / s.config.electionTimeoutMs)
    s.electionElapsedMs = 0
    const p = s.progress.get(id)
    if (p !== undefined) p.nudged = true
    maybeHandOver(s)
    return true
  }

  /**
   * Holds back a message that the driver wants to send until the current term, which the message
   * includes, is durable. The message is then returned in a later `Ready.afterWrite`.
   * @returns true if the message was held back, or false if the driver may send it immediately
   */
  hold(message: Message): boolean {
    const s = this.state
    if (s.isTermDurable) return false
    s.afterWrite.push(message)
    return true
  }

  /**
   * Processes a message. Ignores messages that are addressed to another member or sent by this
   * member.
   */
  step(m: Message): void {
    step(this.state, m)
  }

  /** @returns false when there is nothing to do */
  hasReady(): boolean {
    const s = this.state
    if (s.role === 'leader') replicate(s)
    return s.hasWrite() || s.immediate.length > 0 || s.readsDone.length > 0 || this.#mayApply()
  }

  ready(): Ready | undefined {
    if (!this.hasReady()) return undefined
    const s = this.state
    const hardState = s.hardState()
    const { number, mustSync } = s.beginWrite()
    const maxBytes = Math.min(s.config.maxBatchBytes, APPLY_BYTES)
    const ready: Ready = {
      write: number,
      mustSync,
      hardState,
      entries: s.log.takeUnwritten(number),
      snapshot: s.received,
      messages: s.immediate,
      afterWrite: s.afterWrite,
      committed: this.#mayApply() ? s.log.takeCommitted(maxBytes, 1024) : [],
      reads: s.readsDone,
    }
    s.received = undefined
    s.immediate = []
    s.afterWrite = []
    s.readsDone = []
    return ready
  }

  /** Reports that write `number` and all earlier ones are durable. */
  written(number: number): void {
    const s = this.state
    const votedForSelf = s.writeDone(number)
    if (votedForSelf) ownVoteDurable(s)
    if (s.role === 'leader') ownEntriesDurable(s)
  }

  /**
   * Reports that the state machine has applied the entries. Any membership change among them takes
   * effect at this point.
   */
  applied(entries: readonly Entry[]): ChangeOutcome | undefined {
    const s = this.state
    const last = entries.at(-1)
    if (last === undefined) return undefined
    s.log.appliedTo(last.index)
    const outcome =
      last.kind === 'config' ? applyChange(s.membership, decodeChange(last.data)) : undefined
    if (outcome !== undefined && outcome.refused === undefined) adopt(s, outcome.membership)
    if (s.campaignWhenApplied && last.kind === 'config' && s.role === 'follower')
      campaign(s, 'transfer')
    leaveJointWhenDue(s)
    return outcome
  }

  /** Reports that the state machine was restored from the snapshot in a `Ready`. */
  snapshotApplied(meta: SnapshotMeta): void {
    this.state.log.appliedTo(meta.index)
  }

  /**
   * Reports that a snapshot of the local state machine is durable, and compacts the log. The last
   * entries that the snapshot covers, up to `tailEntries` and `tailBytes`, are retained for slow
   * followers.
   */
  compact(meta: SnapshotMeta, tailEntries: number, tailBytes: number): void {
    const s = this.state
    if (meta.index <= (s.snapshot?.index ?? 0)) return
    s.snapshot = meta
    s.log.compact(s.log.tailBefore(meta.index, tailEntries, tailBytes))
  }

  /**
   * Returns false while a large batch is still being applied, so that a slow state machine is not
   * sent the whole log in one go.
   */
  #mayApply(): boolean {
    return this.state.log.hasCommitted(this.state.config.maxBatchBytes)
  }

  #propose(kind: 'normal' | 'config', data: Uint8Array): ProposeOutcome {
    const s = this.state
    if (s.role !== 'leader') return { refused: 'notLeader' }
    if (s.transferTo !== 0) return { refused: 'transferring' }
    const { maxUncommittedBytes } = s.config
    if (s.uncommittedBytes > 0 && s.uncommittedBytes + data.length > maxUncommittedBytes)
      return { refused: 'full' }
    appendAsLeader(s, kind, data)
    return { index: s.log.lastIndex, term: s.term }
  }

  #tickLeader(elapsedMs: number): void {
    const s = this.state
    const { electionTimeoutMs } = s.config
    s.quorumElapsedMs += elapsedMs
    if (s.electionElapsedMs >= electionTimeoutMs) {
      s.electionElapsedMs = 0
      if (s.transferExtensions > 0) s.transferExtensions--
      else s.transferTo = 0
      if (s.quorumElapsedMs >= electionTimeoutMs * s.patience.factor) checkQuorum(s)
      if (s.role !== 'leader') return
      leaveJointWhenDue(s)
    }
    s.heartbeatElapsedMs += elapsedMs
    if (s.heartbeatElapsedMs < s.config.heartbeatMs) return
    // Carry the remainder over to the next interval, so that early or late ticks do not lengthen
    // the interval.
    s.heartbeatElapsedMs %= s.config.heartbeatMs
    heartbeat(s)
  }
}
