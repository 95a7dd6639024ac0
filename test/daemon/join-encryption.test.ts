// Goal: a host joins a cluster that encrypts only if the tunnel can work, and is told what to fix.
// Method: the leader's check against a store, the tool check against canned commands, and the port
// probe on loopback.
import t from 'tap'
import type { RunProgram } from '../../daemon/doctor/finding.ts'
import { checkWireguard, missingWireguardTools } from '../../daemon/doctor/wireguard.ts'
import { echoOnTunnelPort, probeTunnelPort } from '../../daemon/host/tunnel-port.ts'
import { checkJoiningTunnel } from '../../manager/nodes/ca/joining-tunnel.ts'
import { createMemoryStore } from '../../manager/state/store/memory-proposer.ts'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import { SimClock, systemClock } from '../../runtime/clock.ts'
import { silentLog } from '../../runtime/log.ts'
import { seededRandom } from '../../runtime/random.ts'
import { freePort } from './node-fixture.ts'

interface Join {
  readonly encryptNetworks?: boolean
  readonly encryptedNetwork?: string
  readonly nodes?: readonly string[]
  readonly leaderLacks?: readonly string[]
  readonly isOpen?: boolean
  readonly tunnel?: object
  readonly warnOnly?: boolean
}

async function check(join: Join): Promise<readonly string[]> {
  const { encryptNetworks = true, encryptedNetwork: name, nodes = ['h1'], warnOnly = false } = join
  const store = createMemoryStore({
    clock: new SimClock(),
    random: seededRandom(1),
    log: silentLog,
  })
  await store.update(tx => {
    tx.create('cluster', make(v1.Cluster, { id: 'c', spec: { encryptNetworks } }))
    for (const id of nodes)
      tx.create('node', make(v1.Node, { id, spec: {}, description: { hostname: id } }))
    if (name === undefined) return
    const spec = { annotations: { name }, ingress: name === 'ingress' }
    tx.create('network', make(v1.Network, { id: name, encrypted: true, spec }))
  })
  const checks = {
    missingTools: async () => join.leaderLacks ?? [],
    probe: async () => join.isOpen ?? true,
  }
  const tunnel = { address: '192.0.2.2', nonce: 'n', ...join.tunnel }
  return checkJoiningTunnel(store, checks, make(v1.JoiningNetwork, { tunnel, warnOnly }))
}

t.test('a cluster that encrypts rejects a host whose tunnel cannot work', async t => {
  t.strictSame(await check({}), [])
  await t.rejects(check({ tunnel: { missingTools: ['wg'] } }), {
    code: 'FailedPrecondition',
    message: /on this host, wg is missing; run there: apt install wireguard-tools, or: dnf/,
  })
  await t.rejects(check({ leaderLacks: ['wireguard-go'] }), /on node h1, the kernel has no Wire/)
  await t.rejects(check({ isOpen: false }), /51840\/udp is closed .*192\.0\.2\.2.*ufw allow Skein/)
  await t.rejects(check({ tunnel: { isPortInUse: true } }), /another process .* 51840\/udp/)
  t.match(await check({ isOpen: false, warnOnly: true }), [/51840\/udp is closed/])
  t.strictSame(await check({ leaderLacks: ['wg'], nodes: ['h1', 'h2'] }), [])
})

t.test('another cluster checks only what its networks need', async t => {
  const join = { encryptNetworks: false, isOpen: false }
  t.strictSame(await check(join), [])
  t.match(await check({ ...join, encryptedNetwork: 'db' }), [/encrypts some networks, but 51840/])
  await t.rejects(check({ ...join, encryptedNetwork: 'ingress' }), /51840/)
})

t.test('wireguard-go is needed only without kernel support, and nothing on one node', async t => {
  const host =
    (...working: string[]): RunProgram =>
    async argv => ({ code: working.some(end => argv.at(-1)?.endsWith(end)) ? 0 : 1, output: '' })
  t.strictSame(await missingWireguardTools(host('wg', 'wireguard')), [])
  t.strictSame(await missingWireguardTools(host('wg', 'wireguard-go', 'tun')), [])
  t.strictSame(await missingWireguardTools(host('wg', 'wireguard-go')), ['/dev/net/tun'])
  t.strictSame(await missingWireguardTools(host('wireguard')), ['wg'])
  t.strictSame(await missingWireguardTools(host('tun')), ['wg', 'wireguard-go'])
  t.match(await checkWireguard(host(), false), [{ verdict: 'ok' }])
  t.match(await checkWireguard(host('tun'), true), [{ verdict: 'note', next: /wireguard-go/ }])
})

t.test('a joining host echoes only its nonce, and releases the port', async t => {
  const port = await freePort()
  const echo = await echoOnTunnelPort('127.0.0.1', 'nonce', port)
  t.ok(await probeTunnelPort(systemClock, '127.0.0.1', 'nonce', port))
  await t.rejects(echoOnTunnelPort('127.0.0.1', 'nonce', port), /EADDRINUSE/)
  const hasty = Object.create(systemClock, {
    after: { value: (_ms: number, work: () => void) => systemClock.after(2, work) },
  }) as typeof systemClock
  t.notOk(await probeTunnelPort(hasty, '127.0.0.1', 'other', port))
  await echo[Symbol.asyncDispose]()
  await using again = await echoOnTunnelPort('127.0.0.1', 'nonce', port)
  t.ok(again)
})
