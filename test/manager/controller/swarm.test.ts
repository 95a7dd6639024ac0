// Goal: the orchestration scenarios from Swarm's integration tests also pass here (see
// test/parity.md).
// Method: use an in-memory store, virtual time, and in-memory agents that follow their assignments.
import t from 'tap'
import { removeNetwork } from '../../../manager/api/network/network.ts'
import { rolledBackService } from '../../../manager/workloads/rollout/restore.ts'
import { make } from '../../../proto/codec.ts'
import {
  EndpointState,
  MountType,
  NodeAvailability,
  TaskState,
  UpdateOrder,
  UpdateState,
  v1,
} from '../../../proto/index.ts'
import { type FakeAgent, tablesAt } from '../fake-agent.ts'
import { aNetwork, aNode, aService, aTaskSpec, aWorld, SECOND, type World } from '../world.ts'

async function change(
  w: World,
  id: string,
  to: {
    readonly availability?: NodeAvailability
    readonly labels?: Readonly<Record<string, string>>
  },
): Promise<void> {
  await w.store.update(tx => {
    const node = tx.get('node', id)
    if (!node?.spec?.annotations) throw new Error(`no node ${id}`)
    const { availability = node.spec.availability, labels = node.spec.annotations.labels } = to
    const annotations = { ...node.spec.annotations, labels }
    tx.update(
      'node',
      { ...node, spec: { ...node.spec, availability, annotations } },
      { spec: true },
    )
  })
}

const scale = (w: World, id: string, replicas: number): Promise<void> =>
  w.update(id, () => ({ replicated: { replicas } }))

/** Returns the number of running tasks on each node. */
function spread(w: World, id: string): Readonly<Record<string, number>> {
  const counts: Record<string, number> = {}
  for (const { nodeId } of w.running(id)) counts[nodeId] = (counts[nodeId] ?? 0) + 1
  return counts
}

const settles = (w: World, id: string, running: number): Promise<number> =>
  w.until(() => w.running(id).length === running, 30 * SECOND)

const images = (w: World, id: string): Readonly<Record<string, number>> => {
  const counts: Record<string, number> = {}
  for (const { spec } of w.running(id)) {
    const image = spec?.container?.image ?? ''
    counts[image] = (counts[image] ?? 0) + 1
  }
  return counts
}

const toImage = (w: World, id: string, image: string): Promise<void> =>
  w.update(id, spec => ({
    task: make(v1.TaskSpec, { ...spec.task, container: { image } } as never),
  }))

/**
 * Returns the entry for `web` in the node's table for the network, or undefined if the node has no
 * table.
 */
function tableOf(agent: FakeAgent, networkId: string) {
  const table = tablesAt(agent).networks.get(networkId)
  if (!table) return undefined
  const { virtualIp = '' } = table.services.find(({ name }) => name === 'web') ?? {}
  const ready = table.endpoints.filter(
    ({ names, state }) =>
      state === EndpointState.ENDPOINT_READY && names.some(name => name.startsWith('web.')),
  )
  return { virtualIp, ready: ready.length }
}

t.test(
  'drain empties a node, active moves nothing back, and pause keeps existing tasks',
  async t => {
    const w = await aWorld(t, ['n1', 'n2'])
    const { id } = await w.create(aService('web', { replicated: { replicas: 2 } }))
    await settles(w, id, 2)
    t.same(spread(w, id), { n1: 1, n2: 1 })
    await change(w, 'n2', { availability: NodeAvailability.DRAIN })
    await w.until(() => spread(w, id)['n1'] === 2, 10 * SECOND)
    await w.run(10 * SECOND)
    t.same(spread(w, id), { n1: 2 })
    await change(w, 'n2', { availability: NodeAvailability.ACTIVE })
    await w.run(10 * SECOND)
    t.same(spread(w, id), { n1: 2 }, 'nothing moves')
    await scale(w, id, 1)
    await settles(w, id, 1)
    await scale(w, id, 2)
    await settles(w, id, 2)
    t.same(spread(w, id), { n1: 1, n2: 1 }, 'spread again')
    await change(w, 'n2', { availability: NodeAvailability.PAUSE })
    await scale(w, id, 4)
    await settles(w, id, 4)
    t.same(spread(w, id), { n1: 3, n2: 1 }, 'the paused node keeps its count')
  },
)

