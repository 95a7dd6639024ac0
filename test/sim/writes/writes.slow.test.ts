// Goal: every acknowledged write is live, is listed as set aside, or was removed by a user.
// Method: run fixed seeds of the `acknowledged-writes` scenario. For new seeds, run:
// npm run sim -- --scenario acknowledged-writes --seeds 200
import t from 'tap'
import { withBundle } from '../bundle.ts'
import { runSeeds, seedRange } from '../pool.ts'

const SEEDS = 8
/** A rollback brings back a removed service whose checkpoint has followed its slots. */
const REGRESSION = 8268
const LIMIT_MS = 1_800_000

t.setTimeout(LIMIT_MS)

t.test('random commands and faults lose no write', { timeout: LIMIT_MS }, async t => {
  const options = { scenario: 'acknowledged-writes' } as const
  const runs = [...seedRange(1, SEEDS, options), ...seedRange(REGRESSION, 1, options)]
  const { totals, failures } = await withBundle(program => runSeeds(program, runs, { jobs: 1 }))
  for (const { scenario, seed, text } of failures)
    t.fail(`${text}\nreplay it with: npm run sim -- --scenario ${scenario} --seed ${seed}`)
  t.equal(totals['seeds'], runs.length)
  for (const name of [
    'move',
    'volume restore',
    'rollback with data',
    'clone',
    'rename',
    'writes set aside',
    'writes of jobs',
  ])
    t.ok(totals[name], `${name}: ${totals[name]}`)
})
