// Runs a fleet through its phases: growth, a rolling update, idling, node loss and leader loss.
import { setTimeout as sleep } from 'node:timers/promises'
import { SPARE_SPREAD_MS } from '../../../agent/spare-connections.ts'
import { returnWithinMs } from '../../../manager/nodes/dispatcher/node-health.ts'
import { unary } from '../../../proto/call.ts'
import { Crowd, runningOf } from './crowd.ts'
import { FleetManagers, type StateStore } from './managers.ts'
import { type Size, networkSpec, serviceSpec } from './size.ts'
import type { Usage } from './usage.ts'

/** Number of concurrent client requests. */
const CREATING = 32
/** Time allowed for the agents' first reports and the endpoint tables to propagate. */
const CALM_MS = 5_000
/** Time after which new tasks have passed their monitoring period, and have reported that. */
const MONITORED_MS = 10_000
/**
 * Time before idle usage is measured. V8 shrinks the heap about a minute after the tasks have
 * started, and those collections are a cost of the preceding load.
 */
const SETTLE_MS = 120_000
const CALL_MS = 60_000
const SINGLE_CHANGES = 10

/** The results of one fleet run. Times are in seconds. */
export interface Figures {
  readonly joined: number
  readonly created: number
  readonly updated: number
  readonly lost: number
  readonly nextWrite: number
  readonly back: number
  /** Number of sessions that closed even though neither their node nor the leader had failed. */
  readonly sessionsLost: number
  /** CPU time used during task creation, by the leader and by all three managers. */
  readonly leaderCpu: number
  readonly managersCpu: number
  /** CPU time used by all agents during task creation. Each agent represents one host. */
  readonly agentsCpu: number
  /** CPU time of all managers during the rolling update. */
  readonly updateCpu: number
  /** Fraction of a core that the busiest manager uses when the cluster is idle. */
  readonly restCpu: number
  /** Highest memory usage among the managers. */
  readonly restBytes: number
  readonly peakBytes: number
  /** Bytes that each agent on the network receives per new task. */
  readonly changeBytes: number
}

type GrowthFigures = Pick<Figures, 'joined' | 'created' | 'leaderCpu' | 'managersCpu' | 'agentsCpu'>
type UpdateFigures = Pick<Figures, 'updated' | 'updateCpu'>
export type LoadFigures = GrowthFigures & UpdateFigures & Pick<Figures, 'sessionsLost'>

export interface FleetOptions {
  readonly size: Size
  readonly store: StateStore
  /** The built source tree that provides the managers and agents. */
  readonly tree: string
  readonly lab: string
  readonly log: (line: string) => void
}

/** @param restMs how long the managers are measured while idle */
export function runFleet(options: FleetOptions, restMs: number): Promise<Figures> {
  return withFleet(options, fleet => fleet.live(restMs))
}

/** Runs only the growth and the rolling update. */
export function runLoad(options: FleetOptions): Promise<LoadFigures> {
  return withFleet(options, fleet => fleet.load())
}

async function withFleet<T>(options: FleetOptions, use: (fleet: Fleet) => Promise<T>): Promise<T> {
  const { size, store, tree, lab, log } = options
  const managers = await FleetManagers.up(store, tree, lab, log)
  let crowd: Crowd | undefined
  try {
    crowd = await Crowd.start(managers.lab, size, tree)
    return await use(new Fleet(options, managers, crowd))
  } finally {
    await crowd?.end()
    await managers.down()
  }
}

class Fleet {
  readonly #size: Size
  readonly #managers: FleetManagers
  readonly #crowd: Crowd
  readonly #log: (line: string) => void

  constructor({ size, log }: FleetOptions, managers: FleetManagers, crowd: Crowd) {
    this.#size = size
    this.#managers = managers
    this.#crowd = crowd
    this.#log = log
  }

