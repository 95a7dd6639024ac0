// Goal: the nodes' network reports produce one row per node pair and network, a suggested fix for
// each problem, and an exit code for scripts.
// Method: call the pure functions with sample reports, and run CLI commands against a fake daemon.
import t from 'tap'
import { doctorFindings, doctorRows } from '../../services/net/doctor.ts'
import { NodeNameLookup } from '../../cli/model/lookup.ts'
import { make } from '../../proto/codec.ts'
import { v1, type NodeNetworkReport } from '../../proto/index.ts'
import { verboseNetworkObject } from '../../services/docker/swarm/verbose-network.ts'
import { TaskState } from '../../proto/index.ts'
import { aNode } from './builders.ts'
import { started } from './started.ts'

const names = new NodeNameLookup([aNode('n1'), aNode('n2')])

function report(
  probe: Parameters<typeof make<typeof v1.LinkProbe>>[1] = {},
  condition: Parameters<typeof make<typeof v1.NetworkCondition>>[1] = {},
  link: Parameters<typeof make<typeof v1.LinkProbe>>[1] = {},
): readonly NodeNetworkReport[] {
  const good = { peerId: 'n2', sent: 3, received: 3, latencyUs: 55, encryption: 'none' }
  return [
    make(v1.NodeNetworkReport, {
      nodeId: 'n1',
      report: {
        networks: [
          {
            networkId: 'a',
            name: 'blue',
            mtu: 1450,
            linkMtu: 1500,
            encryption: 'none',
            repairedAgoMs: -1,
            ...condition,
          },
        ],
        probes: [
          { ...good, wantedMtu: 1500, mtu: 1500, ...link },
          { ...good, networkId: 'a', wantedMtu: 1450, mtu: 1450, ...probe },
        ],
      },
    }),
  ]
}

t.test('a healthy report lists the link first, then its network', async t => {
  t.match(doctorRows(report(), names), [
    { node: 'host-n1', peer: 'host-n2', network: '(link)', reach: '3/3', mtu: '1500', names: '-' },
    {
      network: 'blue',
      reach: '3/3',
      latency: '55 µs',
      mtu: '1450',
      encryption: 'none',
      drift: 'none',
      names: 'ok',
    },
  ])
  t.strictSame(doctorFindings(report(), names), [])
})

t.test('a closed port is reported, first, only if probes that need it have failed', async t => {
  const findings = (...given: Parameters<typeof report>): readonly string[] => {
    const firewall = [
      { what: 'ufw blocks 4790/udp', next: 'ufw allow Skein', udpPort: 4790 },
      { what: 'ufw blocks 51840/udp', next: 'ufw allow Skein', udpPort: 51_840 },
    ]
    const reports = report(...given).map(each =>
      make(v1.NodeNetworkReport, { ...each, report: { ...each.report, firewall } }),
    )
    return doctorFindings(reports, names).map(({ what, next }) => `${what}; ${next}`)
  }
  t.strictSame(findings(), [])
  t.match(findings({ received: 0, mtu: 0 }), {
    length: 2,
    0: 'host-n1: ufw blocks 4790/udp; on host-n1: ufw allow Skein',
  })
})

