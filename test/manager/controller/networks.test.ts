// Goal: tasks get addresses, and every node receives the endpoints in time.
// Method: use an in-memory store, virtual time, and in-memory agents that follow their assignments.
import t from 'tap'
import { NodeAvailability } from '../../../proto/index.ts'
import { tablesAt } from '../fake-agent.ts'
import { aNetwork, aService, aTaskSpec, aWorld, SECOND } from '../world.ts'

t.test(
  "a drained task stops once every node on its network has the replacement's endpoint",
  async t => {
    const w = await aWorld(t, ['n1', 'n2', 'n3'])
    await w.store.update(tx => tx.create('network', aNetwork('back')))
    const networks = [{ target: 'network-back' }]
    const service = await w.create(
      aService('web', { replicated: { replicas: 3 }, task: aTaskSpec({ networks }) }),
    )
    await w.until(() => w.running(service.id).length === 3, 2 * SECOND)
    const acknowledge = (...ids: string[]): void => {
      for (const id of ids) w.agent(id).acknowledge()
    }
    for (const agent of w.agents.values()) agent.applies = false
    const onN1 = (): number => w.running(service.id).filter(task => task.nodeId === 'n1').length
    await w.store.update(tx => {
      const node = tx.get('node', 'n1')
      if (!node?.spec) throw new Error('no node n1')
      const spec = { ...node.spec, availability: NodeAvailability.DRAIN }
      tx.update('node', { ...node, spec }, { spec: true })
    })
    await w.until(() => w.running(service.id).length === 4, 2 * SECOND)
    await w.run(SECOND)
    t.equal(onN1(), 1, 'the replacement is running, but no node has acknowledged it')
    acknowledge('n1', 'n2')
    await w.run(SECOND)
    t.equal(onN1(), 1, 'n3 has not acknowledged yet')
    acknowledge('n3')
    await w.until(() => onN1() === 0, 100)
    t.equal(w.running(service.id).length, 3)
  },
)

t.test('a node without a task has the endpoints of a published port', async t => {
  const w = await aWorld(t, ['n1', 'n2'])
  const ports = [{ target: 80, published: 8080 }]
  const service = await w.create(aService('web', { endpoint: { ports } }))
  await w.until(() => w.running(service.id).length === 1, 2 * SECOND)
  await w.run(100)
  const [task] = w.running(service.id)
  const idle = w.agent(task?.nodeId === 'n1' ? 'n2' : 'n1')
  const { networks, peers } = tablesAt(idle)
  const [table] = networks.values()
  t.match(table, {
    ingress: true,
    services: [{ name: 'web', ports: [{ published: 8080, target: 80 }] }],
    endpoints: [{ taskId: task?.id ?? '', state: 1 }],
  })
  t.same(
    [...peers.keys()].toSorted(),
    ['n1', 'n2'],
    'the node also has the peers to forward traffic to',
  )
  await w.store.update(tx => tx.delete('service', service.id))
  await w.until(
    () =>
      idle.messages.some(
        m => m.message === 'assignments' && m.assignments.removedNetworks.length > 0,
      ),
    200 * SECOND,
  )
})

t.test(
  'tasks get addresses, nodes get gateways, and agents get endpoint tables with names',
  async t => {
    const w = await aWorld(t, ['n1', 'n2'])
    await w.store.update(tx => tx.create('network', aNetwork('back')))
    const service = await w.create(
      aService('web', {
        replicated: { replicas: 2 },
        task: aTaskSpec({ networks: [{ target: 'network-back', aliases: ['www'] }] }),
      }),
    )
    await w.until(() => w.running(service.id).length === 2, 2 * SECOND)
    await w.run(100)
    const network = w.store.view(tx => tx.get('network', 'network-back'))
    t.match(network, {
      vni: 4097,
      subnet: '10.0.0.0/24',
      gateways: [{ address: '10.0.0.253' }, { address: '10.0.0.252' }],
    })
    const table = tablesAt(w.agent('n1')).networks.get('network-back')
    t.same(
      (table?.endpoints ?? [])
        .map(entry => [entry.names[0], entry.address, entry.state])
        .toSorted((a, b) => String(a).localeCompare(String(b))),
      [
        ['web.1', '10.0.0.1', 1],
        ['web.2', '10.0.0.2', 1],
      ],
    )
    const revisions = w
      .agent('n1')
      .messages.flatMap(m => (m.message === 'assignments' ? [m.assignments] : []))
    t.ok(
      revisions.every(
        (a, at) => a.revision === at + 1 && (at === 0 ? a.complete : a.appliesTo === at),
      ),
    )
  },
)