  async live(restMs: number): Promise<Figures> {
    const { nodes, lostNodes } = this.#size
    const growth = await this.#grow()
    const rest = await this.#rest(restMs)
    this.#log(
      `a manager at rest: ${(rest.restCpu * 100).toFixed(1)} % of a core, ${Math.round(rest.restBytes / 1e6)} MB`,
    )
    const changeBytes = await this.#changeBytes()
    this.#log(`${Math.round(changeBytes)} bytes for a new task to each agent on its network`)
    const update = await this.#timedUpdate()
    const sessionsLost = await this.#sessionsLost()
    const lost = await this.#timed(`${lostNodes} nodes lost, their tasks elsewhere`, async () => {
      const running = runningOf(await this.#crowd.count())
      await this.#crowd.lose(lostNodes)
      await this.#crowd.until(count => runningOf(count) === running)
    })
    const [earlier, lostEarlier] = [this.#managers.usage(), await this.#sessionsLost()]
    const { nextWrite, back } = await this.#loseLeader()
    await this.#crowd.untilTablesAgree()
    // Each surviving node is expected to lose one session when the leader is killed.
    const lostAgain = (await this.#sessionsLost()) - lostEarlier - (nodes - lostNodes)
    const peak = [...earlier.values(), ...this.#managers.usage().values()].map(
      ({ peakBytes }) => peakBytes,
    )
    return {
      ...growth,
      ...update,
      lost,
      nextWrite,
      back,
      sessionsLost: sessionsLost + lostAgain,
      ...rest,
      peakBytes: Math.max(...peak),
      changeBytes,
    }
  }

  async load(): Promise<LoadFigures> {
    const growth = await this.#grow()
    await sleep(MONITORED_MS)
    const update = await this.#timedUpdate()
    return { ...growth, ...update, sessionsLost: await this.#sessionsLost() }
  }

  async #grow(): Promise<GrowthFigures> {
    const { nodes, tasks } = this.#size
    const token = await this.#managers.workerToken()
    const joined = await this.#timed(`${nodes} nodes joined`, () =>
      this.#crowd.join(this.#managers.addresses, token),
    )
    // Wait for the last nodes to connect to the other managers.
    await sleep(Math.max(returnWithinMs(nodes), SPARE_SPREAD_MS))
    const leader = await this.#managers.leader()
    const [before, agentsBefore] = [this.#managers.usage(), this.#crowd.cpuSeconds()]
    const created = await this.#timed(`${tasks} tasks running`, () => this.#create())
    const cpu = cpuBetween(before, this.#managers.usage())
    const agentsCpu = this.#crowd.cpuSeconds() - agentsBefore
    await this.#crowd.untilTablesAgree()
    const leaderCpu = cpu.get(leader.name) ?? Number.NaN
    return { joined, created, leaderCpu, managersCpu: sumOf(cpu), agentsCpu }
  }

  async #timedUpdate(): Promise<UpdateFigures> {
    const { updatedServices } = this.#size
    const beforeUpdate = this.#managers.usage()
    const updated = await this.#timed(`${updatedServices} services updated`, async () => {
      const running = await this.#update('2')
      await this.#crowd.until(({ running: now }) => now['2'] === running)
    })
    const updateCpu = sumOf(cpuBetween(beforeUpdate, this.#managers.usage()))
    return { updated, updateCpu }
  }

  async #create(): Promise<void> {
    const { teams, services, tasks } = this.#size
    const control = this.#managers.control(await this.#managers.leader())
    for (let team = 0; team < teams; team++)
      await unary(control, control.createNetwork, { spec: networkSpec(team) })
    await atOnce(services, async number => {
      const spec = serviceSpec(number, this.#size, '1')
      await unary(control, control.createService, { spec }, { timeoutMs: CALL_MS })
    })
    await this.#crowd.until(count => runningOf(count) === tasks)
  }

  /** Starts a rolling update. @returns the number of tasks that it replaces */
  async #update(version: string): Promise<number> {
    const { updatedServices } = this.#size
    const control = this.#managers.control(await this.#managers.leader())
    let tasks = 0
    await atOnce(updatedServices, async number => {
      const name = `web-${number}`
      const { service } = await unary(control, control.getService, { id: name })
      const replicas = service?.spec?.replicated?.replicas ?? 0
      tasks += replicas
      const spec = serviceSpec(number, this.#size, version, replicas)
      const specVersion = service?.meta?.specVersion ?? 0
      const request = { id: name, specVersion, spec }
      await unary(control, control.updateService, request, { timeoutMs: CALL_MS })
    })
    return tasks
  }

  async #rest(restMs: number): Promise<Pick<Figures, 'restCpu' | 'restBytes'>> {
    await sleep(SETTLE_MS)
    this.#toggleProfiles()
    const before = this.#managers.usage()
    await sleep(restMs)
    const after = this.#managers.usage()
    this.#toggleProfiles()
    const seconds = Math.max(...cpuBetween(before, after).values())
    const residentBytes = [...after.values()].map(usage => usage.residentBytes)
    return { restCpu: (seconds * 1000) / restMs, restBytes: Math.max(...residentBytes) }
  }

  /**
   * Adds tasks one at a time and measures the bytes that the agents receive, excluding heartbeats.
   */
  async #changeBytes(): Promise<number> {
    const { nodes, teams, tasks } = this.#size
    const quiet = await this.#received(() => sleep(CALM_MS))
    const control = this.#managers.control(await this.#managers.leader())
    const changed = await this.#received(async () => {
      for (let n = 0; n < SINGLE_CHANGES; n++) {
        const { service } = await unary(control, control.getService, { id: 'web-0' })
        const replicas = (service?.spec?.replicated?.replicas ?? 0) + 1
        const spec = serviceSpec(0, this.#size, '1', replicas)
        const specVersion = service?.meta?.specVersion ?? 0
        await unary(control, control.updateService, { id: 'web-0', specVersion, spec })
        await this.#crowd.until(count => runningOf(count) === tasks + n + 1)
      }
      await sleep(CALM_MS)
    })
    const beside = (quiet.bytes / quiet.ms) * changed.ms
    return (changed.bytes - beside) / SINGLE_CHANGES / (nodes / teams)
  }

  async #received(work: () => Promise<unknown>): Promise<{ bytes: number; ms: number }> {
    const [bytes, startMs] = [await this.#managers.sentBytes(), performance.now()]
    await work()
    return { bytes: (await this.#managers.sentBytes()) - bytes, ms: performance.now() - startMs }
  }

  /** Kills the leader during a rolling update. */
  async #loseLeader(): Promise<Pick<Figures, 'nextWrite' | 'back'>> {
    // Starting the profiler blocks the leader for so long that another manager is elected.
    this.#toggleProfiles()
    await sleep(CALM_MS)
    const running = await this.#update('3')
    await this.#crowd.doubtSessions()
    const nextWrite = await this.#managers.killLeader()
    const writtenMs = performance.now()
    const alive = this.#size.nodes - this.#size.lostNodes
    await this.#crowd.untilConnected(alive)
    const back = nextWrite + (performance.now() - writtenMs) / 1000
    this.#toggleProfiles()
    this.#log(
      `leader killed: next write after ${nextWrite.toFixed(2)} s, sessions ${back.toFixed(2)} s`,
    )
    await this.#crowd.until(({ running: now }) => now['3'] === running)
    this.#log(`all tasks updated ${((performance.now() - writtenMs) / 1000).toFixed(1)} s later`)
    return { nextWrite, back }
  }

  /** Number of sessions that have ended so far. */
  async #sessionsLost(): Promise<number> {
    const { ends } = await this.#crowd.count()
    this.#log(`ended sessions so far: ${JSON.stringify(ends)}`)
    return Object.values(ends).reduce((sum, count) => sum + count, 0)
  }

  #toggleProfiles(): void {
    this.#managers.toggleProfile()
    this.#crowd.toggleProfile()
  }

  async #timed(what: string, work: () => Promise<void>): Promise<number> {
    const [before, startMs] = [this.#managers.usage(), performance.now()]
    const agentsBefore = this.#crowd.cpuSeconds()
    this.#toggleProfiles()
    await work()
    const seconds = (performance.now() - startMs) / 1000
    this.#toggleProfiles()
    const cpu = [...cpuBetween(before, this.#managers.usage())]
    const shares = cpu.map(([name, used]) => `${name} ${used.toFixed(1)}`).join(', ')
    const agents = (this.#crowd.cpuSeconds() - agentsBefore).toFixed(1)
    this.#log(`${what} after ${seconds.toFixed(1)} s; CPU seconds: ${shares}, agents ${agents}`)
    return seconds
  }
}

function cpuBetween(
  before: ReadonlyMap<string, Usage>,
  after: ReadonlyMap<string, Usage>,
): ReadonlyMap<string, number> {
  return new Map(
    [...after].map(([name, { cpuSeconds }]) => [
      name,
      cpuSeconds - (before.get(name)?.cpuSeconds ?? 0),
    ]),
  )
}

function sumOf(seconds: ReadonlyMap<string, number>): number {
  return [...seconds.values()].reduce((sum, each) => sum + each, 0)
}

/** Calls `work` for each number up to `count`, with limited concurrency. */
async function atOnce(count: number, work: (number: number) => Promise<void>): Promise<void> {
  let next = 0
  const worker = async (): Promise<void> => {
    while (next < count) await work(next++)
  }
  await Promise.all(Array.from({ length: CREATING }, worker))
}
