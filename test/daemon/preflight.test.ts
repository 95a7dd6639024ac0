// Goal: init and join reject hosts, addresses and routes that cannot work, and change nothing then.
// Method: call the pure rules with interface lists, and run real nodes with injected checks and
// routes.
import type { NetworkInterfaceInfo } from 'node:os'
import t, { type Test } from 'tap'
import type { HostFinding } from '../../daemon/doctor/finding.ts'
import { foreignAddress, observedNat, unverifiedNat } from '../../daemon/host/nat.ts'
import { choosePools } from '../../daemon/host/pools.ts'
import { checkJoiningNetwork } from '../../manager/nodes/ca/joining-network.ts'
import { joinTokens } from '../../manager/nodes/ca/token.ts'
import { make } from '../../proto/codec.ts'
import { NodeState, v1 } from '../../proto/index.ts'
import {
  aConfig,
  aDaemon,
  filesOf,
  init,
  passingChecks,
  startFirstManager,
} from './node-fixture.ts'

const on = (cidr: string): NetworkInterfaceInfo[] => [
  { address: cidr.split('/')[0], cidr, internal: false } as NetworkInterfaceInfo,
]
const HOST = { eth0: on('172.31.4.5/20'), docker0: on('172.17.0.1/16') }
/** Not in any private or documentation range. Only the pure functions receive it. */
const PUBLIC = '192.88.99.1'

function foreign(address: string, local = '', interfaces: object = HOST, listen = '') {
  const addresses = { address, dataPathAddress: address }
  return foreignAddress(addresses, { address: local, listen }, interfaces as typeof HOST)
}

t.test('an address that the host lacks maps to one of its addresses', async t => {
  t.equal(foreign('172.31.4.5'), undefined)
  t.match(foreign(PUBLIC), { localAddress: '172.31.4.5' })
  t.match(foreign(PUBLIC, '', { ...HOST, ovwg0: on(`${PUBLIC}/32`) }), {
    localAddress: '172.31.4.5',
  })
  const two = { ...HOST, eth1: on('10.1.0.2/24') }
  t.throws(() => foreign(PUBLIC, '', two), /specify the address .* with --local-addr/)
  t.match(foreign(PUBLIC, 'eth1', two), { localAddress: '10.1.0.2' })
  t.match(foreign(PUBLIC, '', two, '10.1.0.2:2377'), { localAddress: '10.1.0.2' })
  t.throws(() => foreign(PUBLIC, '10.1.0.3', two), /10.1.0.3 is not an IPv4 address of this host/)
  t.throws(() => foreign('172.31.4.5', 'eth0'), /applies only behind NAT/)
  t.throws(() => foreign('172.31.4.6', 'eth0'), /is in the subnet of eth0/)
  for (const address of ['0.0.0.0', '224.0.0.1', '255.255.255.255', '169.254.1.1'])
    t.throws(() => foreign(address), /not an address that other nodes can connect to/, address)
})

t.test('a NAT is confirmed by a manager, or else must be plausible or declared', async t => {
  const verdicts = (findings: readonly HostFinding[]): string => findings.map(f => f.verdict).join()
  t.equal(verdicts(unverifiedNat(foreign(PUBLIC))), 'note')
  t.equal(verdicts(unverifiedNat(foreign('10.0.0.1'))), 'fault')
  t.equal(verdicts(unverifiedNat(foreign('10.0.0.1', 'eth0'))), 'note')
  const seen = (advertised: string, seenAs: string): string =>
    verdicts(observedNat(foreign(advertised), { manager: 'm', seenAs, hasDataPath: false }, HOST))
  t.equal(seen('10.0.0.1', '10.0.0.1'), '')
  t.equal(seen(PUBLIC, '172.31.4.5'), 'fault')
  t.equal(seen(PUBLIC, '203.0.113.1'), 'fault')
  t.equal(seen(PUBLIC, ''), 'note', 'an older manager')
  t.equal(seen('172.31.4.5', '172.31.4.5'), '')
  t.equal(seen('172.31.4.5', PUBLIC), 'note')
})

t.test("the default pools avoid the host's routes, and explicit pools are checked", async t => {
  const pools = (...routes: string[]): string => choosePools([], routes).pools.join(' ')
  t.equal(
    pools('192.168.1.0/24', 'fd00::/64'),
    '10.48.0.0/12 10.16.0.0/12 10.64.0.0/10 10.128.0.0/10 10.192.0.0/10',
  )
  t.equal(
    pools('10.0.1.0/24', '10.128.0.1/32'),
    '10.48.0.0/12 10.16.0.0/12 10.64.0.0/10 10.192.0.0/10',
  )
  t.equal(pools('10.0.0.0/9', '10.128.0.0/10', '10.192.0.0/11'), '10.224.0.0/12 10.240.0.0/12')
  t.equal(pools('10.0.0.0/8'), '198.18.0.0/15')
  t.match(choosePools([], ['10.0.0.0/8', '198.18.0.0/16']).findings, [{ verdict: 'fault' }])
  t.strictSame(choosePools(['10.9.0.0/16'], ['10.8.0.0/16']).findings, [])
  t.match(choosePools(['10.9.0.0/16'], ['10.9.1.0/24']).findings, [{ verdict: 'note' }])
  t.match(choosePools(['10.9.0.0/16'], ['10.0.0.0/8']).findings, [{ verdict: 'fault' }])
})

