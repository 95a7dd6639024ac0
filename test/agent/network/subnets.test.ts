// Goal: tasks on different subnets of a network share one bridge, and each container has routes to
// the other subnets.
// Method: run a node's network layer against a model kernel and engine in virtual time, and check
// handwritten plans.
import t from 'tap'
import { nftTables } from '../../../agent/network/nft/tables.ts'
import { tableText, type NftTable } from '../../../agent/network/nft/text.ts'
import { planNetworks } from '../../../agent/network/plan/plan.ts'
import { aState, aTable, aTask } from './builders.ts'
import { task, World } from './world.ts'

const ADDED = '10.55.0.0/24'
const FIRST = { nodeId: 'h1', address: '10.5.0.254' }
const SECOND = { nodeId: 'h1', address: '10.55.0.254' }

/** Builds the table for network 5 with a second subnet added. */
const grown = (init: Parameters<typeof aTable>[2] = {}) =>
  aTable(5, [], { addedSubnets: [ADDED], gateways: [FIRST, SECOND], ...init })

t.test('an added subnet gets its own engine network on the same bridge', async t => {
  const w = new World()
  const old = aTask('old', '10.5.0.2', 'h1')
  w.networks.update(aState([aTable(5, ['h1'], { endpoints: [old] })]))
  await w.pass(100)
  const before = new Set(w.engine.networks.keys())
  const fresh = aTask('new', '10.55.0.2', 'h1')
  w.networks.update(aState([grown({ endpoints: [old, fresh] })], 2))
  const joined = await w.during(
    100,
    w.networks.prepare(task('new', ['network-5', '10.55.0.2']), 1_000),
  )
  t.match(joined, {
    attachments: [{ engineNetwork: 'n5.10.55.0.0', address: '10.55.0.2' }],
    dns: ['10.55.0.254'],
  })
  t.match(await w.during(100, w.networks.prepare(task('old', ['network-5', '10.5.0.2']), 1_000)), {
    attachments: [{ engineNetwork: 'n5' }],
    dns: ['10.5.0.254'],
  })
  t.ok(
    [...before].every(id => w.engine.networks.has(id)),
    'the engine network that containers are using is kept',
  )
  t.match(w.engine.created.at(-1), {
    Options: {
      'com.docker.network.bridge.name': 'ovb1005_1',
      'com.docker.network.bridge.inhibit_ipv4': 'true',
      'com.docker.network.bridge.enable_ip_masquerade': 'false',
    },
    IPAM: { Config: [{ Subnet: ADDED, Gateway: '10.55.0.254' }] },
  })
  t.same(w.kernel.links.get('ovb1005')?.altnames, ['ovb1005_1'])
  t.same(
    w.kernel.addresses.get('ovb1005')?.map(a => a.local),
    ['10.5.0.254', '10.55.0.254'],
  )
  t.strictSame([...w.bound].sort(), ['10.5.0.254', '10.55.0.254'])
  t.strictSame(w.networks.applied(), { revision: 2, problems: [] })
  const lines = w.kernel.lines.length
  await w.pass(20_000)
  t.equal(w.kernel.lines.length, lines, 'the next pass makes no changes')
  await w.networks.stop()
})

t.test(
  'adds routes to the other subnets in containers, and restores them if they are lost',
  async t => {
    const w = new World()
    const endpoints = [aTask('a', '10.5.0.2', 'h1'), aTask('b', '10.55.0.2', 'h1')]
    const engines = (dst: string) => [
      { dst: 'default', dev: 'eth0' },
      { dst, dev: 'eth1' },
    ]
    w.engine.processes.set('a', 71)
    w.kernel.inside.set(71, engines('10.5.0.0/24'))
    w.networks.update(aState([grown({ endpoints })]))
    await w.pass(100)
    t.match(w.kernel.inside.get(71)?.[2], { dst: ADDED, dev: 'eth1' })
    w.engine.processes.set('b', 72)
    w.kernel.inside.set(72, engines(ADDED))
    await w.during(100, w.networks.started(task('b', ['network-5', '10.55.0.2'])))
    t.match(w.kernel.inside.get(72)?.[2], { dst: '10.5.0.0/24', dev: 'eth1' })
    t.equal(await w.metric('skein_dataplane_repairs_total'), 0)
    w.kernel.inside.set(71, engines('10.5.0.0/24'))
    await w.pass(70_000)
    t.equal(w.kernel.inside.get(71)?.length, 3)
    t.equal(await w.metric('skein_dataplane_repairs_total'), 1)
    await w.networks.stop()
  },
)

