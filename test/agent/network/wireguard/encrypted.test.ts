// Goal: packets on an encrypted network are sent through the tunnel or not at all, even when tools,
// keys or the device are missing.
// Method: run a node's network layer against a model kernel, with both kernel and userspace
// WireGuard.
import t, { type Test } from 'tap'
import { newPrivateKey, publicKeyOf } from '../../../../agent/network/wireguard/key.ts'
import type { NetworkTable } from '../../../../proto/index.ts'
import type { NetworkState } from '../../../../agent/network/types.ts'
import { aState, aTable, aTask, keyed } from '../builders.ts'
import { task, World } from '../world.ts'

const KEYS = ['h2', 'h3'].map(() => publicKeyOf(newPrivateKey()))
const onN5 = task('a', ['network-5', '10.5.0.2'])

function secret(more: Parameters<typeof aTable>[2] = {}): NetworkTable {
  return aTable(5, ['h1', 'h2', 'h3'], { encrypted: true, ...more })
}

function stateOf(
  table: NetworkTable,
  own: string,
  keys: readonly (string | undefined)[] = KEYS,
): NetworkState {
  return keyed(aState([table]), { h1: own, h2: keys[0], h3: keys[1] })
}

async function world(t: Test, wireguard: 'kernel' | 'userspace' = 'kernel'): Promise<World> {
  const w = new World()
  t.teardown(() => w.networks.stop())
  w.kernel.wireguard = wireguard
  w.networks.update(stateOf(secret(), await w.keys.announced()))
  await w.pass(200)
  return w
}

for (const kind of ['kernel', 'userspace'] as const)
  t.test(`devices and entries are bound to the tunnel (${kind})`, async t => {
    const w = await world(t, kind)
    t.strictSame(w.networks.applied(), { revision: 1, problems: [] })
    const tunnel = w.kernel.links.get('ovwg0')
    t.match(tunnel, { kind: kind === 'kernel' ? 'wireguard' : 'tun', mtu: 1_420, up: true })
    t.match(w.kernel.links.get('ovx1005'), { mtu: 1_370, vxlan: { link: 'ovwg0', port: 4_791 } })
    t.strictSame(w.kernel.fdbSelf.get('ovx1005 02:42:0a:05:00:fd'), ['192.0.2.2 via ovwg0'])
    t.match(w.kernel.tunnel.peers.get(KEYS[0] ?? ''), {
      endpoint: '192.0.2.2:51840',
      allowed: '192.0.2.2/32',
    })
    t.match(w.kernel.table, /udp dport 4791 iifname != "ovwg0" drop/)
    t.match(w.kernel.table, /udp dport 4791 oifname != "ovwg0" drop/)
    const key = await w.keys.current('')
    t.notOk(
      w.kernel.ran.some(line => line.includes(key)),
      'no private key on a command line',
    )
    t.notOk(JSON.stringify(w.log.lines).includes(key), 'the private key is not logged')
    t.match(await w.during(100, w.networks.prepare(onN5, 1_000)), { dns: ['10.5.0.254'] })
  })

t.test('if the tools are missing, the task waits with a reason and nothing is sent', async t => {
  const w = new World()
  t.teardown(() => w.networks.stop())
  w.kernel.wireguard = 'userspace'
  w.kernel.missing.add('wireguard-go')
  w.networks.update(stateOf(secret(), await w.keys.announced()))
  const says =
    /network n5: cannot send encrypted traffic because the WireGuard tunnel is unavailable: the kernel does not support WireGuard .* install wireguard-go/
  t.match(await w.during(3_000, w.networks.prepare(onN5, 1_000)), { message: says })
  t.match(w.networks.applied().problems.join(), says)
  t.equal(w.kernel.fdbSelf.size, 0)
  w.kernel.missing.clear()
  t.match(await w.during(3_000, w.networks.prepare(onN5, 10_000)), { dns: ['10.5.0.254'] })
})

