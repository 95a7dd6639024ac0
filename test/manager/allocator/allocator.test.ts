// Goal: the allocator loop assigns the resources that specs request, reports allocation failures,
// and retries after changes.
// Method: run the leader's loops on an in-memory store.
import t from 'tap'
import { idleGateways } from '../../../manager/allocator/gateways.ts'
import { findPortConflict } from '../../../manager/allocator/ports.ts'
import { EndpointMode, PublishMode, TaskState } from '../../../proto/index.ts'
import { aDescription } from '../fake-agent.ts'
import { aNetwork, aNode, aService, aTask, aTaskSpec, SECOND, World } from '../world.ts'

t.test('a slot keeps its fixed address across updates and node loss', async t => {
  const w = new World()
  await w.start(['n1', 'n2', 'n3'])
  t.teardown(() => w.stop())
  await w.store.update(tx =>
    tx.create(
      'network',
      aNetwork('redis', {
        spec: { annotations: { name: 'redis' }, ipam: [{ subnet: '172.38.0.0/16' }] },
      }),
    ),
  )
  const service = await w.create(
    aService('redis', {
      replicated: { replicas: 6 },
      task: aTaskSpec({
        networks: [{ target: 'network-redis', addresses: ['172.38.0.1{{.Task.Slot}}'] }],
      }),
    }),
  )
  await w.until(() => w.running(service.id).length === 6, 2 * SECOND)
  const addresses = () =>
    w
      .running(service.id)
      .map(x => `${x.slot} ${x.networks[0]?.address} ${x.networks[0]?.mac}`)
      .toSorted()
  const before = addresses()
  t.match(before[0], '1 172.38.0.11 02:42:ac:26:00:0b')
  w.agent('n1').silent = true
  await w.until(() => w.running(service.id).filter(x => x.nodeId !== 'n1').length === 6, 9 * SECOND)
  t.same(addresses().filter(line => before.includes(line)).length, 6)
})

t.test('a task contains the configurations for its node-local networks', async t => {
  const w = new World()
  await w.start(['n1'])
  t.teardown(() => w.stop())
  const own = { driver: 'macvlan', configFrom: 'lan' }
  const spec = { annotations: { name: 'office' }, ...own }
  await w.store.update(tx => tx.create('network', aNetwork('office', { spec })))
  await w.store.update(tx => {
    const node = tx.get('node', 'n1')
    const engine = { ...node?.description?.engine, networkConfigs: ['lan'] }
    if (node) tx.update('node', { ...node, description: { ...node.description, engine } } as never)
  })
  const networks = [{ target: 'network-office', aliases: ['desk'] }]
  const service = await w.create(aService('web', { task: aTaskSpec({ networks }) }))
  await w.until(() => w.running(service.id).length === 1, 2 * SECOND)
  const [task] = w.running(service.id)
  t.same(task?.networks, [], 'the task has no cluster-assigned address')
  t.match(task?.localNetworks, [{ name: 'office', aliases: ['desk'], ...own }])
})

