import { equal } from '../runtime/equal.ts'
import type {
  NetworkTable,
  AgentMessage,
  Assignments,
  ManagerMessage,
  Node,
  NodeDescription,
  NodeWork,
  RootCertificates,
  Task,
  UnfencedTask,
} from '../proto/index.ts'
import { withTimeout } from '../runtime/deadline.ts'
import type { Duplex } from '../runtime/duplex.ts'
import { StatusError, messageOf } from '../runtime/errors.ts'
import type { Fs } from '../runtime/fs.ts'
import type { KernelFiles } from '../runtime/kernel-files.ts'
import { Loop, type LoopContext } from '../runtime/loop.ts'
import type { HostDescription } from '../services/node/host-description.ts'
import { Describer } from './describer.ts'
import type { AgentMetrics } from './metrics.ts'
import { ObjectStore } from './objects.ts'
import type { PathProber } from './reachability/types.ts'
import { ReadinessChecker, CHECK_MS as ABILITY_MS, type ReadinessCheckerDeps } from './readiness.ts'
import { Remotes } from './remotes.ts'
import { Reporter } from './reporter.ts'
import { SessionLoop, type SessionLoopDeps, type SessionStatus } from './session-loop.ts'
import { SpareConnections, type SpareConnectionsDeps } from './spare-connections.ts'
import { Storage } from './storage.ts'
import { StreamServer, type StreamServerDeps } from './streams.ts'
import { SAMPLE_MS } from './usage/time-series.ts'
import { type UsageDeps, UsageRecorder } from './usage/usage.ts'
import type { Watchdog } from './watchdog.ts'
import { Worker } from './worker.ts'
import { sleep } from '../runtime/clock.ts'

/**
 * How often to check which revision of the endpoint tables has been applied to the kernel. The
 * first interval is used while updates are pending, and the second once the kernel state is up to
 * date.
 */
const ACK_BUSY_MS = 25
const ACK_IDLE_MS = 5_000
/** How long to wait for the stored endpoint tables to be applied before the first session opens. */
const NETWORKS_MS = 5_000
/**
 * Delay between reporting an unresponsive engine and reporting the tasks that died with it, so that
 * their replacements are not assigned to this node.
 */
const PROBLEM_LEAD_MS = 500
/** How long stop() waits for work in progress. */
const STOP_MS = 10_000
/** How long the managers may take to store the release of the lease. */
const RELEASE_MS = 6_000

export interface AgentDeps
  extends LoopContext,
    Omit<StreamServerDeps, 'usage' | 'task' | 'allTasks'> {
  readonly fs: Fs
  /** The agent's metrics, which are shared with the executor. */
  readonly metrics: AgentMetrics
  readonly nodeId: string
  /** The agent's subdirectory of the data directory. */
  readonly stateDir: string
  /** Manager addresses that the operator specified. The agent discovers the other managers. */
  readonly managers: readonly string[]
  /** Opens a session with a manager. */
  connect(address: string): Duplex<ManagerMessage, AgentMessage>
  /** Like `connect`, for a probe that runs beside a session. Defaults to `connect`. */
  readonly connectProbe?: SessionLoopDeps['connectProbe']
  readonly isMoved?: () => boolean
  /** Called once if another host has this node's identity. The agent has then stopped its tasks. */
  onClone?(error: StatusError): void
  /**
   * Maintains standby connections to managers. If omitted, the agent connects to a manager only to
   * open a session.
   */
  readonly keepConnected?: SpareConnectionsDeps['keepConnected']
  /** The address on this host to which a NAT translates the data-path address, if any. */
  localAddress?(): string | undefined
  readonly watchdog?: Watchdog
  readonly prober?: PathProber | undefined
  readonly hostProblems?: ReadinessCheckerDeps['hostProblems']
  /**
   * Called each time the node's description is refreshed. Omitted fields other than `hostname` have
   * their default values.
   */
  host(): Promise<Partial<HostDescription>>
  /**
   * Sources for measuring the resource usage of the node and its tasks. If undefined, usage is not
   * measured.
   */
  readonly measure?: {
    readonly files: KernelFiles
    /** Returns the network interface that connects to the other nodes, or '' if it is unknown. */
    device(): string
    readonly disks: UsageDeps['disks']
  }
  onNode?(node: Node): void
  onRoots?(roots: RootCertificates): void
}

export interface AgentStatus extends SessionStatus {
  readonly managers: readonly string[]
  readonly tasks: readonly Task[]
  readonly unreported: number
  readonly isUnfenced: boolean
  readonly networkProblems: readonly string[]
}

/** The agent, which runs the tasks and networks that the managers assign to this node. */
export class Agent {
  readonly #deps: AgentDeps
  readonly #worker: Worker
  readonly #session: SessionLoop
  readonly #reporter: Reporter
  readonly #remotes: Remotes
  readonly #spares: SpareConnections
  readonly #objects: ObjectStore
  readonly #streams: StreamServer
  readonly #describer: Describer
  readonly #readiness: ReadinessChecker
  readonly #readinessLoop: Loop
  readonly #ackLoop: Loop
  readonly #usageLoop: Loop | undefined
  /** The node description that was sent in the latest session's hello message. */
  #helloDescription: NodeDescription | undefined
  #send: ((message: AgentMessage) => void) | undefined
  #acked: number | undefined
  #onReleaseStored: (() => void) | undefined

