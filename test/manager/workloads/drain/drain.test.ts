// Goal: the leader completes a drain that moves data without the caller, leaves the node active if
// a volume stays, and tells a limited role nothing about other stacks.
// Method: call the control API in a simulated cluster with the leader's real loops.
import t, { type Test } from 'tap'
import { filterResponse } from '../../../../manager/access/response-filter.ts'
import { principalOf } from '../../../../manager/access/principal.ts'
import { taskOf } from '../../../../manager/workloads/containers/reconcile.ts'
import { make } from '../../../../proto/codec.ts'
import { NodeAvailability, v1, VolumeLocality } from '../../../../proto/index.ts'
import type { Caller } from '../../../../proto/service.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { aWorld, SECOND, type World } from '../../world.ts'
import { drainCluster, LOCAL, mounting } from './cluster.ts'

const { ACTIVE, DRAIN, PAUSE } = NodeAvailability

/** Starts the database `db` and whatever `more` adds on n1, and then makes n2 available. */
async function withDatabase(
  t: Test,
  more?: (cluster: ReturnType<typeof drainCluster>, world: World) => Promise<unknown>,
) {
  const world = await aWorld(t, ['n1', 'n2'])
  const cluster = drainCluster(world)
  const setAvailability = (id: string, availability: NodeAvailability) => {
    const { spec, meta } = cluster.node(id)
    const request = { id, specVersion: meta?.specVersion ?? 0 }
    return cluster.control.updateNode(
      { ...request, spec: spec && { ...spec, availability } },
      LOCAL,
    )
  }
  await setAvailability('n2', PAUSE)
  const db = await cluster.add('db', mounting('db-data'))
  await more?.(cluster, world)
  await world.run(SECOND)
  await setAvailability('n2', ACTIVE)
  await world.run(100)
  return {
    ...cluster,
    world,
    setAvailability,
    dbNodes: () => world.running(db.id).map(task => task.nodeId),
    texts: async (moveData = false, caller = LOCAL) =>
      (await cluster.plan('n1', moveData, caller)).steps.map(step => `${step.name} ${step.text}`),
  }
}

t.test('a database stays down without its data, and starts once the data follows', async t => {
  const { world, texts, drain, plan, dbNodes } = await withDatabase(t)
  t.same(await texts(), ['db.1 stops and stays down: its volume db-data is on this node'])
  await drain('n1')
  await world.run(5 * SECOND)
  t.same(dbNodes(), [])
  t.match((await plan('n1', true)).volumes, [{ name: 'db-data', toNodeId: 'n2' }])
  await drain('n1', true)
  await world.run(5 * SECOND)
  t.same(dbNodes(), ['n2'])
})

t.test('a new leader finishes the moves and drains the node', async t => {
  const { world, drain, node, dbNodes, disks } = await withDatabase(t)
  disks.write()
  await drain('n1', true)
  await world.run(100)
  t.match(node('n1'), { spec: { availability: ACTIVE }, drain: { failed: false } })
  const loops = world.parts.loops.filter(({ name }) => /drain|mover/.test(name))
  for (const loop of loops) await loop.stop()
  for (const loop of loops) loop.start()
  await world.run(5 * SECOND)
  t.match(node('n1'), { spec: { availability: DRAIN }, drain: null })
  t.same([dbNodes(), [...disks.data]], [['n2'], [['n2', 1]]])
})

t.test('a failed move leaves the node active and the database running', async t => {
  const { world, drain, node, dbNodes, disks } = await withDatabase(t)
  disks.refusals.set('n2', new StatusError('FailedPrecondition', 'no space left'))
  await drain('n1', true)
  await world.run(5 * SECOND)
  t.match(node('n1'), { spec: { availability: ACTIVE }, drain: { failed: true } })
  t.same(dbNodes(), ['n1'])
})

t.test('cancelling or changing the availability discards a pending drain', async t => {
  const { world, control, drain, node, dbNodes, setAvailability } = await withDatabase(t)
  await drain('n1', true)
  await control.drainNode({ id: 'n1', moveData: false, cancel: true }, LOCAL)
  await world.run(5 * SECOND)
  t.match([node('n1'), dbNodes()], [{ spec: { availability: ACTIVE }, drain: null }, ['n1']])
  await drain('n1', true)
  await drain('n1', true)
  await setAvailability('n1', PAUSE)
  await world.run(5 * SECOND)
  t.match([node('n1'), dbNodes()], [{ spec: { availability: PAUSE }, drain: null }, ['n2']])
})

