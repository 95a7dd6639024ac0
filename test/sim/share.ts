// The worker process for pool.ts, which runs one seed per request. Seeds run outside the test
// process because tap's promise hooks would double the run time.
import { on } from 'node:events'
import { runSeed } from './run.ts'
import type { ScenarioName } from './scenarios.ts'
import { runYear } from './year/year.ts'

export interface SeedRun {
  readonly seed: number
  readonly stormMs?: number
  /** Run this scenario instead of random faults. */
  readonly scenario?: ScenarioName | undefined
  /** Run the seed a second time and compare the fingerprints. */
  readonly twice?: boolean
  /** Run the year-long scenario instead of random faults. */
  readonly year?: boolean
}

export interface SeedResult {
  /** Counters from the run. Empty if the run failed. */
  readonly counts: Readonly<Record<string, number>>
  readonly failure?: string
  /** The measurements from the year-long scenario, as lines of a table. */
  readonly table?: readonly string[]
  /** The worker's resident memory after the run. */
  readonly rssBytes?: number
}

// Errors are routine during fault injection, and stack traces are expensive. A replay with --seed
// includes stack traces.
Error.stackTraceLimit = 0

async function storm({ seed, twice, ...options }: SeedRun): Promise<SeedResult> {
  const { counts, virtualMs, fingerprint } = await runSeed(seed, options)
  const again = twice ? (await runSeed(seed, options)).fingerprint : fingerprint
  if (again !== fingerprint)
    throw new Error(`not deterministic: fingerprints ${fingerprint} and ${again}`)
  return { counts: { ...counts, 'virtual seconds': Math.round(virtualMs / 1000), seeds: 1 } }
}

async function year({ seed }: SeedRun): Promise<SeedResult> {
  const { counts, faults, table } = await runYear(seed)
  return faults.length > 0 ? { counts: {}, failure: faults.join('\n'), table } : { counts, table }
}

async function run(request: SeedRun): Promise<SeedResult> {
  try {
    return await (request.year ? year(request) : storm(request))
  } catch (error) {
    return { counts: {}, failure: error instanceof Error ? error.message : String(error) }
  }
}

process.on('disconnect', () => process.exit())
for await (const [request] of on(process, 'message')) {
  const result = await run(request as SeedRun)
  process.send?.({ ...result, rssBytes: process.memoryUsage.rss() })
}
