// Goal: evictions never form a cycle, and each one is needed, useful and of lower priority.
// Method: run fixed seeds of the `evictions` scenario. For new seeds, run:
// npm run sim -- --scenario evictions --seeds 1000
import t from 'tap'
import { runEvictions } from './run.ts'

const SEEDS = 36
/** A slot's old and new task both wait, and the old one has a claim. */
const REGRESSIONS = [7_000_371]

t.test('a cluster that is short of capacity comes to rest', { timeout: 300_000 }, async t => {
  const totals = { evictions: 0, 'held places': 0 }
  for (const seed of [...Array.from({ length: SEEDS }, (_, at) => at + 1), ...REGRESSIONS]) {
    const { counts } = await runEvictions(seed).catch((error: Error) => {
      const replay = `npm run sim -- --scenario evictions --seed ${seed}`
      throw new Error(`${error.message}\nreplay it with: ${replay}`)
    })
    for (const name of ['evictions', 'held places'] as const) totals[name] += counts[name] ?? 0
  }
  for (const [name, count] of Object.entries(totals)) t.ok(count > 2 * SEEDS, `${count} ${name}`)
})
