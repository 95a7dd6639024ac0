// Runs one soak test: warm-up, baseline, load, idle, short load, cleanup and checks.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { raisePriority } from '../../daemon/process/priority.ts'
import { systemRandom } from '../../runtime/random.ts'
import type { Lab } from '../lab/lab.ts'
import { startTestbed } from './bed/testbed.ts'
import { type Check, baselineChecks } from './checks/baseline.ts'
import {
  type Goals,
  callTable,
  countChecks,
  relayedCrossCheck,
  resultsCheck,
} from './checks/counts.ts'
import { logCheck, sessionCheck } from './checks/health.ts'
import { type Memory, memoryChecks } from './checks/memory.ts'
import { limitsIn, scrape, total } from './checks/metrics.ts'
import { probe } from './checks/process-objects.ts'
import { takeBaseline, takeFinalSample } from './checks/settle.ts'
import { disconnectAll } from './clients/clients.ts'
import { allDrills, drilledEndpoints } from './drills/all.ts'
import { type World, createWorld } from './fixtures.ts'
import { callLimit } from './limits.ts'
import { Load } from './load.ts'
import { type LongStreams, openLongStreams } from './long-streams.ts'
import { FULL_RELAYED, type SoakPlan, planOf, quotasOf } from './plan.ts'
import { Progress } from './progress.ts'
import { CONTAINER_SCENARIOS } from './scenarios/containers.ts'
import { DATA_SCENARIOS } from './scenarios/data.ts'
import { PROXY_RELOAD } from './scenarios/proxy.ts'
import { SERVICE_SCENARIOS } from './scenarios/services.ts'
import { Tally } from './tally.ts'

export const DEFAULT_LIMIT = 512

export interface SoakOptions {
  readonly minutes: number
  /** The reduced value to use for the daemons' call limits. Default: DEFAULT_LIMIT. */
  readonly limit?: number
  /**
   * The required number of successful Docker API requests to other nodes. Default: 100,000 in a
   * full run.
   */
  readonly relayed?: number
  /**
   * How long the short load phase may be extended if a required call count has not been reached.
   * Default: one minute.
   */
  readonly overtimeMs?: number
  /** Directory for heap snapshots. Default: none are written. */
  readonly snapshotDir?: string | undefined
  readonly log: (line: string) => void
}

export interface SoakReport {
  readonly checks: readonly Check[]
  readonly calls: readonly string[]
}

/** State shared by all phases. */
interface Run extends SoakOptions {
  readonly world: World
  readonly plan: SoakPlan
  readonly goals: Goals
  readonly load: Load
  readonly tally: Tally
  readonly progress: Progress
}

/** @param lab a lab with three hosts and no daemons */
export async function runSoak(lab: Lab, options: SoakOptions): Promise<SoakReport> {
  const { log, limit = DEFAULT_LIMIT, snapshotDir } = options
  const bed = await startTestbed(lab, limit)
  // Raise the clients' priority so that they keep pace on a busy machine. This must happen after
  // the daemons start, or they would inherit it.
  raisePriority()
  const world = await createWorld(bed)
  const { daemons } = bed
  const initial = await Promise.all(daemons.map(scrape))
  const limits = limitsIn(await scrape(daemons[0]))
  const plan = planOf(options.minutes)
  const relayed = options.relayed ?? (plan.isFull ? FULL_RELAYED : 0)
  const goals = { endpoints: drilledEndpoints(), limits, isFull: plan.isFull, relayed }
  const drills = allDrills()
  const tally = new Tally(log)
  const load = new Load({
    world,
    tally,
    random: systemRandom,
    quotas: quotasOf(drills, callLimit(limits)),
    paceMs: plan.paceMs,
    // Run the service scenarios early, so that the networks they used can expire while the other
    // scenarios run. The reload precedes them, because it discards whatever a worker has leaked.
    scenarios: [PROXY_RELOAD, ...SERVICE_SCENARIOS, ...CONTAINER_SCENARIOS, ...DATA_SCENARIOS],
  })
  const progress = new Progress({ daemons, initial, tally, log })
  try {
    const checks = await runPhases({ ...options, world, plan, goals, load, tally, progress })
    const final = await Promise.all(daemons.map(scrape))
    const streams = total(
      final[0]?.counters ?? {},
      'grpc_server_started_total',
      'grpc_method="Stream"',
    )
    const report = {
      calls: callTable(tally, goals, drills),
      checks: [
        ...checks,
        ...daemons.flatMap(({ host, logFile }, at) => {
          const [before, after] = [initial[at], final[at]]
          const sessions = before && after ? [sessionCheck(host.name, before, after)] : []
          return [...sessions, logCheck(host.name, readFileSync(logFile, 'utf8'))]
        }),
        ...countChecks(tally, goals),
        relayedCrossCheck(tally, streams),
        resultsCheck(tally),
      ],
    }
    // Write heap snapshots last, because the pause may cause an election.
    if (snapshotDir)
      for (const daemon of daemons)
        await probe(daemon, join(snapshotDir, `${daemon.host.name}.heapsnapshot`))
    return report
  } finally {
    progress.stop()
    disconnectAll(world.clients)
  }
}

