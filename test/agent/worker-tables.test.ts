// Goal: a worker forwards endpoint tables to the network layer, acknowledges them, and keeps them
// between sessions.
// Method: send a worker the same assignments as the managers would, in virtual time.
import t from 'tap'
import { make } from '../../proto/codec.ts'
import { EndpointState, type Assignments, v1 } from '../../proto/index.ts'
import { tableSum } from '../../services/net/table-sum.ts'
import { aTask, advance, anAssignment } from './builders.ts'
import { complete, node } from './worker-node.ts'

t.test('changes update the network tables, and are acknowledged by session revision', async t => {
  const on = await node()
  on.networks.instant = false
  const entry = make(v1.EndpointEntry, {
    taskId: 't9',
    address: '10.1.0.9',
    state: EndpointState.ENDPOINT_READY,
  })
  const table = make(v1.NetworkTable, { networkId: 'net', vni: 4097 })
  on.worker.apply(anAssignment({ complete: true, revision: 1, networks: [table] }))
  on.worker.apply(
    anAssignment({
      appliesTo: 1,
      revision: 2,
      endpoints: [{ networkId: 'net', removed: false, entry }],
    }),
  )
  t.equal(on.networks.states.at(-1)?.networks.get('net')?.endpoints.length, 1)
  t.equal(
    on.worker.tables.applied().revision,
    undefined,
    'the kernel has not applied any revision yet',
  )
  on.networks.revision = on.networks.states[0]?.revision ?? 0
  t.equal(on.worker.tables.applied().revision, 1)
  on.networks.revision = on.networks.states.at(-1)?.revision ?? 0
  on.worker.apply(anAssignment({ appliesTo: 2, revision: 3, tasks: [aTask()] }))
  t.equal(
    on.worker.tables.applied().revision,
    3,
    'a message without networks does not wait for the kernel',
  )
  on.worker.sessionOpened()
  t.equal(
    on.worker.tables.applied().revision,
    undefined,
    'a revision from an older session is not reported',
  )
  await advance(on.clock, 2_000, 500)
  await on.worker.stop()
  const after = await node(on)
  t.equal(
    after.networks.states[0]?.networks.get('net')?.endpoints[0]?.address,
    '10.1.0.9',
    'tables survive',
  )
})

t.test(
  'tables are resent in a new session only if they differ from the managers’ tables',
  async t => {
    const n1 = await node()
    t.equal(n1.worker.tables.known(), undefined)
    const endpoints = ['a', 'b'].map(taskId => ({ taskId, address: `10.0.0.${taskId}` }))
    const table = make(v1.NetworkTable, { networkId: 'back', endpoints })
    n1.worker.acknowledged(6)
    t.equal(n1.worker.tables.known(), undefined, 'nothing was received in this session')
    n1.worker.apply({ ...complete([]), networks: [table] })
    n1.worker.acknowledged(7)
    n1.worker.acknowledged(0)
    t.same(n1.worker.tables.known(), { version: 7, networks: ['back'] })

    const resumed = (sum: number): Assignments => ({
      ...complete([]),
      keepsTables: true,
      frames: [{ ...table, endpoints: [] }],
      sums: [{ networkId: 'back', sum }],
    })
    n1.worker.sessionOpened()
    t.ok(n1.worker.apply(resumed(tableSum(table.endpoints))))
    t.same(n1.networks.states.at(-1)?.networks.get('back'), table)
    t.same(n1.worker.tables.known(), { version: 7, networks: ['back'] })

    n1.worker.sessionOpened()
    t.notOk(n1.worker.apply(resumed(tableSum([]))))
    t.equal(n1.worker.tables.known(), undefined, 'the next session repeats them')
  },
)
