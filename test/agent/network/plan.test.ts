// Goal: the planned kernel state follows the endpoint tables, and one invalid table does not affect
// the other tables.
// Method: use small handwritten states.
import t from 'tap'
import { EndpointState } from '../../../proto/index.ts'
import { hostRoutes, overlapError, underlayMtu } from '../../../agent/network/kernel/host.ts'
import { nftTables } from '../../../agent/network/nft/tables.ts'
import { tableText, type NftTable } from '../../../agent/network/nft/text.ts'
import { planNetworks, type DataPlanePlan } from '../../../agent/network/plan/plan.ts'
import { aState, aTable, aTask } from './builders.ts'

const plan = (...args: Parameters<typeof aState>): DataPlanePlan =>
  planNetworks(aState(...args), 1500)

t.test(
  'a network with a local gateway has devices, an MTU below the underlay’s, and remote endpoints',
  t => {
    const table = aTable(5, ['h1', 'h2'], {
      endpoints: [
        aTask('a', '10.5.0.2', 'h1'),
        aTask('b', '10.5.0.3', 'h2', { mac: '02:42:0A:05:00:03' }),
      ],
    })
    const { networks, peers, refused, warnings } = plan([table])
    t.strictSame(peers, ['192.0.2.2', '192.0.2.3'])
    t.equal(refused.size + warnings.length, 0)
    t.match(networks, [
      {
        bridge: 'ovb1005',
        vxlan: 'ovx1005',
        gateway: '10.5.0.254',
        mac: '02:42:0a:05:00:fe',
        main: { subnet: '10.5.0.0/24', prefix: 24 },
        mtu: 1450,
        local: '192.0.2.1',
        port: 4790,
        balanced: false,
        stations: [
          { address: '10.5.0.3', mac: '02:42:0a:05:00:03', via: '192.0.2.2' },
          { address: '10.5.0.253', mac: '02:42:0a:05:00:fd', via: '192.0.2.2' },
        ],
      },
    ])
    t.equal(networks[0]?.stations.length, 2)
    t.end()
  },
)

t.test('a MAC address that an engine chose is only translated on the task’s node', t => {
  const [own, other] = ['DE:AD:00:00:00:01', 'de:ad:00:00:00:02']
  const after = plan([
    aTable(5, ['h1', 'h2'], {
      endpoints: [
        aTask('a', '10.5.0.2', 'h1', { mac: own }),
        aTask('b', '10.5.0.3', 'h1', { mac: '02:42:0a:05:00:03' }),
        aTask('c', '10.5.0.4', 'h2', { mac: other }),
      ],
    }),
  ])
  const [network] = after.networks
  t.strictSame(network?.renamed, [{ known: '02:42:0a:05:00:02', real: own.toLowerCase() }])
  t.match(network?.stations, [{ address: '10.5.0.4', mac: '02:42:0a:05:00:04' }])
  const text = tableText(nftTables(after).bridge ?? NO_TABLE)
  t.match(text, 'elements = { 02:42:0a:05:00:02 : de:ad:00:00:00:01 }')
  t.match(text, 'ether daddr set ether daddr map @renamed')
  t.equal(
    nftTables(plan([aTable(5, ['h1'])])).bridge,
    undefined,
    'no bridge table is created unless it is needed',
  )
  t.end()
})

t.test('does not plan a network that has no gateway on this node', t => {
  t.equal(plan([aTable(5, ['h2', 'h3'])]).networks.length, 0)
  t.end()
})

t.test('an MTU in the table takes precedence, and a virtual IP enables load balancing', t => {
  const services = [{ serviceId: 's', name: 'web', virtualIp: '10.5.0.9' }]
  t.match(plan([aTable(5, ['h1'], { mtu: 1300, services })]).networks, [
    { mtu: 1300, balanced: true },
  ])
  t.end()
})

