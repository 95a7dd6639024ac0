// Simulates five hosts, three of them managers, in one process. The seed determines everything that
// happens.
import type { Manager } from '../../manager/manager.ts'
import { make } from '../../proto/codec.ts'
import { NodeAvailability, NodeRole, NodeState, v1, type Node } from '../../proto/index.ts'
import type { Caller } from '../../proto/service.ts'
import { messageOf } from '../../runtime/errors.ts'
import type { LogFields, Level } from '../../runtime/log.ts'
import { type Random, randomBelow, seededRandom } from '../../runtime/random.ts'
import { initialObjects } from '../../daemon/node/initial-state.ts'
import { Attempts } from './attempts.ts'
import { Disks } from './disks.ts'
import { endEarly, falselyCompleted } from './early-ends.ts'
import { History, type HistoryDeps, mix } from './history.ts'
import { Hooks } from './hooks.ts'
import { CLUSTER_ID, type Daemon, Host, type HostDeps } from './host.ts'
import { Invariants } from './invariants.ts'
import { workAt } from './jobs.ts'
import { Network } from './network.ts'
import { wrongTimes } from './schedules.ts'
import { SecondRuns } from './second-runs.ts'
import { OLD_SERVICE, burdens, snapshotEntries } from './sizes.ts'
import { Timeline, apart } from './time.ts'
import { Told } from './told.ts'
import { describeChange, SimLog } from './trace.ts'
import { Promises } from './promises/promises.ts'
import { Traffic } from './promises/traffic.ts'

const HOSTS = 5
const MANAGERS = 3
const BOOT_MS = 20_000
const YEAR_MS = 365 * 24 * 3_600_000
/** Error log messages that are expected under injected faults and do not indicate a bug. */
const EXPECTED_ERRORS = ['failed to read engine information', 'no manager address is known']

/** Properties of a simulated cluster that are fixed before it boots. */
export interface Traits {
  /** If true, service specs are not padded (see sizes.ts). */
  readonly hasSmallSpecs?: boolean
  /** If true, time advances between consecutive clock readings (see ticking()). */
  readonly clocksTick: boolean
  /** If true, all service specs are large (see sizes.ts). */
  readonly isHeavy: boolean
  /** If true, the agents report their usage (see usage.ts). */
  readonly isMeasured?: boolean
  /** If true, the agents list their volumes and take part in checkpoints (see checkpoints/). */
  readonly hasCheckpoints?: boolean
}

export interface WorldOptions {
  readonly seed: number
  /**
   * Optional features of the simulation run. By default, each one is enabled for every tenth seed,
   * and usage is measured for even seeds.
   */
  readonly traits?: Traits
  readonly smallSpecs?: boolean | undefined
  /** Called with a human-readable line for every event. */
  readonly trace?: (line: string) => void
  /** Number of log entries between snapshots. The default is derived from the seed. */
  readonly snapshotEntries?: number
  readonly sendAlert?: HostDeps['sendAlert']
}

export class World {
  readonly seed: number
  readonly traits: Traits
  readonly random: Random
  readonly timeline = new Timeline(1_000_000)
  readonly network: Network
  readonly hosts: Host[] = []
  readonly invariants: Invariants
  readonly history: History
  readonly told = new Told()
  readonly traffic: Traffic
  readonly disks = new Disks()
  readonly promises: Promises
  readonly hooks = new Hooks(this)
  readonly attempts = new Attempts()
  readonly secondRuns: SecondRuns
  /** A scenario's own observers of the store. */
  readonly observers: Pick<HistoryDeps, 'changed' | 'committed'>[] = []
  /** True once fault injection and client requests have stopped. */
  calm = false
  /** How much longer than usual users wait for a response. */
  patienceMs = 0
  failure: Error | undefined
  readonly #trace: ((line: string) => void) | undefined
  readonly #hostDeps: HostDeps
  /** Containers for which the simulation has already decided whether and when they exit. */
  readonly #begun = new Set<string>()