t.test('containers move from a bridge that the engine created to the network’s bridge', async t => {
  const w = new World()
  const port = { learning: true, neigh_suppress: false, hairpin: false }
  const link = { mac: '5e:00:00:00:00:09', up: true, mtu: 1450, nfCall: 0, port }
  w.kernel.links.set('ovb1005_1', { ...link, kind: 'bridge' })
  w.kernel.links.set('veth1', { ...link, kind: 'veth', master: 'ovb1005_1' })
  w.networks.update(aState([grown({ endpoints: [aTask('b', '10.55.0.2', 'h1')] })]))
  await w.pass(100)
  t.notOk(w.kernel.links.has('ovb1005_1'))
  t.equal(w.kernel.links.get('veth1')?.master, 'ovb1005')
  t.same(w.kernel.links.get('ovb1005')?.altnames, ['ovb1005_1'])
  t.strictSame(w.networks.applied().problems, [])
  await w.networks.stop()
})

t.test('a node without a task in a subnet can reach it as well', t => {
  const table = aTable(5, [], {
    addedSubnets: [ADDED],
    gateways: [
      FIRST,
      { nodeId: 'h2', address: '10.5.0.253' },
      { nodeId: 'h2', address: '10.55.0.253' },
    ],
    endpoints: [aTask('b', '10.55.0.2', 'h2')],
  })
  const plan = planNetworks(aState([table]), 1500)
  t.match(plan.networks, [
    {
      main: { subnet: '10.5.0.0/24', bridge: 'ovb1005' },
      added: [{ subnet: ADDED, gateway: '' }],
      stations: [
        { address: '10.5.0.253', mac: '02:42:0a:05:00:fd' },
        { address: '10.55.0.2' },
        // The gateways share one bridge, so they have the same MAC address.
        { address: '10.55.0.253', mac: '02:42:0a:05:00:fd' },
      ],
    },
  ])
  const none: NftTable = { family: 'ip', name: '', parts: [] }
  const text = tableText(nftTables(plan).ip ?? none)
  t.match(text, 'ip daddr 10.55.0.0/24 snat to 10.5.0.254')
  t.notMatch(text, 'masquerade')
  const both = tableText(nftTables(planNetworks(aState([grown()]), 1500)).ip ?? none)
  t.match(both, 'ip saddr 10.55.0.0/24 oifname != "ovb*" masquerade')
  t.match(both, /set added \{[^}]*10\.55\.0\.0\/24/)
  const inner = planNetworks(aState([grown({ internal: true })]), 1500)
  t.notMatch(tableText(nftTables(inner).ip ?? none), 'masquerade')
  t.end()
})

t.test('a route replaces the address in a subnet that the node no longer uses', async t => {
  const w = new World()
  w.networks.update(aState([grown()]))
  await w.pass(100)
  t.equal(w.kernel.ownRoutes.size, 0)
  w.networks.update(aState([grown({ gateways: [FIRST] })], 2))
  await w.pass(100)
  t.match(w.kernel.ownRoutes.get(`main ${ADDED}`), { dev: 'ovb1005', prefsrc: '10.5.0.254' })
  t.same(
    [...w.engine.networks.values()].flatMap(({ subnet }) => subnet || []),
    ['10.5.0.0/24'],
  )
  await w.networks.stop()
})
