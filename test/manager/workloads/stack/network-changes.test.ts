// Goal: a deploy applies any change of a network's settings with the least disturbance.
// Method: deploy to in-memory agents, and look at the running tasks after every write.
import t from 'tap'
import { make } from '../../../../proto/codec.ts'
import {
  MountType,
  NodeState,
  type NetworkSpecInit,
  StackChange,
  type Task,
  TaskState,
  UpdateOrder,
  v1,
} from '../../../../proto/index.ts'
import { caller } from '../../api/fixture.ts'
import { SECOND } from '../../world.ts'
import { ATOMIC, spec } from './fixture.ts'
import { aNetworkedStack, attached, FIRST, NET, shop, subnets } from './network-fixture.ts'

const SECOND_SUBNET = subnets('10.2.0.0/24')
const WIDER = subnets('10.1.0.0/16')
/** In-memory agents do not respond to probes, so a dependency would excuse every failure. */
const BROKEN = [attached('db'), attached('web', { replicated: { replicas: 2 } }, 'bad')]
const thrice = (prefix: string) => [prefix, prefix, prefix]

const areConnected = (tasks: readonly Task[]): boolean =>
  tasks.every(a =>
    tasks.every(b => a.networks.some(x => b.networks.some(y => x.networkId === y.networkId))),
  )

t.test('settings that the engine does not have change without a restart', async t => {
  const s = await aNetworkedStack(t)
  const [ids, id] = [s.ids(), s.networks()[0]?.id]
  const reserving = { subnet: '10.1.0.0/24', gateway: '10.1.0.100', reserved: { a: '10.1.0.101' } }
  for (const settings of [
    { ...FIRST, attachable: true },
    { ipam: [reserving] },
    subnets('10.1.0.0/24', '10.3.0.0/24'),
    FIRST,
    subnets(),
    FIRST,
  ]) {
    const { step } = await s.change(settings)
    t.match(step(NET), { change: StackChange.CHANGE, marks: { length: 0 } })
    const { attachable, ipam } = make(v1.NetworkSpec, settings)
    t.match(s.networks(), [{ id, subnet: '10.1.0.0/24', spec: { attachable } }])
    t.same(s.networks()[0]?.spec?.ipam, ipam)
    t.equal(s.networks()[0]?.gateway, ipam[0]?.gateway ?? '')
    t.equal((await s.change(settings)).step(NET).change, StackChange.KEEP)
  }
  t.same(s.ids(), ids)
})

t.test('tasks outside a new IP range are replaced on the same network', async t => {
  const s = await aNetworkedStack(t)
  const id = s.networks()[0]?.id
  await s.change({ ipam: [{ subnet: '10.1.0.0/24', range: '10.1.0.64/26' }] })
  await s.run(20 * SECOND)
  t.equal(s.networks()[0]?.id, id)
  t.match(
    s.live().map(task => task.networks[0]?.address),
    [/\.6\d$/, /\.6\d$/, /\.6\d$/],
  )
})

t.test('services move to another subnet while all their tasks reach each other', async t => {
  const s = await aNetworkedStack(t)
  await s.start(shop(), s.request(SECOND_SUBNET, { dryRun: true }))
  t.same(s.summary(), [`${NET} 10.1.0.0/24`])
  const { moments, step } = await s.change(SECOND_SUBNET)
  t.match(step(NET), {
    details: ['subnets: 10.1.0.0/24 → 10.2.0.0/24', /replaced twice/],
    marks: { length: 0 },
  })
  t.notMatch(step('web').details.join(), /leaves network|in common/)
  t.ok(moments.every(areConnected))
  t.ok(moments.every(tasks => tasks.some(({ serviceName }) => serviceName === 'web')))
  t.same(s.summary(), [`${NET} 10.2.0.0/24`])
  t.same(s.prefixes(), thrice('10.2.0'))
  t.equal((await s.change(SECOND_SUBNET)).step('web').change, StackChange.KEEP)

  await s.back(1)
  await s.run(5 * SECOND)
  t.same(s.summary(), [`${NET} 10.1.0.0/24`])
  t.same(s.prefixes(), thrice('10.1.0'))
})

t.test('the tasks of a stop-first service do not overlap in either replacement', async t => {
  const services = [attached('db', { update: { order: UpdateOrder.STOP_FIRST } }), attached('web')]
  const s = await aNetworkedStack(t, services)
  const { moments } = await s.change(SECOND_SUBNET, services)
  t.same(s.prefixes(), ['10.2.0', '10.2.0'])
  const counts = moments.map(tasks => tasks.filter(task => task.serviceName === 'db').length)
  t.equal(Math.max(...counts), 1)
})

