// A cheap simulation of a cluster that is short of capacity. It runs the leader's real loops on an
// in-memory store with fake agents, so that thousands of seeds take minutes.
import {
  NodeAvailability,
  RestartCondition,
  type Service,
  type ServiceSpec,
  type Task,
  TaskState,
  UpdateFailureAction,
  UpdateOrder,
} from '../../../proto/index.ts'
import { randomBelow, seededRandom } from '../../../runtime/random.ts'
import {
  holdsResources,
  isActive,
  isDesired,
  observedState,
  stateName,
  taskName,
} from '../../../services/task/task.ts'
import { ElectingWorld, GIB, sized } from '../../manager/workloads/priority/world.ts'
import type { Report } from '../run.ts'
import { EvictionChecker } from './checker.ts'

const NODES = ['n1', 'n2', 'n3']
const SERVICES = 5
const STEPS = 10
const PRIORITIES = [-5, 0, 0, 1, 5, 5, 10]
const IMAGES = ['good', 'good', 'good', 'good', 'good', 'crashes']
const SETTLE_MS = 3_000
/** Long enough for a failing task to be restarted twice. */
const QUIET_MS = 6_000

/** @throws Error if a checker fails, or if evictions continue after the last disturbance */
export async function runEvictions(seed: number, trace?: (line: string) => void): Promise<Report> {
  const episode = new Episode(seed, trace)
  try {
    return await episode.play()
  } finally {
    await episode.world.stop()
  }
}

class Episode {
  readonly world = new ElectingWorld()
  readonly #seed: number
  readonly #random: ReturnType<typeof seededRandom>
  readonly #trace: ((line: string) => void) | undefined
  readonly #checker = new EvictionChecker(what => this.#fail(what))
  #failure: string | undefined
  #changes = 0
  #created = 0

  constructor(seed: number, trace: ((line: string) => void) | undefined) {
    this.#seed = seed
    this.#random = seededRandom(seed)
    this.#trace = trace && (line => trace(`${this.world.clock.now()} ${line}`))
  }

  async play(): Promise<Report> {
    const { world } = this
    const startMs = world.clock.monotonic()
    world.store.watch(({ changes }) => {
      this.#changes += changes.length
      for (const { kind, after } of changes)
        if (kind === 'task' && after) this.#trace?.(describe(after))
      this.#checker.committed(changes)
    })
    await world.start(NODES)
    for (const agent of world.agents.values())
      agent.outcome = ({ spec }) =>
        spec?.container?.image === 'good' ? TaskState.RUNNING : TaskState.FAILED
    await this.#open()
    for (let count = 0; count < SERVICES; count++) await this.#create()
    for (let step = 0; step < STEPS; step++) {
      await this.#disturb()
      await this.#run(this.#pick([0, 3, 50, 600, 2_000, 3_000]))
    }
    for (const id of NODES) await this.#restore(id)
    await this.#run(SETTLE_MS)
    await this.#rest()
    const virtualMs = world.clock.monotonic() - startMs
    return { seed: this.#seed, fingerprint: this.#changes, virtualMs, counts: this.#checker.stats }
  }

  /** Gives every seed one contested restart and one eviction, before chance takes over. */
  async #open(): Promise<void> {
    const { world } = this
    const task = { container: { image: 'good' } }
    const full = await world.create(sized('full', 5, { task, replicated: { replicas: 3 } }))
    await this.#run(100)
    const waiter = await world.create(sized('waiter', 5, { task }))
    await this.#run(200)
    this.#crash()
    await this.#run(200)
    const urgent = await world.create(sized('urgent', 5, { task, priority: 1 }))
    await this.#run(500)
    for (const { id } of [waiter, full, urgent])
      await world.store.update(tx => tx.delete('service', id))
    await this.#run(200)
  }

