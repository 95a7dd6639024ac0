import {
  type Member,
  type RaftMetrics,
  RaftNode,
  type RaftNodeOptions,
  type RaftStatus,
} from 'raft-ts'
import { type Encryption, type RaftFs, type Recovered, recoverAlone } from 'raft-ts/storage'
import { COMMIT_TIMEOUT_MS } from '../../../proto/timeouts.ts'
import { StatusError, leaderUnavailable } from '../../../runtime/errors.ts'
import { MemoryStore, type StoreLimits, type StoreObserver } from '../store/memory-store.ts'
import type { RaftStream } from './envelope.ts'
import { fromRaftError } from './errors.ts'
import type { MemberStatus } from '../group.ts'
import type { LeadershipState } from '../leadership.ts'
import { LeadershipWatch } from './leadership.ts'
import { type ProposalObserver, RaftProposer, addressOf } from './raft-proposer.ts'
import { StoreStateMachine } from './state-machine.ts'
import { RaftTransport, type TransportObserver } from './transport.ts'
import type { RaftLinkDeps } from './peer.ts'
import { WriteLatency } from './write-latency.ts'

const DEFAULT_CATCH_UP_MS = 30_000

/** Hooks for a member's metrics. */
export interface MemberObserver extends TransportObserver, ProposalObserver, StoreObserver {
  readonly raft?: RaftMetrics
  changed?(status: MemberStatus): void
  /** Called when a client's watch is closed because it fell behind. */
  watchDropped?(): void
}

/** Member options that are common to the Raft and etcd backends. */
export interface MemberOptions extends RaftLinkDeps {
  /** The member ID from newMemberId(). It must never have been used in this cluster. */
  readonly raftId: number
  /** The host:port at which other managers reach this manager. */
  readonly address: string
  /**
   * Whether to initialize a new cluster if the member has no stored state. If false, a new member
   * waits to be added to an existing cluster.
   */
  readonly bootstrap: boolean
  /** Called if a sync fails or the log is corrupt. The process must then exit. */
  readonly onFatal: (error: Error) => void
  readonly storeLimits?: StoreLimits
  readonly observer?: MemberObserver
  /** Number of log entries between snapshots. Defaults to 10,000, as in Swarm. */
  readonly snapshotEntries?: number
}

export interface RaftMemberOptions extends MemberOptions {
  /** This member's data directory. */
  readonly dir: string
  readonly fs: RaftFs
  /**
   * Provides encryption at rest, for example `aesSealer` from raft-ts. By default, data is not
   * encrypted.
   */
  readonly sealer?: Encryption
  /** Heartbeat interval. Defaults to 100 ms. */
  readonly heartbeatMs?: number
  /** Election timeout. Defaults to 1,000 ms. */
  readonly electionTimeoutMs?: number
  /** Size of a log segment. Default 16 MiB. */
  readonly segmentBytes?: number
  /**
   * Writes are rejected if the disk that contains `dir` has less free space than this. Defaults to
   * 64 MiB.
   */
  readonly minFreeBytes?: number
}

/**
 * Expected delay that each node adds to the leader's heartbeats when all nodes respond at the same
 * time. This matters in clusters of more than 500 nodes, where reconnecting to a new leader would
 * cost far more than waiting for the current one.
 */
const HEARTBEAT_DELAY_MS_PER_NODE = 1

/** A manager's Raft node with its connections to other members and the replicated store. */
export class RaftMember {
  readonly store: MemoryStore
  readonly #options: RaftMemberOptions
  readonly #node: RaftNode
  readonly #transport: RaftTransport
  readonly #leadership: LeadershipWatch
  readonly #proposer: RaftProposer
  readonly #writes: WriteLatency

  private constructor(
    options: RaftMemberOptions,
    parts: {
      store: MemoryStore
      node: RaftNode
      transport: RaftTransport
      leadership: LeadershipWatch
      proposer: RaftProposer
      writes: WriteLatency
    },
  ) {
    this.#options = options
    this.store = parts.store
    this.#node = parts.node
    this.#transport = parts.transport
    this.#leadership = parts.leadership
    this.#proposer = parts.proposer
    this.#writes = parts.writes
  }

