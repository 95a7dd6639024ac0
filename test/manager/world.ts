// Builders and a small simulated cluster for tests of the leader's loops, with an in-memory store,
// virtual time and in-memory agents.
import { Registry } from 'prom-client'
import type { Test } from 'tap'
import { SimClock } from '../../runtime/clock.ts'
import { MemoryLog } from '../../runtime/log.ts'
import { newId, seededRandom } from '../../runtime/random.ts'
import { leaderLoops } from '../../manager/leader-loops.ts'
import type { LeaderDeps } from '../../manager/controller/loop.ts'
import { createMemoryStore } from '../../manager/state/store/memory-proposer.ts'
import type { ReadTx } from '../../manager/state/store/types.ts'
import { make, type InitOf } from '../../proto/codec.ts'
import {
  type Network,
  type Node,
  NodeState,
  type Service,
  type ServiceSpecInit,
  type Task,
  TaskState,
  v1,
} from '../../proto/index.ts'
import type { LeaderLoop } from '../../manager/controller/loop.ts'
import { LOG_FORMAT } from '../../proto/log-format.ts'
import { aDescription, FakeAgent } from './fake-agent.ts'
import { UNWATCHED_UPDATE, withStage } from '../../manager/upgrade/rollouts.ts'
import { behavesAlike } from '../../services/release/same-tasks.ts'
import { isJob } from '../../services/service/service.ts'

export const SECOND = 1_000

/** Builds a READY node with 4 CPUs and 8 GiB of memory. */
export function aNode(id: string, init: InitOf<typeof v1.Node> = {}): Node {
  return make(v1.Node, {
    id,
    spec: { annotations: { name: id } },
    description: aDescription(id),
    status: { state: NodeState.NODE_READY, address: '127.0.0.1:1' },
    ...init,
  })
}

/** Fields of a service spec, with the mode as plain fields instead of a protobuf union. */
export type SpecInit = Omit<InitOf<typeof v1.ServiceSpec>, 'mode' | 'replicated' | 'global'> & {
  readonly replicated?: { readonly replicas: number }
  readonly global?: object
}

/**
 * Builds a service, which is replicated by default. The mode, task and other fields can be
 * overridden.
 */
export function aService(
  name: string,
  spec: SpecInit = {},
  init: InitOf<typeof v1.Service> = {},
): Service {
  const mode = spec.global ? {} : { replicated: { replicas: 1 } }
  const given = spec as unknown as ServiceSpecInit
  const service = make(v1.Service, {
    id: `service-${name}`,
    meta: { version: 1, specVersion: 1 },
    spec: {
      annotations: { name },
      task: aTaskSpec(),
      update: { parallelism: 1, monitorMs: 5 * SECOND },
      rollback: { parallelism: 1, monitorMs: 5 * SECOND },
      ...mode,
      ...given,
    } as ServiceSpecInit,
    ...init,
  })
  // A test may describe the rollout by its `phase` and `updateStatus` alone.
  return withStage(service)
}

export function aTaskSpec(init: InitOf<typeof v1.TaskSpec> = {}): InitOf<typeof v1.TaskSpec> {
  return {
    container: { image: 'web:1' },
    restart: { delayMs: 5 * SECOND },
    ...init,
  }
}

let order = 1

/** Builds a task of `service` that is running on a node. */
export function aTask(service: Service, init: InitOf<typeof v1.Task> = {}): Task {
  const number = order++
  return make(v1.Task, {
    id: `task-${number}`,
    serviceId: service.id,
    serviceName: service.spec?.annotations?.name ?? '',
    spec: service.spec?.task ?? {},
    endpoint: { spec: service.spec?.endpoint ?? null } as never,
    specVersion: service.meta?.specVersion ?? 0,
    slot: 1,
    nodeId: 'n1',
    desiredState: TaskState.RUNNING,
    status: { state: TaskState.RUNNING, appliedAtMs: 1, observedAtMs: 1, runningAtMs: 1 },
    createdOrder: number,
    ...init,
  })
}

export function aNetwork(name: string, init: InitOf<typeof v1.Network> = {}): Network {
  return make(v1.Network, {
    id: `network-${name}`,
    spec: { annotations: { name }, driver: 'overlay' },
    ...init,
  })
}

/** Lets pending promises settle without advancing the clock. */
export async function settle(): Promise<void> {
  for (let turn = 0; turn < 20; turn++) await new Promise(resolve => setImmediate(resolve))
}

/** A virtual clock that can simulate a suspended process, whose timers then all fire late. */
export class StallingClock extends SimClock {
  #stalledMs = 0
  /** Offset of the wall clock from the correct time. */
  wrongMs = 0

  stall(ms: number): void {
    this.#stalledMs += ms
  }

  override now(): number {
    return super.now() + this.#stalledMs + this.wrongMs
  }

  override monotonic(): number {
    return super.monotonic() + this.#stalledMs
  }

  /** The time as seen by timers, which excludes periods of suspension. */
  get awakeMs(): number {
    return super.monotonic()
  }
}

