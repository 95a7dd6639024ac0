// Runs a range of seeds as part of a test.
import { join } from 'node:path'
import type { Test } from 'tap'
import { bundle, runBundle } from './bundle.ts'

/** Long, so that a busy machine or a large SIM_SEEDS value does not fail the test. */
export const TIMEOUT_MS = 3_600_000
/** Warming up a second worker costs as much as dozens of seeds. */
const SINGLE_WORKER_SEEDS = 100

/** @returns how often each kind of fault and event occurred */
export async function testSeeds(
  t: Test,
  first: number,
  count: number,
): Promise<Readonly<Record<string, number>>> {
  const program = join(t.testdir(), 'share.mjs')
  await bundle(program)
  const step = count > SINGLE_WORKER_SEEDS ? 2 : 1
  const shares = Array.from({ length: step }, (_, i) =>
    runBundle(program, { first: first + i, step, end: first + count, shrinks: true }),
  )
  const totals: Record<string, number> = {}
  for (const outcome of await Promise.all(shares)) {
    if (outcome.failure !== undefined) {
      const { seed, text, without = [] } = outcome.failure
      const replay = `npm run sim -- --room raft --seed ${seed} --without ${without.join() || 'nothing'}`
      t.fail(`seed ${seed}: ${text}\nsee how: ${replay}`)
    }
    for (const [key, value] of Object.entries(outcome.totals))
      totals[key] = (totals[key] ?? 0) + value
  }
  t.comment(JSON.stringify(totals))
  t.equal(totals['seeds'], count)
  t.equal(totals['undecided'], 0, 'every history was judged')
  return totals
}