t.test(
  'reports an exhausted network on the task and the service, and retries the allocation',
  async t => {
    const w = new World()
    await w.start(['n1'])
    t.teardown(() => w.stop())
    await w.store.update(tx =>
      tx.create(
        'network',
        aNetwork('web', {
          spec: {
            annotations: { name: 'web' },
            ipam: [{ subnet: '10.9.0.0/29', gateway: '10.9.0.1' }],
          },
        }),
      ),
    )
    const service = await w.create(
      aService('web', {
        replicated: { replicas: 5 },
        task: aTaskSpec({ networks: [{ target: 'network-web' }] }),
      }),
    )
    await w.run(SECOND)
    // The five addresses go to three tasks, their node's gateway and the service's virtual IP.
    t.equal(w.running(service.id).length, 3)
    const error =
      'network web: no free address in 10.9.0.0/29 (5 of 5 in use); to add a subnet, run: skein network update web --add-subnet CIDR'
    const waiting = () => w.tasks(service.id).filter(x => x.status?.state === TaskState.NEW)
    await w.store.update(tx => {
      const network = tx.get('network', 'network-web')
      if (network) tx.update('network', network)
    })
    await w.run(100)
    t.same(
      waiting().map(x => x.status?.error),
      [error, error],
    )
    t.equal(
      w.store.view(tx => tx.get('service', service.id)?.blockedBy),
      error,
    )
    const before = w.running(service.id).map(x => x.id)
    await w.store.update(tx => {
      const network = tx.get('network', 'network-web')
      const ipam = [
        ...(network?.spec?.ipam ?? []),
        { subnet: '10.9.1.0/29', gateway: '', range: '', reserved: {} },
      ]
      if (network?.spec) tx.update('network', { ...network, spec: { ...network.spec, ipam } })
    })
    await w.until(() => w.running(service.id).length === 5, 2 * SECOND)
    const running = w.running(service.id)
    t.ok(
      before.every(id => running.some(x => x.id === id)),
      'nothing was restarted',
    )
    t.same(
      running.flatMap(x => x.networks[0]?.address.split('.').slice(2).join('.') ?? []).toSorted(),
      ['0.2', '0.3', '0.4', '1.1', '1.2'],
    )
    const gateways = () => w.store.view(tx => tx.get('network', 'network-web')?.gateways) ?? []
    t.same(
      gateways().map(({ nodeId, address }) => `${nodeId} ${address}`),
      ['n1 10.9.0.5', 'n1 10.9.1.6'],
    )
    t.equal(
      w.store.view(tx => tx.get('service', service.id)?.blockedBy),
      '',
    )
    await w.update(service.id, () => ({ replicated: { replicas: 2 } }))
    await w.until(() => w.running(service.id).length === 2, 2 * SECOND)
  },
)

t.test(
  'a node keeps its first address on a network, and additional addresses only while it needs them',
  async t => {
    const w = new World()
    const service = aService('web')
    const network = aNetwork('web', {
      subnet: '10.9.0.0/24',
      spec: {
        annotations: { name: 'web' },
        ipam: [{ subnet: '10.9.0.0/24' }, { subnet: '10.9.1.0/24' }],
      },
      gateways: [
        { nodeId: 'n1', address: '10.9.0.254' },
        { nodeId: 'n1', address: '10.9.1.254' },
      ],
    })
    const idleWith = async (address: string) => {
      const task = aTask(service, { networks: [{ networkId: network.id, address }] })
      await w.store.update(tx => tx.create('task', task))
      const idle = w.store.view(tx => idleGateways(tx, network).map(gateway => gateway.address))
      await w.store.update(tx => tx.delete('task', task.id))
      return idle
    }
    await w.store.update(tx => tx.create('node', aNode('n1')))
    t.same(await idleWith('10.9.1.1'), [])
    t.same(await idleWith('10.9.0.1'), ['10.9.1.254'])
    t.same(
      w.store.view(tx => idleGateways(tx, network).length),
      2,
    )
  },
)

t.test(
  'a task uses a different subnet when its node cannot get a gateway address in the first one',
  async t => {
    const w = new World()
    await w.start(['n1', 'n2'])
    t.teardown(() => w.stop())
    const ipam = [{ subnet: '10.9.0.0/29' }, { subnet: '10.9.1.0/29' }]
    const spec = { annotations: { name: 'web' }, ipam }
    await w.store.update(tx => tx.create('network', aNetwork('web', { spec })))
    const on = (hostname: string, replicas: number) => ({
      endpoint: { mode: EndpointMode.DNSRR },
      replicated: { replicas },
      task: aTaskSpec({
        networks: [{ target: 'network-web' }],
        placement: { constraints: [`node.hostname==${hostname}`] },
      }),
    })
    const first = await w.create(aService('first', on('n1', 4)))
    await w.until(() => w.running(first.id).length === 4, 2 * SECOND)
    // One address is left in the subnet. That is enough for the task, but not for its node's
    // gateway as well.
    const second = await w.create(aService('second', on('n2', 1)))
    await w.until(() => w.running(second.id).length === 1, 2 * SECOND)
    t.match(w.running(second.id)[0]?.networks, [{ address: '10.9.1.1', mac: '02:42:0a:09:01:01' }])
    t.same(
      w.store.view(tx => tx.get('network', 'network-web')?.gateways.map(g => g.address)),
      ['10.9.0.6', '10.9.1.6'],
    )
  },
)