async function runPhases(run: Run): Promise<readonly Check[]> {
  const { world, plan, load, progress, tally, goals } = run
  const { daemons } = world.bed
  const startMs = performance.now()
  // Deadlines are relative to the start, so that delays from measurements and slow scenarios do not
  // accumulate.
  const isPast = (ms: number): boolean => performance.now() - startMs >= ms

  progress.enter('warm-up')
  await load.visitAll()
  await load.run(() => load.rounds >= 1 && isPast(plan.warmUpMs), plan.warmUpMs)

  progress.enter('baseline')
  disconnectAll(world.clients)
  const baseline = await Promise.all(
    daemons.map(daemon => takeBaseline(daemon, error => tally.failed('baseline', error))),
  )

  progress.enter('load')
  const streams = await openLongStreams(world)
  const idleAtMs = plan.warmUpMs + plan.loadMs
  // Even after a slow warm-up, the heaps need some load before they stop growing.
  const earliestMs = performance.now() - startMs + plan.loadMs / 2
  await load.run(() => isPast(Math.max(earliestMs, (idleAtMs + plan.shortLoadMs) / 2)))
  const halfway = await readHeaps(world)
  await load.run(() => load.rounds >= 2 && isPast(idleAtMs), plan.loadMs / 2)

  progress.enter('idle')
  disconnectAll(world.clients)
  await sleep(plan.idleMs)

  progress.enter('short load')
  const delivered = await streamsCheck(streams, plan.idleMs)
  const plannedEndMs = idleAtMs + plan.idleMs + plan.shortLoadMs
  const endMs = Math.max(plannedEndMs, performance.now() - startMs + plan.shortLoadMs / 2)
  const hasCounts = (): boolean => countChecks(tally, goals).every(check => !check.problems.length)
  await load.run(() => isPast(endMs + (hasCounts() ? 0 : (run.overtimeMs ?? 60_000))))

  progress.enter('checks')
  await streams.close()
  disconnectAll(world.clients)
  const checks = await Promise.all(
    daemons.map(async (daemon, at) => {
      const [before, middle] = [baseline[at], halfway[at]]
      if (!before || !middle) throw new Error(`${daemon.host.name} has no baseline`)
      const end = await takeFinalSample(daemon, before)
      const memory = memoryChecks(end.host, { baseline: before, halfway: middle, end })
      return [...baselineChecks(before, end), ...memory]
    }),
  )
  return [...checks.flat(), delivered]
}

async function readHeaps(world: World): Promise<readonly Memory[]> {
  disconnectAll(world.clients)
  // Give the daemons time to close the connections and finish the last calls.
  await sleep(2_000)
  const heaps: Memory[] = []
  for (const daemon of world.bed.daemons)
    heaps.push({ ...(await probe(daemon)), ...(await scrape(daemon)) })
  return heaps
}

async function streamsCheck(streams: LongStreams, idleMs: number): Promise<Check> {
  const results = await streams
    .verify('after-idle')
    .catch((error: Error) => new Map([['all', error.message]]))
  return {
    name: `streams after ${(idleMs / 60_000).toFixed(1)} idle minutes`,
    detail: [...results.keys()].join(', '),
    problems: [...results].filter(([, why]) => why !== '').map(entry => entry.join(': ')),
  }
}
