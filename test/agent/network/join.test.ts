// Goal: a node configures its networks to match the endpoint tables, and a task either starts once
// its networks are ready or reports why they are not.
// Method: run a node's network layer against a model kernel and engine, in virtual time.
import t from 'tap'
import { Firewall } from '../../../agent/network/nft/firewall.ts'
import { nameTables } from '../../../agent/network/dns/answer.ts'
import { HostFactsReader, readHostFacts } from '../../../agent/network/kernel/facts.ts'
import type { Commands } from '../../../agent/tools/commands.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { SimClock, sleep } from '../../../runtime/clock.ts'
import { aState, aTable, aTask, ingress } from './builders.ts'
import { onN5, task, World } from './world.ts'

t.test(
  'creates devices, a packet filter, an engine network and a DNS server from a table, so that a task can start',
  async t => {
    const w = new World()
    t.strictSame(await w.networks.prepare(task('none'), 0), {
      attachments: [],
      dns: [],
      resolvConf: undefined,
    })
    w.networks.update(aState([aTable(5, ['h1', 'h2']), aTable(6, ['h1'])], 3))
    const networking = await w.during(
      100,
      w.networks.prepare(task('a', ['network-6', '10.6.0.2'], ['network-5', '10.5.0.2']), 5_000),
    )
    t.match(networking, {
      attachments: [
        {
          networkId: 'network-6',
          engineNetwork: 'n6',
          address: '10.6.0.2',
          mac: '02:42:0a:06:00:02',
        },
        { networkId: 'network-5', engineNetwork: 'n5', address: '10.5.0.2' },
      ],
      dns: ['10.6.0.254'],
      resolvConf: /^nameserver 10.6.0.254\noptions/,
    })
    t.ok(w.kernel.links.has('ovb1005') && w.kernel.links.has('ovx1006'))
    t.strictSame([...w.bound].sort(), ['10.5.0.254', '10.6.0.254'])
    t.strictSame(w.networks.applied(), { revision: 3, problems: [] })
    t.equal(await w.metric('skein_overlay_networks'), 2)
    t.equal(await w.metric('skein_overlay_transmit_errors_total'), 6)
    await w.networks.stop()
    t.ok(w.kernel.links.has('ovb1005'), 'traffic continues without the agent')
    t.equal(w.bound.size, 0)
  },
)

t.test('creates the engine network while the packet filter loads, and waits for both', async t => {
  const w = new World()
  const run = w.kernel.run.bind(w.kernel)
  const loaded = sleep(w.clock, 300)
  w.kernel.run = async (...args) => {
    if (args[0][0] === 'nft') await loaded
    return run(...args)
  }
  w.networks.update(aState([aTable(5, ['h1'])]))
  t.match(await w.during(200, w.networks.prepare(onN5, 100)), { code: 'DeadlineExceeded' })
  t.equal(w.engine.created.length, 1)
  t.match(await w.during(200, w.networks.prepare(onN5, 200)), { dns: ['10.5.0.254'] })
  await w.networks.stop()
})

t.test('no task starts until the rules that isolate its network are loaded', async t => {
  const w = new World()
  let rejected: string | undefined = 'ip'
  const run = w.kernel.run.bind(w.kernel)
  w.kernel.run = async (argv, input) =>
    input?.startsWith(`add table ${rejected} skein\n`) === true
      ? { code: 1, stdout: '', stderr: 'Error: Could not process rule' }
      : run(argv, input)
  const endpoints = [aTask('b', '10.7.0.2', 'h1', { serviceId: 'web' })]
  const onIngress = task('b', ['network-7', '10.7.0.2'])
  w.networks.update(aState([aTable(5, ['h1']), ingress({ endpoints })]))
  t.match(await w.during(200, w.networks.prepare(onN5, 100)), {
    code: 'Unavailable',
    message: /^network n5: failed to load its firewall rules: .*Could not process rule/,
  })
  t.equal(w.networks.applied().problems.length, 1)
  rejected = 'bridge'
  w.kernel.bridgeTable = undefined
  await w.pass(1_100)
  t.match(await w.during(200, w.networks.prepare(onN5, 100)), { dns: ['10.5.0.254'] })
  t.match(await w.during(200, w.networks.prepare(onIngress, 100)), { code: 'Unavailable' })
  rejected = undefined
  t.match(await w.during(2_000, w.networks.prepare(onIngress, 2_000)), {
    attachments: [{ engineNetwork: '0.n7' }],
  })
  await w.networks.stop()
})