t.test('nine replicas recover and scale after a worker stops', async t => {
  const w = await aWorld(t, ['n1', 'n2', 'n3'])
  const { id } = await w.create(aService('web', { replicated: { replicas: 9 } }))
  await settles(w, id, 9)
  t.same(spread(w, id), { n1: 3, n2: 3, n3: 3 })
  w.agent('n3').silent = true
  await w.until(() => !spread(w, id)['n3'] && w.running(id).length === 9, 30 * SECOND)
  await scale(w, id, 5)
  await settles(w, id, 5)
  t.notOk(spread(w, id)['n3'])
})

t.test('a container that exits is replaced once, and the other eight keep running', async t => {
  const w = await aWorld(t, ['n1', 'n2', 'n3'])
  const { id } = await w.create(aService('web', { replicated: { replicas: 9 } }))
  await settles(w, id, 9)
  for (const end of [TaskState.COMPLETE, TaskState.FAILED]) {
    const [victim, ...others] = w.running(id)
    if (!victim) throw new Error('no task')
    const made = w.tasks(id).length
    w.agent(victim.nodeId).report(victim, end)
    await w.run(30 * SECOND)
    const now = w.running(id).map(task => task.id)
    t.equal(now.length, 9)
    t.ok(others.every(task => now.includes(task.id)))
    t.equal(w.tasks(id).length, made + 1)
  }
})

t.test('scaling does not replace running tasks', async t => {
  const w = await aWorld(t, ['n1', 'n2'])
  const { id } = await w.create(aService('web', { replicated: { replicas: 2 } }))
  await settles(w, id, 2)
  const before = w.running(id).map(task => task.id)
  await scale(w, id, 4)
  await settles(w, id, 4)
  await w.run(10 * SECOND)
  const after = w.running(id).map(task => task.id)
  t.ok(before.every(task => after.includes(task)))
})

t.test(
  'updates five replicas two at a time, four seconds apart, and rolls back three at a time',
  async t => {
    const w = await aWorld(t, ['n1', 'n2', 'n3'])
    const { id } = await w.create(
      aService('web', {
        replicated: { replicas: 5 },
        update: { parallelism: 2, delayMs: 4 * SECOND },
        rollback: { parallelism: 3, delayMs: 4 * SECOND },
      }),
    )
    await settles(w, id, 5)
    await toImage(w, id, 'web:2')
    for (const [old, fresh] of [
      [3, 2],
      [1, 4],
    ]) {
      await w.run(2 * SECOND)
      t.same(images(w, id), { 'web:1': old, 'web:2': fresh })
      await w.run(2 * SECOND)
    }
    await w.run(2 * SECOND)
    t.same(images(w, id), { 'web:2': 5 })
    await w.run(10 * SECOND)
    await w.store.update(tx => {
      const service = tx.get('service', id)
      if (!service?.previousSpec) throw new Error('no previous spec')
      const back = rolledBackService(tx, service, service.previousSpec, {
        nowMs: w.clock.now(),
        message: '',
      })
      tx.update('service', back, { spec: true })
    })
    await w.run(2 * SECOND)
    t.same(images(w, id), { 'web:1': 3, 'web:2': 2 })
    await w.run(4 * SECOND)
    t.same(images(w, id), { 'web:1': 5 })
  },
)

