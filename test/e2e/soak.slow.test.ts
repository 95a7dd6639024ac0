// Goal: a mixed load on every route and RPC leaks no resources in the daemons, and the Docker API
// still works after the total number of relayed requests has exceeded the default limit on
// concurrent relays.
// Method: run a short soak test (docs/contributing/soak.md). On a busy machine the test continues
// until all requests have been sent.
import t from 'tap'
import { RESOURCE_LIMITS } from '../../runtime/resource-limits.ts'
import { runSoak } from '../soak/run.ts'
import { labFor } from '../support/e2e.ts'

const lab = await labFor(t, 'soak')

t.test('a short soak passes every check', async t => {
  const { checks } = await runSoak(lab, {
    minutes: 2,
    relayed: RESOURCE_LIMITS.engine_relays.limit + 1,
    overtimeMs: 180_000,
    log: line => t.comment(line),
  })
  for (const { name, detail, problems } of checks) t.strictSame(problems, [], `${name}: ${detail}`)
})
