// Goal: a series of incremental changes produces the same state as applying only the final tables,
// without reading the kernel in between. Changes made by other programs are still repaired.
// Method: run a node's network layer against a model kernel in virtual time, with random tasks on
// three networks, one of which is the ingress network.
import assert from 'node:assert/strict'
import t from 'tap'
import * as fc from 'fast-check'
import { EndpointState, type NetworkTable } from '../../../proto/index.ts'
import { newPrivateKey, publicKeyOf } from '../../../agent/network/wireguard/key.ts'
import type { NetworkState } from '../../../agent/network/types.ts'
import { DRIFT_CHECK_MS } from '../../../agent/network/pass.ts'
import { untilTick } from '../../../runtime/tick.ts'
import { aState, aTable, aTask, keyed } from './builders.ts'
import { task, World } from './world.ts'

interface Place {
  readonly node: string
  readonly state: EndpointState
}

const places = fc.array(
  fc.record<Place>({
    node: fc.constantFrom('h1', 'h2', 'h3'),
    state: fc.constantFrom(EndpointState.ENDPOINT_READY, EndpointState.ENDPOINT_STARTING),
  }),
  { maxLength: 8 },
)

function tablesOf(tasks: readonly Place[]): readonly NetworkTable[] {
  const on = (k: number) =>
    tasks.map(({ node, state }, i) =>
      aTask(`t${i}`, `10.${k}.0.${i + 2}`, node, { serviceId: 'web', state }),
    )
  const web = { serviceId: 'web', name: 'web' }
  const ports = [{ target: 80, published: 8080 }]
  // One task always stays on this node, so that the engine's set of networks never changes.
  const first = (k: number) => aTask('first', `10.${k}.0.99`, 'h1', { serviceId: 'other' })
  const third = (k: number) => aTask('third', `10.${k}.0.98`, 'h2', { serviceId: 'third' })
  const nodes = ['h1', 'h2', 'h3']
  const virtual = [{ ...web, virtualIp: '10.5.0.200' }]
  return [
    aTable(5, nodes, { services: virtual, endpoints: [first(5), ...on(5)] }),
    aTable(6, nodes, { encrypted: true, routed: true, endpoints: [first(6), ...on(6)] }),
    aTable(7, nodes, {
      ingress: true,
      services: [
        { ...web, ports },
        { serviceId: 'third', name: 'third', ports: [{ target: 80, published: 8081 }] },
      ],
      endpoints: [first(7), third(7), ...on(7)],
    }),
  ]
}

const KEYS = { h2: publicKeyOf(newPrivateKey()), h3: publicKeyOf(newPrivateKey()) }

async function stateFor(
  w: World,
  tasks: readonly Place[],
  revision: number,
): Promise<NetworkState> {
  return keyed(aState(tablesOf(tasks), revision), { ...KEYS, h1: await w.keys.announced() })
}

/** Returns the complete kernel state in a stable order. */
function kernelOf({ kernel }: World): readonly string[] {
  const { fdbSelf, fdbMaster, neighbours, ownRoutes, links } = kernel
  const maps = [fdbSelf, neighbours, ownRoutes].flatMap(map => [...map])
  const tables = `${kernel.table}${kernel.bridgeTable}`.split(/[\n,{}]/).map(each => each.trim())
  const peers = [...kernel.tunnel.peers].map(
    ([key, { allowed }]) => `${key} ${allowed.split(',').sort().join()}`,
  )
  return [
    ...peers,
    ...[...maps, ...fdbMaster].map(each => JSON.stringify(each)),
    ...links.keys(),
    ...tables,
  ].sort()
}

/** Matches read-only commands. */
const READ_COMMAND = / show\b|^nft -s |^sysctl -e|^iptables/