for (const routed of [false, true])
  t.test(`a node needs WireGuard only once it has a peer (routed: ${routed})`, async t => {
    const w = new World()
    t.teardown(() => w.networks.stop())
    w.kernel.wireguard = 'userspace'
    w.kernel.missing.add('wireguard-go').add('wg')
    const own = await w.keys.announced()
    const lone = stateOf(aTable(5, ['h1'], { encrypted: true, routed }), own)
    w.networks.update({ ...lone, peers: new Map([...lone.peers].filter(([id]) => id === 'h1')) })
    t.match(await w.during(1_000, w.networks.prepare(onN5, 1_000)), { dns: ['10.5.0.254'] })
    t.strictSame(w.networks.applied(), { revision: 1, problems: [] })
    const bridge = w.kernel.links.get('ovb1005')

    w.networks.update(stateOf(secret({ routed }), own))
    await w.pass(1_000)
    t.match(w.networks.applied().problems, { length: 1, 0: /install wireguard-go/ })
    t.ok(w.bound.has('10.5.0.254'), 'running tasks keep their DNS server')
    t.equal(w.kernel.fdbSelf.size, 0)

    w.kernel.missing.clear()
    await w.pass(10_000)
    t.strictSame(w.networks.applied().problems, [])
    t.equal(w.kernel.tunnel.peers.size, 2)
    if (routed) t.match(w.kernel.ownRoutes.get('main 10.5.0.253'), { dev: 'ovwg0' })
    else t.match(w.kernel.links.get('ovx1005'), { vxlan: { link: 'ovwg0' } })
    t.equal(w.kernel.links.get('ovb1005'), bridge, 'the containers stay on their bridge')
  })

t.test('behind NAT, only packets inside the tunnel carry the outer address', async t => {
  const w = await world(t)
  const state = keyed(aState([secret(), aTable(6, ['h1', 'h2'])]), { h1: await w.keys.announced() })
  const held = async (natAddress: string | undefined): Promise<readonly string[] | undefined> => {
    w.networks.update({ ...state, natAddress })
    await w.pass(200)
    return w.kernel.addresses.get('ovwg0')?.map(({ local }) => local)
  }
  t.strictSame(await held('203.0.113.1'), ['169.254.47.91', '203.0.113.1'])
  t.match(w.kernel.links.get('ovx1005'), { vxlan: { local: '203.0.113.1' } })
  t.match(w.kernel.links.get('ovx1006'), { vxlan: { local: '192.0.2.1' } })
  t.strictSame(await held('203.0.113.2'), ['169.254.47.91', '203.0.113.2'])
  t.strictSame(await held(undefined), ['169.254.47.91'])
})

t.test('nothing is sent to a node without a key', async t => {
  const w = new World()
  t.teardown(() => w.networks.stop())
  w.networks.update(stateOf(secret(), await w.keys.announced(), [KEYS[0], undefined]))
  await w.pass(200)
  t.strictSame([...w.kernel.fdbSelf.keys()], ['ovx1005 02:42:0a:05:00:fd'])
  t.equal(w.kernel.tunnel.peers.size, 1)
  t.match(w.networks.applied().problems, [/node h3 has not announced a WireGuard key yet/])
})

t.test('the network is interrupted without its tunnel, and both are restored', async t => {
  const w = await world(t, 'userspace')
  w.kernel.run(['ip', 'link', 'del', 'ovwg0'], undefined)
  t.notOk(w.kernel.links.has('ovx1005'), 'fail closed')
  await w.pass(5_100)
  t.ok(w.kernel.links.has('ovx1005'))
  t.equal(w.kernel.fdbSelf.size, 2)
  t.ok((await w.metric('skein_dataplane_repairs_total')) > 0)
})

t.test('removes forwarding entries that bypass the tunnel, and unknown peers', async t => {
  const w = await world(t)
  w.kernel.fdbSelf.set('ovx1005 02:42:0a:05:00:fd', ['192.0.2.2'])
  w.kernel.tunnel.peers.set('stranger', {
    endpoint: '192.0.2.66:51840',
    allowed: '0.0.0.0/0',
    handshake: 0,
  })
  await w.pass(5_100)
  t.strictSame(w.kernel.fdbSelf.get('ovx1005 02:42:0a:05:00:fd'), ['192.0.2.2 via ovwg0'])
  t.notOk(w.kernel.tunnel.peers.has('stranger'))
})