/** A simulated leader and its agents. */
export class World {
  readonly clock = new StallingClock(1_000_000)
  readonly random = seededRandom(7)
  readonly log = new MemoryLog()
  readonly registry = new Registry()
  readonly store = createMemoryStore({ clock: this.clock, random: this.random, log: this.log })
  /** Addresses at which simulated hosts respond. */
  readonly answering = new Set<string>()
  readonly deps: LeaderDeps = {
    store: this.store,
    clock: this.clock,
    random: this.random,
    log: this.log,
    registry: this.registry,
    isReachable: address => Promise.resolve(this.answering.has(address)),
  }
  readonly parts = leaderLoops(this.deps)
  readonly agents = new Map<string, FakeAgent>()

  get dispatcher() {
    return this.parts.dispatcher
  }

  loop(name: string): LeaderLoop {
    const loop = this.parts.loops.find(each => each.name === name)
    if (!loop) throw new Error(`there is no loop named ${name}`)
    return loop
  }

  /** Starts the control loops for a cluster of connected nodes. */
  async start(nodes: readonly string[]): Promise<void> {
    await this.store.update(tx => {
      tx.create(
        'cluster',
        make(v1.Cluster, {
          id: 'cluster',
          spec: { taskHistoryLimit: 5, defaultSubnetSize: 24 },
          rootCa: { certificatePem: 'PEM' },
          logFormat: LOG_FORMAT,
        }),
      )
      for (const id of nodes) tx.create('node', { ...aNode(id), status: null })
    })
    for (const loop of this.parts.loops) loop.start()
    for (const id of nodes) this.connect(id)
    await this.run(100)
  }

  async stop(): Promise<void> {
    for (const loop of this.parts.loops.toReversed()) await loop.stop()
  }

  /** Restarts the loops, as an election does, and reconnects the agents that are not silent. */
  async reelect(leaderlessMs = 0): Promise<void> {
    await this.stop()
    await this.run(leaderlessMs)
    for (const loop of this.parts.loops) loop.start()
    await this.run(100)
    for (const agent of this.agents.values()) if (!agent.silent) agent.connect()
  }

  connect(id: string): FakeAgent {
    const agent = new FakeAgent(this, id)
    this.agents.set(id, agent)
    agent.connect()
    return agent
  }

  agent(id: string): FakeAgent {
    const agent = this.agents.get(id)
    if (!agent) throw new Error(`no agent ${id}`)
    return agent
  }

  /** Advances virtual time and lets asynchronous work run between the steps. */
  async run(ms: number): Promise<void> {
    const untilMs = this.clock.awakeMs + ms
    await settle()
    while (this.clock.step(untilMs)) await settle()
    this.clock.advance(untilMs - this.clock.awakeMs)
    await settle()
  }

  /** Runs until `done` returns true and returns the elapsed time. Throws after `limitMs`. */
  async until(done: (tx: ReadTx) => boolean, limitMs: number): Promise<number> {
    const startMs = this.clock.monotonic()
    while (!this.store.view(done)) {
      if (this.clock.monotonic() - startMs > limitMs)
        throw new Error(`timed out after ${limitMs} ms`)
      await this.run(10)
    }
    return this.clock.monotonic() - startMs
  }

  async create(service: Service): Promise<Service> {
    const id = newId(this.random)
    await this.store.update(tx => tx.create('service', { ...service, id }))
    return this.store.view(tx => tx.get('service', id)) as Service
  }

  /** Updates a service as the Control API does for a user. */
  async update(id: string, change: (spec: NonNullable<Service['spec']>) => object): Promise<void> {
    await this.store.update(tx => {
      const service = tx.get('service', id)
      if (!service?.spec) throw new Error(`no service ${id}`)
      const spec = make(v1.ServiceSpec, { ...service.spec, ...change(service.spec) } as never)
      const { spec: previousSpec, rollbackVersion } = service
      const next = { ...service, spec, previousSpec, rollout: null, updateStatus: null }
      // The first update of the tasks gets a working revision, derived from those that are running.
      const isFirst = rollbackVersion === undefined && !behavesAlike(previousSpec, spec)
      const isWatched = isFirst && !isJob(spec)
      const stored = isWatched ? UNWATCHED_UPDATE.convert(next, tx, this.clock.now()) : next
      tx.update('service', stored, { spec: true })
    })
  }

  tasks(serviceId: string): readonly Task[] {
    return this.store.view(tx => tx.tasksOfService(serviceId))
  }

  running(serviceId: string): readonly Task[] {
    return this.tasks(serviceId).filter(
      t => t.status?.state === TaskState.RUNNING && t.desiredState === TaskState.RUNNING,
    )
  }
}

/** Starts a World with these nodes and stops it when the test ends. */
export async function aWorld(t: Test, nodes: readonly string[]): Promise<World> {
  const world = new World()
  await world.start(nodes)
  t.teardown(async () => {
    // Keys are generated in real time, so a pass may still be running, and then needs the clock.
    const stopped = world.stop().then(() => true)
    while (!(await Promise.race([stopped, settle().then(() => false)]))) await world.run(1)
  })
  return world
}