t.test('a task waits for no timer, and for few commands, on another new network', async t => {
  const w = new World()
  w.networks.update(aState([aTable(6, ['h1', 'h2'])]))
  await w.pass(3_000)
  w.kernel.ran.length = 0
  w.networks.update(aState([aTable(6, ['h1', 'h2']), aTable(5, ['h1', 'h3'])], 2))
  t.match(await w.during(0, w.networks.prepare(onN5, 0.5)), { dns: ['10.5.0.254'] })
  await w.pass(1_000)
  const count = (start: string): number => w.kernel.ran.filter(it => it.startsWith(start)).length
  t.strictSame(['sysctl -q', 'nft', 'ping'].map(count), [1, 2, 0])
  await w.networks.stop()
})

t.test('the networks are settled once DNS is serving, or after the timeout', async t => {
  const w = new World()
  await w.networks.settled(0)
  w.networks.update(aState([aTable(5, ['h1'])]))
  t.equal(w.bound.size, 0)
  await w.during(1_000, w.networks.settled(5_000))
  t.strictSame([...w.bound], ['10.5.0.254'])
  await w.networks.settled(0)
  await w.networks.stop()
})

t.test('a task waits for its gateway, and fails with the reason after the time limit', async t => {
  const w = new World()
  w.networks.update(aState([]))
  t.match(await w.during(2_000, w.networks.prepare(onN5, 1_000)), {
    code: 'DeadlineExceeded',
    message:
      'networks of task a were not ready within 1000 ms: the managers have not sent network network-5 to node h1',
  })
  w.networks.update(aState([aTable(5, ['h2'])]))
  t.match(await w.during(2_000, w.networks.prepare(onN5, 1_000)), {
    message: /network n5 has no gateway address for node h1 yet/,
  })
  const waiting = w.networks.prepare(onN5, 10_000)
  await w.pass(3_000)
  w.networks.update(aState([aTable(5, ['h1', 'h2'])]))
  t.match(await w.during(500, waiting), { dns: ['10.5.0.254'] })
  await w.networks.stop()
})

t.test(
  'immediately rejects a subnet that overlaps a host route, without affecting other networks',
  async t => {
    const w = new World()
    w.kernel.routes.push({ dst: '10.5.0.0/16', dev: 'eth0' })
    w.networks.update(
      aState(
        [
          aTable(5, ['h1']),
          aTable(6, ['h1'], {
            subnet: '172.20.0.0/24',
            gateways: [{ nodeId: 'h1', address: '172.20.0.9' }],
          }),
        ],
        8,
      ),
    )
    const message =
      'network n5: subnet 10.5.0.0/24 overlaps host route 10.5.0.0/16 dev eth0 on node h1'
    t.match(await w.during(100, w.networks.prepare(onN5, 60_000)), {
      code: 'FailedPrecondition',
      message,
    })
    t.notOk(w.kernel.links.has('ovb1005'))
    t.ok(w.kernel.links.has('ovb1006'))
    t.strictSame(w.networks.applied(), { revision: 8, problems: [message] })
    await w.networks.stop()
  },
)