t.test('names the containers that stay and the tasks that take their data along', async t => {
  const { texts } = await withDatabase(t, async ({ add }, { store }) => {
    const { container } = mounting('cached')
    const mounts = container.mounts.map(m => ({ ...m, volumeLocality: VolumeLocality.PREFERRED }))
    await add('cache', { container: { ...container, mounts } })
    await add('side', { container: { image: 'side:1', networkMode: 'service:db' } })
    const spec = { annotations: { name: 'box' }, engineConfig: Buffer.from('{"Image":"a"}') }
    const box = make(v1.StandaloneContainer, { id: 'c1', taskId: 't1', spec })
    await store.update(tx => {
      tx.create('container', box)
      tx.create('task', taskOf(box, 't1', 1))
    })
  })
  t.match(await texts(), [
    'box stays: it is a standalone container',
    'cache.1 moves to n2 with its data',
    'db.1 stops and stays down',
    'side.1 stops and stays down',
  ])
  t.match(await texts(true), [
    'box stays',
    'cache.1 moves to n2 with its data',
    'db.1 moves to n2 with its data',
    'side.1 stops first, then starts on n2',
  ])
})

t.test('a task stays down if its host path is only on the drained node', async t => {
  const { world, add, texts, plan } = await withDatabase(t)
  await world.parts.loops.find(({ name }) => name.includes('path'))?.stop()
  const { State } = v1.PathCopy
  const copies = [
    { nodeId: 'n1', state: State.CONTENT },
    { nodeId: 'n2', state: State.MISSING },
  ]
  await world.store.update(tx => tx.create('path', make(v1.HostPath, { id: '/srv/files', copies })))
  const { container } = mounting('index')
  const mounts = [...container.mounts, { source: '/srv/files', target: '/files' }]
  await add('files', { container: { ...container, mounts } })
  await world.run(SECOND)
  t.match((await plan('n1', true)).volumes[1], {
    obstacle: 'files.1 cannot run on n2: path /srv/files is on node n1',
  })
  t.match((await texts(true))[1], 'files.1 stops and stays down')
})

t.test('a limited role learns nothing about other stacks, and cannot move their data', async t => {
  const reserving = { resources: { reservations: { nanoCpus: 3e9 } } }
  const { world, add, plan, drain, node, dbNodes } = await withDatabase(t, ({ add }) =>
    add('shop', reserving),
  )
  await add('other', reserving)
  await world.run(SECOND)
  await world.store.update(tx => {
    const role = (name: string, rights: readonly string[], stack: string) =>
      make(v1.Role, { id: name, spec: { annotations: { name }, rights, stacks: [stack] } })
    tx.create('role', role('shop', ['view', 'deploy'], 'shop'))
    tx.create('role', role('hosts', ['nodes'], '*'))
    const spec = { annotations: { name: 'bob' }, roles: ['shop', 'hosts'] }
    tx.create('credential', make(v1.Credential, { id: 'bob', spec }))
  })
  const person = { credentialId: 'bob', name: 'bob', via: 'cli' } as const
  const bob: Caller = { ...LOCAL, role: 'person', person }
  for (const moveData of [false, true]) {
    const { steps, volumes } = await plan('n1', moveData, bob)
    t.same(
      [steps.map(({ name, text }) => `${name} ${text}`), volumes],
      [['shop.1 keeps running here until it can move: no other node can run it'], []],
    )
  }
  await drain('n1', true)
  const shown = world.store.view(tx => {
    const user = principalOf(tx, 'bob', world.clock.now())
    return filterResponse(tx, user, v1.GetNodeResponse, { node: node('n1') }, 'node')
  })
  t.equal(node('n1').drain?.volumeIds.length, 1)
  t.same(shown, { node: { ...node('n1'), drain: { ...node('n1').drain, volumeIds: [] } } })
  const { plan: own } = await drain('n1', true, bob)
  t.notMatch(JSON.stringify(own), /db|other\./)
  t.same(dbNodes(), ['n1'])
})
