// Goal: `network encrypt` changes nothing unless every check passes, takes a step only when all of
// a network's nodes have taken the last one, and succeeds only once the last step is in effect.
// Method: run the CLI against the real control API and control loop, with scripted nodes.
import t, { type Test } from 'tap'
import { loopDeps } from '../../manager/controller/loop.ts'
import {
  advanceEncryption,
  networkEncryption,
} from '../../manager/workloads/networks/encryption.ts'
import { make } from '../../proto/codec.ts'
import {
  type LinkProbeInit,
  type NetworkInit,
  type Node,
  NodeState,
  type StreamFrame,
  type StreamRequest,
  TaskState,
  v1,
} from '../../proto/index.ts'
import { duplexPair } from '../../runtime/duplex.ts'
import { realControl } from './real-control.ts'

const NODES = ['m1', 'n2', 'n3']

async function aCluster(t: Test) {
  const faults = {
    problems: {} as Record<string, string[]>,
    paths: {} as Record<string, LinkProbeInit>,
  }
  const openStream = async (nodeId: string, request: StreamRequest) => {
    if (request.kind !== 'network' || request.network.kind !== 'tunnel') throw new Error('no check')
    const { peers, linkMtu } = request.network.tunnel
    const probes = peers
      .filter(peer => peer.nodeId !== nodeId)
      .map(({ nodeId: peerId }) => ({
        peerId,
        isEncrypted: true,
        wantedMtu: linkMtu,
        mtu: linkMtu,
        ...faults.paths[[nodeId, peerId].sort().join()],
      }))
    const report = { probes, problems: faults.problems[nodeId] ?? [] }
    const [manager, node] = duplexPair<StreamFrame, StreamFrame>()
    node.send(make(v1.StreamFrame, { streamId: request.id, end: true, network: { report } }))
    return manager
  }
  const { skein, store, deps } = await realControl(t, {}, { openStream })
  let vni = 4096
  const addNetwork = (name: string, spec: NetworkInit['spec'], more: NetworkInit = {}) => {
    const allocated = { vni: ++vni, subnet: `10.${vni - 4096}.0.0/24`, mtu: 1_450 }
    const init = { id: name, spec: { annotations: { name }, ...spec }, ...allocated, ...more }
    return store.update(tx => tx.create('network', make(v1.Network, init)))
  }
  await store.update(tx => {
    tx.update('cluster', { ...tx.cluster(), logFormat: 6 })
    tx.delete('node', 'm1')
    for (const [at, id] of NODES.entries()) {
      const description = { hostname: id, underlayMtu: 1_500, dataPathAddress: `192.0.2.${at + 1}` }
      tx.create('node', make(v1.Node, { id, description, status: { state: NodeState.NODE_READY } }))
    }
    const networks = [{ networkId: 'blue', address: '10.2.0.2' }]
    const status = { state: TaskState.RUNNING }
    tx.create('task', make(v1.Task, { id: 't', nodeId: 'n2', networks, status }))
  })
  const gateways = NODES.map(nodeId => ({ nodeId }))
  const optOut = { driverOptions: { encrypted: 'false' } }
  await addNetwork('ingress', { ingress: true, ...optOut }, { gateways })
  await addNetwork('blue', {}, { gateways })
  await addNetwork('open', optOut)
  const change = (id: string, edit: (node: Node) => object) =>
    store.update(tx => {
      const node = tx.resolve('node', id)
      tx.update('node', { ...node, ...edit(node) })
    })
  const describe = (id: string, fields: object) =>
    change(id, ({ description }) => ({ description: { ...description, ...fields } }))
  const network = (id: string) => store.view(tx => tx.resolve('network', id))
  const encrypt = (...flags: string[]) => skein('network', 'encrypt', ...flags)
  return { skein, store, deps, faults, addNetwork, change, describe, network, encrypt }
}

type Scene = Awaited<ReturnType<typeof aCluster>>

const OBSTACLES: readonly (readonly [RegExp, (scene: Scene) => unknown])[] = [
  [/earlier release: n3; run: skein upgrade/, c => c.describe('n3', { skeinVersion: '0.6.0' })],
  [
    /while they are down: n3; start each one/,
    c => c.change('n3', ({ status }) => ({ status: { ...status, state: NodeState.DOWN } })),
  ],
  [
    /failed: n2 and n3 cannot complete a WireGuard handshake; allow 51840\/udp[^.]*$/,
    c => (c.faults.paths['n2,n3'] = { isEncrypted: false }),
  ],
  [
    /failed: n2 cannot set up WireGuard \(no wg\); on n2, run: skein doctor\n$/,
    c => {
      c.faults.problems['n2'] = ['no wg']
      c.faults.paths['n2,n3'] = { isEncrypted: false }
    },
  ],
  [/up to 1450 bytes, but encryption needs 1500/, c => (c.faults.paths['m1,n2'] = { mtu: 1_450 })],
  [
    /network big: it declares an MTU of 1400, .* at most 1370/,
    c => c.addNetwork('big', { mtu: 1_400 }),
  ],
  [
    /network six: IPv6 requires an MTU of at least 1280/,
    async c => {
      await c.addNetwork('six', { ipv6: true }, { ipv6Subnet: 'fd00::/64' })
      await c.describe('n2', { underlayMtu: 1_400 })
    },
  ],
]

