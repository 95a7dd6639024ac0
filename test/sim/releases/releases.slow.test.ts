// Goal: no good release is undone, whatever fails around it, and bad releases fall back.
// Method: run one seed of each scenario. For 1,000 good releases, run:
// npm run sim -- --scenario good-releases --seeds 50
import t from 'tap'
import { withBundle } from '../bundle.ts'
import { runSeeds } from '../pool.ts'
import { SEEDS_TIMEOUT_MS } from '../test-seeds.ts'
import { RELEASES_PER_SEED } from './good.ts'

t.setTimeout(SEEDS_TIMEOUT_MS)

t.test('only bad releases are undone', { timeout: SEEDS_TIMEOUT_MS }, async t => {
  const runs = (['good-releases', 'bad-releases'] as const).map(scenario => ({ scenario, seed: 1 }))
  const { totals, failures } = await withBundle(program => runSeeds(program, runs, { jobs: 1 }))
  t.strictSame(failures, [])
  t.equal(totals['releases'], RELEASES_PER_SEED)
  t.ok((totals['watched releases'] ?? 0) > 0.8 * RELEASES_PER_SEED, 'they could have been undone')
  for (const key of ['crashes', 'failures without a database', '5xx responses', 'bad releases'])
    t.ok((totals[key] ?? 0) > 0, `${key}: ${totals[key]}`)
})