t.test('a node uses its new key once the tables have it', async t => {
  const w = await world(t)
  const before = w.kernel.tunnel.privateKey
  w.clock.advance(3_600_000)
  const next = await w.keys.announced()
  await w.pass(5_100)
  t.equal(w.kernel.tunnel.privateKey, before)
  const other = publicKeyOf(newPrivateKey())
  w.networks.update(stateOf(secret(), next, [other, KEYS[1]]))
  await w.pass(200)
  t.equal(publicKeyOf(w.kernel.tunnel.privateKey), next)
  t.strictSame([...w.kernel.tunnel.peers.keys()], [other, KEYS[1]])
  t.ok(w.kernel.links.has('ovx1005'), 'the network was not touched')
})

t.test('a missed handshake is repeated soon, by only one of the two nodes', async t => {
  const w = new World()
  t.teardown(() => w.networks.stop())
  const [h2 = '', h3 = ''] = KEYS
  w.kernel.tunnel.ignoredHandshakes.set(h2, 2)
  w.kernel.tunnel.ignoredHandshakes.set(h3, Infinity)
  const state = stateOf(secret(), await w.keys.announced())
  w.networks.update(state)
  await w.pass(3_000)
  const callsOf = (key: string): number => w.kernel.tunnel.calls.filter(k => k === key).length
  t.equal(callsOf(h2), 3)
  await w.pass(60_000)
  t.equal(callsOf(h2), 3, 'an established session is left unchanged')
  t.equal(callsOf(h3), 6, 'retries for an unreachable node are eventually left to WireGuard')
  t.equal(
    await w.metric('skein_dataplane_repairs_total'),
    0,
    'the retries are not counted as drift',
  )

  // Now check the node at the other end of the tunnel.
  const other = new World()
  t.teardown(() => other.networks.stop())
  other.kernel.tunnel.ignoredHandshakes.set(h2, 2)
  const address = '192.0.2.9'
  other.kernel.addresses.set('eth0', [{ local: address, prefixlen: 24 }])
  other.networks.update({ ...state, address })
  await other.pass(10_000)
  t.strictSame(other.kernel.tunnel.calls, [h2, h3])
})

t.test(
  'without VXLAN, routes the address into the tunnel and adds it to the peer’s allowed IPs',
  async t => {
    const w = new World()
    t.teardown(() => w.networks.stop())
    const endpoints = [aTask('a', '10.5.0.2', 'h1'), aTask('b', '10.5.0.3', 'h2')]
    w.networks.update(stateOf(secret({ routed: true, endpoints }), await w.keys.announced()))
    await w.pass(1_200)
    t.strictSame(w.networks.applied(), { revision: 1, problems: [] })
    t.notOk(w.kernel.links.has('ovx1005'))
    t.equal(w.kernel.links.get('ovb1005')?.mtu, 1_420, 'the bridge uses the tunnel’s full MTU')
    t.match(w.kernel.ownRoutes.get('main 10.5.0.3'), { dev: 'ovwg0' })
    const allowed = (): string | undefined => w.kernel.tunnel.peers.get(KEYS[0] ?? '')?.allowed
    t.equal(allowed(), '192.0.2.2/32,10.5.0.3/32,10.5.0.253/32')
    t.match(w.kernel.table, '"ovb1005" . 10.5.0.0/24')
    t.match(w.kernel.bridgeTable, '02:42:0a:05:00:03 : 02:42:0a:05:00:fe')

    w.kernel.ownRoutes.delete('main 10.5.0.3')
    w.kernel.ownRoutes.set('main 10.5.0.66', { dst: '10.5.0.66', dev: 'ovwg0', table: 'main' })
    const peer = w.kernel.tunnel.peers.get(KEYS[0] ?? '')
    if (peer) peer.allowed = '192.0.2.2/32'
    await w.pass(5_100)
    t.ok(w.kernel.ownRoutes.has('main 10.5.0.3'), 'a deleted route is restored')
    t.notOk(w.kernel.ownRoutes.has('main 10.5.0.66'), 'an unexpected route is removed')
    t.match(allowed(), '10.5.0.3/32')
    t.equal(await w.metric('skein_dataplane_repairs_total'), 3)
  },
)

t.test(
  'removes the tunnel when no network is encrypted, and uses a plain device after encryption is disabled',
  async t => {
    const w = await world(t)
    w.networks.update(stateOf(aTable(5, ['h1', 'h2', 'h3']), ''))
    await w.pass(10_300)
    t.notOk(w.kernel.links.has('ovwg0'))
    t.match(w.kernel.links.get('ovx1005'), { vxlan: { port: 4_790 } })
  },
)
