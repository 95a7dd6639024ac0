// Goal: a hook runs even if its job and its service do not fit in one transaction.
// Method: update a service with a large spec on a leader with in-memory agents.
import t from 'tap'
import { make } from '../../../../proto/codec.ts'
import { v1 } from '../../../../proto/index.ts'
import { caller } from '../../api/fixture.ts'
import { SECOND } from '../../world.ts'
import { aStack, HOOK, spec } from '../stack/fixture.ts'

const large = (image: string) => {
  const env = ['A', 'B', 'C', 'D'].map(name => `${name}=${'x'.repeat(125_000)}`)
  return spec('web', image, {
    ...HOOK,
    task: { container: { env, labels: { a: 'x'.repeat(100_000) } } },
  })
}

t.test('the hook of a service with two large specs runs', async t => {
  const { control, run, running } = await aStack(t)
  await control.createService(make(v1.CreateServiceRequest, { spec: large('v1') }), caller)
  await run(30 * SECOND)
  await control.updateService(
    make(v1.UpdateServiceRequest, { id: 'web', spec: large('v3') }),
    caller,
  )
  await run(30 * SECOND)
  t.same(running(), { web: 'v3' })
})
