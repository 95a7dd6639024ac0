// Runs a range of seeds of the cluster simulation as part of a test.
import { join } from 'node:path'
import type { Test } from 'tap'
import { bundle } from './bundle.ts'
import { runSeeds, seedRange } from './pool.ts'

/** Warming up a second process costs as much as several seeds. */
const SINGLE_PROCESS_SEEDS = 20
/**
 * Stop after this many failures, because further failures would reveal nothing new about a broken
 * build.
 */
const FAILURES_MAX = 5
/**
 * Many seeds with short fault periods find more bugs per minute than a few long runs. `npm run sim`
 * uses longer periods.
 */
const STORM_MS = Number(process.env['SIM_STORM_MS'] ?? 6_000)
/** The timeout is generous so that a busy machine or a large SIM_SEEDS does not fail the test. */
export const SEEDS_TIMEOUT_MS = 3_600_000

/** @returns how often each kind of fault and event occurred */
export async function testSeeds(
  t: Test,
  first: number,
  count: number,
): Promise<Readonly<Record<string, number>>> {
  const program = join(t.testdir(), 'share.mjs')
  await bundle(program)
  const runs = [...seedRange(first, count, { stormMs: STORM_MS })].map((run, i) => ({
    ...run,
    twice: i < count / 30,
  }))
  const options = { jobs: count > SINGLE_PROCESS_SEEDS ? 2 : 1, failuresMax: FAILURES_MAX }
  const { totals, failures } = await runSeeds(program, runs, options)
  for (const { seed, text } of failures)
    t.fail(`${text}\nreplay it with: npm run sim -- --storm ${STORM_MS} --seed ${seed}`)
  t.comment(JSON.stringify(totals))
  t.equal(totals['seeds'], count)
  return totals
}
