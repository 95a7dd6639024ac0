// Goal: a role that is limited to one stack can never access a host, another stack or a hidden
// value.
// Method: generate requests from the proto descriptors and Docker's schemas, and check them with an
// oracle that sees only their effects. This file sends every operation and a sample of the fields.
import t from 'tap'
import { check, oneOfEach, run, SEED, unsent } from './run.ts'
import { UNPARSABLE_SECRETS } from './values.ts'

t.test('isolation holds for every operation and a sample of the fields', async t => {
  const report = await run(SEED, cases => [
    ...oneOfEach(cases).filter(({ change }, index) => !change || index < 200),
    // The example request for this operation refers to another stack's image, so only a modified
    // request can be accepted.
    ...cases.filter(({ operation }) => operation.name === 'POST /images/create'),
  ])
  check(t, report)
  t.equal(unsent(report).filter(({ change }) => !change).length, 0, 'every operation was sent')
})

t.test('no field that refers to a secret reveals a value that does not parse', async t => {
  const { violations, sent } = await run(SEED, cases =>
    cases.filter(({ change }) => UNPARSABLE_SECRETS.some(secret => secret === change?.value)),
  )
  t.same(violations, [])
  for (const field of ['LinkGitRequest.secret', 'RouteSecret.secretId', 'VolumeBackup.secret'])
    t.ok(sent.has(field), field)
})
