// Goal: while a network is being encrypted, a node always receives what a node one step ahead or
// behind sends, and reports a step only once it is in effect.
// Method: take a node's network layer through the steps against a model kernel.
import t, { type Test } from 'tap'
import { newPrivateKey, publicKeyOf } from '../../../../agent/network/wireguard/key.ts'
import { make } from '../../../../proto/codec.ts'
import { type EncryptionStep, v1 } from '../../../../proto/index.ts'
import { aState, ingress, keyed } from '../builders.ts'
import { World } from '../world.ts'

const [H2, H3] = [publicKeyOf(newPrivateKey()), publicKeyOf(newPrivateKey())]
const ID = ingress().networkId

function aNode(t: Test) {
  const w = new World()
  t.teardown(() => w.networks.stop())
  const take = async (step: number): Promise<void> => {
    const change = { encryptionStep: step as EncryptionStep, encrypted: step > 1, mtu: 1_370 }
    const keys = { h1: await w.keys.announced(), h2: H2, h3: H3 }
    w.networks.update(keyed(aState([ingress(step > 0 ? change : {})], step + 1), keys))
    await w.pass(3_000)
  }
  const vxlans = (): string[] =>
    [...w.kernel.links].flatMap(([name, { vxlan }]) => (vxlan ? `${name}:${vxlan.port}` : []))
  return { w, take, vxlans }
}

t.test('no device that carries traffic is recreated', async t => {
  const { w, take, vxlans } = aNode(t)
  const remotes = (device: string): string[] =>
    [...w.kernel.fdbSelf].flatMap(([key, nodes]) => (key.startsWith(`${device} `) ? nodes : []))
  await take(0)
  const [plain, networks] = [w.kernel.links.get('ovx1007'), await w.engine.list()]
  await take(1)
  const sealed = w.kernel.links.get('ovx1007_0')
  t.strictSame(vxlans(), ['ovx1007:4790', 'ovx1007_0:4791'])
  t.strictSame(remotes('ovx1007_0'), [], 'nothing is sent encrypted yet')
  t.match(w.kernel.table, /udp dport 4791 iifname != "ovwg0" drop/)
  t.strictSame(w.networks.encryptionSteps(), { [ID]: 1 })
  await take(2)
  t.equal(w.kernel.links.get('ovx1007'), plain)
  t.ok(remotes('ovx1007_0').includes('192.0.2.2 via ovwg0'))
  t.strictSame(w.networks.encryptionSteps(), { [ID]: 2 })
  await take(3)
  t.strictSame(vxlans(), ['ovx1007_0:4791'])
  t.strictSame(w.networks.encryptionSteps(), { [ID]: 3 })
  await take(4)
  await w.pass(65_000)
  t.equal(w.kernel.links.get('ovx1007_0'), sealed)
  t.strictSame(w.networks.encryptionSteps(), {})
  t.strictSame(await w.engine.list(), networks)
  t.strictSame(w.networks.applied(), { revision: 5, problems: [] })
})

t.test('a node without a tunnel keeps its traffic, and does not report the step', async t => {
  const { w, take } = aNode(t)
  await take(0)
  const entries = new Map(w.kernel.fdbSelf)
  w.kernel.wireguard = 'userspace'
  w.kernel.missing.add('wireguard-go')
  await take(1)
  t.strictSame(w.kernel.fdbSelf, entries)
  t.strictSame(w.networks.encryptionSteps(), {})
  w.kernel.missing.clear()
  await w.pass(6_000)
  t.strictSame(w.networks.encryptionSteps(), { [ID]: 1 })
})

t.test('a check opens the tunnel on a node without networks, for a while', async t => {
  const { w } = aNode(t)
  w.networks.update({ ...aState([]), peers: new Map() })
  await w.pass(200)
  const peers = [await w.keys.announced(), H2].map((wireguardPublicKey, at) => ({
    nodeId: `h${at + 1}`,
    address: `192.0.2.${at + 1}`,
    wireguardPublicKey,
  }))
  const question = make(v1.NetworkQuestion, { tunnel: { peers, linkMtu: 1_500 } })
  w.kernel.wireguard = 'userspace'
  w.kernel.missing.add('wireguard-go')
  t.match(await w.during(7_000, w.networks.answer(question)), {
    report: { problems: [/install wireguard-go/], probes: [{ peerId: 'h2', isEncrypted: false }] },
  })
  w.kernel.missing.clear()
  await w.during(7_000, w.networks.answer(question))
  t.ok(w.kernel.tunnel.peers.has(H2))
  await w.pass(40_000)
  t.notOk(w.kernel.links.has('ovwg0'))
})