  constructor(options: WorldOptions) {
    const { seed } = options
    this.seed = seed
    this.traits = options.traits ?? {
      clocksTick: seed % 10 === 8,
      isHeavy: seed % 10 === 3,
      isMeasured: seed % 2 === 0,
      ...(options.smallSpecs && { isHeavy: false, hasSmallSpecs: true }),
    }
    this.#trace = options.trace
    this.random = seededRandom(seed)
    const { random, timeline } = this
    this.network = new Network(timeline, random, {
      minDelayMs: 0.2,
      maxDelayMs: this.pick([2, 10, 40]),
      encoded: random.next() < 0.2,
    })
    const fail = (what: string): void => this.fail(what)
    this.invariants = new Invariants({ nowMs: () => timeline.now(), fail })
    this.promises = new Promises(this)
    this.secondRuns = new SecondRuns(this.invariants, fail)
    const { tasks, networks } = this.invariants
    const works = (nodeId: string): boolean => this.invariants.works(nodeId)
    // A stalled agent keeps its session ID even if the same manager has been elected again.
    const sessionOf = (host: Host): string =>
      this.sessionOf(host) &&
      `${this.sessionOf(host)}/${this.leader()?.daemon?.manager?.member.leadership.term}`
    this.traffic = new Traffic({ tasks, networks, works, sessionOf, fail })
    this.history = new History({
      fail,
      changed: (change, version) => {
        this.invariants.changed(change)
        this.promises.changed(change)
        if (change.kind === 'task') this.attempts.changed(change)
        this.told.changed(change, version)
        if (change.kind === 'task') this.traffic.task(change.before, change.after, this.hosts)
        if (change.kind === 'task') this.secondRuns.task(change.after)
        if (change.kind === 'node') this.traffic.node()
        if (change.kind === 'node') this.secondRuns.node(change.before, change.after)
        if (change.kind === 'service') {
          const { before, after } = change
          this.hooks.changed(before, after)
          const fault = falselyCompleted(this, before, after) ?? wrongTimes(before, after)
          if (fault !== undefined) this.fail(`service ${after?.id}: ${fault}`)
        }
        if (this.tracing) this.trace(describeChange(change, version))
        for (const observer of this.observers) observer.changed(change, version)
      },
      committed: version => {
        this.invariants.committed()
        this.promises.committed()
        for (const observer of this.observers) observer.committed(version)
      },
    })
    const raft = {
      snapshotEntries:
        options.snapshotEntries ?? snapshotEntries(this.traits, this.pick([30, 150, 10_000])),
      maxDiskMs: this.pick([0.5, 4, 15]),
    }
    const managerAddresses = Array.from({ length: MANAGERS }, (_, i) => `10.0.0.${i + 1}:2377`)
    const log = new SimLog((level, message, fields) => this.#logged(level, message, fields))
    this.#hostDeps = {
      timeline,
      clocksTick: this.traits.clocksTick,
      // In every other measured run, the last host acts like a node of an older release.
      isMeasured: number => !!this.traits.isMeasured && (seed % 4 === 0 || number !== HOSTS),
      random,
      network: this.network,
      log,
      hosts: () => this.hosts,
      managerAddresses,
      raft,
      opened: (host, manager) => this.history.follow(host.id, manager.store),
      led: (term, id) => this.invariants.led(term, id),
      sends: (host, places) => this.traffic.sends(host, places),
      proxies: (host, addresses) => this.traffic.proxies(host, addresses),
      stops: (host, taskId) => {
        const isUnhealthy = host.engine.containers.get(taskId)?.health === 'unhealthy'
        if (!isUnhealthy && !this.promises.isFenced(host, taskId))
          this.traffic.stops(taskId, host.id)
        this.promises.stops(host, taskId)
        this.secondRuns.stops(taskId, timeline.monotonic())
      },
      disks: this.disks,
      hasCheckpoints: this.traits.hasCheckpoints,
      sendAlert: options.sendAlert,
      fail,
    }
    for (let number = 1; number <= HOSTS; number++) this.addHost(number)
    this.trace(
      `seed ${this.seed}: snapshots every ${raft.snapshotEntries}, disks ${raft.maxDiskMs} ms, wire ${this.network.weather.maxDelayMs} ms`,
    )
  }