t.test('settings of the engine network need a new network', async t => {
  const s = await aNetworkedStack(t, shop(), {})
  for (const settings of [{ internal: true }, { ipv6: true }, { encrypted: true }, { mtu: 1400 }]) {
    const before = s.networks()[0]?.id
    const { moments } = await s.change(settings)
    const [network, other] = s.networks()
    t.match([network?.spec, network?.id === before, other], [settings, false, undefined])
    t.ok(moments.every(areConnected))
    t.same(
      s.live().flatMap(task => task.networks.map(each => each.networkId)),
      thrice(network?.id ?? ''),
    )
  }
})

t.test('services stop together for an overlapping subnet, dependents first', async t => {
  const s = await aNetworkedStack(t)
  const old = s.ids()
  const { moments, step } = await s.change(WIDER)
  t.match(step(NET).marks, [{ kind: v1.StepMark.Kind.INTERRUPTION, text: /stops db, web/ }])
  t.match(step('web').effects, { order: v1.ServiceEffects.Order.STOP_FIRST, interrupts: true })
  const names = moments.map(tasks =>
    tasks.filter(({ id }) => old.includes(id)).map(({ serviceName }) => serviceName),
  )
  t.notOk(names.some(each => each.includes('web') && !each.includes('db')))
  t.same(s.summary(), [`${NET} 10.1.0.0/16`])
  t.equal(s.live().length, 3)
  t.equal(new Set(moments.flat().map(({ id }) => id)).size, 6, 'each slot restarts once')
  t.match(s.results(), [/succeeded/, /succeeded/])
})

t.test('a new leader finishes either kind of move', async t => {
  for (const [settings, subnet] of [
    [WIDER, '10.1.0.0/16'],
    [SECOND_SUBNET, '10.2.0.0/24'],
  ] as const) {
    const s = await aNetworkedStack(t)
    await s.start(shop(), s.request(settings))
    for (let left = 8; left > 0; left--) {
      await s.run(SECOND)
      await s.w.reelect()
      for (const agent of s.w.agents.values()) agent.repeatReports()
    }
    await s.settle()
    await s.run(5 * SECOND)
    t.same([s.summary(), s.live().length], [[`${NET} ${subnet}`], 3])
  }
})

t.test('a failed update keeps the old network, and its peers stay on both', async t => {
  const s = await aNetworkedStack(t)
  const { moments } = await s.change(SECOND_SUBNET, BROKEN)
  await s.run(30 * SECOND)
  t.same(s.running(), { db: 'v1', web: 'v1,v1' })
  t.ok([...moments, s.live()].every(areConnected))
  await s.change(SECOND_SUBNET, shop('v2'))
  t.same([s.summary(), s.prefixes()], [[`${NET} 10.2.0.0/24`], thrice('10.2.0')])
})

t.test('after a stop, a failed update falls back on the new network', async t => {
  const s = await aNetworkedStack(t)
  await s.change(WIDER, BROKEN)
  await s.run(60 * SECOND)
  t.same([s.running(), s.summary()], [{ db: 'v1', web: 'v1,v1' }, [`${NET} 10.1.0.0/16`]])
})

t.test('an atomic deploy returns to the earlier settings', async t => {
  for (const settings of [SECOND_SUBNET, WIDER]) {
    const s = await aNetworkedStack(t)
    await s.change(settings, BROKEN, ATOMIC)
    t.same([s.running(), s.summary()], [{ db: 'v1', web: 'v1,v1' }, [`${NET} 10.1.0.0/24`]])
  }
})

t.test('an atomic deploy is undone if tasks fail only without the old network', async t => {
  const s = await aNetworkedStack(t, shop(), {})
  const id = s.networks()[0]?.id
  for (const agent of s.w.agents.values()) {
    const usual = agent.outcome
    agent.outcome = task =>
      task.networks.some(each => each.networkId === id) ? usual(task) : TaskState.FAILED
  }
  await s.change({ internal: true }, shop(), ATOMIC)
  t.match(s.networks(), { length: 1, 0: { id, spec: { internal: false } } })
  t.same(s.running(), { db: 'v1', web: 'v1,v1' })
})

t.test('static addresses, added subnets and left-over services move too', async t => {
  const s = await aNetworkedStack(t, [attached('dns', {}, 'v1', '10.1.0.53'), attached('old')])
  const dns = [attached('dns', {}, 'v1', '10.2.0.53')]
  const { moments } = await s.change(SECOND_SUBNET, dns)
  await s.run(20 * SECOND)
  const addresses = [...moments, s.live()]
    .flat()
    .filter(({ serviceName }) => serviceName === 'dns')
    .map(task => task.networks.map(({ address }) => address).join())
  t.same([...new Set(addresses)], ['10.1.0.53', '10.2.0.53,10.1.0.53', '10.2.0.53'])
  t.same(s.prefixes(), ['10.2.0', '10.2.0'])

  const added = [make(v1.IpamConfig, { subnet: '10.9.0.0/24' })]
  await s.control.addSubnets({ network: NET, subnets: added }, caller)
  await s.change({ ...SECOND_SUBNET, internal: true }, dns)
  t.match(s.networks(), { length: 1, 0: { spec: subnets('10.2.0.0/24', '10.9.0.0/24') } })
})