  /**
   * Opens the data directory, restores the store and connects to the other members.
   * @throws StatusError DataLoss if the log is corrupt
   */
  static async open(options: RaftMemberOptions): Promise<RaftMember> {
    const { clock, log, fs, dir, observer } = options
    const proposer = new RaftProposer(() => clock.monotonic(), observer)
    const store = new MemoryStore({ ...options, proposer, limits: options.storeLimits })
    const leadership = new LeadershipWatch(clock, log)
    const writes = new WriteLatency()
    const fsync = (seconds: number): void => {
      writes.observe(seconds * 1_000, clock.monotonic())
      observer?.raft?.fsync?.(seconds)
    }
    let node: RaftNode | undefined
    const transport = new RaftTransport({
      ...options,
      selfId: options.raftId,
      onMessage: message => node?.step(message),
      onUnreachable: (id, isGone) => node?.reportUnreachable(id, { isGone }),
    })
    const changed = (status: RaftStatus): void => {
      // Changes that occur during open() are picked up when the status is read below.
      if (node === undefined) return
      transport.setMembers(status.members)
      leadership.update(node, status)
      observer?.changed?.(status)
      if (isAlone(status, options.raftId)) node.campaign()
    }
    const self: Member = { id: options.raftId, address: options.address, learner: false }
    try {
      const begin = options.bootstrap && !(await RaftNode.hasState(fs, dir))
      node = await RaftNode.open(
        {
          ...nodeOptions(options),
          stateMachine: new StoreStateMachine(store, clock),
          send: messages => transport.send(messages),
          expectedSilenceMs: () => store.count('node') * HEARTBEAT_DELAY_MS_PER_NODE,
          onChange: changed,
          metrics: { ...observer?.raft, fsync },
        },
        begin ? { bootstrap: [self] } : {},
      )
    } catch (error) {
      transport.stop()
      throw fromRaftError(error, () => undefined)
    }
    proposer.attach(node)
    changed(node.status())
    return new RaftMember(options, { store, node, transport, leadership, proposer, writes })
  }

  /**
   * Converts a stopped member into a single-member group, keeping its entire log. The member can
   * then be opened as usual.
   * @throws StatusError DataLoss if the log is corrupt, or FailedPrecondition if the member is not
   * a voter. In both cases nothing is changed.
   */
  static async recover(options: RaftMemberOptions): Promise<Recovered> {
    const { clock, random, log, address } = options
    // This store only replays the log and never proposes transactions.
    const proposer = new RaftProposer(() => clock.monotonic())
    const store = new MemoryStore({ proposer, clock, random, log })
    try {
      return await recoverAlone(
        {
          ...nodeOptions(options),
          stateMachine: new StoreStateMachine(store, clock),
          send: () => undefined,
        },
        { address },
      )
    } catch (error) {
      throw fromRaftError(error, () => undefined)
    }
  }

  status(): RaftStatus {
    return this.#node.status()
  }

  diskWriteMs(): number {
    return this.#writes.currentMs(this.#options.clock.monotonic(), this.#node.pendingWriteMs())
  }

  expectsLeader(): boolean {
    return this.#leadership.expectsLeader()
  }

  /**
   * Returns the IDs (see `keyIdOf` in raft-ts) of the data keys needed to decrypt the log and the
   * snapshot.
   */
  keysInUse(): ReadonlySet<string> {
    return this.#node.keysInUse()
  }

  /** The current leader, as far as this member knows. */
  get leadership(): LeadershipState {
    return this.#leadership.state
  }

  /** Calls `listener` on every leadership change. Returns a function that unsubscribes. */
  onLeadership(listener: (state: LeadershipState) => void): () => void {
    return this.#leadership.listen(listener)
  }

  /**
   * Serves a Raft.Messages stream that another manager opened; `peer` is the identity in its
   * certificate.
   */
  handleMessages(peer: string, stream: RaftStream): void {
    this.#transport.handleMessages(peer, stream)
  }

  /**
   * Resolves when this member has applied every write that was acknowledged before the call.
   * @throws StatusError Unavailable if a quorum does not confirm in time
   */
  readIndex(timeoutMs: number = Number.POSITIVE_INFINITY): Promise<void> {
    return this.#proposer.confirm(timeoutMs)
  }