t.test('the default pools avoid a Docker Swarm, and an explicit overlap is reported', async t => {
  const swarm = ['10.0.0.0/24', '10.48.1.0/24']
  t.strictSame(choosePools([], ['192.168.1.0/24'], swarm), {
    pools: ['10.16.0.0/12', '10.64.0.0/10', '10.128.0.0/10', '10.192.0.0/10'],
    findings: [],
  })
  t.strictSame(choosePools(['10.9.0.0/16'], [], swarm).findings, [])
  t.match(choosePools(['10.0.0.0/8'], [], swarm).findings, [
    { verdict: 'note', text: /overlaps a Docker Swarm network/ },
  ])
})

const FAULT: HostFinding = { part: 'engine', verdict: 'fault', text: 'stopped', next: 'start it' }
const NOTE: HostFinding = { part: 'programs', verdict: 'note', text: 'wg is missing' }

async function aHost(
  t: Test,
  host: readonly HostFinding[],
  more: object = {},
  path: readonly HostFinding[] = [],
) {
  const config = { ...(await aConfig(t)), ...more }
  const { node } = aDaemon(t, config, {
    checks: { ...passingChecks, host: async () => host, path: async () => path },
  })
  await node.start()
  return { node, config }
}

t.test('a fault stops init, unless checks are skipped or only warn', async t => {
  const { node, config } = await aHost(t, [FAULT, NOTE])
  await t.rejects(node.init(init()), {
    code: 'FailedPrecondition',
    message: /^stopped; start it\. .*--skip-checks/,
  })
  t.strictSame(filesOf(config.dataDir), [])
  t.strictSame((await node.init(init({ skipChecks: true }))).warnings, [])
  const lenient = await aHost(t, [FAULT, NOTE], { hostChecks: 'warn' })
  t.strictSame((await lenient.node.init(init())).warnings, ['stopped; start it', 'wg is missing'])
})

t.test('join checks the path to the manager, and conflicts with the cluster', async t => {
  const { manager, address } = await startFirstManager(t)
  const store = manager.membership?.managing?.manager.store
  const rootCa = store?.view(tx => tx.cluster().rootCa)
  if (!store || !rootCa) throw new Error('the manager is not running')
  const request = {
    addresses: [address],
    token: joinTokens(rootCa).worker,
    advertiseAddress: '127.0.0.1',
  }
  const { node } = await aHost(t, [], {}, [{ ...FAULT, text: 'packets are lost' }])
  await t.rejects(node.join(make(v1.JoinRequest, request)), /packets are lost/)
  t.equal(
    store.view(tx => tx.list('node').length),
    1,
  )

  const network = (name: string, subnet: string) =>
    make(v1.Network, {
      id: name,
      vni: 1,
      subnet,
      spec: { annotations: { name }, ingress: name === 'ingress' },
    })
  const other = {
    id: 'n2',
    description: { hostname: 'h2', dataPathAddress: PUBLIC },
    status: { state: NodeState.NODE_READY },
  }
  const objects = {
    network: [network('ingress', '10.0.0.0/16'), network('db', '10.1.0.0/20')],
    node: [make(v1.Node, other)],
  }
  const tx = {
    cluster: () => make(v1.Cluster, {}),
    list: (kind: 'node' | 'network') => objects[kind],
  }
  const check = (host: object, formerId?: string): readonly string[] =>
    checkJoiningNetwork(tx as never, make(v1.JoiningNetwork, host), formerId)
  t.strictSame(check({ routes: ['192.168.0.0/24', 'nonsense'] }), [])
  t.match(check({ routes: ['10.1.2.0/24'] }), [/overlaps network db/, /address pool 10.0.0.0\/8/])
  t.throws(() => check({ routes: ['10.0.2.0/24'] }), /overlaps network ingress .* published ports/)
  t.match(check({ routes: ['10.0.2.0/24'], warnOnly: true }), [/overlaps network ingress/])
  t.throws(() => check({ natAddress: PUBLIC }), /node h2 already uses the address/)
  t.strictSame(check({ natAddress: PUBLIC }, 'n2'), [])
})
