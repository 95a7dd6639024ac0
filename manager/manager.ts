// A manager consists of a member of the replicated store and, while it is the leader, the cluster's
// control loops. It exposes plain request handlers. The daemon serves these handlers and forwards
// calls to the leader.
import pLimit from 'p-limit'
import type { Registry } from 'prom-client'
import { Notifier } from '../runtime/listeners.ts'
import { waitUntil } from '../runtime/deadline.ts'
import type { ManagerFacts, Problem } from '../proto/index.ts'
import type { HandlersOf } from '../proto/service.ts'
import { sleep } from '../runtime/clock.ts'
import { detach, logBackgroundFailure } from '../runtime/detach.ts'
import { StatusError, toStatusError, messageOf } from '../runtime/errors.ts'
import { onFirstMessage } from '../runtime/first-message.ts'
import type { Log } from '../runtime/log.ts'
import { type AccessHandlers, accessHandlers } from './access/handlers.ts'
import { OutageLoop } from './alerts/outage-loop.ts'
import type { ListSavedStates } from './api/deps.ts'
import type { TunnelChecks } from './nodes/ca/joining-tunnel.ts'
import { caHandlers } from './nodes/ca/server.ts'
import { controlHandlers } from './api/control.ts'
import type { ControlDeps } from './api/deps.ts'
import { type ManagerGroupStatus, getManagerStatus } from './api/cluster/manager-status.ts'
import { alertProblems, knownProblems } from './api/cluster/problems.ts'
import type { Dispatcher } from './nodes/dispatcher/dispatcher.ts'
import { type DialLeader, AgentRelay } from './nodes/dispatcher/relay.ts'
import { locateBundle } from './images/bundles.ts'
import { ImageRemovals } from './nodes/engines/image-removal.ts'
import { imageHandler } from './nodes/engines/images.ts'
import { engineHandlers } from './nodes/engines/relay.ts'
import { logsHandlers } from './nodes/logbroker/logs.ts'
import type { LeaderLoop } from './controller/loop.ts'
import { raftHandlers } from './nodes/role/raft-service.ts'
import { explain } from './scheduler/explain.ts'
import { raftStatusOf, type ManagerDisk, managerFacts } from './api/cluster/self-report.ts'
import { FsyncWindow } from './state/raft/fsync-window.ts'
import type { EtcdPlacement } from './state/etcd/member.ts'
import type { ManagerGroupMember, MemberStatus } from './state/group.ts'
import { openMember } from './open-member.ts'
import type { RaftMemberOptions } from './state/raft/member.ts'
import type { Store, Tx } from './state/store/types.ts'
import { type LeaderTerm, leaderTerm } from './leader-term.ts'
import { convertState, needsConversion } from './upgrade/convert.ts'
import { guardedClients, type OutboundClients } from './drill/clients.ts'
import { isDrill } from '../services/node/drill.ts'

export interface ManagerOptions extends RaftMemberOptions, OutboundClients {
  readonly nodeId: string
  /**
   * The etcd connection, if the cluster state is stored in etcd instead of the managers' Raft log.
   */
  readonly etcd?: EtcdPlacement | undefined
  readonly registry: Registry
  /** Reports the usage of the disk that contains `dir`, for status output. */
  readonly disk: () => Promise<ManagerDisk>
  /** Queries the status of the manager at an address. */
  readonly ask: (address: string) => Promise<ManagerFacts>
  readonly tunnelChecks?: TunnelChecks | undefined
  /** Checks whether the host at an address is reachable. */
  readonly isReachable: (address: string) => Promise<boolean>
  /** Returns what the server at an address sends first, or ''. */
  readonly readGreeting?: ((address: string) => Promise<string>) | undefined
  /** If undefined, this manager does not relay the calls of agents that cannot reach the leader. */
  readonly dialLeader?: DialLeader | undefined
  readonly listSaved?: ListSavedStates
  readonly gitHistory?: ControlDeps['gitHistory']
  readonly rateLimits?: ControlDeps['rateLimits']
}

/** Delay between starting one control loop and the next. */
const LOOP_START_MS = 2
/**
 * How long an agent session waits for a leader. This is shorter than the agent's timeout for its
 * first response.
 */
