// A simulated host. It has an engine that survives daemon restarts, disks that survive power loss,
// and a daemon process that is wired up like the real daemon in daemon/.
import { MemoryFs as RaftDisk } from 'raft-ts/testing'
import { Registry } from 'prom-client'
import { Agent } from '../../agent/agent.ts'
import { AgentMetrics } from '../../agent/metrics.ts'
import { Manager, type ManagerHandlers } from '../../manager/manager.ts'
import type { ManagerDisk } from '../../manager/api/cluster/self-report.ts'
import { LOG_FORMAT } from '../../proto/log-format.ts'
import { make } from '../../proto/codec.ts'
import { type ManagerFacts, v1 } from '../../proto/index.ts'
import type { SendNotification } from '../../services/alerts/notification.ts'
import type { Caller } from '../../proto/service.ts'
import type { Duplex } from '../../runtime/duplex.ts'
import { StatusError } from '../../runtime/errors.ts'
import { type Fs, MemoryFs } from '../../runtime/fs.ts'
import type { Log } from '../../runtime/log.ts'
import { type Random, randomBelow, seededRandom } from '../../runtime/random.ts'
import { Balancer } from './balancer.ts'
import { CheckpointAgent } from './checkpoints/agent.ts'
import { Storage } from './checkpoints/storage.ts'
import { devicesOf } from './devices.ts'
import type { Disks } from './disks.ts'
import { mortalExecutor, SimEngine } from './engine.ts'
import type { Network, Party, Service } from './network.ts'
import { SimNetworks } from './networks.ts'
import { SimProber } from './prober.ts'
import { SimProxy, SimProxyDriver } from './proxy.ts'
import { Life, ticking, type Timeline } from './time.ts'
import { simulatedUsage } from './usage.ts'
import { FENCE_RECEIPT } from '../../services/data/fencing.ts'
import { SimWatchdog } from './watchdog.ts'

const NO_DISK: ManagerDisk = {
  logBytes: 0,
  snapshotBytes: 0,
  snapshotAtMs: 0,
  freeBytes: -1,
  totalBytes: -1,
}

export const CLUSTER_ID = 'sim'
const GIB = 2 ** 30
const AGENT_DISK_MS = 3
/** Segments are small so that the Raft log has several of them even in a short run. */
const SEGMENT_BYTES = 64 * 1024

export interface HostDeps {
  readonly timeline: Timeline
  /** If true, time advances between consecutive clock readings (see ticking()). */
  readonly clocksTick: boolean
  isMeasured(hostNumber: number): boolean
  readonly random: Random
  readonly network: Network
  readonly log: Log
  hosts(): readonly Host[]
  readonly managerAddresses: readonly string[]
  readonly raft: { readonly snapshotEntries: number; readonly maxDiskMs: number }
  /** Called when a manager's store has been opened, before the store is used. */
  opened(host: Host, manager: Manager): void
  led(term: number, raftId: number): void
  /** Called with the backends that the host may send new connections to from now on. */
  sends(host: Host, places: readonly string[]): void
  /** Called with the ingress addresses that the host's proxy may send requests to from now on. */
  proxies(host: Host, addresses: readonly string[]): void
  /** Called just before a container is asked to stop. */
  stops(host: Host, taskId: string): void
  readonly disks: Disks
  readonly hasCheckpoints?: boolean | undefined
  /** Receives the managers' alerts. By default, they send none. */
  readonly sendAlert?: SendNotification | undefined
  fail(what: string): void
}

/** The components of a running daemon. */
export interface Daemon extends Party {
  readonly agent: Agent
  readonly registry: Registry
  readonly networks: SimNetworks
  readonly manager: Manager | undefined
  readonly handlers: ManagerHandlers | undefined
}

export class Host {
  readonly id: string
  readonly number: number
  readonly address: string
  /** The host's Raft ID, or 0 if the host is not a manager. */
  readonly raftId: number
  readonly engine: SimEngine
  readonly storage: Storage
  readonly balancer: Balancer
  readonly proxy: SimProxy
  readonly raftDisk: RaftDisk
  readonly agentDisk = new MemoryFs()
  readonly #deps: HostDeps
  readonly watchdog: SimWatchdog
  readonly #skewMs: number
  /** Offset between the host's wall clock and the correct time. */
  clockJumpMs = 0
  /** The host's address on the network that carries container traffic. */
  dataPathAddress: string
  /** The host's daemon, or undefined if no daemon is running or it is still loading its state. */
  daemon: Daemon | undefined
  /** The simulated process in which the daemon is running or starting. */
  life: Life | undefined
  /** Factor by which disk operations are slower than usual. */
  diskFactor = 1
  /** Additional time that each flush to the disk takes. */
  flushMs = 0
  /** While true, attempts to program the kernel's network rules are blocked. */
  isKernelStuck = false
  powerCuts = 0
  /** If false, the next daemon has no watchdog, as in 0.4. */
  hasWatchdog = true
  /** True while a user is powering the host off. */
  isShuttingDown = false

