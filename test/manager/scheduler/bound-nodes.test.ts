// Goal: a node that is nearly full or unstable accepts exactly the tasks that are bound to it.
// Method: run the leader's loops in virtual time.
import t from 'tap'
import type { Node } from '../../../proto/index.ts'
import { aWorld } from '../world.ts'
import { mounting, volumeOn } from './data-world.ts'

const CONDITIONS: readonly (readonly [RegExp, (node: Node) => Partial<Node>])[] = [
  [
    /disk nearly full on 1 node/,
    ({ description }) => ({ description: description && { ...description, diskPressure: 'full' } }),
  ],
  [
    /unstable connection on 1 node/,
    ({ status }) => ({ status: status && { ...status, unstable: true } }),
  ],
]

for (const [reason, change] of CONDITIONS)
  t.test(reason.source, async t => {
    const world = await aWorld(t, ['n1', 'n2'])
    const services = [
      mounting('db', ['v1']),
      mounting('reader', ['v1:ro', 'v2']),
      mounting('sidecar', [], { container: { networkMode: 'service:db' } }),
      mounting('global', [], { spec: { global: {} } }),
      mounting('fresh', ['v3']),
      mounting('web', [], { replicas: 2 }),
      mounting('pinned', [], { on: '==n1' }),
    ]
    await world.store.update(tx => {
      const node = tx.resolve('node', 'n1')
      tx.update('node', { ...node, ...change(node) })
      tx.create('volume', volumeOn('v1', 'n1'))
      for (const service of services) tx.create('service', service)
    })
    await world.run(3_000)
    t.same(
      services.map(({ id }) =>
        world
          .running(id)
          .map(({ nodeId }) => nodeId)
          .toSorted()
          .join('+'),
      ),
      ['n1', 'n1', 'n1', 'n1+n2', 'n2', 'n2+n2', ''],
    )
    t.match(world.store.view(tx => tx.tasksOfService('service-pinned'))[0]?.status?.error, reason)
  })
