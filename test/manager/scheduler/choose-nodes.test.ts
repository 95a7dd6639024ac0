// Goal: before a deploy, services that share data are assigned to one node that meets all of their
// requirements.
// Method: call chooseNodes on a store with three 8 GiB nodes.
import t from 'tap'
import { chooseNodes } from '../../../manager/scheduler/data-groups/choose-nodes.ts'
import { createMemoryStore } from '../../../manager/state/store/memory-proposer.ts'
import type { Tx } from '../../../manager/state/store/types.ts'
import { NodeState, PublishMode, type Service } from '../../../proto/index.ts'
import { SimClock } from '../../../runtime/clock.ts'
import { silentLog } from '../../../runtime/log.ts'
import { seededRandom } from '../../../runtime/random.ts'
import { aNode, aTask } from '../world.ts'
import { mounting, volumeOn } from './data-world.ts'

async function choose(
  services: readonly Service[],
  prepare: (tx: Tx) => void = () => undefined,
  preferred: Readonly<Record<string, string>> = {},
): Promise<Record<string, string>> {
  const store = createMemoryStore({
    clock: new SimClock(1),
    random: seededRandom(1),
    log: silentLog,
  })
  await store.update(tx => ['n1', 'n2', 'n3'].forEach(id => tx.create('node', aNode(id))))
  await store.update(prepare)
  const specs = services.flatMap(({ spec }) => spec ?? [])
  const options = { nowMs: 1, preferred: new Map(Object.entries(preferred)) }
  return Object.fromEntries(store.view(tx => chooseNodes(tx, specs, options)))
}

function running(tx: Tx, service: Service, nodeId: string): void {
  tx.create('service', service)
  tx.create('task', aTask(service, { nodeId }))
}

t.test('a group gets one node, and groups spread, in any order of the services', async t => {
  const services = [
    mounting('app', ['v2']),
    mounting('backup', ['v1:ro', 'v2:ro']),
    mounting('db', ['v1']),
    mounting('logs', ['/opt/web/logs:ro']),
    mounting('web', ['/opt/web']),
    mounting('other', ['/opt/webapps']),
    mounting('plain', []),
    mounting('agent', ['v1', '/opt'], { spec: { global: {} } }),
  ]
  const expected = { app: 'n1', backup: 'n1', db: 'n1', logs: 'n2', web: 'n2', other: 'n3' }
  t.same(await choose(services), expected)
  t.same(await choose(services.toReversed()), expected)
})

t.test('read-only paths and per-slot volumes do not group services', async t => {
  const sources = ['/srv:ro', '/etc/localtime:ro', 'data-{{.Task.Slot}}-{{.Service.Name}}']
  t.same(await choose([mounting('a', sources), mounting('b', sources)]), { a: 'n1', b: 'n2' })
})

t.test("the constraints and data of every member restrict the group's node", async t => {
  const [a, b] = [mounting('a', ['v1']), mounting('b', ['v1', '/x'])]
  const all = { a: 'n3', b: 'n3', c: 'n3' }
  t.same(await choose([a, b, mounting('c', ['/x/y'], { on: '==n3' })]), all)
  const stored = (tx: Tx): void => tx.create('volume', volumeOn('v2', 'n3'))
  t.same(await choose([a, b, mounting('c', ['/x', 'v2'])], stored), all)
})

t.test('members that exclude each other each use the path of their own node', async t => {
  const services = [mounting('a', ['/x'], { on: '==n2' }), mounting('b', ['/x'], { on: '==n3' })]
  t.same(await choose(services), { a: 'n2', b: 'n3' })
  const spec = { endpoint: { ports: [{ published: 80, target: 80, mode: PublishMode.HOST }] } }
  const rivals = ['a', 'b'].map(name => mounting(name, ['/x'], { spec }))
  t.same(await choose(rivals), { a: 'n1', b: 'n1' }, 'a busy port does not separate them')
})

t.test('there is no entry without a ready node that satisfies the service', async t => {
  t.same(await choose([mounting('a', ['v1'], { on: '==n9' })]), {})
  const lost = (tx: Tx): void => {
    tx.create('node', aNode('n4', { status: { state: NodeState.DOWN } }))
    tx.create('volume', volumeOn('v1', 'n4'))
  }
  t.same(await choose([mounting('a', ['v2']), mounting('b', ['v1', 'v2'])], lost), {})
})

t.test('reservations are added up, times the replicas', async t => {
  const busy = (tx: Tx): void => {
    running(tx, mounting('x', [], { gib: 2 }), 'n1')
    running(tx, mounting('y', [], { gib: 2 }), 'n2')
    for (let at = 0; at < 20; at++) running(tx, mounting(`small${at}`, []), 'n3')
  }
  const group = (gib: number): Service[] => [
    mounting('a', ['v1'], { gib: 1 }),
    mounting('b', ['v1'], { gib, replicas: 2 }),
  ]
  t.same(await choose(group(1), busy), { a: 'n1', b: 'n1' })
  t.same(await choose(group(3), busy), { a: 'n3', b: 'n3' })
  t.same(await choose(group(9), busy), { a: 'n1', b: 'n1' }, 'no node has capacity')
  t.same(await choose(group(3), busy, { b: 'n2' }), { a: 'n2', b: 'n2' }, 'a preference wins')
})

t.test('a preference yields to hard requirements', async t => {
  const services = [mounting('a', ['/x']), mounting('b', ['/x'], { on: '!=n1' })]
  t.same(await choose(services, undefined, { a: 'n1' }), { a: 'n2', b: 'n2' })
})

t.test('a redeployed service stays on its node, and its reservations are counted once', async t => {
  const big = mounting('big', ['/x'], { gib: 6 })
  t.same(await choose([big], tx => running(tx, big, 'n2')), { big: 'n2' })
})
