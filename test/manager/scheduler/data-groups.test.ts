// Goal: services that share volumes or paths run on one node, regardless of the order in which
// their tasks arrive.
// Method: run the leader's loops in virtual time with three 8 GiB nodes.
import t, { type Test } from 'tap'
import { newService } from '../../../manager/workloads/admission/service.ts'
import { serviceWarnings } from '../../../manager/api/service/warnings.ts'
import { taskOf } from '../../../manager/workloads/containers/reconcile.ts'
import { explain } from '../../../manager/scheduler/explain.ts'
import { make } from '../../../proto/codec.ts'
import {
  NodeAvailability,
  PublishMode,
  type Service,
  type ServiceSpec,
  type Task,
  v1,
} from '../../../proto/index.ts'
import { STACK_LABEL } from '../../../services/compose/stack.ts'
import { aWorld, type World } from '../world.ts'
import { mounting, volumeOn } from './data-world.ts'

const threeNodes = (t: Test): Promise<World> => aWorld(t, ['n1', 'n2', 'n3'])

async function deploy(world: World, ...services: readonly Service[]): Promise<void> {
  await world.store.update(tx => services.forEach(service => tx.create('service', service)))
  await world.run(300)
}

/** Returns the nodes on which the services' tasks are running. */
function nodesOf(world: World, ...names: readonly string[]): string {
  return names
    .map(name => world.running(`service-${name}`).map(({ nodeId }) => nodeId))
    .map(nodes => nodes.join('+') || '-')
    .join(' ')
}

/**
 * Returns a service that has no tasks yet, because it is waiting for a service that does not exist.
 */
function waiting(service: Service): Service {
  const rollout = make(v1.RolloutConfig, { dependsOn: [{ service: 'later' }] })
  return newService(service.id, { ...(service.spec as ServiceSpec), rollout }, 1_000_000, '')
}

t.test('a service that mounts the volumes of two others runs with both', async t => {
  const world = await threeNodes(t)
  const group = [mounting('db', ['v1']), mounting('app', ['v2'])]
  await deploy(world, ...group, mounting('backup', ['v1:ro', 'v2:ro']), mounting('other', ['v3']))
  t.equal(nodesOf(world, 'db', 'app', 'backup', 'other'), 'n1 n1 n1 n2')
})

t.test(
  'the constraints and host ports of a group member apply even before it has tasks',
  async t => {
    const world = await threeNodes(t)
    const spec = { endpoint: { ports: [{ published: 80, target: 80, mode: PublishMode.HOST }] } }
    await deploy(world, mounting('proxy', [], { on: '==n2', spec }))
    await deploy(world, mounting('busy', [], { on: '==n3', replicas: 3 }))
    const late = waiting(mounting('late', ['v2'], { on: '!=n1', spec }))
    await deploy(world, mounting('db', ['v1']), mounting('app', ['v1', 'v2']), late)
    t.equal(nodesOf(world, 'db', 'app', 'late'), 'n3 n3 -')
    await deploy(world, mounting('later', []))
    await world.run(6_000)
    t.equal(nodesOf(world, 'late'), 'n3')
  },
)

t.test(
  'capacity is reserved for waiting group members, unless another task fits nowhere else',
  async t => {
    const world = await aWorld(t, ['n1', 'n2'])
    await deploy(world, mounting('base', [], { gib: 2, on: '==n2' }))
    await deploy(
      world,
      mounting('db', ['v1'], { gib: 1 }),
      waiting(mounting('app', ['v1'], { gib: 6 })),
    )
    await deploy(world, mounting('web', [], { gib: 3 }))
    t.equal(nodesOf(world, 'db', 'web'), 'n1 n2')
    await deploy(world, mounting('big', [], { gib: 5 }))
    t.equal(nodesOf(world, 'big'), 'n1')
  },
)

t.test('groups of one deploy each get a node with capacity for all members', async t => {
  const world = await threeNodes(t)
  await deploy(world, mounting('base', [], { gib: 3, on: '==n3' }))
  const dbs = ['a', 'b', 'c'].map(name => mounting(`db-${name}`, [name]))
  const apps = Object.entries({ a: 4, b: 4, c: 2 }).map(([name, gib]) =>
    mounting(`app-${name}`, [name], { gib, replicas: 2 }),
  )
  await deploy(world, ...dbs, ...apps)
  t.equal(nodesOf(world, 'app-a', 'app-b', 'app-c'), 'n1+n1 n2+n2 n3+n3')
})

t.test('a service whose container a member joins is placed with the group', async t => {
  const world = await threeNodes(t)
  const joining = mounting('loader', ['files'], { container: { networkMode: 'service:vpn' } })
  await deploy(world, mounting('vpn', []), joining, mounting('player', ['files'], { on: '==n3' }))
  t.equal(nodesOf(world, 'vpn', 'loader', 'player'), 'n3 n3 n3')
})

