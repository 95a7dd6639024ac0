// A few model agents and a leader's real control loops, in virtual time.
import { setImmediate } from 'node:timers/promises'
import { Registry } from 'prom-client'
import { leaderLoops } from '../../manager/leader-loops.ts'
import type { LeaderLoop } from '../../manager/controller/loop.ts'
import { LEADER_METRICS } from '../../manager/metrics/instruments.ts'
import { createMemoryStore } from '../../manager/state/store/memory-proposer.ts'
import { make } from '../../proto/codec.ts'
import { type Node, type Service, type Task, v1 } from '../../proto/index.ts'
import { LOG_FORMAT } from '../../proto/log-format.ts'
import { SimClock } from '../../runtime/clock.ts'
import { MemoryLog } from '../../runtime/log.ts'
import { seededRandom } from '../../runtime/random.ts'
import { aNetwork, aNode } from '../manager/world.ts'
import { HEARTBEAT_MS, ModelAgent, type ModelContainer, hasProcess } from './agent.ts'
import type { SuccessorFault } from './faults.ts'
import type { Dispatcher } from '../../manager/nodes/dispatcher/dispatcher.ts'

/** The loops that take part in a replacement. The others would only cost time. */
const LOOPS = new Set([
  'addresses',
  'dispatcher',
  'orchestrator',
  'allocator',
  'scheduler',
  'node-enforcer',
  'withdrawal',
  'reaper',
  'rollouts',
  'slot-data',
  'volume-mover',
  'volume-tidier',
])
const TIMERS_MAX = 20_000
/** Accepts counts and durations without recording them, which saves time. */
const NO_METRIC = { inc() {}, observe() {}, labels: (): object => NO_METRIC }
const REGISTRY = new Registry()
for (const [name, { type }] of Object.entries(LEADER_METRICS))
  if (type !== 'gauge') REGISTRY.registerMetric({ name, ...NO_METRIC } as never)

export class SmallCluster {
  readonly clock = new SimClock(1_000_000)
  readonly random = seededRandom(7)
  readonly log = new MemoryLog()
  readonly store = createMemoryStore({ clock: this.clock, random: this.random, log: this.log })
  readonly deps = {
    store: this.store,
    clock: this.clock,
    random: this.random,
    log: this.log,
    registry: REGISTRY,
    isReachable: () => Promise.resolve(false),
    nodeId: () => 'n1',
  }
  readonly nodeIds: readonly string[]
  readonly agents: readonly ModelAgent[]
  /** What happens to all new containers of a service, whatever their spec, by service name. */
  readonly hostFaults = new Map<string, SuccessorFault>()
  /** Called just before a container's process starts. */
  onStart: (container: ModelContainer) => void = () => undefined
  /** Called whenever the loops have finished reacting, and time is about to pass. */
  onIdle: () => Promise<void> | undefined = () => undefined
  /** The volumes that moves have copied completely, as "VOLUME NODE". */
  readonly copies = new Set<string>()
  dispatcher: Dispatcher | undefined
  readonly #loopNames: ReadonlySet<string>
  #loops: readonly LeaderLoop[] = []
  #timers = 0

  /** @param hasStack whether a neighbor may postpone a verdict, which only the watch loop ends */
  constructor(nodes = 3, hasStack = false) {
    this.#loopNames = hasStack ? new Set([...LOOPS, 'revision-watch']) : LOOPS
    this.nodeIds = Array.from({ length: nodes }, (_, index) => `n${index + 1}`)
    this.agents = this.nodeIds.map(id => new ModelAgent(this, id))
  }

  async start(): Promise<void> {
    await this.store.update(tx => {
      const spec = { taskHistoryLimit: 5, defaultSubnetSize: 24, heartbeatMs: HEARTBEAT_MS }
      const rootCa = { certificatePem: 'PEM' }
      tx.create('cluster', make(v1.Cluster, { id: 'cluster', spec, rootCa, logFormat: LOG_FORMAT }))
      for (const name of this.nodeIds) {
        const node = aNode(name, { spec: { annotations: { name, labels: { web: 'yes' } } } })
        tx.create('node', { ...node, status: null })
      }
      const net = {
        annotations: { name: 'net' },
        driver: 'overlay',
        ipam: [{ subnet: '10.9.0.0/24' }],
      }
      tx.create('network', aNetwork('net', { spec: net }))
    })
    await this.elect()
    await this.run(100)
  }

  /** Starts a leader that has only the store. The agents connect after its first decisions. */
  async elect(): Promise<void> {
    await this.stop()
    const { loops, dispatcher } = leaderLoops(this.deps)
    this.dispatcher = dispatcher
    this.#loops = loops.filter(({ name }) => this.#loopNames.has(name))
    if (this.#loops.length !== this.#loopNames.size)
      throw new Error('a control loop was renamed or removed')
    for (const loop of this.#loops) loop.start()
    for (const [index, agent] of this.agents.entries())
      this.clock.after(10 * (index + 1), () => {
        if (!agent.isLost)
          dispatcher.session({ nodeId: agent.id, address: '127.0.0.1:1' }, agent.connect())
      })
  }

  async stop(): Promise<void> {
    const stopped = Promise.all(this.#loops.toReversed().map(loop => loop.stop())).then(() => true)
    // A pass that is under way may need the clock.
    while (!(await Promise.race([stopped, setImmediate(false)]))) this.clock.advance(1)
  }

  /** Lets time pass by jumping from timer to timer. */
  async run(ms: number): Promise<void> {
    const { clock } = this
    const untilMs = clock.monotonic() + ms
    do {
      if (++this.#timers > TIMERS_MAX) throw new Error('the control loops never become idle')
      await setImmediate()
      if ((clock.nextDueMs() ?? Infinity) - clock.monotonic() > 50) await this.onIdle()
    } while (clock.step(untilMs))
    clock.advance(untilMs - clock.monotonic())
  }

  agent(id: string): ModelAgent | undefined {
    return this.agents.find(agent => agent.id === id)
  }

  get hasLostNode(): boolean {
    return this.agents.some(({ isLost }) => isLost)
  }

  /** All containers that the nodes have ever had, oldest first. */
  containers(): readonly ModelContainer[] {
    return this.agents
      .flatMap(agent => [...agent.containers.values()])
      .sort((a, b) => a.task.createdOrder - b.task.createdOrder)
  }

  /** The containers whose process exists, whatever the managers believe. */
  processes(): readonly ModelContainer[] {
    return this.containers().filter(
      each => hasProcess(each) && !this.agent(each.task.nodeId)?.isLost,
    )
  }

  node(id: string): Node {
    return this.store.view(tx => tx.resolve('node', id))
  }

  service(name: string): Service {
    return this.store.view(tx => tx.resolve('service', name))
  }

  tasks(name: string): readonly Task[] {
    return this.store.view(tx => tx.list('task')).filter(task => task.serviceName === name)
  }
}
