// Goal: no sequence of crashes, message losses, partitions and membership changes violates safety,
// and the cluster recovers when the faults stop.
// Method: run 100 seeded clusters in virtual time. SIM_SEED=n runs one seed, SIM_SEEDS=n
// sets the number of seeds, and SIM_FIRST=n sets the first seed.
import t from 'tap'
import { runSeed } from './storm.ts'
import { testSeeds, TIMEOUT_MS } from './test-seeds.ts'

const one = process.env['SIM_SEED']
const first = Number(one ?? process.env['SIM_FIRST'] ?? 1)
const count = one === undefined ? Number(process.env['SIM_SEEDS'] ?? 100) : 1

t.setTimeout(TIMEOUT_MS)

t.test(`${count} seeds from ${first}`, { timeout: TIMEOUT_MS }, t => testSeeds(t, first, count))

t.test('a run depends on the seed only', async t => {
  for (const seed of [1, 2, 3]) t.same(await runSeed(seed), await runSeed(seed))
})