async function settled(...states: readonly (readonly Place[])[]): Promise<World> {
  const w = new World()
  w.kernel.sysctls.set('net.bridge.bridge-nf-call-iptables', '1')
  for (const [revision, state] of states.entries()) {
    w.kernel.ran.length = 0
    w.networks.update(await stateFor(w, state, revision + 1))
    // The tunnel checks its initial handshakes during the first second.
    await w.pass(revision === 0 ? 1_200 : 200)
  }
  return w
}

t.test(
  'several small changes produce the same kernel state as one large change, without reading the kernel in between',
  async () => {
    await fc.assert(
      fc.property(places, places, places, async (first, second, last) => {
        const [amended, whole] = [await settled(first, second, last), await settled(last)]
        assert.deepEqual(kernelOf(amended), kernelOf(whole))
        assert.deepEqual(amended.networks.applied(), { revision: 3, problems: [] })
        assert.deepEqual(
          amended.kernel.ran.filter(line => READ_COMMAND.test(line)),
          [],
        )
        await amended.pass(6_000)
        assert.equal(
          await amended.metric('skein_dataplane_repairs_total'),
          0,
          'the next check finds nothing to repair',
        )
        await Promise.all([amended.networks.stop(), whole.networks.stop()])
      }),
      { numRuns: 25 },
    )
  },
)

t.test('the next check detects and counts a change made by another program', async t => {
  const here: Place = { node: 'h2', state: EndpointState.ENDPOINT_READY }
  const w = await settled([here], [here, here])
  t.teardown(() => w.networks.stop())
  w.kernel.table = w.kernel.table?.replace('10.5.0.3', '10.5.0.66')
  w.kernel.neighbours.clear()
  await w.pass(5_100)
  t.match(w.kernel.table, '10.5.0.3')
  t.ok(w.kernel.neighbours.size > 0)
  t.ok((await w.metric('skein_dataplane_repairs_total')) > 1)
})

t.test('checks the kernel immediately after it rejects a command', async t => {
  const here: Place = { node: 'h2', state: EndpointState.ENDPOINT_READY }
  const w = await settled([here])
  t.teardown(() => w.networks.stop())
  let refusals = 1
  w.kernel.shouldReject = line => line.startsWith('neigh replace 10.5.0.3') && refusals-- > 0
  w.networks.update(await stateFor(w, [here, here], 2))
  await w.pass(200)
  t.strictSame(w.networks.applied(), { revision: 2, problems: [] })
  t.ok(w.kernel.neighbours.has('ovb1005 10.5.0.3'))
})

t.test('applies a change before running a check that is due', async t => {
  const here: Place = { node: 'h2', state: EndpointState.ENDPOINT_READY }
  const w = await settled([here])
  t.teardown(() => w.networks.stop())
  w.networks.update(await stateFor(w, [here, here], 2))
  await w.pass(untilTick(w.clock, DRIFT_CHECK_MS) - 5)
  w.kernel.ran.length = 0
  w.networks.update(await stateFor(w, [here], 3))
  await w.pass(200)
  const { ran } = w.kernel
  const looked = ran.findIndex(line => READ_COMMAND.test(line))
  t.ok(looked > 0 && ran.slice(0, looked).includes('nft -f -'), ran.join('\n'))
})

t.test('reads only the bridge ports when a container starts', async t => {
  const here: Place = { node: 'h1', state: EndpointState.ENDPOINT_READY }
  const w = await settled([here])
  t.teardown(() => w.networks.stop())
  const port = { learning: true, neigh_suppress: false, hairpin: false }
  const veth = { kind: 'veth', mac: '5e:00:00:00:00:09', up: true, mtu: 1450, nfCall: 0, port }
  w.kernel.links.set('veth1', { ...veth, master: 'ovb1005' })
  w.kernel.ran.length = 0
  await w.during(100, w.networks.started(task('t0', ['network-5', '10.5.0.2'])))
  t.equal(w.kernel.links.get('veth1')?.port.hairpin, true)
  t.strictSame(w.kernel.ran, ['bridge link show', 'bridge -force -batch -'])
})
