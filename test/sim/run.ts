// Runs one seed: a cluster boots, goes through a period of random faults and requests or a scripted
// scenario, and must then converge.
import { calm } from './calm.ts'
import { World } from './cluster.ts'
import { Nemesis } from './nemesis.ts'
import { SCENARIOS, type ScenarioName } from './scenarios.ts'
import { type Scenario, Stage } from './scenarios/stage.ts'
import { Workload } from './workload.ts'

/** How long the simulation injects faults and sends requests, in virtual milliseconds. */
export const STORM_MS = 20_000

export interface Report {
  readonly seed: number
  /** A hash of the run, which is identical for two runs with the same seed. */
  readonly fingerprint: number
  readonly virtualMs: number
  readonly counts: Readonly<Record<string, number>>
}

export interface RunOptions {
  readonly trace?: (line: string) => void
  readonly stormMs?: number
  /** Leaves out large specs, which take much of a storm's CPU time. */
  readonly smallSpecs?: boolean
  /** A scenario to run instead of random faults. */
  readonly scenario?: ScenarioName | undefined
}

/** @throws Error if an invariant is violated or the cluster does not converge */
export async function runSeed(seed: number, options: RunOptions = {}): Promise<Report> {
  const { trace, stormMs = STORM_MS, smallSpecs } = options
  if (options.scenario === 'evictions' || options.scenario === 'acknowledged-writes')
    return SCENARIOS[options.scenario].run(seed, trace)
  const scenario: Scenario | undefined = options.scenario && SCENARIOS[options.scenario]
  const traits = scenario && { clocksTick: false, isHeavy: false, ...scenario.traits }
  const world = new World({ seed, smallSpecs, ...(trace && { trace }), ...(traits && { traits }) })
  return supervised(world, async () => {
    const startMs = world.timeline.monotonic()
    await world.boot()
    const stats = await (scenario ? play(world, scenario) : storm(world, stormMs))
    return {
      seed,
      fingerprint: world.fingerprint(),
      virtualMs: world.timeline.monotonic() - startMs,
      counts: {
        ...stats,
        ...world.invariants.stats,
        withdrawn: world.traffic.withdrawn,
        writers: world.invariants.volumes.writers,
        cutOff: world.invariants.volumes.cutOff,
        ...world.promises.stats,
        moves: world.disks.moves,
        hooks: world.hooks.count,
        'second runs': world.secondRuns.count,
        terms: world.invariants.terms,
        versions: world.history.length,
        events: world.timeline.fired,
      },
    }
  })
}

async function storm(world: World, stormMs: number): Promise<Report['counts']> {
  const workload = new Workload(world)
  const nemesis = new Nemesis(world)
  workload.start()
  nemesis.start()
  await world.run(stormMs)
  await calm(world, nemesis, workload)
  return { ...workload.stats, ...nemesis.stats }
}

async function play(world: World, scenario: Scenario): Promise<Report['counts']> {
  // Disable random container failures, so that containers fail only when the scenario requires it.
  world.calm = true
  const stage = new Stage(world)
  await stage.settle()
  const counts = (await scenario.play(stage)) ?? {}
  stage.nemesis.heal()
  await stage.settle()
  return { ...stage.nemesis.stats, ...counts }
}

/** Runs `work`, fails the simulation on any unhandled rejection, and stops all hosts afterwards. */
export async function supervised<T>(world: World, work: () => Promise<T>): Promise<T> {
  const stray = (error: unknown): void =>
    world.fail(error instanceof Error ? error : new Error(String(error)))
  process.on('unhandledRejection', stray)
  try {
    return await work()
  } finally {
    process.removeListener('unhandledRejection', stray)
    for (const host of world.hosts) host.kill()
  }
}