t.test('with start-first, old tasks run until the new ones are healthy', async t => {
  const w = await aWorld(t, ['n1', 'n2', 'n3'])
  const { id } = await w.create(
    aService('web', {
      replicated: { replicas: 5 },
      update: { parallelism: 2, order: UpdateOrder.START_FIRST, delayMs: SECOND },
    }),
  )
  await settles(w, id, 5)
  let healthy = false
  for (const agent of w.agents.values())
    agent.outcome = task =>
      task.spec?.container?.image === 'web:1' || healthy ? TaskState.RUNNING : TaskState.STARTING
  await toImage(w, id, 'web:2')
  await w.run(20 * SECOND)
  t.same(images(w, id), { 'web:1': 5 })
  const waiting = w.tasks(id).filter(task => task.status?.state === TaskState.STARTING)
  t.equal(waiting.length, 2, 'one batch starts')
  healthy = true
  for (const task of waiting) w.agent(task.nodeId).report(task, TaskState.RUNNING)
  await w.until(() => images(w, id)['web:2'] === 5, 30 * SECOND)
  t.same(images(w, id), { 'web:2': 5 })
})

t.test('an update pauses after two tasks when the failure ratio exceeds a quarter', async t => {
  const w = await aWorld(t, ['n1', 'n2', 'n3'])
  const { id } = await w.create(
    aService('web', {
      replicated: { replicas: 5 },
      update: { parallelism: 1, maxFailureRatio: 0.25, monitorMs: SECOND },
    }),
  )
  await settles(w, id, 5)
  for (const agent of w.agents.values())
    agent.outcome = task =>
      task.spec?.container?.image === 'bad' ? TaskState.REJECTED : TaskState.RUNNING
  await toImage(w, id, 'bad')
  await w.until(
    tx => tx.get('service', id)?.updateStatus?.state === UpdateState.UPDATE_PAUSED,
    30 * SECOND,
  )
  // Both failed slots then return to the working revision.
  await w.run(SECOND)
  const slots = new Set(
    w.tasks(id).flatMap(task => (task.spec?.container?.image === 'bad' ? [task.slot] : [])),
  )
  t.same([slots.size, images(w, id)], [2, { 'web:1': 5 }])
})

t.test('a network can be removed after an update detaches a running service from it', async t => {
  const w = await aWorld(t, ['n1', 'n2'])
  await w.store.update(tx => tx.create('network', aNetwork('back')))
  const networks = [{ target: 'network-back' }]
  const { id } = await w.create(
    aService('web', { replicated: { replicas: 2 }, task: aTaskSpec({ networks }) }),
  )
  await settles(w, id, 2)
  await w.run(SECOND)
  t.match(tableOf(w.agent('n1'), 'network-back'), { ready: 2 })
  const control = { ...w.deps, nodeId: () => 'n1' }
  const removed = () => removeNetwork(control, { id: 'network-back' })
  await t.rejects(removed(), { message: 'network back is in use by service web' })
  await w.update(id, spec => ({
    task: make(v1.TaskSpec, { ...spec.task, networks: [] } as never),
  }))
  const isOff = (): boolean =>
    w.running(id).length === 2 && w.running(id).every(task => task.networks.length === 0)
  await w.until(isOff, 60 * SECOND)
  await w.run(10 * SECOND)
  t.match(tableOf(w.agent('n1'), 'network-back'), { ready: 0 }, 'the node keeps it for a while')
  await w.run(100 * SECOND)
  for (const agent of w.agents.values()) t.equal(tableOf(agent, 'network-back'), undefined)
  await removed()
  t.equal(
    w.store.view(tx => tx.get('network', 'network-back')),
    undefined,
  )
})