t.test('detects each problem and suggests a fix', async t => {
  const silent = { received: 0, mtu: 0, latencyUs: 0 }
  const cases: readonly (readonly [readonly NodeNetworkReport[], RegExp, RegExp])[] = [
    [report(silent), /host-n1 → host-n2: network blue: no replies received/, /UDP port 4790/],
    [report(silent, { encryption: 'wireguard' }), /no replies received/, /UDP port 51840/],
    [
      report({ received: 0, mtu: 1400 }),
      /1450-byte packets do not get through.* 1400/,
      /--opt mtu=1400/,
    ],
    [report({ received: 2 }), /1 of 3 packets were lost/, /is dropping packets/],
    [report({}, { encryption: 'wireguard' }), /should be encrypted but is not/, /log/],
    [report({ names: 'web is gone' }), /name resolution: web is gone/, /run the check again/],
    [
      report({}, { differences: ['fdb del x'] }),
      /kernel state differs from the endpoint table: fdb del x/,
      /within 5 s/,
    ],
    [report({}, { refused: 'network blue: no' }), /network blue: no/, /fix this error/],
    [report({}, { names: 'no name server on 10.1.0.1:53' }), /no name server/, /port 53/],
    [
      report({}, {}, { received: 0, mtu: 1400 }),
      /1500-byte packets do not get through/,
      /--opt mtu=1350 \(encrypted 1320\)/,
    ],
    [
      [make(v1.NodeNetworkReport, { nodeId: 'n2', error: 'the node is down' })],
      /failed to query node host-n2: the node is down/,
      /node ls/,
    ],
  ]
  for (const [reports, what, next] of cases) {
    const findings = doctorFindings(reports, names)
    t.equal(findings.length, 1, String(what))
    t.match(findings[0], { what, next })
  }
})

t.test(
  'an unreachable link hides its networks’ problems, and a larger MTU than needed is accepted',
  async t => {
    const silent = { received: 0, mtu: 0 }
    t.equal(doctorFindings(report(silent, {}, silent), names).length, 1)
    const jumbo = { received: 0, wantedMtu: 9000, mtu: 1500 }
    t.strictSame(doctorFindings(report({}, {}, jumbo), names), [])
  },
)

t.test('repaired drift is shown but is not a failure', async t => {
  const repaired = report({}, { repairs: 3, repairedAgoMs: 12_000 })
  t.equal(doctorRows(repaired, names)[1]?.drift, 'none (3 repaired, last 12 s ago)')
  t.strictSame(doctorFindings(repaired, names), [])
})

t.test(
  'net doctor prints a table and exits with 0, or prints its findings and exits with 1',
  async t => {
    const { daemon, skein } = await started(t)
    daemon.reports = report()
    const good = await skein('net', 'doctor')
    t.equal(good.code, 0)
    t.match(good.stdout, /NODE +PEER +NETWORK +REACH +LATENCY +MTU +ENCRYPTION +DRIFT +NAMES\n/)
    t.match(good.stdout, /host-n1 +host-n2 +blue +3\/3 +55 µs +1450 +none +none +ok/)
    daemon.reports = report({ received: 0, mtu: 0, latencyUs: 0 })
    const bad = await skein('network', 'doctor', '--format', 'json')
    t.equal(bad.code, 1)
    t.match(bad.stdout, /"Network":"blue","Reach":"0\/3"/)
    const [link, blue] = bad.stdout.trim().split('\n')
    t.match(link, /"Problems":\[\]/)
    t.has(JSON.parse(blue ?? ''), {
      Probe: { Sent: 3, Received: 0, PathMTU: 0, ExpectedMTU: 1450 },
      Problems: [{ Fix: 'open UDP port 4790 between the nodes' }],
    })
    t.match(bad.stderr, /why +host-n1 → host-n2: network blue: no replies received/)
    t.match(bad.stderr, /next +open UDP port 4790/)
  },
)

t.test('net resolve prints the DNS response and its records', async t => {
  const { daemon, skein } = await started(t)
  daemon.named = make(v1.ExplainNameResponse, {
    task: { serviceName: 'web', slot: 1, nodeId: 'n1' },
    answer: {
      status: 'NOERROR',
      records: ['10.1.0.250'],
      from: '10.1.0.254',
      sources: [
        {
          network: 'blue',
          kind: 'virtual address',
          name: 'db',
          address: '10.1.0.250',
          isGiven: true,
        },
        {
          network: 'blue',
          kind: 'task',
          name: 'db.1',
          address: '10.1.0.3',
          nodeId: 'n2',
          state: 'ready',
        },
      ],
    },
  })
  const good = await skein('net', 'resolve', 'db', '--from', 'web.1')
  t.equal(good.code, 0)
  t.match(
    good.stdout,
    'db → 10.1.0.250\nqueried by web.1 on host-n1, resolved by 10.1.0.254 (NOERROR)\n',
  )
  t.match(good.stdout, /blue +task +db\.1 +10\.1\.0\.3 +host-n2 +ready +no/)
  daemon.named = make(v1.ExplainNameResponse, {
    task: { serviceName: 'web', slot: 1, nodeId: 'n1' },
    answer: { status: 'NXDOMAIN', note: 'no network of the task has this name' },
  })
  const bad = await skein('net', 'resolve', 'nobody', '--from', 'web.1')
  t.equal(bad.code, 1)
  t.match(bad.stderr, /web\.1 cannot resolve nobody: NXDOMAIN/)
})

