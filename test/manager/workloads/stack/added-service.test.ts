// Goal: a service that an atomic deploy adds is watched for a minute, like one that it changes.
// Method: run the leader's loops in virtual time, and crash the service after the deploy succeeded.
import t from 'tap'
import { TaskState } from '../../../../proto/index.ts'
import { isProvisional } from '../../../../services/release/deploy-outcome.ts'
import { SECOND } from '../../world.ts'
import { aStack, ATOMIC, spec } from './fixture.ts'

for (const [pauses, running] of [
  [[15, 15], { web: 'v1' }],
  [[15], { web: 'v2', api: 'v2' }],
  [[70, 15], { web: 'v2', api: 'v2' }],
] as const)
  t.test(`crashes after ${pauses.join(' s and ')} s`, async t => {
    const s = await aStack(t)
    await s.deploy([spec('web', 'v1')])
    await s.deploy([spec('web', 'v2'), spec('api', 'v2')], ATOMIC)
    for (const seconds of pauses) {
      await s.run(seconds * SECOND)
      for (const task of s.w.running(s.service('api').id))
        s.w.agent('n1').report(task, TaskState.FAILED)
    }
    await s.run(90 * SECOND)
    t.same(s.running(), running)
    t.notOk(isProvisional(s.revisions()[1]?.outcome))
  })