  /** Adds a host on which no daemon runs yet. */
  addHost(number: number): Host {
    const host = new Host(number, number <= MANAGERS, this.#hostDeps)
    this.hosts.push(host)
    host.engine.watch(taskId => {
      if (taskId === undefined) return
      this.invariants.engine(host, this.hosts, taskId)
      this.promises.containerChanged(host, taskId)
      this.traffic.runs(host)
      this.hooks.watch(host, taskId)
      this.secondRuns.runs(host, taskId)
      workAt(this, host, taskId, this.#begun)
      endEarly(this, host, taskId, this.#begun)
    })
    return host
  }

  /** Powers off a host permanently. */
  removeHost(host: Host): void {
    host.kill()
    this.network.hostDown(host.id)
    this.hosts.splice(this.hosts.indexOf(host), 1)
  }

  /** Cuts all connections of a host, until the network heals. */
  isolate(host: Host): void {
    for (const { id } of this.hosts) {
      this.network.cut(host.id, id)
      this.network.cut(id, host.id)
    }
  }

  get tracing(): boolean {
    return this.#trace !== undefined
  }

  trace(line: string): void {
    this.#trace?.(
      `${((this.timeline.monotonic() - 1_000_000) / 1000).toFixed(3).padStart(8)} ${line}`,
    )
  }

  fail(what: string | Error): void {
    if (this.failure) return
    this.failure = what instanceof Error ? what : new Error(what)
    this.trace(`FAILED ${this.failure.message}`)
  }

  below(limit: number): number {
    return randomBelow(this.random, limit)
  }

  pick<T>(list: readonly T[]): T {
    return list[this.below(list.length)] as T
  }

  chance(probability: number): boolean {
    return this.random.next() < probability
  }

  /** Returns the daemons that are running and serving requests. */
  running(): readonly Daemon[] {
    return this.hosts.flatMap(host => host.daemon ?? [])
  }

  managers(): readonly Manager[] {
    return this.hosts.flatMap(host => host.daemon?.manager ?? [])
  }

  leader(): Host | undefined {
    const leading = this.hosts.filter(host => host.daemon?.manager?.isLeader())
    const term = (host: Host): number => host.daemon?.manager?.member.leadership.term ?? 0
    return leading.toSorted((a, b) => term(b) - term(a))[0]
  }

  /** Returns the ID of the host's session with the leader, or '' if it has no working session. */
  sessionOf(host: Host): string {
    const leader = this.leader()
    const status = host.daemon?.agent.status()
    // An agent does not notice immediately that the previous leader has stopped.
    if (!leader || !status || (status.relayedTo ?? status.address) !== leader.address) return ''
    const via = this.hosts.find(({ address }) => address === status.address)
    const isLinked = (a: Host, b: Host): boolean =>
      this.network.passes(a.id, b.id) && this.network.passes(b.id, a.id)
    return via?.life && isLinked(host, via) && isLinked(via, leader) ? status.sessionId : ''
  }

  /** Returns a hash of the run. Two runs with the same seed must produce the same hash. */
  fingerprint(): number {
    const { timeline, network, history } = this
    const parts = [history.digest, history.version, timeline.fired, network.delivered]
    return parts.reduce((hash, part) => mix(hash, part), 1) >>> 0
  }

  /** Initializes the cluster and waits until all three managers are voters. */
  async boot(): Promise<void> {
    const [first, ...others] = this.hosts
    const founder = await this.finished(this.#start(first as Host, true))
    await this.finished(this.#found(founder))
    const made = burdens(this.traits).map(service =>
      store(founder).update(tx => tx.create('service', service)),
    )
    await this.finished(Promise.all(made))
    await this.finished(Promise.all(others.map(host => this.#start(host))))
    for (const host of others) if (host.raftId !== 0) await this.finished(this.#join(host))
  }

  /**
   * Fires the timers that are due within `forMs`, running all work that a timer triggers before the
   * next timer fires. Returns early when `stop` returns true.
   */
  async run(forMs: number, stop: () => boolean = () => false): Promise<void> {
    const untilMs = this.timeline.monotonic() + forMs
    await apart(drain => {
      drain()
      while (this.failure === undefined && !stop() && this.timeline.step(untilMs)) drain()
    })
    if (this.failure) throw this.failure
  }

  /** Starts a host's daemon in the background. */
  begin(host: Host): void {
    this.#start(host).catch((error: unknown) =>
      this.fail(new Error(`${host.id}: did not start: ${messageOf(error)}`, { cause: error })),
    )
  }

  async #start(host: Host, bootstrap = false): Promise<Daemon> {
    this.trace(`${host.id} starts`)
    return host.start(bootstrap)
  }

  /** Runs the simulation until the `work` promise resolves or rejects. */
  async finished<T>(work: Promise<T>): Promise<T> {
    let done = false
    const watched = work.finally(() => {
      done = true
    })
    watched.catch(() => undefined)
    await this.run(BOOT_MS + this.patienceMs, () => done)
    if (!done) throw new Error(`an operation did not finish within ${BOOT_MS / 1000} s`)
    return watched
  }

  #found(daemon: Daemon): Promise<void> {
    const { cluster, node } = initialObjects({
      clusterId: CLUSTER_ID,
      nodeId: daemon.host,
      raftId: 1,
      address: '10.0.0.1:2377',
      rootCa: make(v1.RootCa, { certificatePem: 'PEM', digest: 'digest' }),
      request: make(v1.InitRequest, { taskHistoryLimit: this.pick([1, 3]), unencrypted: true }),
      nowMs: this.timeline.now(),
      release: 'simulated',
      certificateExpiresAtMs: this.timeline.now() + YEAR_MS,
    })
    const zones = this.hosts.map(() => this.pick(['a', 'b']))
    const nodes = this.hosts.map(host => ({
      ...(host.number === 1 ? node : joined(host)),
      spec: make(v1.NodeSpec, {
        annotations: { labels: { zone: zones[host.number - 1] ?? 'a' } },
        role: host.raftId === 0 ? NodeRole.WORKER : NodeRole.MANAGER,
        availability: NodeAvailability.ACTIVE,
      }),
    }))
    return (daemon.manager as Manager).initializeCluster(tx => {
      tx.create('cluster', cluster)
      for (const each of nodes) tx.create('node', each)
    }, BOOT_MS)
  }

  async #join(host: Host): Promise<void> {
    const leader = this.leader()?.daemon
    const caller: Caller = { nodeId: host.id, role: 'manager', address: host.address }
    await leader?.handlers?.Raft.join({ raftId: host.raftId, address: host.address }, caller)
  }

  #logged(level: Level, message: string, fields: LogFields): void {
    if (this.tracing && level !== 'debug')
      this.trace(`${level} ${message} ${JSON.stringify(fields)}`)
    if (level === 'error' && !EXPECTED_ERRORS.includes(message))
      this.fail(`an error was logged: ${message} ${JSON.stringify(fields)}`)
    // The store must never reject a change to an object that passed admission.
    if (message === 'change was rejected; will retry later' && fields['id'] !== OLD_SERVICE)
      this.fail(`${message}: ${JSON.stringify(fields)}`)
  }
}

function store(daemon: Daemon): Manager['store'] {
  return (daemon.manager as Manager).store
}

export function joined(host: Host): Node {
  return make(v1.Node, {
    id: host.id,
    description: {},
    role: host.raftId === 0 ? NodeRole.WORKER : NodeRole.MANAGER,
    status: { state: NodeState.UNKNOWN },
  })
}
