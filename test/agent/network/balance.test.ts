// Goal: only READY tasks receive new connections on virtual IPs and published ports.
// Method: use small handwritten states.
import t from 'tap'
import { nftTables } from '../../../agent/network/nft/tables.ts'
import { planNetworks } from '../../../agent/network/plan/plan.ts'
import { EndpointState } from '../../../proto/index.ts'
import { aState, aTable, aTask } from './builders.ts'
import { plan, textsOf, web, vipTable, ingressTable } from './balance-fixture.ts'

t.test('a node uses unreplaced tasks instead of refusing connections', t => {
  const unreplaced = { ...web, state: EndpointState.ENDPOINT_UNREPLACED }
  const own = aTask('a', '10.5.0.2', 'h1', unreplaced)
  const backends = (other: typeof own) => {
    const services = [{ serviceId: 'web', virtualIp: '10.5.0.200' }]
    const table = aTable(5, ['h1', 'h2'], { services, endpoints: [own, other] })
    return plan(table).networks[0]?.virtual[0]?.backends
  }
  t.strictSame(backends(aTask('b', '10.5.0.3', 'h2', unreplaced))?.toSorted(), [
    '10.5.0.2',
    '10.5.0.3',
  ])
  t.strictSame(backends(aTask('b', '10.5.0.3', 'h2', web)), ['10.5.0.3'])
  t.end()
})

t.test('a virtual IP prefers tasks that listen, and otherwise uses those that do not yet', t => {
  const backends = (...weights: number[]) => {
    const services = [{ serviceId: 'web', virtualIp: '10.5.0.200' }]
    const endpoints = weights.map((weight, i) =>
      aTask(`t${i}`, `10.5.0.${i + 2}`, 'h1', { ...web, weight }),
    )
    return plan(
      aTable(5, ['h1'], { services, endpoints }),
    ).networks[0]?.virtual[0]?.backends.toSorted()
  }
  t.strictSame(backends(1, 0, 1), ['10.5.0.2', '10.5.0.4'])
  t.strictSame(backends(0, 0), ['10.5.0.2', '10.5.0.3'])
  t.end()
})

t.test('the backends of a virtual IP are the READY tasks of its service', t => {
  const [network] = plan(vipTable).networks
  t.equal(network?.balanced, true)
  t.strictSame(
    network?.virtual.map(({ address, backends }) => [address, backends.toSorted()]),
    [
      ['10.5.0.199', []],
      ['10.5.0.200', ['10.5.0.2', '10.5.0.3']],
    ],
  )
  t.end()
})

t.test(
  'ingress ports route to all tasks or only to local tasks, and host-mode ports are left to the engine',
  t => {
    const ports = plan(ingressTable).networks[0]?.ingress?.ports ?? []
    t.strictSame(
      ports.map(port => [port.protocol, port.published, port.hostIp]),
      [
        ['udp', 53, '192.0.2.1'],
        ['sctp', 99, ''],
        ['tcp', 8080, ''],
        ['tcp', 8081, ''],
        ['tcp', 8083, ''],
        ['tcp', 8084, ''],
        ['tcp', 9000, ''],
      ],
    )
    t.strictSame(
      ports[2]?.backends.map(({ address, target }) => `${address}:${target}`).toSorted(),
      ['10.7.0.2:80', '10.7.0.3:80'],
    )
    t.strictSame(ports[3]?.backends, [{ address: '10.7.0.2', target: 81 }])
    t.strictSame(ports[6]?.backends, [])
    t.end()
  },
)

t.test('each task is reached on its own container port while an update changes that port', t => {
  const old = { ...web, ports: [{ target: 80, published: 8080 }] }
  const table = aTable(7, ['h1'], {
    ingress: true,
    services: [{ ...web, name: 'web', ports: [{ target: 81, published: 8080 }] }],
    endpoints: [aTask('a', '10.7.0.2', 'h1', old), aTask('b', '10.7.0.3', 'h2', web)],
  })
  const [port] = plan(table).networks[0]?.ingress?.ports ?? []
  t.strictSame(port?.backends.map(({ address, target }) => `${address}:${target}`).toSorted(), [
    '10.7.0.2:80',
    '10.7.0.3:81',
  ])
  t.end()
})