t.test('net trace prints each hop and exits with 1 if a hop is misconfigured', async t => {
  const { daemon, skein } = await started(t)
  const hop = { kind: 'fdb', text: '02:42 leaves by ovx1001' }
  const path = { network: 'blue', from: 'web.1 10.1.0.2', to: 'db 10.1.0.250' }
  daemon.traced = make(v1.ExplainPathResponse, {
    paths: [{ ...path, hops: [{ nodeId: 'n1', hop }] }],
  })
  const good = await skein('net', 'trace', 'web.1', 'db')
  t.equal(good.code, 0)
  t.match(
    good.stdout,
    /^network blue: web\.1 10\.1\.0\.2 → db 10\.1\.0\.250\nNODE +HOP +STATUS +DETAILS\n/,
  )
  t.match(good.stdout, /host-n1 +fdb +ok +02:42 leaves by ovx1001/)
  daemon.traced = make(v1.ExplainPathResponse, {
    paths: [{ ...path, hops: [{ nodeId: 'n1', hop: { ...hop, wrong: 'there is no entry' } }] }],
  })
  const bad = await skein('net', 'trace', 'web.1', 'db')
  t.equal(bad.code, 1)
  t.match(bad.stderr, /host-n1 fdb: there is no entry/)
  daemon.traced = make(v1.ExplainPathResponse, { unreachable: 'no network in common' })
  t.equal((await skein('net', 'trace', 'web.1', 'x')).code, 1)
})

t.test('inspect -v shows nodes, services and tasks with their states', async t => {
  const network = make(v1.Network, {
    id: 'a',
    spec: { annotations: { name: 'blue' } },
    gateways: [{ nodeId: 'n1', address: '10.1.0.254' }],
  })
  const task = (id: string, desired: TaskState, state: TaskState) =>
    make(v1.Task, {
      id,
      serviceName: 'web',
      serviceId: 's',
      slot: 1,
      nodeId: 'n1',
      desiredState: desired,
      status: { state },
      networks: [{ networkId: 'a', address: `10.1.0.${id}`, mac: '02:42' }],
    })
  const object = verboseNetworkObject(network, {
    nodes: [aNode('n1')],
    services: [
      make(v1.Service, {
        id: 's',
        spec: { annotations: { name: 'web' } },
        endpoint: { virtualIps: [{ networkId: 'a', address: '10.1.0.250' }] },
      }),
    ],
    tasks: [
      task('2', TaskState.RUNNING, TaskState.RUNNING),
      task('3', TaskState.RUNNING, TaskState.PREPARING),
      task('4', TaskState.SHUTDOWN, TaskState.RUNNING),
      task('5', TaskState.SHUTDOWN, TaskState.FAILED),
    ],
  })
  t.match(object, {
    Name: 'blue',
    Peers: [{ Name: 'host-n1', Gateway: '10.1.0.254' }],
    Services: {
      web: {
        VIP: '10.1.0.250',
        Tasks: [
          { Name: 'web.1.2', EndpointIP: '10.1.0.2', State: 'ready' },
          { EndpointIP: '10.1.0.3', State: 'starting' },
          { EndpointIP: '10.1.0.4', State: 'draining' },
        ],
      },
    },
  })
})
