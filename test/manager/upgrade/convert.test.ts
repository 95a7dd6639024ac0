// Goal: a leader converts older state once, on all replicas, without touching a task.
// Method: call the conversion on an in-memory store, and change the leader of a simulated cluster.
import t from 'tap'
import { convertState } from '../../../manager/upgrade/convert.ts'
import { make } from '../../../proto/codec.ts'
import { TaskState, v1 } from '../../../proto/index.ts'
import { LOG_FORMAT } from '../../../proto/log-format.ts'
import { World } from '../../sim/cluster.ts'
import { bench } from '../api/fixture.ts'
import { aService, SECOND } from '../world.ts'

t.test('orphaned revisions are deleted, and a second conversion writes nothing', async t => {
  const { store } = await bench()
  await store.update(tx => {
    tx.update('cluster', { ...tx.cluster(), logFormat: 4 })
    tx.create('revision', make(v1.Revision, { id: 'gone.1', serviceId: 'gone' }))
  })
  await convertState(store, 'm1', 0)
  t.has(
    store.view(tx => tx.cluster()),
    { logFormat: LOG_FORMAT, logRelease: '0.6.0' },
  )
  t.same(
    store.view(tx => tx.list('revision')),
    [],
  )
  const { version } = store
  await convertState(store, 'm1', 0)
  t.equal(store.version, version)
})

for (const logFormat of [0, 5])
  t.test(`the next leader converts format ${logFormat} on every replica`, async t => {
    const world = new World({ seed: 1 })
    await world.boot()
    const former = world.leader()?.daemon?.manager
    if (!former) throw new Error('the cluster has no leader')
    const { store } = former
    const web = aService('web', { replicated: { replicas: 3 } }, { meta: null })
    await world.finished(store.update(tx => tx.create('service', web)))
    await world.run(20 * SECOND)
    const tasks = store.view(tx => tx.list('task').map(({ id }) => [id, TaskState.RUNNING]))
    t.equal(tasks.length, 3)

    await world.finished(store.update(tx => tx.update('cluster', { ...tx.cluster(), logFormat })))
    await world.finished(former.member.transferLeadership())
    await world.run(20 * SECOND)
    t.ok(world.leader(), 'the new leader runs its control loops')
    t.equal(world.managers().length, 3)
    for (const manager of world.managers())
      manager.store.view(tx => {
        t.equal(tx.cluster().logFormat, LOG_FORMAT)
        t.same(
          tx.list('task').map(({ id, status }) => [id, status?.state]),
          tasks,
        )
      })
  })
