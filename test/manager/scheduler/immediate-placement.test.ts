// Goal: a new task is assigned a node when it is created, unless other pending tasks or its own
// requirements prevent that.
// Method: run the leader's loops on an in-memory store and inspect the first version of each task.
import t from 'tap'
import { Registry } from 'prom-client'
import { Addresses } from '../../../manager/allocator/addresses.ts'
import { InlinePlacer } from '../../../manager/scheduler/inline-placer.ts'
import { ClusterView } from '../../../manager/scheduler/cluster-view.ts'
import { PendingQueue } from '../../../manager/scheduler/waiting.ts'
import { MountType, type Task, TaskState } from '../../../proto/index.ts'
import { World, aNetwork, aNode, aService, aTask, aTaskSpec, aWorld } from '../world.ts'

/** Records each task as it was when first created. */
function born(w: World): Task[] {
  const tasks: Task[] = []
  w.store.watch(({ changes }) => {
    for (const { kind, before, after } of changes)
      if (kind === 'task' && !before && after) tasks.push(after as Task)
  })
  return tasks
}

t.test('tasks are created on their nodes, with the gateways that they need there', async t => {
  const w = await aWorld(t, ['n1', 'n2', 'n3'])
  await w.store.update(tx => tx.create('network', aNetwork('shop')))
  await w.run(100)
  const tasks = born(w)
  const networks = [{ target: 'network-shop' }]
  await w.create(aService('web', { replicated: { replicas: 6 }, task: aTaskSpec({ networks }) }))
  await w.run(100)
  t.same(
    tasks.map(({ status }) => status?.state),
    Array.from({ length: 6 }, () => TaskState.ASSIGNED),
  )
  const on = ['n1', 'n2', 'n3']
  for (const id of on) t.equal(tasks.filter(({ nodeId }) => nodeId === id).length, 2)
  const gateways = w.store.view(tx => tx.get('network', 'network-shop')?.gateways ?? [])
  t.same(gateways.map(({ nodeId }) => nodeId).toSorted(), on)
})

t.test(
  'the scheduler loop places tasks that have volumes, and all tasks while others are pending',
  async t => {
    const w = await aWorld(t, ['n1', 'n2'])
    const tasks = born(w)
    const mounts = [{ type: MountType.VOLUME, source: 'data', target: '/data' }]
    await w.create(aService('db', { task: aTaskSpec({ container: { image: 'db', mounts } }) }))
    await w.run(100)
    const placement = { constraints: ['node.hostname==none'] }
    await w.create(aService('stuck', { task: aTaskSpec({ placement }) }))
    await w.run(100)
    await w.create(aService('web'))
    await w.run(2_000)
    t.same(
      tasks.map(({ serviceName, nodeId }) => [serviceName, nodeId]),
      [
        ['db', ''],
        ['stuck', ''],
        ['web', ''],
      ],
    )
    t.equal(
      w.store.view(tx => tx.list('task').filter(({ nodeId }) => nodeId !== '').length),
      2,
    )
  },
)

t.test('a decision that is not written is dropped', async t => {
  const w = new World()
  const service = aService('web', {
    task: aTaskSpec({ resources: { reservations: { nanoCpus: 3e9 } } }),
  })
  await w.store.update(tx => {
    tx.create('node', aNode('n1'))
    tx.create('service', service)
  })
  const view = w.store.view(tx => ClusterView.of(tx))
  const addresses = new Addresses(w.store)
  const waiting = new PendingQueue(view, addresses)
  const { clock } = w
  const dropped: string[] = []
  const atOnce = new InlinePlacer({
    clock,
    registry: new Registry(),
    view,
    waiting,
    addresses,
    isCurrent: () => true,
    dropped: nodeId => void dropped.push(nodeId),
  })
  // Place the task without writing anything, as happens when the transaction conflicts.
  const place = (): Promise<string | undefined> =>
    addresses.exclusive(taking =>
      w.store.update(tx => {
        const task = aTask(service, { nodeId: '', status: { state: TaskState.PENDING } })
        return atOnce.place(tx, taking, [task])[0]?.nodeId
      }),
    )
  atOnce.begin()
  t.equal(await place(), 'n1')
  t.equal(await place(), '', 'the node is full')
  t.same(dropped, [])
  atOnce.begin()
  t.same(dropped, ['n1'], 'tasks that were rejected because the node was full are retried')
  t.equal(await place(), 'n1')
})
