// The library's public class. It starts and stops a member, and delegates calls to the components
// in driver/.
import { checkOptions } from './checks.ts'
import { decodeMessage, encodeMessage } from './codec/message.ts'
import { refuseRemoved } from './core/fence.ts'
import type { MemberChange } from './core/membership.ts'
import { refusalOf } from './driver/gate.ts'
import { changeOf } from './driver/member-changes.ts'
import { hasState, type Opened, openStorage, restore } from './driver/open.ts'
import { assemble, type Parts } from './driver/parts.ts'
import type { ProposeOptions } from './driver/proposals.ts'
import { Refusals } from './driver/refusals.ts'
import { RaftError, raftError, WalVersionError } from './errors.ts'
import type { RaftFs } from './fs.ts'
import type { RaftNodeOptions, RaftStatus } from './options.ts'
import { type Settings, withDefaults } from './settings.ts'
import type { Member, Message } from './types.ts'

/**
 * A cluster member with its data on disk. Start it with `RaftNode.open`, and stop it with `stop` or
 * `kill`.
 */
export class RaftNode {
  readonly #settings: Settings
  readonly #storage: Opened
  readonly #parts: Parts
  #stopping: Promise<void> | undefined

  private constructor(settings: Settings, storage: Opened) {
    this.#settings = settings
    this.#storage = storage
    this.#parts = assemble(settings, storage, error => this.#fatal(error))
  }

  /**
   * Opens the member's directory and starts the member. Committed entries after the latest snapshot
   * are applied again.
   * `bootstrap` starts a new cluster, and all initial members must pass the same value. Without it,
   * a member with an empty directory waits to be contacted by the leader that added it.
   * @throws RaftError `Refused` for a bootstrap over existing state; `WalCorruptError`,
   * `WalVersionError`
   */
  static async open(
    options: RaftNodeOptions,
    start: { bootstrap?: readonly Member[] } = {},
  ): Promise<RaftNode> {
    checkOptions(options)
    const settings = withDefaults(options)
    const storage = await openStorage(settings, start.bootstrap).catch((error: unknown) => {
      if (error instanceof WalVersionError)
        new Refusals(settings).note({ reason: 'version', detail: error.message })
      throw raftError('DiskFailed', `${settings.dir} cannot be used`, error)
    })
    const { snapshot, wal } = storage
    if (snapshot !== undefined)
      await restore(settings.stateMachine, snapshot).catch((error: unknown) => {
        wal.abandon()
        throw raftError('Corrupt', 'the state machine failed to restore its snapshot', error)
      })
    const node = new RaftNode(settings, storage)
    node.#parts.turns.start()
    node.#parts.disk.start()
    return node
  }

  /**
   * Whether `dir` contains a member's state. If it does, the member must be opened without
   * `bootstrap`.
   */
  static hasState(fs: RaftFs, dir: string): Promise<boolean> {
    return hasState(fs, dir)
  }