t.test(
  'rejects a requested subnet that overlaps, and picks a free subnet when none is requested',
  async t => {
    const w = new World()
    await w.store.update(tx =>
      tx.create(
        'node',
        aNode('n9', { description: { ...aDescription('n9'), hostRoutes: ['10.0.0.0/24'] } }),
      ),
    )
    await w.start(['n1'])
    t.teardown(() => w.stop())
    await w.store.update(tx => {
      tx.create('network', aNetwork('free'))
      tx.create(
        'network',
        aNetwork('wish', {
          spec: { annotations: { name: 'wish' }, ipam: [{ subnet: '10.0.1.0/28' }] },
        }),
      )
    })
    await w.run(100)
    t.match(
      w.store.view(tx => tx.get('network', 'network-free')),
      { subnet: '10.0.1.0/24', blockedBy: '' },
    )
    t.match(
      w.store.view(tx => tx.get('network', 'network-wish')),
      {
        subnet: '',
        blockedBy:
          'network wish: subnet 10.0.1.0/28 overlaps network free (10.0.1.0/24); choose a different subnet with --subnet',
      },
    )
    await w.store.update(tx => tx.delete('network', 'network-free'))
    await w.run(100)
    t.match(
      w.store.view(tx => tx.get('network', 'network-wish')),
      { subnet: '10.0.1.0/28', blockedBy: '' },
    )
  },
)

t.test('allocates published ports, keeps them stable, and rejects conflicts', async t => {
  const w = new World()
  await w.start(['n1', 'n2'])
  t.teardown(() => w.stop())
  const web = await w.create(
    aService('web', { endpoint: { ports: [{ target: 80 }, { target: 443, published: 443 }] } }),
  )
  await w.until(() => w.running(web.id).length === 1, SECOND)
  t.same(
    w.running(web.id)[0]?.endpoint?.ports.map(p => p.published),
    [30_000, 443],
  )
  const conflict = (published: number, mode: PublishMode, id = '') =>
    w.store.view(tx =>
      findPortConflict(
        tx,
        aService('x', { endpoint: { ports: [{ target: 1, published, mode }] } }).spec as never,
        id,
      ),
    )
  t.equal(
    conflict(443, PublishMode.INGRESS),
    `port '443' is already in use by service 'web' (${web.id}) as an ingress port`,
  )
  t.match(conflict(30_000, PublishMode.HOST), /already in use/)
  t.equal(conflict(443, PublishMode.INGRESS, web.id), undefined)
  t.equal(conflict(8443, PublishMode.INGRESS), undefined)
})

t.test('an unused gateway is released after some time', async t => {
  const w = new World()
  await w.start(['n1', 'n2'])
  t.teardown(() => w.stop())
  await w.store.update(tx => tx.create('network', aNetwork('back')))
  const service = await w.create(
    aService('web', {
      replicated: { replicas: 2 },
      task: aTaskSpec({ networks: [{ target: 'network-back' }] }),
    }),
  )
  await w.until(() => w.running(service.id).length === 2, 2 * SECOND)
  const gateways = () =>
    w.store.view(tx => tx.get('network', 'network-back')?.gateways.map(g => g.nodeId))
  t.equal(gateways()?.length, 2)
  await w.update(service.id, () => ({ replicated: { replicas: 1 } }))
  await w.run(10 * SECOND)
  t.equal(gateways()?.length, 2)
  await w.run(120 * SECOND)
  t.same(
    gateways(),
    w.running(service.id).map(x => x.nodeId),
  )
})