  constructor(number: number, isManager: boolean, deps: HostDeps) {
    const { timeline, random, raft } = deps
    this.#deps = deps
    this.number = number
    this.id = `n${number}`
    this.address = `10.0.0.${number}:2377`
    this.raftId = isManager ? number : 0
    this.#skewMs = randomBelow(random, 400) - 200
    this.dataPathAddress = `10.0.0.${number}`
    this.engine = new SimEngine(timeline, {
      times: {
        prepareMs: randomBelow(random, 300),
        startMs: randomBelow(random, 120),
        stopMs: randomBelow(random, 200),
        removeMs: randomBelow(random, 60),
      },
      description: make(v1.NodeDescription, {
        hostname: this.id,
        platform: { architecture: 'x86_64', os: 'linux' },
        resources: {
          nanoCpus: (2 + randomBelow(random, 3)) * 1e9,
          memoryBytes: 4 * GIB,
          generic: devicesOf(number),
        },
        engine: { version: '28.5.0', apiVersion: '1.51' },
      }),
    })
    this.storage = new Storage(this.engine)
    this.watchdog = new SimWatchdog(timeline, this.engine)
    this.balancer = new Balancer(places => deps.sends(this, places))
    this.proxy = new SimProxy(addresses => deps.proxies(this, addresses))
    this.raftDisk = new RaftDisk({
      before: operation => {
        if (operation !== 'write' && operation !== 'sync') return
        const flushMs = operation === 'write' ? 0 : this.flushMs
        const delayMs = random.next() * raft.maxDiskMs * this.diskFactor + flushMs
        const { life } = this
        return new Promise(resolve => {
          timeline.after(delayMs, () => (life ? life.run(resolve) : resolve()))
        })
      },
    })
  }