  /** Encodes a message for the wire, with the cluster's id. @throws RaftError `TooLarge` */
  encode(message: Message): Uint8Array {
    return encodeMessage(message, this.#settings.clusterId)
  }

  /**
   * Processes a message that a peer encoded with `encode`.
   * @throws RaftError `Corrupt`, `TooLarge`, or `Refused` for a message from another cluster. The
   * message is counted in the metrics but has no other effect. The caller should close the
   * connection
   */
  receive(bytes: Uint8Array): void {
    let message: Message
    try {
      message = decodeMessage(bytes, this.#settings.clusterId)
    } catch (error) {
      const wrong = error instanceof RaftError && error.code === 'Refused'
      this.#parts.refusals.note({ reason: wrong ? 'cluster' : 'malformed', detail: String(error) })
      throw error
    }
    this.step(message)
  }

  /**
   * Processes a message from a peer. Messages for other members are ignored, as are all messages
   * after the node has stopped. Messages that no correct member could send are rejected, counted
   * and logged with a `RefusalReason`.
   */
  step(message: Message): void {
    if (this.#parts.loop.isStopped()) return
    this.#settings.metrics?.message?.('received', message.type)
    if (message.to !== this.#settings.id) return
    // Check for removed senders first, so that a removed member that is still leader in the same
    // term is notified of its removal. Its messages are not counted as invalid.
    if (refuseRemoved(this.#parts.raft.state, message)) {
      this.#parts.loop.schedule()
      return
    }
    const refusal = refusalOf(this.#parts.raft.state, message, this.#settings)
    if (refusal !== undefined) {
      this.#parts.refusals.note(refusal)
      return
    }
    this.#parts.leadership.heard(message.from)
    this.#parts.turns.noteTime()
    this.#parts.loop.guard(() => {
      if (message.type === 'snapshotChunk') this.#parts.exchange.onChunk(message)
      else if (message.type === 'snapshotChunkResponse') this.#parts.exchange.onResponse(message)
      else if (message.type === 'forward') this.#parts.forwards.onRequest(message)
      else if (message.type === 'forwardResponse') this.#parts.forwards.onResponse(message)
      else if (message.type !== 'snapshot') this.#parts.raft.step(message)
    })
    this.#parts.loop.schedule()
  }

  /**
   * Reports that the transport lost its connection to `id`. A leader then probes that member with
   * one append at a time until it responds. If `id` is this follower's leader, the follower waits
   * one to two heartbeat intervals for a message and then starts a pre-vote, which other members
   * grant if they also lost the leader. May be called for every failed connection attempt.
   * @param options.isGone true if the peer's process has exited: its host refuses connections and
   * it has no open connection to this member. The wait is then at most a quarter of a heartbeat
   * interval
   */
  reportUnreachable(id: number, options: { readonly isGone?: boolean } = {}): void {
    if (this.#parts.loop.isStopped()) return
    this.#parts.raft.reportUnreachable(id)
    this.#parts.exchange.abort(id)
    this.#parts.leadership.startGracePeriod(id, options.isGone === true)
    this.#parts.loop.schedule()
  }

  /**
   * Appends an entry if this node is the leader, and waits until the local state machine has
   * applied it. With `forwardProposals`, a follower forwards the entry to its leader, and rejects
   * with `OutcomeUnknown` if no response arrives. `data` is copied, so the caller may reuse its
   * buffer immediately.
   * @throws RaftError `NotLeader`, `ProposalDropped`, `TooLarge`, `Stopped`: the entry was not
   * appended. `OutcomeUnknown`, `Timeout`: it may still be committed
   */
  propose(
    data: Uint8Array,
    options: ProposeOptions = {},
  ): Promise<{ index: number; result: unknown }> {
    return this.#parts.proposals.propose(data, options)
  }

  /**
   * Resolves with an index that covers every write acknowledged by any member before the call, once
   * this member has applied that index.
   * @throws RaftError `Timeout` if no leader confirms the read, `ProposalDropped` if too many reads
   * are pending or the signal is aborted, `Refused` if this member was removed, or `Stopped`
   */
  async readIndex(options: { timeoutMs?: number; signal?: AbortSignal } = {}): Promise<number> {
    this.#parts.loop.assertRunning(options.timeoutMs)
    this.#parts.leadership.assertNotRemoved()
    const { maxPending } = this.#settings
    if (this.#parts.reads.size >= maxPending)
      throw new RaftError('ProposalDropped', `too many pending reads (limit ${maxPending})`)
    const done = this.#parts.reads.wait(
      this.#parts.loop.deadline(options.timeoutMs),
      options.signal,
    )
    this.#parts.loop.schedule()
    return done
  }

  /**
   * Adds a member, or updates a member's address. Add a new voter as a learner first and then
   * promote it. A member added directly as a voter is treated as unreachable, so the quorum check
   * may reject the change.
   * @throws RaftError `Refused` with the reason
   */
  addMember(member: Member, options: { force?: boolean } = {}): Promise<void> {
    return this.#parts.changes.change({ kind: 'add', member }, options)
  }

  /**
   * Promotes a learner to voter as soon as it has all entries that were committed at the time of
   * the call.
   * @throws RaftError `Refused`, with the reason, if the learner does not catch up in time
   */
  promoteMember(id: number, options: { timeoutMs?: number } = {}): Promise<void> {
    return this.#parts.changes.change({ kind: 'promote', id }, options)
  }

  /**
   * Demotes a voter to learner. This can serve as a reversible first step in removing the member.
   */
  demoteMember(id: number, options: { force?: boolean } = {}): Promise<void> {
    return this.#parts.changes.change({ kind: 'demote', id }, options)
  }

  /**
   * Removes a member permanently. Unless `force` is set, the change is rejected if the remaining
   * reachable voters would not form a quorum.
   */
  removeMember(id: number, options: { force?: boolean } = {}): Promise<void> {
    return this.#parts.changes.change({ kind: 'remove', id }, options)
  }

  /**
   * Changes several members atomically using joint consensus (raft thesis §4.3). At no time does
   * the cluster tolerate fewer failures than before or after the change. To replace a failed voter
   * in one step, use `[{ kind: 'add', member }, { kind: 'remove', id }]`, or preferably `promote` a
   * learner that already has the log. A single change does not need joint consensus.
   * @param options.leave `auto` (default) resolves once the cluster has left the joint
   * configuration. `explicit` resolves once it has entered the joint configuration, which lasts
   * until `leaveJoint`
   * @param options.timeoutMs time limit for promoted learners to catch up
   * @throws RaftError `Refused` if either configuration has no reachable majority and `force` is
   * not set; `OutcomeUnknown` if leadership is lost after the change has started, in which case the
   * next leader completes it
   */
  async changeMembers(
    changes: readonly MemberChange[],
    options: { leave?: 'auto' | 'explicit'; force?: boolean; timeoutMs?: number } = {},
  ): Promise<void> {
    return this.#parts.changes.change(changeOf(changes, options.leave), options)
  }

  /**
   * Leaves a joint configuration that was entered with `leave: 'explicit'`. After that, only the
   * new voters count toward quorum.
   */
  leaveJoint(): Promise<void> {
    return this.#parts.changes.change({ kind: 'leaveJoint' })
  }

  /**
   * Transfers leadership to `to`, or by default to the most up-to-date voter. Proposals are
   * rejected during the transfer.
   * @throws RaftError `NotLeader`, `Refused`, `Timeout`
   */
  transferLeadership(to?: number, options: { timeoutMs?: number } = {}): Promise<void> {
    return this.#parts.leadership.transfer(to, options.timeoutMs)
  }

  /** Starts an election immediately, with a pre-vote. */
  campaign(): void {
    this.#parts.leadership.campaign()
  }

  /**
   * Returns the member's current status. After `stop` or `kill`, `stopped` is set and no leader is
   * reported.
   */
  status(): RaftStatus {
    return this.#parts.status()
  }

  /** Returns how long the current write to the log has been in progress, or 0 if there is none. */
  pendingWriteMs(): number {
    return this.#parts.writer.pendingMs
  }

  /**
   * Names (see `Encryption.keyOf`) of the keys that are still needed to read the log and the
   * snapshot.
   */
  keysInUse(): ReadonlySet<string> {
    const { wal, store } = this.#storage
    return new Set([...wal.keysInUse(), ...store.keysInUse()])
  }

  /**
   * Transfers leadership unless `transfer` is false, finishes pending writes and closes the files.
   * Pending calls are rejected. Calling `stop` again, or after `kill`, resolves once the files are
   * closed.
   */
  stop(options: { transfer?: boolean } = {}): Promise<void> {
    this.#stopping ??= this.#stop(options).catch((error: unknown) => {
      throw raftError('DiskFailed', `${this.#settings.dir} could not be closed`, error)
    })
    return this.#stopping
  }

  async #stop({ transfer }: { transfer?: boolean }): Promise<void> {
    const { wal } = this.#storage
    if (this.#parts.loop.state === 'running') {
      this.#parts.loop.state = 'stopping'
      const leadership = this.#parts.leadership
      if (transfer !== false && leadership.leads() && leadership.transferTarget() !== undefined)
        await leadership
          .handOver()
          .catch((error: unknown) => this.#settings.log?.warn(String(error)))
    }
    // `kill` may have been called before or during the transfer.
    if (!this.#parts.loop.isStopped()) {
      this.#halt('the node is stopping')
      await this.#parts.writer.idle()
      await this.#parts.snapshots.idle()
      const hardState = this.#parts.raft.state.hardState()
      await wal.append({ hardState, restart: undefined, entries: [] })
    }
    await wal.close()
  }

  /**
   * Stops the member immediately, as if it had crashed. Nothing more is written, sent or reported.
   * The files are closed once any write in progress completes.
   */
  kill(): void {
    this.#parts.writer.abandon()
    this.#halt('the node was killed')
  }

  #fatal(error: unknown): void {
    if (this.#parts.loop.isStopped()) return
    const cause = error instanceof Error ? error : new Error(String(error))
    this.#settings.log?.error('fatal raft error', { error: cause.message })
    this.kill()
    this.#settings.onFatal(cause)
  }

  #halt(reason: string): void {
    this.#parts.loop.halt()
    this.#parts.exchange.clear()
    const unknown = (): RaftError =>
      new RaftError('OutcomeUnknown', `${reason}; the entry may still commit`)
    const stopped = (): RaftError => new RaftError('Stopped', reason)
    this.#parts.proposals.failAll(unknown)
    this.#parts.reads.failAll(stopped)
    this.#parts.loop.failWaits(stopped)
  }
}