t.test('a renamed network may keep its subnet', async t => {
  const s = await aNetworkedStack(t, [attached('db')])
  const renamed = {
    ...attached('db'),
    task: { container: { image: 'v1' }, networks: [{ target: 'shop_back' }] },
  }
  await s.deploy([renamed], { networks: [{ name: 'shop_back', spec: FIRST }] })
  t.same([s.summary(), s.prefixes()], [['shop_back 10.1.0.0/24'], ['10.1.0']])
})

t.test('a network with outside workloads changes only in place', async t => {
  const s = await aNetworkedStack(t)
  await s.control.createService({ spec: attached('guest') }, caller)
  await t.rejects(s.start(shop(), s.request(SECOND_SUBNET)), {
    code: 'FailedPrecondition',
    message: /network shop_net: .* outside the stack, by service guest/,
  })
  await s.change({ ...FIRST, attachable: true })
  t.equal(s.networks()[0]?.spec?.attachable, true)
})

t.test('global services, volumes and groups survive either kind of move', async t => {
  const group = { name: 'ring', labels: { 'skein.group': 'ring' } }
  const mounts = [
    { type: MountType.VOLUME, source: 'data', target: '/data', volumeDriver: 'local' },
  ]
  const db = spec('db', 'v1', { task: { container: { mounts }, networks: [{ target: NET }] } })
  const services = [
    attached('agent', { global: {} }),
    attached('ring', { replicated: { replicas: 3 }, annotations: group }),
    db,
  ]
  const s = await aNetworkedStack(t, services)
  const { moments } = await s.change(SECOND_SUBNET, services)
  t.ok(moments.every(tasks => tasks.filter(task => task.serviceName === 'ring').length >= 2))
  t.ok(moments.every(areConnected))
  t.same([s.summary(), s.prefixes()], [[`${NET} 10.2.0.0/24`], Array(6).fill('10.2.0')])
  await s.change(subnets('10.2.0.0/16'), services)
  t.same([s.summary(), s.live().length], [[`${NET} 10.2.0.0/16`], 6])
  t.match(s.results(), [/succeeded/, /succeeded/, /succeeded/])
})

t.test('a lost node does not hold up an overlapping subnet', async t => {
  const s = await aNetworkedStack(t)
  s.w.agent('n2').silent = true
  await s.run(60 * SECOND)
  await s.change(WIDER)
  t.same(s.summary(), [`${NET} 10.1.0.0/16`])
  t.match(s.results(), [/succeeded/, /succeeded/])
})

t.test('nothing stops for an overlapping subnet while a lost node may still write', async t => {
  const volume = { type: MountType.VOLUME, source: 'data', target: '/data' }
  const volumeLabels = { 'com.docker.stack.namespace': 'shop' }
  const mounts = [{ ...volume, volumeLabels, volumeExclusive: true }]
  const networks = [{ target: NET }]
  const pinned = (node: string) => ({ networks, placement: { constraints: [`node.id==${node}`] } })
  const services = [
    spec('db', 'v1', { task: { ...pinned('n2'), container: { mounts } } }),
    spec('web', 'v1', { task: pinned('n1') }),
  ]
  const s = await aNetworkedStack(t, services)
  const before = s.ids()
  t.equal(before.length, 2)
  s.w.agent('n2').silent = true
  await s.run(15 * SECOND)
  // Without a fence, nobody knows when the task has left the old network.
  await s.w.store.update(tx => {
    const node = tx.resolve('node', 'n2')
    const status = node.status && { ...node.status, state: NodeState.DOWN, fenced: false }
    tx.update('node', { ...node, status })
  })
  await s.change(WIDER)
  t.same(s.ids(), before)
})

t.test('two networks exchange their subnets', async t => {
  const s = await aNetworkedStack(t)
  const both = (own: NetworkSpecInit, other: NetworkSpecInit) => ({
    networks: [
      { name: NET, spec: own },
      { name: 'shop_back', spec: other },
    ],
  })
  await s.deploy(shop(), both(FIRST, SECOND_SUBNET))
  await s.deploy(shop(), both(SECOND_SUBNET, FIRST))
  t.same(s.summary().toSorted(), ['shop_back 10.1.0.0/24', `${NET} 10.2.0.0/24`])
  t.same(s.prefixes(), thrice('10.2.0'))
})