t.test(
  'nodes start their rotation at different tasks, so that even a few connections are spread out',
  async t => {
    const endpoints = Array.from({ length: 8 }, (_, i) =>
      aTask(`t${i}`, `10.5.0.${i + 2}`, 'h1', web),
    )
    const services = [{ serviceId: 'web', name: 'web', virtualIp: '10.5.0.200' }]
    const first = (nodeId: string): string | undefined => {
      const table = aTable(5, [nodeId], { services, endpoints })
      return planNetworks({ ...aState([table]), nodeId }, 1500).networks[0]?.virtual[0]?.backends[0]
    }
    const firsts = Array.from({ length: 40 }, (_, i) => first(`node${i}`))
    t.ok(
      new Set(firsts).size >= 6,
      `${new Set(firsts).size} of 8 tasks are the first backend on some node`,
    )
  },
)

t.test('the tables contain backends, reject rules, masquerading and return paths', t => {
  const { ip, bridge } = textsOf(vipTable, ingressTable)
  t.match(ip, '"ovb1005" . 10.5.0.200 : goto vip_0a0500c8')
  t.match(ip, /dnat to numgen inc mod 2 map \{ 0 : 10\.5\.0\.[23], 1 : 10\.5\.0\.[23] \}/)
  t.notMatch(ip, /goto vip_0a0500c7/, 'a service without ready tasks has no backend chain')
  t.match(ip, /set vipset \{[^}]*10\.5\.0\.199, 10\.5\.0\.200/)
  t.match(ip, 'tcp . 8080 : goto port_tcp_8080')
  t.match(ip, '192.0.2.1 . udp . 53 : goto port_udp_53_c0000201')
  t.match(ip, /set closed \{[^}]*tcp \. 9000/, 'connections to a port without backends are refused')
  t.match(
    ip,
    'elements = { 10.5.0.0/24, 10.7.0.0/24, 127.0.0.2-127.255.255.255 }',
    'a published port 53 does not capture queries to the host’s DNS servers',
  )
  t.match(ip, /chain to_ports \{(\s+ip daddr \S+ return){3}\s+ip daddr \./)
  t.notMatch(ip, '8082')
  t.match(ip, /chain port_tcp_8083 \{\s+ct mark set ct mark and 0xffff or 0x4f550000\s/)
  t.match(ip, 'ip daddr 10.7.0.0/24 ct mark and 0xffff0000 == 0x4f550000 snat to 10.7.0.254')
  t.notMatch(ip, '8084', 'the agent’s own listener serves this port')
  t.match(
    ip,
    'ip daddr 10.7.0.0/24 ct mark and 0xffff0000 == 0x4f560000 ip saddr @peers snat to 10.7.0.254',
  )
  t.match(bridge, '0x4f5700fc : 02:42:0a:07:00:fc, 0x4f5700fd : 02:42:0a:07:00:fd')
  t.match(ip, 'icmp type redirect oifname "ovb*" drop', 'ICMP redirects to tasks are dropped')
  t.equal(nftTables(plan(vipTable)).bridge, undefined)
  t.end()
})

t.test('a port that only one revision has leads to the tasks of that revision', async t => {
  const [old, next] = [
    { target: 80, published: 8080 },
    { target: 90, published: 9090 },
  ]
  const table = aTable(7, ['h1'], {
    ingress: true,
    services: [{ ...web, name: 'web', ports: [old, next] }],
    endpoints: [
      aTask('a', '10.7.0.2', 'h1', { ...web, ports: [old] }),
      aTask('b', '10.7.0.3', 'h2', { ...web, ports: [next] }),
    ],
  })
  t.strictSame(
    plan(table).networks[0]?.ingress?.ports.map(({ backends }) => backends),
    [[{ address: '10.7.0.2', target: 80 }], [{ address: '10.7.0.3', target: 90 }]],
  )
})
