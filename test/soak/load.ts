// Runs drills (short endpoint tests) at a steady rate, and runs scenarios sequentially. Failures
// are counted but do not stop the load.
import { setTimeout as sleep } from 'node:timers/promises'
import { type Random, randomBelow } from '../../runtime/random.ts'
import { type Drill, type ClientPath, type Turn, newTurn } from './drills/drill.ts'
import type { World } from './fixtures.ts'
import type { Scenario } from './scenarios/scenario.ts'
import type { Tally } from './tally.ts'

const CLIENTS = 24
/**
 * Drills start in bursts, which puts much less load on the daemons than spreading the same calls
 * evenly.
 */
const BURST_MS = 250
/**
 * On average, one in every DISCONNECT_EVERY runs of a drill is preceded by a call that disconnects
 * midway.
 */
const DISCONNECT_EVERY = 25
/** Minimum time between the starts of two rounds of scenarios. */
const ROUND_MS = 150_000

export interface LoadDeps {
  readonly world: World
  readonly random: Random
  readonly tally: Tally
  /** The number of times each drill must run within `paceMs`. */
  readonly quotas: ReadonlyMap<Drill, number>
  readonly paceMs: number
  readonly scenarios: readonly Scenario[]
}

interface Progress {
  readonly drill: Drill
  readonly quota: number
  runs: number
}

export class Load {
  readonly #deps: LoadDeps
  readonly #progress: readonly Progress[]
  /** Total time spent under load in earlier phases. */
  #loadedMs = 0
  #turns = 0
  #scenarioRuns = 0

  constructor(deps: LoadDeps) {
    this.#deps = deps
    this.#progress = [...deps.quotas].map(([drill, quota]) => ({ drill, quota, runs: 0 }))
  }

  /**
   * Number of completed rounds. In each round, every scenario runs once, whether or not it
   * succeeds.
   */
  get rounds(): number {
    return Math.floor(this.#scenarioRuns / this.#deps.scenarios.length)
  }

  /**
   * Runs every drill through every manager and listener, so that the baseline includes all modules
   * and connections that a daemon initializes on first use.
   */
  async visitAll(): Promise<void> {
    const visits = this.#deps.world.clients.flatMap(via =>
      [false, true].flatMap(isRemote =>
        this.#progress.map(progress => ({ progress, via, isRemote })),
      ),
    )
    const client = async (): Promise<void> => {
      for (let visit = visits.pop(); visit; visit = visits.pop())
        await this.#runDrill(visit.progress, visit)
    }
    await Promise.all(Array.from({ length: CLIENTS }, client))
  }

  /**
   * Runs until `isOver` returns true, then waits for pending calls and the current scenario to
   * finish.
   * @param plannedMs no more drills are due after this time. On a slow machine, they would
   * otherwise starve the scenarios that the phase is waiting for.
   */
  async run(isOver: () => boolean, plannedMs = Infinity): Promise<void> {
    const startMs = performance.now()
    const loadedMs = (): number => this.#loadedMs + Math.min(performance.now() - startMs, plannedMs)
    let isStopped = false
    const scenarios = this.#runScenarios(isOver, loadedMs).finally(() => (isStopped = true))
    const client = async (): Promise<void> => {
      while (!isStopped) {
        const dueMs = loadedMs()
        const due = this.#mostOverdue(dueMs - (dueMs % BURST_MS))
        await (due ? this.#runDrill(due) : sleep(BURST_MS - (performance.now() % BURST_MS)))
      }
    }
    await Promise.all([scenarios, ...Array.from({ length: CLIENTS }, client)])
    this.#loadedMs = loadedMs()
  }

  #mostOverdue(loadedMs: number): Progress | undefined {
    const share = ({ runs, quota }: Progress): number => runs / quota
    const last = this.#progress.reduce((a, b) => (share(b) < share(a) ? b : a))
    return share(last) <= loadedMs / this.#deps.paceMs ? last : undefined
  }

  async #runDrill(progress: Progress, path?: ClientPath): Promise<void> {
    const { tally, random } = this.#deps
    const { drill } = progress
    progress.runs += 1
    try {
      // The first run always includes a disconnect, so that even the shortest soak test covers
      // disconnects on every endpoint.
      if (drill.abandon && (progress.runs === 1 || randomBelow(random, DISCONNECT_EVERY) === 0)) {
        await drill.abandon(this.#turn())
        tally.disconnects += 1
      }
      await drill.run(this.#turn(path))
      tally.drillDone(drill)
    } catch (error) {
      tally.failed(drill.endpoints[0] ?? '', error)
    }
  }

  async #runScenarios(isOver: () => boolean, loadedMs: () => number): Promise<void> {
    const { scenarios, tally } = this.#deps
    while (!isOver()) {
      const scenario = scenarios[this.#scenarioRuns % scenarios.length]
      // The first two rounds start without a pause. The first is the warm-up, and the second runs
      // right after the baseline is taken.
      const dueMs = this.rounds < 2 ? 0 : (this.#scenarioRuns / scenarios.length - 2) * ROUND_MS
      if (!scenario || loadedMs() < dueMs) {
        await sleep(BURST_MS)
        continue
      }
      await scenario.run(this.#turn()).then(
        () => tally.scenarioDone(scenario.name, scenario.uses),
        (error: unknown) => tally.failed(`scenario ${scenario.name}`, error),
      )
      this.#scenarioRuns += 1
    }
  }

  #turn(path?: ClientPath): Turn {
    return newTurn(this.#deps.world, this.#deps.random, (this.#turns += 1), path)
  }
}
