// Goal: verify that no sequence of crashes, partitions, stalls and requests makes the cluster
// report false results, or lose or duplicate anything, and that the cluster recovers when the
// faults stop.
// Method: run 60 seeded five-host clusters in virtual time. SIM_SEED=n replays one seed, and
// SIM_SEEDS=n runs n seeds.
import { join } from 'node:path'
import t from 'tap'
import { bundle } from './bundle.ts'
import { runSeeds, seedRange } from './pool.ts'

const PROCESSES = 2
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
const one = process.env['SIM_SEED']
const first = Number(one ?? process.env['SIM_FIRST'] ?? 1)
const count = one === undefined ? Number(process.env['SIM_SEEDS'] ?? 60) : 1
/** The timeout is generous so that a busy machine or a large SIM_SEEDS does not fail the test. */
const LIMIT_MS = 3_600_000

t.setTimeout(LIMIT_MS)

t.test(`${count} seeds from ${first}`, { timeout: LIMIT_MS }, async t => {
  const program = join(t.testdir(), 'share.mjs')
  await bundle(program)
  const runs = [...seedRange(first, count, { stormMs: STORM_MS })].map((run, i) => ({
    ...run,
    twice: i < 2,
  }))
  const options = { jobs: PROCESSES, failuresMax: FAILURES_MAX }
  const { totals, failures } = await runSeeds(program, runs, options)
  for (const { seed, text } of failures)
    t.fail(`${text}\nreplay it with: npm run sim -- --storm ${STORM_MS} --seed ${seed}`)
  t.comment(JSON.stringify(totals))
  t.equal(totals['seeds'], count)
  if (count < 50) return
  // Check that faults were actually injected, because otherwise the run proves nothing.
  for (const key of [
    'crash',
    'terms',
    'done',
    'running',
    'ended',
    'completed',
    'devices',
    'writers',
    'stops',
    'requests',
    'routed requests',
  ])
    t.ok((totals[key] ?? 0) > count / 2, `${key}: ${totals[key]}`)
  for (const key of [
    'power loss',
    'partition',
    'one-way cuts',
    'leader link cut',
    'stall',
    'restart',
    'unknown',
    'withdrawn',
    'drains',
    'bind mounts',
  ])
    t.ok((totals[key] ?? 0) > count / 10, `${key}: ${totals[key]}`)
  for (const key of ['failovers', 'moves']) t.ok((totals[key] ?? 0) > 0, `${key}: ${totals[key]}`)
})