t.test("a task waits for its group's node and reports why", async t => {
  const world = await threeNodes(t)
  const setAvailability = (availability: NodeAvailability): Promise<void> =>
    world.store.update(tx => {
      const node = tx.get('node', 'n2')
      if (node?.spec) tx.update('node', { ...node, spec: { ...node.spec, availability } })
    })
  await setAvailability(NodeAvailability.PAUSE)
  await deploy(world, mounting('db', ['v1']), mounting('backup', ['v1'], { on: '==n2' }))
  t.match(
    world.tasks('service-db')[0]?.status?.error,
    /the task shares data with service backup, which must run on node n2/,
  )
  await setAvailability(NodeAvailability.ACTIVE)
  await world.run(300)
  t.equal(nodesOf(world, 'db', 'backup'), 'n2 n2')
})

t.test('replicas still spread when nothing else needs their data', async t => {
  const world = await threeNodes(t)
  const agent = mounting('agent', ['own-{{.Task.Slot}}'], { spec: { global: {} } })
  await deploy(world, mounting('db', ['own-{{.Task.Slot}}', 'mine'], { replicas: 3 }), agent)
  t.equal(nodesOf(world, 'db'), 'n1+n2+n3')
})

t.test('services of a stack that are created one by one are placed together', async t => {
  const world = await threeNodes(t)
  const all = { db: ['v1'], app: ['v2'], backup: ['v1', 'v2'], web: [] }
  for (const [name, sources] of Object.entries(all)) {
    const spec = { annotations: { name, labels: { [STACK_LABEL]: 'shop' } } }
    await deploy(world, mounting(name, sources, { spec }))
    await world.run(1_500)
  }
  t.equal(nodesOf(world, 'db', 'web'), '- n1', 'only services with new data wait')
  await world.run(1_500)
  t.equal(nodesOf(world, 'db', 'app', 'backup'), 'n2 n2 n2')
})

t.test('data that is already split is reported with the move that resolves it', async t => {
  const world = await threeNodes(t)
  await world.store.update(tx => tx.create('volume', volumeOn('v1', 'n1')))
  await deploy(world, mounting('db', ['v1']), mounting('app', ['v2'], { on: '==n2' }))
  const backup = mounting('backup', ['v1', 'v2'])
  await deploy(world, backup)
  const command = 'skein volume move v1 --to n2'
  const text = `the task's data is split across nodes (volume v1 on n1, v2 on n2); to move the data to one node, run: ${command}`
  const [task] = world.tasks(backup.id)
  t.equal(task?.status?.error, `no suitable node (${text})`)
  const why = world.store.view(tx => explain(task as Task, tx, world.clock.now()))
  t.same(
    why.suggestions.map(each => each.command),
    [command],
  )
  t.same(
    world.store.view(tx => serviceWarnings(tx, backup)),
    [`its tasks cannot be scheduled: ${text}`],
  )
})

/** Creates a standalone container. @returns the node that the container is assigned to */
async function run(
  world: World,
  name: string,
  body: object,
  more: { readonly project?: string; readonly client?: string } = {},
): Promise<string | undefined> {
  const labels = more.project === undefined ? {} : { 'com.docker.compose.project': more.project }
  const spec = {
    annotations: { name },
    task: { container: { image: 'app:1', labels } },
    engineConfig: Buffer.from(JSON.stringify(body)),
    clientNodeId: more.client ?? '',
  }
  const container = make(v1.StandaloneContainer, { id: name, taskId: name, spec })
  await world.store.update(tx => {
    tx.create('container', container)
    tx.create('task', taskOf(container, name, tx.list('task').length + 1))
  })
  await world.run(100)
  return world.store.view(tx => tx.get('task', name)?.nodeId)
}

const binding = (...Binds: readonly string[]): object => ({ HostConfig: { Binds } })

t.test('the containers of a Compose project that have data share a node', async t => {
  const world = await threeNodes(t)
  const [shop, blog] = [{ project: 'shop' }, { project: 'blog', client: 'n1' }]
  const nodes = [
    await run(world, 'db', binding('v1:/1'), shop),
    await run(world, 'web', {}, shop),
    await run(world, 'app', binding('v2:/2'), shop),
    await run(world, 'backup', binding('v1:/1', 'v2:/2'), shop),
    await run(world, 'wiki', binding('v3:/3'), { project: 'wiki' }),
    await run(world, 'blog', binding('v4:/4'), blog),
  ]
  t.same(nodes, ['n1', 'n2', 'n1', 'n1', 'n3', 'n1'])
})

t.test('a Compose project returns to the node of its volumes', async t => {
  const world = await threeNodes(t)
  const annotations = { name: 'old', labels: { 'com.docker.compose.project': 'shop' } }
  const spec = make(v1.VolumeSpec, { annotations })
  await world.store.update(tx => tx.create('volume', { ...volumeOn('old', 'n3'), spec }))
  t.equal(await run(world, 'new', binding('new:/1'), { project: 'shop', client: 'n1' }), 'n3')
})

t.test("a client's containers with volumes share a node, for --volumes-from", async t => {
  const world = await threeNodes(t)
  const nodes = [
    await run(world, 'a', { Volumes: { '/a': {} } }),
    await run(world, 'plain', {}),
    await run(world, 'b', binding('v2:/2')),
    await run(world, 'c', { HostConfig: { Mounts: [{ Type: 'volume', Target: '/c' }] } }),
    await run(world, 'foreign', binding('v3:/3'), { client: 'n1' }),
  ]
  t.same(nodes, ['n1', 'n2', 'n1', 'n1', 'n3'])
})