  /** Waits for a period without evictions, in which the leader changes and failing tasks restart. */
  async #rest(): Promise<void> {
    const { stats } = this.#checker
    let problem: string | undefined
    for (let attempt = 0; attempt < 10; attempt++) {
      const before = stats.evictions
      await this.world.elect()
      await this.#repeatStops()
      await this.#run(QUIET_MS)
      problem = stats.evictions > before ? 'eviction cycle: evictions do not end' : undefined
      problem ??= this.#checker.starved()
      if (problem === undefined) return
    }
    throw new Error(problem)
  }

  /** Unlike a real agent, a fake one does not repeat a report that was lost with its session. */
  async #repeatStops(): Promise<void> {
    await this.#run(0)
    for (const task of this.world.store.view(tx => tx.list('task')))
      if (!isDesired(task) && holdsResources(task))
        this.world.agent(task.nodeId).report(task, TaskState.SHUTDOWN)
  }

  async #run(ms: number): Promise<void> {
    await this.world.run(ms)
    if (this.#failure !== undefined) throw new Error(this.#failure)
  }

  #fail(what: string): void {
    this.#trace?.(`FAILURE: ${what}`)
    this.#failure ??= what
  }

  async #disturb(): Promise<void> {
    const { world } = this
    const service = this.#pick(world.store.view(tx => tx.list('service')))
    const nodeId = this.#pick(NODES)
    const change = (edit: (spec: ServiceSpec) => object) => () => world.update(service.id, edit)
    const steps: Record<string, () => unknown> = {
      crash: () => this.#crash(),
      'another crash': () => this.#crash(),
      election: () => world.elect(),
      create: () => this.#create(),
      update: change(({ task }) => ({ task: { ...task, ...this.#draw('').spec?.task } })),
      restart: change(({ task }) => ({ task: { ...task, forceUpdate: this.#changes } })),
      priority: change(() => ({ priority: this.#pick(PRIORITIES) })),
      scale: change(({ mode }) =>
        mode === 'replicated' ? { replicated: { replicas: this.#pick([0, 1, 2, 4]) } } : {},
      ),
      'node loss': () => this.#lose(nodeId),
      drain: () => this.#setAvailability(nodeId, NodeAvailability.DRAIN),
      'node returns': () => this.#restore(nodeId),
    }
    const [name, step] = this.#pick(Object.entries(steps))
    this.#trace?.(`== ${name} (${service.spec?.annotations?.name}, ${nodeId})`)
    await step()
  }

  async #create(): Promise<void> {
    await this.world.create(this.#draw(`s${this.#created++}`))
    await this.#run(this.#pick([0, 100]))
  }

  #draw(name: string): Service {
    const { FAILURE_CONTINUE, FAILURE_PAUSE, FAILURE_ROLLBACK } = UpdateFailureAction
    const order = this.#pick([UpdateOrder.STOP_FIRST, UpdateOrder.START_FIRST])
    const failureAction = this.#pick([FAILURE_CONTINUE, FAILURE_PAUSE, FAILURE_ROLLBACK])
    const condition = this.#below(10) === 0 ? RestartCondition.NONE : RestartCondition.ANY
    const reservations = {
      memoryBytes: this.#pick([1, 2, 2, 3, 4, 6]) * GIB,
      nanoCpus: this.#pick([0, 0, 1e9, 2e9]),
    }
    return sized(name, 0, {
      ...(this.#below(6) === 0 ? { global: {} } : { replicated: { replicas: 1 + this.#below(3) } }),
      priority: this.#pick(PRIORITIES),
      drainWaitMs: this.#pick([0, 500, 2_000]),
      update: { parallelism: this.#below(3), monitorMs: 1_000, order, failureAction },
      task: {
        container: { image: this.#pick(IMAGES) },
        resources: { reservations },
        // This limit is never reached, but keeps the delay from growing, which would hide a cycle.
        restart: { condition, delayMs: 2_500, maxAttempts: 2, windowMs: 1 },
      },
    })
  }

  #crash(): void {
    const tasks = this.world.store.view(tx => tx.list('task')).filter(isRunning)
    const task = tasks.length > 0 ? this.#pick(tasks) : undefined
    if (task) this.world.agent(task.nodeId).report(task, TaskState.FAILED)
  }

  async #lose(nodeId: string): Promise<void> {
    const agent = this.world.agent(nodeId)
    agent.silent = true
    agent.cut()
    await this.#run(this.#pick([0, 12_000]))
  }

  /** Activates a node. If it was lost, it may have rebooted, which stops all of its tasks. */
  async #restore(nodeId: string): Promise<void> {
    await this.#setAvailability(nodeId, NodeAvailability.ACTIVE)
    const agent = this.world.agent(nodeId)
    if (!agent.silent) return
    agent.silent = false
    agent.connect()
    await this.#run(0)
    if (this.#below(2) === 0) return
    for (const task of this.world.store.view(tx => tx.tasksOnNode(nodeId)).filter(isRunning))
      agent.report(task, TaskState.FAILED)
  }

  async #setAvailability(nodeId: string, availability: NodeAvailability): Promise<void> {
    await this.world.store.update(tx => {
      const node = tx.resolve('node', nodeId)
      tx.update('node', { ...node, spec: node.spec && { ...node.spec, availability } })
    })
  }

  #below(limit: number): number {
    return randomBelow(this.#random, limit)
  }

  #pick<T>(choices: readonly T[]): T {
    return choices[this.#below(choices.length)] as T
  }
}

const isRunning = (task: Task): boolean =>
  isActive(task) && observedState(task) === TaskState.RUNNING

function describe(task: Task): string {
  const { memoryBytes = 0, nanoCpus = 0 } = task.spec?.resources?.reservations ?? {}
  return [
    `${taskName(task)} ${task.id.slice(0, 4)} v${task.specVersion} ${memoryBytes / GIB}G ${nanoCpus / 1e9}C`,
    `${stateName(observedState(task))}/${stateName(task.desiredState)} ${task.nodeId}`,
    task.claim ? `claims ${task.claim.nodeId}` : '',
    task.eviction ? `evicted for ${task.eviction.forTaskId.slice(0, 4)}` : '',
  ].join(' ')
}