  /**
   * Adds a manager as a learner, and promotes it to a voter once it has caught up. Must be called
   * on the leader. The call may be repeated with the same ID, for example after a lost response or
   * with a new address.
   * @param catchUpMs timeout for the new member to catch up, after which it stays a learner and the
   * call can be retried
   * @throws StatusError Unavailable if this member is not the leader, or FailedPrecondition if the
   * ID was removed or the member cannot catch up
   */
  async join(
    request: { readonly raftId: number; readonly address: string },
    catchUpMs: number = DEFAULT_CATCH_UP_MS,
  ): Promise<{ readonly clusterId: string; readonly members: readonly Member[] }> {
    const { raftId: id, address } = request
    if (!Number.isSafeInteger(id) || id <= 0)
      throw new StatusError('InvalidArgument', `${id} is not a valid raft ID`)
    if (address === '')
      throw new StatusError(
        'InvalidArgument',
        'an address that other managers can reach is required',
      )
    await this.#translated(async () => {
      const known = this.#member(id)
      const learner = known?.learner ?? true
      if (known?.address !== address) await this.#node.addMember({ id, address, learner })
      if (learner) await this.#promote(id, address, catchUpMs)
    })
    return { clusterId: this.#options.clusterId, members: this.status().members }
  }

  /**
   * Removes a manager permanently, so that its ID cannot be reused. Must be called on the leader. A
   * leader that removes itself transfers leadership first.
   * @throws StatusError FailedPrecondition if the remaining reachable members would not form a
   * quorum, or Unavailable if this member is not the leader, in which case the caller should retry
   * on the leader
   */
  async leave(raftId: number): Promise<void> {
    await this.#translated(async () => {
      if (this.#member(raftId) === undefined) return
      const voters = this.status().members.filter(member => !member.learner)
      if (voters.length === 1 && voters[0]?.id === raftId) {
        throw new StatusError(
          'FailedPrecondition',
          'the last manager cannot leave because it holds the only copy of the cluster state',
        )
      }
      if (raftId === this.#options.raftId) {
        await this.#node.transferLeadership()
        throw leaderUnavailable(
          `leadership was transferred so that this manager can leave; retry the request on ${this.#leaderName()}`,
        )
      }
      await this.#node.removeMember(raftId)
    })
  }

  /**
   * Transfers leadership to `to` or, if it is omitted, to the most up-to-date voter.
   * @throws StatusError in the same cases as leave()
   */
  async transferLeadership(to?: number): Promise<void> {
    await this.#translated(() => this.#node.transferLeadership(to))
  }

  /**
   * Stops this member. If it is the leader, it first transfers leadership, unless `transfer` is
   * false.
   */
  async stop(options: { readonly transfer?: boolean } = {}): Promise<void> {
    await this.#node.stop(options)
    this.#leadership.stop()
    this.#transport.stop()
  }

  async #promote(id: number, address: string, timeoutMs: number): Promise<void> {
    try {
      await this.#node.promoteMember(id, { timeoutMs })
    } catch (error) {
      const peer = this.status().peers.find(other => other.id === id)
      if (peer === undefined || peer.lastContactMs !== undefined) throw error
      // This message starts with the same text as Docker Swarm's.
      throw new StatusError(
        'FailedPrecondition',
        `could not connect to the prospective manager using its advertised address: ${address}; check that the leader can reach this address`,
        { cause: error },
      )
    }
  }

  #member(id: number): Member | undefined {
    return this.status().members.find(member => member.id === id)
  }

  #leaderName(): string {
    const { leader } = this.status()
    return (leader !== undefined && addressOf(this.#node, leader)) || 'the new leader'
  }

  async #translated<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await work()
    } catch (error) {
      throw fromRaftError(error, id => addressOf(this.#node, id))
    }
  }
}

/**
 * Whether this member is the only voter, in which case it campaigns without waiting for an election
 * timeout.
 */
function isAlone(status: RaftStatus, id: number): boolean {
  const voters = status.members.filter(member => !member.learner)
  return status.role === 'follower' && voters.length === 1 && voters[0]?.id === id
}

function nodeOptions(
  options: RaftMemberOptions,
): Omit<RaftNodeOptions, 'stateMachine' | 'send' | 'onChange'> {
  const { raftId, dir, fs, clock, random, log, sealer, observer, onFatal } = options
  return {
    id: raftId,
    dir,
    fs,
    clock,
    random: () => random.next(),
    log: {
      info: (message, fields) => log.info(message, { ...fields }),
      warn: (message, fields) => log.warn(message, { ...fields }),
      error: (message, fields) => log.error(message, { ...fields }),
    },
    onFatal,
    defaultTimeoutMs: COMMIT_TIMEOUT_MS,
    ...(sealer && { encrypt: sealer }),
    ...(observer?.raft && { metrics: observer.raft }),
    ...(options.heartbeatMs !== undefined && { heartbeatMs: options.heartbeatMs }),
    ...(options.electionTimeoutMs !== undefined && {
      electionTimeoutMs: options.electionTimeoutMs,
    }),
    ...(options.segmentBytes !== undefined && { segmentBytes: options.segmentBytes }),
    ...(options.minFreeBytes !== undefined && { minFreeBytes: options.minFreeBytes }),
    ...(options.snapshotEntries !== undefined && { snapshotEntries: options.snapshotEntries }),
  }
}
