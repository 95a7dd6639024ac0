// Goal: a leader converts older state once, on all replicas, without touching a task, and never
// while a running manager could not read the result.
// Method: call the conversion on an in-memory store, and change the leader of a simulated cluster.
import t from 'tap'
import { convertState } from '../../../manager/upgrade/convert.ts'
import { make } from '../../../proto/codec.ts'
import { type ManagerFacts, TaskState, v1 } from '../../../proto/index.ts'
import { LOG_FORMAT, PREVIOUS_FORMAT } from '../../../proto/log-format.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { World } from '../../sim/cluster.ts'
import { bench } from '../api/fixture.ts'
import { aDescription } from '../fake-agent.ts'
import { aNode, aService, SECOND } from '../world.ts'

/** A cluster in format 4, whose second manager was last seen with release 0.2. */
async function withOldManager(answer: () => ManagerFacts) {
  const { store } = await bench()
  await store.update(tx => {
    tx.update('cluster', { ...tx.cluster(), logFormat: 4 })
    const description = { ...aDescription('m2'), logFormat: 4 }
    tx.create('node', aNode('m2', { description, manager: { raftId: 2, address: 'm2:2377' } }))
    tx.create('revision', make(v1.Revision, { id: 'gone.1', serviceId: 'gone' }))
  })
  const transfers: (number | undefined)[] = []
  const member = { store, transferLeadership: async (to?: number) => void transfers.push(to) }
  const convert = () => convertState({ nodeId: 'm1', member, ask: async () => answer() })
  return { store, transfers, convert }
}

const failing = (code: 'Unavailable' | 'Unimplemented') => (): never => {
  throw new StatusError(code, 'no status')
}

t.test('nothing is written while a manager of 0.1 or 0.2 is running', async t => {
  for (const answer of [() => make(v1.ManagerFacts, {}), failing('Unimplemented')]) {
    const { store, transfers, convert } = await withOldManager(answer)
    const { version } = store
    await t.rejects(convert(), { message: /^manager m2 runs a release before 0\.3\.0/ })
    t.same([store.version, transfers], [version, [2]])
  }
})

t.test('a manager that has been upgraded or is down does not delay the conversion', async t => {
  const upgraded = () => make(v1.ManagerFacts, { logFormat: LOG_FORMAT })
  for (const answer of [upgraded, failing('Unavailable')]) {
    const { store, transfers, convert } = await withOldManager(answer)
    await convert()
    t.has(
      store.view(tx => tx.cluster()),
      { logFormat: 5, logRelease: '0.3.0' },
    )
    t.same([store.view(tx => tx.list('revision')), transfers], [[], []])
    const { version } = store
    await convert()
    t.equal(store.version, version, 'a second conversion writes nothing')
  }
})

for (const logFormat of [0, 4])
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
        t.equal(tx.cluster().logFormat, PREVIOUS_FORMAT.logFormat)
        t.same(
          tx.list('task').map(({ id, status }) => [id, status?.state]),
          tasks,
        )
      })
  })