t.test('enables hairpin mode on a started task’s port if the network has virtual IPs', async t => {
  const w = new World()
  const services = [{ serviceId: 's', name: 'web', virtualIp: '10.5.0.9' }]
  w.networks.update(aState([aTable(5, ['h1'], { services })]))
  await w.pass(100)
  t.equal(w.kernel.links.get('ovb1005')?.nfCall, 1)
  const port = { learning: true, neigh_suppress: false, hairpin: false }
  w.kernel.links.set('veth1', {
    kind: 'veth',
    mac: '5e:00:00:00:00:09',
    up: true,
    mtu: 1450,
    master: 'ovb1005',
    nfCall: 0,
    port,
  })
  await w.during(100, w.networks.started(onN5))
  t.equal(w.kernel.links.get('veth1')?.port.hairpin, true)
  t.equal(await w.metric('skein_dataplane_repairs_total'), 0, 'a new port is not counted as drift')
  await w.networks.stop()
})

t.test(
  'filters only the bridges that need it, and keeps other programs’ bridges filtered',
  async t => {
    const w = new World()
    const forAll = 'net.bridge.bridge-nf-call-iptables'
    const port = { learning: true, neigh_suppress: false, hairpin: false }
    const docker0 = { kind: 'bridge', mac: '', up: true, mtu: 1500, nfCall: 0, port }
    w.kernel.links.set('docker0', docker0)
    w.kernel.sysctls.set(forAll, '1')
    const balanced = aTable(5, ['h1'], {
      services: [{ serviceId: 's', name: 'web', virtualIp: '10.5.0.9' }],
    })
    w.networks.update(aState([balanced]))
    await w.pass(100)
    t.equal(
      w.kernel.sysctls.get(forAll),
      '1',
      'the global setting is unchanged if disabling it has no benefit',
    )
    w.networks.update(aState([balanced, aTable(6, ['h1'])], 2))
    await w.pass(100)
    t.equal(w.kernel.sysctls.get(forAll), '0')
    t.strictSame(
      ['docker0', 'ovb1005', 'ovb1006'].map(name => w.kernel.links.get(name)?.nfCall),
      [1, 1, 0],
    )
    // Simulate the engine turning bridge netfilter back on globally for one of its bridges.
    w.kernel.links.set('br-1', { ...docker0, nfCall: 0 })
    w.kernel.sysctls.set(forAll, '1')
    await w.pass(5_100)
    t.equal(w.kernel.sysctls.get(forAll), '0')
    t.equal(w.kernel.links.get('br-1')?.nfCall, 1)
    t.equal(
      await w.metric('skein_dataplane_repairs_total'),
      0,
      'the change is not counted as drift',
    )
    await w.networks.stop()
  },
)

t.test('reports a DNS port in use as a problem until the port is free', async t => {
  const w = new World()
  w.portTaken = true
  w.networks.update(aState([aTable(5, ['h1'])]))
  await w.pass(100)
  t.match(w.networks.applied().problems, [
    'DNS socket error on 10.5.0.254:53/udp: the port is in use by another process',
  ])
  w.portTaken = false
  await w.pass(1_100)
  t.strictSame(w.networks.applied().problems, [])
  await w.networks.stop()
})

t.test(
  'reports a missing tool by name, and requires only ip on a node without overlays',
  async t => {
    const w = new World()
    w.kernel.missing.add('bridge')
    w.networks.update(aState([]))
    await w.pass(100)
    t.strictSame(w.networks.applied(), { revision: 1, problems: [] })
    w.networks.update(aState([aTable(5, ['h1'])], 2))
    t.match(await w.during(2_000, w.networks.prepare(onN5, 1_000)), {
      message: /bridge is not installed on this host/,
    })
    t.strictSame(w.networks.applied(), {
      revision: 1,
      problems: ['network: bridge is not installed on this host'],
    })
    await w.networks.stop()
  },
)

