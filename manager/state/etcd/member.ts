import { type DataKeys, aesSealer } from 'raft-ts/storage'
import { sleep } from '../../../runtime/clock.ts'
import { StatusError, messageOf } from '../../../runtime/errors.ts'
import type { ManagerGroupMember, GroupPeer, MemberStatus } from '../group.ts'
import type { LeadershipState } from '../leadership.ts'
import type { RaftStream } from '../raft/envelope.ts'
import type { MemberOptions } from '../raft/member.ts'
import { MemoryStore } from '../store/memory-store.ts'
import { EtcdClient, type EtcdConnection, type EtcdWrite } from './client.ts'
import { EtcdElection } from './election.ts'
import { EtcdFeed } from './feed.ts'
import { bootstrapInEtcd } from './bootstrap.ts'
import { GroupView } from './group-view.ts'
import { EtcdKeys } from './keys.ts'
import { LeaderWatch } from './leader-watch.ts'
import { PresenceLease } from './presence.ts'
import { EtcdReplica } from './replica.ts'
import { ensureHistory } from './reseed.ts'
import { Snapshots } from './snapshots.ts'
import { EtcdWriter } from './writer.ts'
import type { EtcdDeps } from './parts.ts'

/** Location and encryption of the state in etcd. */
export interface EtcdPlacement extends EtcdConnection {
  /** Keys that encrypt everything in etcd. They are the same on all managers. */
  readonly dataKeys: DataKeys
  /**
   * Seconds until an unresponsive leader is replaced. etcd's minimum is 2. Defaults to 3, because
   * followers wait up to 5 s for a leader before failing a request.
   */
  readonly leaseSeconds?: number
}

export interface EtcdMemberOptions extends MemberOptions {
  readonly etcd: EtcdPlacement
}

/** How long to wait for etcd to deliver a write to this member. */
const CONFIRM_MS = 3_000
/** Timeout for a joining manager to appear in etcd. */
const PRESENCE_MS = 5_000
const POLL_MS = 100

/**
 * A manager in a cluster that stores its state in etcd.
 * @see docs/decisions/0011-etcd-as-a-log.md
 */
export class EtcdMember implements ManagerGroupMember {
  readonly store: MemoryStore
  readonly #options: EtcdMemberOptions
  readonly #client: EtcdClient
  readonly #keys: EtcdKeys
  readonly #view: GroupView
  readonly #writer: EtcdWriter
  readonly #presence: PresenceLease
  readonly #snapshots: Snapshots
  readonly #feed: EtcdFeed
  readonly #election: EtcdElection
  readonly #leaderWatch: LeaderWatch