t.test('a service keeps its address and a ready task during a start-first update', async t => {
  const w = await aWorld(t, ['n1', 'n2', 'n3'])
  await w.store.update(tx => tx.create('network', aNetwork('back')))
  const task = aTaskSpec({ networks: [{ target: 'network-back' }] })
  const client = await w.create(aService('client', { task }))
  await settles(w, client.id, 1)
  const update = { parallelism: 1, order: UpdateOrder.START_FIRST }
  const { id } = await w.create(aService('web', { replicated: { replicas: 2 }, task, update }))
  await settles(w, id, 2)
  await w.run(SECOND)
  const asker = w.agent(w.running(client.id)[0]?.nodeId ?? '')
  const before = tableOf(asker, 'network-back')
  t.match(before, { virtualIp: /^10\./, ready: 2 })
  const endpoint = make(v1.EndpointSpec, { ports: [{ target: 80, published: 8080 }] })
  await w.update(id, spec => ({
    task: make(v1.TaskSpec, { ...spec.task, container: { image: 'web:2' } } as never),
    endpoint,
  }))
  const seen = new Set<string>()
  await w.until(() => {
    const { virtualIp = '', ready = 0 } = tableOf(asker, 'network-back') ?? {}
    seen.add(`${virtualIp} ${ready >= 2 ? 'answered' : `by ${ready}`}`)
    return images(w, id)['web:2'] === 2 && w.running(id).length === 2
  }, 60 * SECOND)
  t.same([...seen], [`${before?.virtualIp} answered`])
})

t.test('tasks run only on nodes that have both required labels', async t => {
  const w = await aWorld(t, ['n1', 'n2', 'n3'])
  await change(w, 'n2', { labels: { security: 'high' } })
  const placement = {
    constraints: ['node.labels.security==high', 'node.labels.provider==eu'],
  }
  const { id } = await w.create(
    aService('web', { replicated: { replicas: 3 }, task: aTaskSpec({ placement }) }),
  )
  await w.run(5 * SECOND)
  t.same(
    w.tasks(id).map(task => [task.nodeId, task.status?.state]),
    Array.from({ length: 3 }, () => ['', TaskState.PENDING]),
  )
  await change(w, 'n2', { labels: { security: 'high', provider: 'eu' } })
  await settles(w, id, 3)
  t.same(spread(w, id), { n2: 3 })
})

t.test(
  'spreads four replicas as 2, 1 and 1 over two racks when one rack has two nodes',
  async t => {
    const w = await aWorld(t, ['n1', 'n2', 'n3'])
    for (const [node, rack] of [
      ['n1', 'a'],
      ['n2', 'b'],
      ['n3', 'b'],
    ] as const)
      await change(w, node, { labels: { rack } })
    const placement = { preferences: [{ spread: 'node.labels.rack' }] }
    const { id } = await w.create(
      aService('web', { replicated: { replicas: 4 }, task: aTaskSpec({ placement }) }),
    )
    await settles(w, id, 4)
    t.same(spread(w, id), { n1: 2, n2: 1, n3: 1 })
  },
)

t.test(
  'a node runs at most the maximum replicas per node, and an additional task stays pending',
  async t => {
    const w = await aWorld(t, ['n1'])
    const placement = { maxReplicasPerNode: 2 }
    const { id } = await w.create(
      aService('web', { replicated: { replicas: 2 }, task: aTaskSpec({ placement }) }),
    )
    await settles(w, id, 2)
    await scale(w, id, 3)
    await w.run(5 * SECOND)
    t.equal(w.running(id).length, 2)
    const [waiting] = w.tasks(id).filter(task => task.nodeId === '')
    t.match(waiting?.status?.error, /max replicas per node limit exceed/)
  },
)

t.test('a task waits for a volume plugin and runs once it is installed', async t => {
  const w = await aWorld(t, ['n1'])
  const mounts = [{ type: MountType.VOLUME, source: 'data', target: '/data', volumeDriver: 'nfs' }]
  const { id } = await w.create(
    aService('web', { task: aTaskSpec({ container: { image: 'web:1', mounts } }) }),
  )
  await w.run(5 * SECOND)
  t.match(w.tasks(id)[0]?.status, { state: TaskState.PENDING, error: /missing plugin on 1 node/ })
  await w.store.update(tx => {
    const node = tx.get('node', 'n1')
    if (!node?.description) throw new Error('no node n1')
    const plugins = [{ type: 'Volume', name: 'nfs' }]
    const engine = { ...(aNode('n1').description?.engine as object), plugins }
    const description = make(v1.NodeDescription, { ...node.description, engine } as never)
    tx.update('node', { ...node, description })
  })
  await settles(w, id, 1)
  t.equal(w.running(id).length, 1)
})
