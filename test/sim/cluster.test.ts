// Goal: verify that no sequence of crashes, partitions, stalls and requests makes the cluster
// report false results, or lose or duplicate anything, and that the cluster recovers when the
// faults stop.
// Method: run 8 seeded five-host clusters in virtual time. SIM_SEED=n replays one seed, and
// SIM_SEEDS=n runs n seeds.
import t from 'tap'
import { SEEDS_TIMEOUT_MS, testSeeds } from './test-seeds.ts'

const one = process.env['SIM_SEED']
const first = Number(one ?? process.env['SIM_FIRST'] ?? 1)
const count = one === undefined ? Number(process.env['SIM_SEEDS'] ?? 8) : 1

t.setTimeout(SEEDS_TIMEOUT_MS)

t.test(`${count} seeds from ${first}`, { timeout: SEEDS_TIMEOUT_MS }, async t => {
  const totals = await testSeeds(t, first, count)
  if (count < 8) return
  for (const key of ['crash', 'terms', 'running', 'stops', 'requests'])
    t.ok((totals[key] ?? 0) > 0, `${key}: ${totals[key]}`)
})