  private constructor(options: EtcdMemberOptions) {
    const { etcd, clusterId, clock, random, log, observer, storeLimits } = options
    const sealer = aesSealer(etcd.dataKeys.current, random, etcd.dataKeys.former)
    const client = new EtcdClient(etcd, clock)
    const keys = new EtcdKeys(etcd.prefix)
    const view = new GroupView(keys)
    const shared: EtcdDeps = { clusterId, client, keys, sealer, view, clock, random, log }
    this.#options = options
    this.#client = client
    this.#keys = keys
    this.#view = view
    this.#writer = new EtcdWriter({
      ...shared,
      observer,
      term: () => this.#term(),
      confirm: timeoutMs => this.readIndex(timeoutMs),
    })
    this.store = new MemoryStore({ ...options, proposer: this.#writer, limits: storeLimits })
    const replica = new EtcdReplica({
      ...shared,
      prefix: etcd.prefix,
      store: this.store,
      applied: (position, outcomes) => {
        this.#writer.applied(position, outcomes)
        this.#snapshots.consider()
      },
      changed: () => this.#changed(),
    })
    this.#snapshots = new Snapshots({
      ...shared,
      store: this.store,
      replica,
      everyEntries: options.snapshotEntries ?? 10_000,
      term: () => this.#election.term,
    })
    this.#presence = new PresenceLease({
      ...shared,
      key: keys.present + options.raftId,
      seconds: etcd.leaseSeconds ?? 3,
      changed: () => this.#changed(),
    })
    this.#feed = new EtcdFeed({
      ...shared,
      reader: replica,
      ensureHistory: (snapshot, at) =>
        ensureHistory({ ...shared, id: options.raftId, store: this.store, replica }, snapshot, at),
      onFatal: options.onFatal,
    })
    this.#election = new EtcdElection({
      ...shared,
      id: options.raftId,
      address: options.address,
      presence: this.#presence,
      arrived: revision => this.#arrived(revision),
      lost: () => this.#writer.giveUp(),
    })
    this.#leaderWatch = new LeaderWatch({
      ...shared,
      dial: options.dial,
      ended: leader => this.#election.replace(leader),
    })
  }

  /**
   * Initializes a new cluster or follows an existing one. If etcd is unreachable, a member of an
   * existing cluster keeps retrying.
   * @throws StatusError if the prefix or the data key belongs to another cluster
   */
  static async open(options: EtcdMemberOptions): Promise<EtcdMember> {
    const member = new EtcdMember(options)
    try {
      if (options.bootstrap) await member.#found()
      await member.#feed.start()
    } catch (error) {
      await member.stop({ transfer: false })
      throw error
    }
    member.#presence.trigger()
    return member
  }

  get leadership(): LeadershipState {
    return this.#election.state
  }

  onLeadership(listener: (state: LeadershipState) => void): () => void {
    return this.#election.listen(listener)
  }

  status(): MemberStatus {
    const { raftId: id } = this.#options
    const { leader, term, leaderId } = this.leadership
    const { snapshot, members } = this.#view
    const { version: index } = this.store
    return {
      id,
      term,
      role: leader ? 'leader' : 'follower',
      leader: leaderId,
      members,
      firstIndex: (snapshot?.index ?? 0) + 1,
      lastIndex: index,
      lastTerm: term,
      commitIndex: index,
      appliedIndex: index,
      snapshotIndex: snapshot?.index ?? 0,
      pendingProposals: this.#writer.pending,
      peers: !leader
        ? []
        : members
            .filter(member => member.id !== id)
            .map(member => ({
              id: member.id,
              matchIndex: index,
              lastContactMs: this.#view.presence(member.id) ? 0 : undefined,
            })),
      removed: this.#view.isRemoved(id),
      oneSuffices: true,
      trouble: (this.#feed.trouble ?? this.#presence.trouble ?? this.#writer.trouble)?.message,
    }
  }

  /** Returns an empty set, because an etcd member has no encryption keys of its own. */
  keysInUse(): ReadonlySet<string> {
    return new Set()
  }

  handleMessages(peer: string, stream: RaftStream): void {
    this.#leaderWatch.serve(peer, stream)
  }

  /**
   * Reads the newest entry's revision from etcd and waits until that entry has been applied
   * locally.
   */
  async readIndex(timeoutMs: number = Number.POSITIVE_INFINITY): Promise<void> {
    const { entry } = await this.#client.get(this.#keys.head)
    await this.#arrived(entry?.revision ?? 0, Math.min(timeoutMs, CONFIRM_MS))
  }

  async join(request: {
    readonly raftId: number
    readonly address: string
  }): Promise<{ readonly clusterId: string; readonly members: readonly GroupPeer[] }> {
    const { raftId: id, address } = request
    if (this.#view.isRemoved(id))
      throw new StatusError(
        'FailedPrecondition',
        `manager ${id} was removed from the cluster, and its ID cannot be reused`,
      )
    if (!(await this.#isPresent(id))) {
      throw new StatusError(
        'InvalidArgument',
        `this cluster stores its state in etcd, but the manager at ${address} has not registered there; start its daemon with the same --etcd-* options and key file as the other managers`,
      )
    }
    await this.#fenced({ put: this.#keys.members + id, value: JSON.stringify({ id, address }) })
    return { clusterId: this.#options.clusterId, members: this.#view.members }
  }

  async leave(raftId: number): Promise<void> {
    const { members } = this.#view
    if (!members.some(({ id }) => id === raftId)) return
    if (members.length === 1)
      throw new StatusError('FailedPrecondition', 'the last manager cannot leave')
    if (raftId === this.#options.raftId) {
      await this.transferLeadership()
      throw new StatusError(
        'Unavailable',
        `leadership was transferred so that this manager can leave; retry the request on ${this.leadership.leaderAddress ?? 'the new leader'}`,
      )
    }
    await this.#fenced({
      put: this.#keys.members + raftId,
      value: JSON.stringify({ id: raftId }),
    })
  }

  transferLeadership(to?: number): Promise<void> {
    return this.#election.transfer(to)
  }

  async stop(options: { readonly transfer?: boolean } = {}): Promise<void> {
    const isCrash = options.transfer === false
    if (this.leadership.leader && !isCrash) {
      await this.transferLeadership().catch((error: unknown) =>
        this.#options.log.info('failed to transfer leadership', { error: messageOf(error) }),
      )
    }
    this.#election.stop()
    this.#leaderWatch.stop()
    await this.#snapshots.stop()
    await this.#presence.stop(isCrash).catch((error: unknown) =>
      this.#options.log.warn('failed to revoke the etcd lease, leaving it to expire', {
        error: messageOf(error),
      }),
    )
    this.#feed.stop()
    this.#client.close()
  }

  async #found(): Promise<void> {
    const { raftId: id, address, clusterId, etcd, random } = this.#options
    const sealer = aesSealer(etcd.dataKeys.current, random)
    const parts = { client: this.#client, keys: this.#keys, sealer }
    await bootstrapInEtcd(parts, { clusterId, id, address })
  }

  /**
   * Whether the member has a presence key in etcd. Waits up to `PRESENCE_MS` for a member that is
   * starting.
   */
  async #isPresent(id: number): Promise<boolean> {
    const { clock } = this.#options
    for (const untilMs = clock.monotonic() + PRESENCE_MS; ; await sleep(clock, POLL_MS)) {
      const { entry } = await this.#client.get(this.#keys.present + id)
      if (entry !== undefined) return true
      if (clock.monotonic() > untilMs) return false
    }
  }

  #changed(): void {
    this.#election.consider()
    const { leader } = this.#view
    this.#leaderWatch.watch(leader?.id === this.#options.raftId ? undefined : leader)
    this.#options.observer?.changed?.(this.status())
  }

  /**
   * Returns the current term if this member is the leader.
   * @throws StatusError Unavailable with the leader's address, or the reason that there is no
   * leader
   */
  #term(): number {
    const { term, state } = this.#election
    if (term !== undefined) return term
    const { leaderAddress } = state
    if (leaderAddress !== undefined && leaderAddress !== this.#options.address)
      throw new StatusError(
        'Unavailable',
        `this manager is not the leader; the leader is at ${leaderAddress}`,
      )
    const { trouble } = this.status()
    throw new StatusError('Unavailable', `the cluster has no leader: ${trouble ?? 'try again'}`)
  }

  /** Writes to the manager group's keys in etcd, provided that this member is still the leader. */
  async #fenced(write: EtcdWrite): Promise<void> {
    const fence = { key: this.#keys.leader, revision: this.#term() }
    const response = await this.#client.write([fence], [write])
    if (!response.done)
      throw new StatusError(
        'Unavailable',
        'this manager is no longer the leader; retry the request on the new leader',
      )
    await this.#arrived(response.revision)
  }

  async #arrived(revision: number, limitMs = CONFIRM_MS): Promise<void> {
    try {
      await this.#feed.until(revision, limitMs)
    } catch (cause) {
      throw new StatusError('Unavailable', `${messageOf(cause)}; try again`, { cause })
    }
  }
}