for (const [message, arrange] of OBSTACLES)
  t.test(`nothing changes after the error ${message}`, async t => {
    const scene = await aCluster(t)
    await arrange(scene)
    const version = scene.store.view(tx => tx.version)
    t.match(await scene.encrypt(), { code: 1, stderr: message })
    t.equal(
      scene.store.view(tx => tx.version),
      version,
    )
  })

t.test('a dry run lists the networks, and changes nothing', async t => {
  const { encrypt, store, addNetwork, faults } = await aCluster(t)
  await addNetwork('small', { mtu: 1_300 }, { mtu: 1_300 })
  await addNetwork('sealed', {}, { encrypted: true, routed: true })
  // Many networks do not carry pings.
  faults.paths['m1,n2'] = { mtu: 0 }
  const version = store.view(tx => tx.version)
  t.match(await encrypt('--dry-run'), {
    code: 0,
    stdout:
      /encrypted:\n {2}blue \(MTU 1370\)\n {2}ingress \(MTU 1370\)\n {2}small \(MTU 1300\)\n.*unencrypted:\n {2}open\nNothing was changed/,
  })
  t.equal(
    store.view(tx => tx.version),
    version,
  )
})

t.test('each step waits for the nodes on the network, even if they are down', async t => {
  const { skein, encrypt, store, describe, change, network } = await aCluster(t)
  t.not((await encrypt('--timeout', '1ms')).code, 0)
  t.equal(
    store.view(tx => tx.cluster().spec?.encryptNetworks),
    true,
  )
  const advance = async (id: string): Promise<unknown[]> => {
    await store.update(tx => tx.update('network', advanceEncryption(tx, network(id), 1)))
    const { encrypted, encryption } = network(id)
    return [encrypted, encryption?.step, encryption?.awaitedNodeIds.join()]
  }
  t.strictSame(await advance('blue'), [false, 1, 'n2'])
  for (const id of ['m1', 'n2']) await describe(id, { encryptionSteps: { blue: 1, ingress: 1 } })
  await change('n3', ({ status }) => ({ status: { ...status, state: NodeState.DOWN } }))
  t.strictSame(await advance('blue'), [true, 2, 'n2'])
  t.strictSame(await advance('ingress'), [false, 1, 'n3'])
  t.match((await skein('status')).stdout, /ingress +is not fully encrypted yet: .*: n3/)
  t.match((await encrypt('--timeout', '1ms')).stderr, /next step of the encryption: n2.* n3/)
  const renumber = await skein('network', 'update', 'ingress', '--subnet', '10.60.0.0/16', '--yes')
  t.match(renumber.stderr, 'it is being encrypted')
  await store.update(tx => tx.delete('node', 'n3'))
  t.strictSame(await advance('ingress'), [true, 2, 'm1,n2'])
})

t.test('the command returns once the nodes have taken the last step', async t => {
  const { encrypt, store, deps, describe, network } = await aCluster(t)
  const loop = networkEncryption(loopDeps(deps))
  loop.start()
  t.teardown(() => loop.stop())
  const reported = new Set<string>()
  store.watch(() => {
    const [blue = 0, ingress = 0] = ['blue', 'ingress'].map(id => network(id).encryption?.step)
    if (reported.has(`${blue} ${ingress}`)) return
    reported.add(`${blue} ${ingress}`)
    for (const id of NODES)
      setImmediate(() => void describe(id, { encryptionSteps: { blue, ingress } }))
  })
  t.match(await encrypt(), { code: 0, stdout: 'is encrypted on all other networks' })
  for (const id of ['blue', 'ingress'])
    t.match(network(id), { encrypted: true, routed: false, mtu: 1_370, encryption: { step: 4 } })
  t.strictSame(network('ingress').spec?.driverOptions, {})
  t.match(network('open'), { encrypted: false, mtu: 1_450 })
  t.notMatch((await encrypt()).stdout, 'Encrypting')
})