t.test('the managers receive the host’s MTU and routes', async t => {
  const { kernel } = new World()
  kernel.routes.push({ dst: '10.8.0.0/16', dev: 'tun0' }, { dst: '10.5.0.0/24', dev: 'ovb1005' })
  kernel.routes.push(
    { dst: '10.9.0.0/16', dev: 'tailscale0', table: '52' },
    { dst: '10.10.0.0/16', dev: '', table: '52', type: 'throw' },
    { dst: '127.0.0.0/8', dev: 'lo', table: 'local', type: 'local' },
    { dst: '0.0.0.0/1', dev: 'tun0' },
  )
  t.strictSame(await readHostFacts(kernel, '192.0.2.1'), {
    underlayMtu: 1500,
    hostRoutes: ['10.8.0.0/16', '192.0.2.0/24'],
    policyRoutes: ['10.9.0.0/16'],
  })
  await t.rejects(readHostFacts(kernel, '192.0.2.9'), { code: 'FailedPrecondition' })
  t.equal(nameTables('h1', []).networks.length, 0)
})

t.test('a route of a device that was deleted in the meantime is not reported', async t => {
  const { kernel } = new World()
  // Simulates the output of `ip` when a device has been deleted but its routes still exist.
  kernel.routes.push({ dst: '10.5.0.0/24', dev: 'if7' })
  const going: Commands = {
    run: async (argv, input) => {
      const result = await kernel.run(argv, input)
      if (argv.includes('route')) kernel.routes.splice(2)
      return result
    },
  }
  t.strictSame((await readHostFacts(going, '192.0.2.1')).hostRoutes, ['192.0.2.0/24'])
})

t.test('unchanged host facts are cached for a while', async t => {
  const { kernel } = new World()
  const clock = new SimClock()
  let addresses = 'eth0 192.0.2.1'
  const reader = new HostFactsReader(kernel, clock, () => addresses)
  const asked = async (): Promise<number> => {
    const before = kernel.ran.length
    await reader.read('192.0.2.1')
    return kernel.ran.length - before
  }
  const once = await asked()
  t.ok(once > 0)
  t.equal(await asked(), 0)
  addresses += ', tun0 10.8.0.1'
  t.equal(await asked(), once, 'a new address invalidates the cache')
  clock.advance(20_000)
  t.equal(await asked(), once, 'the cache expires')
})

t.test('a node without networks runs no commands until it has one', async t => {
  const w = new World()
  w.networks.update(aState([], 1))
  await w.pass(100)
  const asked = w.kernel.ran.length
  t.ok(asked > 0, 'checks once for leftovers from a previous run')
  await w.pass(60_000)
  t.equal(w.kernel.ran.length, asked)
  w.networks.update(aState([aTable(5, ['h1'])], 2))
  await w.during(100, w.networks.prepare(onN5, 5_000))
  t.equal(w.networks.applied().revision, 2)
  w.networks.update(aState([], 3))
  await w.pass(10_000)
  t.equal(w.networks.applied().revision, 3)
  t.same([...w.kernel.links.keys()], ['eth0'])
  const after = w.kernel.ran.length
  await w.pass(60_000)
  t.equal(w.kernel.ran.length, after)
})

t.test(
  'every node accepts connections on published ports, but only nodes with a task have an engine network',
  async t => {
    const w = new World()
    const engineNetworks = w.engine.networks.size
    w.networks.update(aState([ingress()]))
    await w.pass(100)
    t.match(w.kernel.table, /port_tcp_8080 \{[^}]*10\.7\.0\.3 \. 80/)
    t.match(w.kernel.bridgeTable, '0x4f5700fd : 02:42:0a:07:00:fd')
    t.same([...w.kernel.rules], ['pref 4790 fwmark 0x4f570000/0xffff0000 lookup 4790'])
    t.match(w.kernel.ownRoutes.get('4790 default'), { dev: 'ovb1007', gateway: '169.254.47.90' })
    t.equal(w.kernel.neighbours.get('ovb1007 169.254.47.90'), '02:42:a9:fe:2f:5a')
    t.ok(w.kernel.fdbMaster.has('ovx1007 02:42:a9:fe:2f:5a'))
    t.notOk(w.kernel.fdbSelf.has('ovx1007 02:42:a9:fe:2f:5a'))
    t.same([...w.held], ['0.0.0.0:8080/tcp', ':::8080/tcp'])
    t.equal(w.bound.size, 0, 'no DNS server runs on the ingress network')
    t.equal(w.engine.networks.size, engineNetworks)
    const endpoints = [aTask('a', '10.7.0.2', 'h1', { serviceId: 'web' })]
    w.networks.update(aState([ingress({ endpoints })], 2))
    const onIngress = task('a', ['network-7', '10.7.0.2'])
    t.match(await w.during(100, w.networks.prepare(onIngress, 5_000)), {
      attachments: [{ engineNetwork: '0.n7', address: '10.7.0.2' }],
      dns: { length: 0 },
      resolvConf: undefined,
    })
    w.networks.update(aState([], 3))
    await w.pass(2_000)
    t.equal(w.kernel.table, undefined)
    t.equal(w.kernel.bridgeTable, undefined)
    t.equal(w.kernel.rules.size + w.kernel.ownRoutes.size + w.held.size, 0)
    await w.networks.stop()
  },
)

