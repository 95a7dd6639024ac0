// Goal: the agent leaves a spared task running while it is unhealthy, even without managers.
// Method: run the real worker against a simulated engine, in virtual time.
import t from 'tap'
import { Monitoring } from '../../proto/index.ts'
import { aTask, advance, anAssignment } from './builders.ts'
import { complete, node, stateOf } from './worker-node.ts'

t.test('an unhealthy task fails only once it is no longer spared', async t => {
  let on = await node()
  const status = () => on.worker.task('t1')?.status
  const turn = async (health: 'healthy' | 'unhealthy', ms: number) => {
    on.engine.setHealth('t1', health)
    await advance(on.clock, ms, 100)
    return [stateOf(on), status()?.container?.health]
  }
  const task = aTask({ monitorMs: 5_000 })
  on.engine.health = 'starting'
  on.worker.apply(complete([task]))
  await advance(on.clock, 200)
  on.worker.apply(anAssignment({ appliesTo: 1, revision: 2, tasks: [{ ...task, spared: true }] }))
  Object.assign(on.engine.containers.get('t1') ?? {}, { error: 'no quorum' })
  t.same(await turn('unhealthy', 3_000), ['STARTING', 'unhealthy'])
  t.equal(status()?.error, 'no quorum')
  t.same(await turn('healthy', 200), ['RUNNING', 'healthy'])
  t.same(await turn('unhealthy', 8_000), ['RUNNING', 'unhealthy'])
  t.same(await turn('healthy', 200), ['RUNNING', 'healthy'])
  t.has(status(), { error: '', monitoring: Monitoring.MONITORED })
  await on.worker.stop()
  on = await node(on)
  t.same(await turn('unhealthy', 8_000), ['RUNNING', 'unhealthy'])
  on.worker.apply(complete([task]))
  await advance(on.clock, 1_500, 100)
  t.equal(stateOf(on), 'FAILED')
  t.has(status(), { reason: 'unhealthy', monitoring: Monitoring.MONITORED })
})