  /**
   * Starts a daemon from the state on disk. Resolves when the daemon is serving, and never settles
   * if the daemon is killed first.
   */
  async start(bootstrap = false): Promise<Daemon> {
    const { timeline, network, log, sendAlert } = this.#deps
    const life = new Life(timeline)
    this.life = life
    const even = life.clock(() => this.#skewMs + this.clockJumpMs)
    const clock = this.#deps.clocksTick ? ticking(even) : even
    const random = seededRandom(randomBelow(this.#deps.random, 2 ** 32))
    const registry = new Registry()
    const party: Party = { host: this.id, life }
    const shared = { clock, random, registry, log: log.child({ host: this.id }) }
    const manager =
      this.raftId === 0
        ? undefined
        : await life.guard(
            Manager.open({
              ...shared,
              nodeId: this.id,
              raftId: this.raftId,
              clusterId: CLUSTER_ID,
              address: this.address,
              dir: 'raft',
              fs: this.raftDisk.mount(),
              bootstrap,
              dial: address => network.dial(party, address, 'Raft.messages'),
              dialLeader: (method, address, caller) =>
                network.dial(
                  party,
                  address,
                  method === 'session' ? 'Dispatcher.session' : 'Dispatcher.stream',
                  caller,
                ),
              onFatal: error => this.#deps.fail(`${this.id}: raft gave up: ${error.message}`),
              snapshotEntries: this.#deps.raft.snapshotEntries,
              segmentBytes: SEGMENT_BYTES,
              disk: async () => NO_DISK,
              ask: address => life.guard(this.#factsOf(address)),
              alerts: sendAlert && {
                send: (...call) => life.guard(sendAlert(...call)),
                consoleAddress: `10.0.0.${this.number}:2443`,
              },
              // A host's name determines its address. For example, host n7 has the address
              // 10.0.0.7.
              isReachable: address => {
                const [, number] = /^10\.0\.0\.(\d+):/.exec(address) ?? []
                return network.answers(this.id, `n${number}`)
              },
              readGreeting: async address => {
                const host = this.#deps
                  .hosts()
                  .find(each => address === `10.0.0.${each.number}:2378`)
                return host?.watchdog.hasFenced ? FENCE_RECEIPT : ''
              },
              observer: {
                changed: status => {
                  if (status.role === 'leader' && !life.ended)
                    this.#deps.led(status.term, status.id)
                },
              },
            }),
          )
    if (manager) this.#deps.opened(this, manager)
    const handlers = manager?.handlers()
    if (handlers) network.listen(this.address, party, (...call) => serve(handlers, ...call))
    const networks = new SimNetworks({
      clock,
      random,
      balancer: this.balancer,
      isStuck: () => this.isKernelStuck,
    })
    const proxy = new SimProxyDriver({
      clock,
      proxy: this.proxy,
      address: () => this.dataPathAddress,
      changed: () => agent.proxyChanged(),
    })
    const { engine, storage } = this
    const fs = this.#agentFs(life)
    const checkpoints = this.#deps.hasCheckpoints
      ? new CheckpointAgent({ clock, random, fs, life, engine, storage })
      : undefined
    const agent: Agent = new Agent({
      ...shared,
      proxy,
      fs,
      ...(this.hasWatchdog && { watchdog: this.watchdog }),
      metrics: new AgentMetrics(registry),
      executor: mortalExecutor(this.engine, life, networks, id => this.#deps.stops(this, id)),
      networks,
      prober: new SimProber({
        clock,
        network,
        hostId: this.id,
        hosts: () => this.#deps.hosts(),
        state: () => networks.state,
      }),
      ...(this.#deps.isMeasured(this.number) && { measure: simulatedUsage(this, timeline) }),
      nodeId: this.id,
      stateDir: 'agent',
      managers: this.#deps.managerAddresses,
      connect: address => network.dial(party, address, 'Dispatcher.session'),
      openStream: address => network.dial(party, address, 'Dispatcher.stream'),
      engineCall: async (call, stream) =>
        checkpoints && call.path === '/volumes'
          ? checkpoints.list(stream)
          : this.#deps.disks.inspect(this.id, call, stream),
      volumeOrder: (request, order, stream) =>
        checkpoints && order.kind === 'checkpoint'
          ? checkpoints.serve(request, order.checkpoint, stream)
          : this.#deps.disks.serve({ hostId: this.id, clock }, request, order, stream),
      host: async () => ({
        hostname: this.id,
        dataPathAddress: this.dataPathAddress,
        logFormat: LOG_FORMAT,
        hasWatchdog: this.hasWatchdog,
        listeners: { 'volume-listen': '0.0.0.0:2378' },
      }),
    })
    await life.guard(agent.start())
    this.daemon = { ...party, agent, registry, networks, manager, handlers }
    return this.daemon
  }

  /**
   * Simulates SIGKILL. Unsynced writes may be lost, because this method is also used to simulate
   * power loss.
   */
  kill(): void {
    const { life } = this
    if (life === undefined) return
    life.end()
    this.life = undefined
    this.daemon = undefined
    this.raftDisk.crash(() => this.#deps.random.next())
    this.#deps.network.died(life)
  }

  /** Stops the daemon and all containers immediately, without notifying other hosts. */
  cutPower(): void {
    this.powerCuts += 1
    this.#deps.network.hostDown(this.id)
    this.kill()
    this.watchdog.disarm()
    this.engine.setUp(false)
    this.engine.powerLoss()
    this.balancer.powerLoss()
  }

  /** Simulates SIGTERM: the daemon transfers leadership, closes its connections and exits. */
  async stop(): Promise<void> {
    const { daemon } = this
    if (daemon === undefined) return
    this.daemon = undefined
    await daemon.life.guard(daemon.agent.stop())
    if (daemon.manager) await daemon.life.guard(daemon.manager.stop({ transfer: true }))
    if (this.life === daemon.life) this.kill()
  }

  /** Simulates `poweroff`. */
  async shutDown(): Promise<void> {
    this.isShuttingDown = true
    await this.daemon?.agent.releaseLease()
    await this.stop()
    // The other hosts see the daemon's connections close before the host disappears.
    await new Promise<void>(resolve => this.#deps.timeline.after(1_000, resolve))
    this.cutPower()
    this.isShuttingDown = false
  }

  async #factsOf(address: string): Promise<ManagerFacts> {
    const peer = this.#deps.hosts().find(host => host.address === address)
    const isReached = peer && (await this.#deps.network.answers(this.id, peer.id))
    const control = isReached && peer.daemon?.handlers?.Control
    if (!control) throw new StatusError('Unavailable', `${address} does not respond`)
    const caller = { nodeId: this.id, role: 'manager', address: this.address } as const
    return (await control.getManagerStatus({ all: false }, caller)).facts as ManagerFacts
  }

  #agentFs(life: Life): Fs {
    const { timeline, random } = this.#deps
    const disk = this.agentDisk
    const later = <T>(work: () => Promise<T>, flushes = 0): Promise<T> =>
      new Promise((resolve, reject) => {
        const delayMs = random.next() * AGENT_DISK_MS * this.diskFactor + flushes * this.flushMs
        timeline.after(delayMs, () => life.run(() => void work().then(resolve, reject)))
      })
    return {
      read: path => later(() => disk.read(path)),
      // A write flushes the file and then its directory.
      write: (path, data) => later(() => disk.write(path, data), 2),
      list: path => later(() => disk.list(path)),
      remove: path => later(() => disk.remove(path)),
    }
  }
}

function serve(
  handlers: ManagerHandlers,
  service: Service,
  stream: Duplex<never, never>,
  from: string,
  relayed?: Caller,
): void {
  const caller: Caller = relayed
    ? { ...relayed, forwardedFrom: from }
    : { nodeId: from, role: 'manager', address: `10.0.0.${from.slice(1)}:40000` }
  const any = stream as Duplex<never, unknown>
  if (service === 'Raft.messages') handlers.Raft.messages(any as never, caller)
  else if (service === 'Dispatcher.session') handlers.Dispatcher.session(any as never, caller)
  else handlers.Dispatcher.stream(any as never, caller)
}