  constructor(deps: AgentDeps) {
    this.#deps = deps
    const { clock, fs, log, metrics, nodeId, stateDir } = deps
    this.#reporter = new Reporter(clock)
    this.#objects = new ObjectStore(nodeId)
    metrics.watchStatusQueue(deps.registry, () => this.#reporter.queueLength)
    this.#remotes = new Remotes({ ...deps, path: `${stateDir}/managers`, addresses: deps.managers })
    this.#spares = new SpareConnections({ ...deps, remotes: this.#remotes })
    this.#worker = new Worker({
      ...deps,
      storage: new Storage({ fs, log, dir: stateDir }),
      reporter: this.#reporter,
      objects: this.#objects,
      address: () => this.#describer.description.dataPathAddress,
      describe: () => this.describe(),
      reportUnreachable: peers => this.#describer.set({ unreachablePeers: peers }),
      reportNewer: facts => this.#describer.set(facts),
      confirmLeases: ids => this.#describer.set({ volumeLeaseIds: ids }),
    })
    const usage =
      deps.measure &&
      new UsageRecorder({ ...deps.measure, clock, nodeId, tasks: () => this.#worker.tasks() })
    this.#usageLoop =
      usage &&
      new Loop({
        ...deps,
        name: 'measure usage',
        pass: () => usage.sample(),
        tickMs: SAMPLE_MS,
      })
    this.#streams = new StreamServer({
      ...deps,
      task: id => this.#worker.task(id),
      allTasks: () => this.#worker.tasks({ withDropped: true }),
      usage: usage && (query => usage.query(query)),
    })
    this.#session = new SessionLoop({
      ...deps,
      remotes: this.#remotes,
      spares: this.#spares,
      description: () => (this.#helloDescription = this.#describer.description),
      opened: send => this.#opened(send),
      closed: () => this.#closed(),
      rejectedAsClone: error => this.#rejectedAsClone(error),
      // Reconnect urgently if any task depends on the volume lease. In a large cluster, the lease
      // could expire before all nodes have reconnected.
      isUrgent: () => this.#worker.tasks().some(task => this.#worker.fencer.isLeased(task)),
      load: isNewSession => usage?.load.take(isNewSession),
      assignments: assignments => this.#assignments(assignments),
      acknowledged: version => this.#worker.acknowledged(version),
      quorumConfirmed: () => this.#worker.fencer.quorumConfirmed(),
      knownTables: () => this.#worker.tables.known(),
      work: () => this.work(),
      knownRoutes: () => this.#worker.tables.knownRoutes(),
      reported: sequence => this.#reporter.acknowledge(sequence),
      stream: (request, address) => this.#streams.serve(request, address),
      node: node => this.#node(node),
      roots: roots => deps.onRoots?.(roots),
    })
    this.#describer = new Describer({ ...deps, changed: each => this.#described(each) })
    this.#readiness = new ReadinessChecker({
      ...deps,
      hasVanishedContainer: () => this.#worker.hasVanishedContainer(),
    })
    this.#readinessLoop = new Loop({
      ...deps,
      name: 'check the node',
      pass: () => this.#checkReadiness(),
      tickMs: ABILITY_MS,
    })
    this.#ackLoop = new Loop({
      ...deps,
      name: 'acknowledge networks',
      pass: () => this.#acknowledge(),
    })
  }

  /**
   * Adopts running containers, then keeps a session open. Resolves when the tasks stored on disk
   * have been adopted.
   */
  async start(): Promise<void> {
    await this.#describer.start()
    await this.#remotes.load()
    await this.#worker.start()
    this.#readinessLoop.trigger()
    this.#usageLoop?.trigger()
    // A node that has a session is considered ready, so its DNS server must be running before the
    // session opens. Tasks on other nodes use this DNS server while their own agent is restarting.
    await this.#deps.networks.settled(NETWORKS_MS)
    this.#session.start()
  }

  /** Closes the session and stops all background work. Containers keep running. */
  async stop(): Promise<void> {
    const { clock, log } = this.#deps
    if (this.needsLease()) this.#describer.set({ leaseSuspended: true })
    await this.#worker.fencer.beforeExit(heartbeat => this.#send?.(heartbeat))
    const ended = Promise.all([
      this.#session.stop('the agent is shutting down'),
      this.#spares.stop(),
      this.#describer.stop(),
      this.#readinessLoop.stop(),
      this.#ackLoop.stop(),
      this.#usageLoop?.stop(),
      this.#worker.stop(),
    ])
    try {
      await withTimeout(clock, STOP_MS, 'stopping the agent', ended)
    } catch (error) {
      log.warn('agent stopped with work still in progress', { error: messageOf(error) })
    }
  }

  /** Whether this node has exclusive or failover volumes. */
  needsLease(): boolean {
    return this.#worker.fencer.isNeeded
  }

  /**
   * Lets other nodes take over this node's exclusive and failover volumes. Call it before stop() if
   * the host is shutting down.
   */
  async releaseLease(): Promise<void> {
    const { clock, log } = this.#deps
    try {
      await this.#worker.fencer.release()
      const stored = new Promise<void>(resolve => (this.#onReleaseStored = resolve))
      this.#describer.set({ leaseReleased: true })
      await withTimeout(clock, RELEASE_MS, 'notifying the managers', stored)
    } catch (error) {
      log.warn('failed to release the lease; volumes may not fail over', {
        error: messageOf(error),
      })
    }
  }

  /** See Fencer.override(). */
  async unfence(): Promise<readonly UnfencedTask[]> {
    if (this.#session.status().connected)
      throw new StatusError(
        'FailedPrecondition',
        'this node is connected to the leader, so it is not fenced',
      )
    return this.#worker.fencer.override()
  }

  work(): NodeWork | undefined {
    return this.#worker.work()
  }

  /** The cluster networks that this node takes part in. */
  networks(): readonly NetworkTable[] {
    return [...this.#worker.tables.networks.values()]
  }

  status(): AgentStatus {
    return {
      ...this.#session.status(),
      managers: this.#remotes.addresses(),
      tasks: this.#worker.tasks(),
      isUnfenced: this.#worker.fencer.isOverridden,
      unreported: this.#reporter.queueLength,
      networkProblems: this.#deps.networks.applied().problems,
    }
  }

  /** Returns the address of the manager that relays the session, if any. */
  relayAddress(): string | undefined {
    const { address, relayedTo } = this.#session.status()
    return relayedTo === undefined ? undefined : address
  }

  /** Schedules a refresh of the node's description. Call it after the node has changed. */
  describe(): void {
    this.#worker.checkAddress()
    this.#describer.refresh()
  }

  /** Schedules a report of the node's network problems. Call it after they have changed. */
  networksChanged(): void {
    this.#describer.set({
      encryptionSteps: this.#deps.networks.encryptionSteps(),
      networkProblems: this.#deps.networks.lastingProblems(),
    })
    this.#ackLoop.trigger()
  }

  /** Reports the proxy's condition and applied revision. Call it after either has changed. */
  proxyChanged(): void {
    this.#describer.proxyChanged()
    this.#ackLoop.trigger()
  }

  /**
   * Makes the next session use this manager, because the other managers' addresses may be outdated.
   */
  preferManager(address: string): void {
    this.#remotes.follow(address)
  }

  #opened(send: (message: AgentMessage) => void): void {
    this.#send = send
    this.#acked = undefined
    this.#worker.sessionOpened()
    this.#reporter.attach(send)
    // During an election, a manager may take seconds to process the hello message, and the node's
    // description may have changed in the meantime.
    const { description } = this.#describer
    if (description !== this.#helloDescription) send({ message: 'description', description })
    this.#ackLoop.trigger()
  }

  #closed(): void {
    this.#send = undefined
    this.#worker.tables.sessionClosed()
    this.#reporter.detach()
  }

  #rejectedAsClone(error: StatusError): void {
    this.#deps.log.error('this host is a clone of another node; stopping its tasks', {
      error: error.message,
    })
    this.#worker.stopTasks()
    this.#deps.onClone?.(error)
  }

  #assignments(assignments: Assignments): boolean {
    const whole = this.#worker.apply(assignments)
    if (whole) this.#ackLoop.trigger()
    return whole
  }

  #node(node: Node): void {
    this.#objects.setNode(node)
    if (node.description?.leaseReleased) this.#onReleaseStored?.()
    this.#deps.onNode?.(node)
  }

  /** Notifies the managers when the kernel and the proxy have applied a newer table revision. */
  async #acknowledge(): Promise<void> {
    if (!this.#send) return
    const { revision, behind } = this.#worker.tables.applied()
    if (revision !== undefined && revision !== this.#acked) {
      this.#send({ message: 'applied', applied: { revision } })
      this.#acked = revision
    }
    if (behind) this.#ackLoop.triggerIn(ACK_BUSY_MS)
    else this.#ackLoop.triggerOnTick(ACK_IDLE_MS)
  }

  async #checkReadiness(): Promise<void> {
    const problems = await this.#readiness.problems()
    if (!equal(problems, this.#describer.description.problems)) this.#reportProblems(problems)
    if (!this.#readiness.isEngineDown) return
    await sleep(this.#deps.clock, PROBLEM_LEAD_MS)
    await this.#worker.reportWithoutEngine()
  }

  #reportProblems(problems: NodeDescription['problems']): void {
    this.#deps.log.warn(
      problems.length > 0 ? 'this node cannot start tasks' : 'this node can start tasks again',
      { problems },
    )
    this.#describer.set({ problems })
  }

  #described(description: NodeDescription): void {
    this.#objects.setDescription(description)
    this.#worker.checkAddress()
    this.#send?.({ message: 'description', description })
  }
}