t.test(
  'a task uses the ingress network for its default route and its other network for DNS',
  async t => {
    const w = new World()
    const endpoints = [aTask('a', '10.7.0.2', 'h1', { serviceId: 'web' })]
    w.networks.update(aState([aTable(5, ['h1']), ingress({ endpoints })]))
    const driverOptions = { 'com.docker.network.endpoint.ifname': 'back0' }
    const both = {
      ...task('a', ['network-5', '10.5.0.2'], ['network-7', '10.7.0.2']),
      spec: make(v1.TaskSpec, { networks: [{ target: 'network-5', driverOptions }] }),
    }
    t.match(await w.during(100, w.networks.prepare(both, 5_000)), {
      attachments: [{ engineNetwork: '0.n7' }, { engineNetwork: 'n5', driverOptions }],
      dns: ['10.5.0.254'],
    })
    await w.networks.stop()
  },
)

t.test(
  'a port published on a CIDR range is served on the host’s addresses in that range',
  async t => {
    const w = new World()
    const ports = [
      { target: 80, published: 80, hostIp: '192.0.2.0/24' },
      { target: 80, published: 81, hostIp: '192.0.3.0/24' },
    ]
    w.networks.update(aState([ingress({ services: [{ serviceId: 'web', name: 'web', ports }] })]))
    await w.pass(100)
    t.match(w.kernel.table, '192.0.2.1 . tcp . 80 : goto port_tcp_80_c0000201')
    t.notMatch(w.kernel.table, 'tcp . 81')
    t.same([...w.held], ['192.0.2.1:80/tcp'])
    t.same(w.networks.applied().problems, [])
    await w.networks.stop()
  },
)

t.test('reports a port that is in use no later than the revision that publishes it', async t => {
  const w = new World()
  w.listening.add('8080/tcp')
  w.networks.update(aState([ingress()]))
  const seen = w.networks.settled(1_000).then(() => w.networks.lastingProblems())
  const slowCleanup = t.capture(Firewall.prototype, 'cut', () => sleep(w.clock, 500).then(() => []))
  await w.pass(1_000)
  t.equal(slowCleanup().length, 1)
  t.match(await seen, { length: 1, 0: { port: '8080/tcp' } })
  await w.networks.stop()
})

t.test('reports a port used by another program as a problem until the port is free', async t => {
  const w = new World()
  w.listening.add('8080/tcp')
  w.networks.update(aState([ingress()]))
  await w.pass(100)
  t.notMatch(w.kernel.table, '8080')
  t.match(w.networks.applied().problems, [
    'published port 8080/tcp is unavailable on node h1: the port is in use by another process; free the port on that node or publish a different port',
  ])
  t.match(w.networks.lastingProblems(), { length: 1, 0: { port: '8080/tcp' } })
  w.listening.clear()
  await w.pass(6_000)
  t.match(w.kernel.table, 'port_tcp_8080')
  t.strictSame(w.networks.lastingProblems(), [])
  t.strictSame(w.networks.applied().problems, [])
  await w.networks.stop()
})