const LEADER_WAIT_MS = 3_000
const CONVERSION_RETRY_MS = 1_000

/** The manager's request handlers, before they are wrapped with authorization and forwarding. */
export interface ManagerHandlers {
  readonly Access: AccessHandlers
  readonly CA: HandlersOf<'CA'>
  readonly Control: HandlersOf<'Control'>
  readonly Dispatcher: HandlersOf<'Dispatcher'>
  readonly Engines: HandlersOf<'Engines'>
  readonly Logs: HandlersOf<'Logs'>
  readonly Raft: HandlersOf<'Raft'>
}

export class Manager {
  readonly #options: ManagerOptions
  readonly #member: ManagerGroupMember
  readonly #disk: DiskState
  readonly #log: Log
  readonly #changes = new Notifier()
  readonly #relay: AgentRelay
  readonly #outages: OutageLoop | undefined
  #term: LeaderTerm | undefined
  /** Serializes the handling of leadership changes. */
  readonly #inTurn = pLimit(1)

  private constructor(given: ManagerOptions, member: ManagerGroupMember, disk: DiskState) {
    const options = { ...given, ...guardedClients(given, () => member.store.view(isDrill)) }
    this.#options = options
    this.#member = member
    this.#disk = disk
    this.#log = options.log.child({ room: 'manager' })
    this.#relay = new AgentRelay({ ...options, leaderAddress: () => this.leaderAddress() })
    const { alerts } = options
    const own = { member, isDiskLow: () => disk.isLow, groupStatus: () => this.groupStatus() }
    this.#outages = alerts && new OutageLoop({ ...options, ...own, alerts, log: this.#log })
    member.onLeadership(() => this.#leadershipChanged())
    this.#leadershipChanged()
  }

  /**
   * Opens this manager's state and joins the manager group.
   * @throws StatusError DataLoss if the log is corrupt
   */
  static async open(options: ManagerOptions): Promise<Manager> {
    const { observer } = options
    const state: DiskState = { isLow: false, syncs: new FsyncWindow() }
    const disk = (freeBytes: number, isLow: boolean): void => {
      state.isLow = isLow
      observer?.raft?.disk?.(freeBytes, isLow)
    }
    const fsync = (seconds: number): void => {
      state.syncs.observe(seconds)
      observer?.raft?.fsync?.(seconds)
    }
    const changed = (status: MemberStatus): void => {
      observer?.changed?.(status)
      if (manager) manager.#term?.role.groupChanged()
    }
    const observed = {
      ...options,
      observer: { ...observer, changed, raft: { ...observer?.raft, fsync, disk } },
    }
    let manager: Manager | undefined
    manager = new Manager(options, await openMember(observed), state)
    return manager
  }

  get store(): Store {
    return this.#member.store
  }

  get member(): ManagerGroupMember {
    return this.#member
  }

  /**
   * Whether this manager is the leader, its store is up to date and its control loops are running.
   */
  isLeader(): boolean {
    return this.#term !== undefined && this.#member.leadership.leader
  }

  /** Returns the leader's host:port, if the leader is known and is another manager. */
  leaderAddress(): string | undefined {
    const { leaderAddress } = this.#member.leadership
    return leaderAddress === this.#options.address ? undefined : leaderAddress
  }

  /**
   * Calls `listener` when leadership or the leader's address may have changed. Returns a function
   * that removes the listener.
   */
  onChange(listener: () => void): () => void {
    return this.#changes.listen(listener)
  }

  /** Writes the initial objects of a new cluster once this manager has become its leader. */
  async initializeCluster(write: (tx: Tx) => void, timeoutMs: number): Promise<void> {
    await this.untilLeading(timeoutMs)
    await this.store.update(write, { author: this.#options.nodeId })
  }

  /**
   * Resolves once this manager is the leader and its control loops are running.
   * @throws StatusError DeadlineExceeded
   */
  async untilLeading(timeoutMs: number): Promise<void> {
    await waitUntil(this.#options.clock, timeoutMs, this.#changes.listen, () => this.isLeader())
    if (!this.isLeader())
      throw new StatusError(
        'DeadlineExceeded',
        `this manager did not become the leader within ${timeoutMs} ms`,
      )
  }

  /** Returns all members of the manager group, with the status of each member that responds. */
  groupStatus(): Promise<ManagerGroupStatus> {
    return getManagerStatus({ store: this.store, raft: this.#asked() }, { all: true })
  }

  problems(): Promise<readonly Problem[]> {
    return knownProblems(this.#controlDeps(this.store))
  }

  handlers(store: Store = this.store): ManagerHandlers {
    const { clock, random, registry, signers } = this.#options
    const deps = { store, clock, random, log: this.#log, registry, signers }
    const control = this.#controlDeps(store)
    const { openStream } = control
    const removals = new ImageRemovals(control)
    const sendImage = imageHandler({ ...deps, openStream, removals, locateBundle })
    return {
      Access: accessHandlers({ ...deps, current: control.current }),
      CA: caHandlers({
        ...deps,
        tunnelChecks: this.#options.tunnelChecks,
        absentForMs: id => this.#leadingTerm().dispatcher.absentForMs(id),
      }),
      Control: controlHandlers(control),
      Dispatcher: {
        session: (stream, caller) => {
          const serve = (): void =>
            this.isLeader()
              ? this.#leading(stream, dispatcher => dispatcher.session(caller, stream))
              : this.#relay.session(stream, caller, () => this.#notLeader())
          detach(this.#log, 'agent session', this.#leaderKnown().then(serve))
        },
        image: (stream, caller) => {
          if (this.#relay.frames('image', stream, caller)) return
          this.#leading(stream, () => sendImage(stream, caller))
        },
        stream: (stream, caller) => {
          if (this.#relay.frames('stream', stream, caller)) return
          onFirstMessage(stream, (first, rest) =>
            this.#leading(rest, dispatcher => dispatcher.attachStream(caller, first, rest)),
          )
        },
      },
      Engines: engineHandlers({ ...deps, openStream }),
      Logs: logsHandlers({ ...deps, openStream }),
      Raft: raftHandlers(this.#member, this.store),
    }
  }

  /** Stops this manager. If it is the leader, it transfers leadership first. */
  async stop(options: { readonly transfer?: boolean } = {}): Promise<void> {
    this.#relay.stop()
    await Promise.all([this.#outages?.stop(), this.#member.stop(options)])
    await this.#inTurn(() => this.#endTerm())
  }

  #controlDeps(
    store: Store,
  ): ControlDeps & Required<Pick<ControlDeps, 'openStream' | 'current'>> & { registry: Registry } {
    const { clock, nodeId, observer } = this.#options
    return {
      ...this.#options,
      store,
      log: this.#log,
      nodeId: () => nodeId,
      raft: this.#asked(),
      current: () => this.#member.readIndex(),
      explain: (tx, task, mayView) => explain(task, tx, clock.now(), mayView),
      openStream: (target, request) => this.#leadingTerm().dispatcher.openStream(target, request),
      conditions: (tx, problems) => this.#leadingTerm().alerts.conditions(tx, problems),
      gitLinks: () => this.#term?.git,
      backupQueue: () => this.#term?.backups,
      hostLoss: () => this.#term?.hostLoss.assess(),
      watchDropped: () => observer?.watchDropped?.(),
      addresses: () => this.#leadingTerm().addresses,
      renewOneOff: (id: string) => this.#term?.oneOffs.renew(id),
      isServed: task => this.#term?.dispatcher.isServed(task) ?? false,
      nodesLackingPorts: async ids => this.#term?.dispatcher.nodesLackingPorts(ids) ?? [],
      onServed: listener => this.#term?.dispatcher.onApplied(listener) ?? (() => undefined),
    }
  }

  /**
   * Resolves when a leader is known, or after a timeout. Without this wait, agents would be
   * rejected during an election and would all keep reconnecting.
   */
  #leaderKnown(): Promise<void> {
    const isKnown = (): boolean => this.isLeader() || this.leaderAddress() !== undefined
    return waitUntil(this.#options.clock, LEADER_WAIT_MS, this.#changes.listen, isKnown)
  }

  #leading(
    stream: { end(error?: StatusError): void },
    serve: (dispatcher: Dispatcher) => void,
  ): void {
    try {
      serve(this.#leadingTerm().dispatcher)
    } catch (error) {
      stream.end(toStatusError(error))
    }
  }

  /**
   * @throws StatusError FailedPrecondition, with the leader's address, if this manager is a
   * follower
   */
  #leadingTerm(): LeaderTerm {
    if (this.#term && this.isLeader()) return this.#term
    throw this.#notLeader()
  }

  #notLeader(): StatusError {
    const leader = this.leaderAddress()
    return new StatusError(
      'FailedPrecondition',
      `this manager is not the leader${leader ? `; the leader is at ${leader}` : ', and no leader is known yet'}`,
      { leader },
    )
  }

  #leadershipChanged(): void {
    // Loops may take long to stop on a stalled disk, and calls must not wait for that.
    if (!this.#member.leadership.leader) this.#changes.notify()
    // A leader without its control loops would block the cluster, so a failure here is fatal.
    this.#inTurn(() => this.#followLeadership()).catch(this.#options.onFatal)
  }

  async #followLeadership(): Promise<void> {
    const { leader, term } = this.#member.leadership
    if (this.#term && (!leader || this.#term.number !== term)) await this.#endTerm()
    if (leader && !this.#term) {
      if (this.store.view(needsConversion)) await this.#convert()
      else this.#beginTerm(term)
    }
    this.#relay.leaderChanged(leader)
    this.#changes.notify()
  }

  /** Converts older state, then checks the leadership again. */
  async #convert(): Promise<void> {
    try {
      await convertState(this.store, this.#options.nodeId, this.#options.clock.now())
      this.#log.info('converted the stored state')
      this.#leadershipChanged()
    } catch (error) {
      this.#log.error('cannot convert the stored state', { error: messageOf(error) })
      this.#options.clock.after(CONVERSION_RETRY_MS, () => this.#leadershipChanged())
    }
  }

  #beginTerm(number: number): void {
    const term = leaderTerm(number, this.#member, {
      ...this.#options,
      log: this.#log,
      problems: () => alertProblems(this.#controlDeps(this.store)),
    })
    this.#term = term
    this.#log.info('became the leader', { term: number })
    this.#startLoops(term).catch(this.#options.onFatal)
  }

  /**
   * Starts the components that requests and agent sessions depend on, then starts the other loops
   * one at a time. Most loops read the entire state in their first pass, so starting them together
   * would delay the first requests and sessions. In a large cluster, the other loops also wait for
   * the nodes to reconnect, because reconnection keeps the leader busy and most decisions depend on
   * the nodes.
   */
  async #startLoops(term: LeaderTerm): Promise<void> {
    const { loops, addresses, dispatcher } = term
    const first: readonly LeaderLoop[] = [addresses, dispatcher]
    for (const loop of first) loop.start()
    await dispatcher.waitForReconnects()
    for (const loop of loops) {
      if (first.includes(loop)) continue
      await sleep(this.#options.clock, LOOP_START_MS)
      if (this.#term !== term) return
      loop.start()
    }
  }

  async #endTerm(): Promise<void> {
    const term = this.#term
    this.#term = undefined
    if (!term) return
    this.#log.info('no longer the leader', { term: term.number })
    const stop = (loop: LeaderLoop): Promise<void> =>
      loop.stop().catch((error: unknown) => logBackgroundFailure(this.#log, loop.name, error))
    await Promise.all(term.loops.map(stop))
  }

  #asked(): NonNullable<ControlDeps['raft']> {
    return {
      status: () => raftStatusOf(this.#member.status()),
      facts: async () =>
        managerFacts(this.#member.status(), await this.#options.disk(), {
          markBytes: this.#options.minFreeBytes ?? 0,
          isLow: this.#disk.isLow,
          fsyncP99Seconds: this.#disk.syncs.p99(),
          writeMs: this.#member.diskWriteMs?.() ?? 0,
        }),
      fetchFacts: this.#options.ask,
    }
  }
}

/** Disk state as last reported by Raft. */
interface DiskState {
  isLow: boolean
  readonly syncs: FsyncWindow
}