t.test(
  'a service gets a stable virtual IP on each of its networks and releases it when it leaves',
  async t => {
    const w = new World()
    await w.start(['n1', 'n2'])
    t.teardown(() => w.stop())
    await w.store.update(tx => {
      for (const name of ['front', 'back']) tx.create('network', aNetwork(name))
    })
    const networks = [{ target: 'network-front' }, { target: 'network-back' }]
    const service = await w.create(aService('web', { task: aTaskSpec({ networks }) }))
    await w.until(() => w.running(service.id).length === 1, 2 * SECOND)
    const vips = (id = service.id) =>
      w.store.view(tx => tx.get('service', id)?.endpoint?.virtualIps ?? [])
    t.match(vips(), [{ networkId: 'network-front', prefix: 24 }, { networkId: 'network-back' }])
    const [front] = vips()
    t.match(front?.address, /\.254$/, 'allocated from the top of the subnet')
    await w.update(service.id, () => ({
      task: aTaskSpec({ networks: networks.slice(0, 1) }),
    }))
    await w.until(() => vips().length === 1, 30 * SECOND)
    t.same(vips(), [front], 'the virtual IP on the remaining network is unchanged')
    const rr = await w.create(
      aService('rr', { task: aTaskSpec({ networks }), endpoint: { mode: EndpointMode.DNSRR } }),
    )
    await w.until(() => w.running(rr.id).length === 1, 2 * SECOND)
    t.same(vips(rr.id), [])
    await w.store.update(tx => tx.delete('service', service.id))
    const next = await w.create(aService('next', { task: aTaskSpec({ networks }) }))
    await w.until(() => w.running(next.id).length === 1, 2 * SECOND)
    t.not(vips(next.id)[0]?.address, front?.address, 'a released virtual IP is reused last')
  },
)

t.test('the ingress network exists on every node while ports are published', async t => {
  const w = new World()
  await w.start(['n1', 'n2', 'n3'])
  t.teardown(() => w.stop())
  const ingress = () => w.store.view(tx => tx.list('network').find(n => n.spec?.ingress))
  await w.run(SECOND)
  t.equal(ingress(), undefined)
  const ports = [{ target: 80, published: 8080 }]
  const service = await w.create(aService('web', { endpoint: { ports } }))
  await w.until(() => w.running(service.id).length === 1, 2 * SECOND)
  t.match(ingress(), { spec: { annotations: { name: 'ingress' } }, subnet: /\/16$/ })
  t.same(
    ingress()
      ?.gateways.map(g => g.nodeId)
      .toSorted(),
    ['n1', 'n2', 'n3'],
  )
  const [task] = w.running(service.id)
  t.match(task?.networks, [{ networkId: ingress()?.id ?? '', address: /\.0\.1$/ }])
  // Two tasks that publish the same port can now share a node.
  await w.update(service.id, () => ({ replicated: { replicas: 7 }, endpoint: { ports } }))
  await w.until(() => w.running(service.id).length === 7, 4 * SECOND)
  await w.store.update(tx => tx.create('node', aNode('n9')))
  await w.until(() => ingress()?.gateways.length === 4, 2 * SECOND)
  await w.store.update(tx => tx.delete('service', service.id))
  await w.until(() => ingress()?.gateways.length === 0, 200 * SECOND)
})

t.test('automatically assigned ports survive updates and are restored by a rollback', async t => {
  const w = new World()
  await w.start(['n1'])
  t.teardown(() => w.stop())
  const publishing = (...targets: readonly number[]) => ({
    endpoint: { ports: targets.map(target => ({ target })) },
  })
  const web = await w.create(aService('web', publishing(80, 90)))
  const ports = (id: string) =>
    w.store.view(tx => tx.get('service', id)?.endpoint?.ports.map(p => [p.target, p.published]))
  await w.run(SECOND)
  t.same(ports(web.id), [
    [80, 30_000],
    [90, 30_001],
  ])
  await w.update(web.id, () => publishing(8, 90))
  await w.run(SECOND)
  t.same(ports(web.id), [
    [8, 30_002],
    [90, 30_001],
  ])
  const other = await w.create(aService('other', publishing(80)))
  await w.run(SECOND)
  t.same(
    ports(other.id),
    [[80, 30_003]],
    'the port that web would need for a rollback stays reserved',
  )
  await w.update(web.id, () => publishing(80, 90))
  await w.run(SECOND)
  t.same(ports(web.id), [
    [80, 30_000],
    [90, 30_001],
  ])
})
