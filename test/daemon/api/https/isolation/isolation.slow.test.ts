// Goal: a role that is limited to one stack can never access a host, another stack or a hidden
// value.
// Method: same as isolation.test.ts, but with another seed and with every value for every field of
// every operation. The seed determines the order and the additional changes.
import t from 'tap'
import { check, run, SEED, unsent } from './run.ts'

const LIMIT_MS = 600_000
const seed = SEED + 1
t.setTimeout(LIMIT_MS)

t.test(`every value, seed ${seed}`, { timeout: LIMIT_MS }, async t => {
  const report = await run(seed)
  check(t, report)
  t.equal(unsent(report).length, 0, 'every operation and field was sent')
})
