// Goal: checkpoints and rollbacks with data keep checker.ts's rules, whatever fails at any step.
// Method: run one seed of each scenario. The seed chooses the host and length of each outage, so
// after a change, also run: npm run sim -- --scenario checkpoints-power-cut --seeds 10
import t from 'tap'
import { withBundle } from '../bundle.ts'
import { runSeeds } from '../pool.ts'
import type { ScenarioName } from '../scenarios.ts'
import type { SeedResult, SeedRun } from '../share.ts'
import { SEEDS_TIMEOUT_MS } from '../test-seeds.ts'
import { CHECKPOINTS } from './scenarios.ts'

const AT_EACH_STEP = /killed|isolated|cut/
/** The scenarios find the steps themselves. These show that they still do. */
const SOME_STEPS = [
  'take: DEPLOY is TAKING',
  'take: a container is paused',
  'take: barrier 3 is reached',
  'take: DEPLOY is READY',
  'roll back: STOPPING is stored',
  'roll back: the data is set aside',
  'roll back: SET_ASIDE is READY',
  'cancel: REVERTING is stored',
  'cancel: the copy is taken back',
  'roll forward: the copy is in place',
]

t.setTimeout(SEEDS_TIMEOUT_MS)

t.test('a fault at any step loses and mixes no data', { timeout: SEEDS_TIMEOUT_MS }, async t => {
  const runs = (Object.keys(CHECKPOINTS) as ScenarioName[]).map(scenario => ({ scenario, seed: 1 }))
  const onResult = ({ scenario = 'checkpoints' }: SeedRun, { failure, counts }: SeedResult) => {
    if (!t.equal(failure, undefined, `npm run sim -- --scenario ${scenario} --seed 1`)) return
    t.ok((counts['rollbacks'] ?? 0) > 0, `${counts['rollbacks']} rollbacks`)
    if (!AT_EACH_STEP.test(scenario)) return
    const missed = SOME_STEPS.filter(step => !counts[step])
    t.strictSame(missed, [], `${counts['faults']} faults`)
  }
  await withBundle(program => runSeeds(program, runs, { jobs: 1, onResult }))
})