t.test('while a static IP address moves between tasks, only the READY task has it', t => {
  const moving = (here: EndpointState, there: EndpointState) =>
    plan([
      aTable(5, ['h1'], {
        endpoints: [
          aTask('new', '10.5.0.2', 'h2', { state: there }),
          aTask('old', '10.5.0.2', 'h1', { state: here }),
        ],
      }),
    ]).networks[0]?.stations.map(station => station.via)
  const { ENDPOINT_DRAINING, ENDPOINT_READY, ENDPOINT_STARTING } = EndpointState
  t.strictSame(moving(ENDPOINT_DRAINING, ENDPOINT_STARTING), ['192.0.2.2'])
  t.strictSame(moving(ENDPOINT_DRAINING, ENDPOINT_READY), ['192.0.2.2'])
  t.strictSame(moving(ENDPOINT_READY, ENDPOINT_STARTING), [])
  t.end()
})

t.test('rejects invalid tables by name without affecting the others', t => {
  const bad = [
    aTable(2, ['h1'], { subnet: '10.2.0.0/33' }),
    aTable(3, ['h1'], { gateways: [{ nodeId: 'h1', address: '10.9.0.1' }] }),
    aTable(4, ['h1'], { vni: 0 }),
    aTable(5, ['h1'], { endpoints: [aTask('x', '10.5.0.1; reboot', 'h2')] }),
  ]
  const { networks, refused } = plan([...bad, aTable(6, ['h1'])])
  t.strictSame(
    networks.map(network => network.name),
    ['n6'],
  )
  t.equal(refused.size, 4)
  t.match(
    refused.get('network-3')?.message,
    /^network n3: gateway 10.9.0.1 is outside subnet 10.3.0.0\/24$/,
  )
  t.end()
})

t.test('warns about a node without an address', t => {
  const { networks, warnings } = plan([aTable(5, ['h1', 'h9'])])
  t.strictSame(networks[0]?.stations, [])
  t.match(warnings, [/^node h9 has no data-path address/])
  t.end()
})

t.test(
  'rejects a subnet that overlaps a host route, ignoring Skein’s devices and default routes',
  t => {
    const routes = [
      { destination: 'default', device: 'eth0' },
      { destination: '10.0.0.0/16', device: 'eth0' },
      { destination: '10.5.0.0/24', device: 'ovb1005' },
    ]
    t.strictSame(hostRoutes(routes), [{ destination: '10.0.0.0/16', device: 'eth0' }])
    const [own, clash] = plan([
      aTable(5, ['h1']),
      aTable(6, ['h1'], {
        subnet: '10.0.6.0/24',
        gateways: [{ nodeId: 'h1', address: '10.0.6.1' }],
      }),
    ]).networks
    t.equal(own && overlapError(own, routes, 'h1'), undefined)
    t.match(clash && overlapError(clash, routes, 'h1'), {
      code: 'FailedPrecondition',
      message: 'network n6: subnet 10.0.6.0/24 overlaps host route 10.0.0.0/16 dev eth0 on node h1',
    })
    t.throws(() => underlayMtu({ links: new Map(), addresses: new Map() }, '192.0.2.1'), {
      code: 'FailedPrecondition',
      message: /192.0.2.1 is not assigned to any interface/,
    })
    t.end()
  },
)

const NO_TABLE: NftTable = { family: 'ip', name: '', parts: [] }

t.test('the table protects VXLAN and loopback, and only exists with overlays', t => {
  t.equal(nftTables(plan([])).ip, undefined)
  t.match(
    tableText(nftTables(plan([]), true).ip ?? NO_TABLE),
    /set peers \{ type ipv4_addr; {2}elements = \{ 192.0.2.2, 192.0.2.3 \} \}/,
  )
  const both = plan([aTable(5, ['h1']), aTable(6, ['h1'])])
  const text = tableText(nftTables(both).ip ?? NO_TABLE)
  t.match(text, 'udp dport 4790 ip saddr != @peers drop')
  t.match(text, 'ip daddr 127.0.0.0/8 iifname != "lo" drop')
  t.match(text, /10.5.0.0\/24 snat to 10.5.0.254\s+ip daddr 10.6.0.0\/24 snat to 10.6.0.254/)
  t.match(text, /^add table ip skein\ndelete table ip skein\ntable ip skein \{/)
  t.end()
})
