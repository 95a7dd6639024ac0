// Goal: in every planned replacement, a task stops only after all nodes have stopped sending
// connections to it, even across a leader change.
// Method: run the leader's loops with in-memory agents, and control when some of them acknowledge
// their tables.
import t, { type Test } from 'tap'
import {
  EndpointState,
  NodeAvailability,
  type Service,
  type Task,
  TaskState,
  UpdateOrder,
} from '../../proto/index.ts'
import { SLOW_TABLE_LIMIT_MS, TABLE_LIMIT_MS } from '../../services/task/withdrawal.ts'
import { aNetwork, aService, aTaskSpec, SECOND, type SpecInit, World } from './world.ts'

const ON_BACK = { task: aTaskSpec({ networks: [{ target: 'network-back' }] }) }
const NODES = ['n1', 'n2', 'n3']

/** Starts three nodes that run six `web` tasks on one network. */
async function cluster(t: Test, spec: SpecInit = {}): Promise<{ w: World; service: Service }> {
  const w = new World()
  await w.start(NODES)
  t.teardown(() => w.stop())
  await w.store.update(tx => tx.create('network', aNetwork('back')))
  const service = await w.create(
    aService('web', { replicated: { replicas: 6 }, ...ON_BACK, ...spec }),
  )
  await w.until(() => w.running(service.id).length === 6, 2 * SECOND)
  await w.run(100)
  return { w, service }
}

const leaving = (w: World, id: string): readonly Task[] =>
  w.tasks(id).filter(task => task.leaving !== null)
const stopped = (w: World, id: string): readonly Task[] =>
  w.tasks(id).filter(task => (task.status?.state ?? 0) > TaskState.RUNNING)

/** Returns the task's state in the endpoint tables that the agent received most recently. */
function entryAt(w: World, nodeId: string, taskId: string): EndpointState | undefined {
  let state: EndpointState | undefined
  for (const { message, assignments } of w.agent(nodeId).messages) {
    if (message !== 'assignments' || !assignments) continue
    for (const table of assignments.networks)
      state = table.endpoints.find(entry => entry.taskId === taskId)?.state
    for (const { removed, entry } of assignments.endpoints)
      if (entry?.taskId === taskId) state = removed ? undefined : entry.state
  }
  return state
}

const drain = (w: World, id: string): Promise<void> =>
  w.store.update(tx => {
    const node = tx.get('node', id)
    if (node?.spec)
      tx.update('node', { ...node, spec: { ...node.spec, availability: NodeAvailability.DRAIN } })
  })
const next = {
  task: aTaskSpec({ container: { image: 'web:2' }, networks: [{ target: 'network-back' }] }),
}

const MOTIONS: Readonly<Record<string, (w: World, service: Service) => Promise<void>>> = {
  'an update, stop-first': (w, { id }) => w.update(id, () => next),
  'an update, start-first': (w, { id }) =>
    w.update(id, () => ({ ...next, update: { parallelism: 2, order: UpdateOrder.START_FIRST } })),
  'a scale-down': (w, { id }) => w.update(id, () => ({ replicated: { replicas: 2 } })),
  'a drain': w => drain(w, 'n2'),
  'a removed service': (w, { id }) => w.store.update(tx => tx.delete('service', id)),
}

for (const [name, begin] of Object.entries(MOTIONS))
  t.test(
    `${name}: removes the endpoint from every node, drains connections, then stops the task`,
    async t => {
      const { w, service } = await cluster(t)
      const slow = w.agent('n3')
      await begin(w, service)
      // The replacement task cannot start without the slow node's acknowledgement, so let that node
      // keep acknowledging until a task begins to shut down.
      for (let ms = 0; ms < 20 * SECOND && leaving(w, service.id).length === 0; ms++) await w.run(1)
      slow.applies = false
      await w.run(SECOND)
      const held = leaving(w, service.id).filter(task => task.leaving?.withdrawnAtMs === 0)
      const left = held.length > 0 ? held : leaving(w, service.id)
      t.ok(left.length > 0)
      for (const task of held)
        for (const nodeId of NODES)
          if (task.nodeId === nodeId || w.agent(nodeId).tasks.size > 0)
            t.not(
              entryAt(w, nodeId, task.id),
              EndpointState.ENDPOINT_READY,
              'every node is notified',
            )
      t.same(stopped(w, service.id), [], 'n3 may still send to it')
      slow.applies = true
      slow.acknowledge()
      await w.run(SECOND)
      t.same(stopped(w, service.id), [], "a client may still have the task's address cached")
      await w.run(1_100)
      t.ok(stopped(w, service.id).length > 0 || w.tasks(service.id).length < 6)
    },
  )

const isLetGo = (w: World, id: string): boolean =>
  leaving(w, id).some(({ leaving }) => leaving?.withdrawnAtMs !== 0)

t.test('waits for a connected node that is slow to acknowledge', async t => {
  const { w, service } = await cluster(t)
  const slow = w.agent('n3')
  slow.applies = false
  await w.update(service.id, () => ({ replicated: { replicas: 5 } }))
  await w.run(2 * TABLE_LIMIT_MS)
  t.equal(isLetGo(w, service.id), false, 'the node still sends requests to the task')
  slow.acknowledge()
  await w.run(SECOND)
  t.equal(isLetGo(w, service.id), true)
  t.equal(leaving(w, service.id)[0]?.leaving?.unacknowledged, '')
})

t.test('a stop waits for an unresponsive node until the timeout, and reports the node', async t => {
  const { w, service } = await cluster(t)
  w.agent('n3').applies = false
  await w.update(service.id, () => ({ replicated: { replicas: 5 } }))
  const sinceMs = w.clock.now()
  await w.until(() => isLetGo(w, service.id), 40 * SECOND)
  const [task] = leaving(w, service.id)
  t.equal(task?.leaving?.unacknowledged, 'n3')
  const waitedMs = (task?.leaving?.withdrawnAtMs ?? 0) - sinceMs
  t.ok(waitedMs >= SLOW_TABLE_LIMIT_MS && waitedMs < SLOW_TABLE_LIMIT_MS + SECOND)
  await w.run(3 * SECOND)
  const events = w.store.events.filter(event => event.action === 'withdraw')
  t.match(events, [{ objectId: task?.id, message: /n3 did not acknowledge/ }])
})

t.test('waits for a node whose agent is disconnected, but not for a lost node', async t => {
  const { w, service } = await cluster(t)
  w.agent('n3').cut()
  await w.update(service.id, () => ({ replicated: { replicas: 5 } }))
  await w.run(SECOND)
  t.match(leaving(w, service.id), [{ leaving: { withdrawnAtMs: 0 } }])
  w.connect('n3')
  await w.run(SECOND)
  t.match(leaving(w, service.id), [{ leaving: { unacknowledged: '' } }])
  t.not(leaving(w, service.id)[0]?.leaving?.withdrawnAtMs, 0)
})

t.test('waits less for a node whose agent stays disconnected than for a busy node', async t => {
  const { w, service } = await cluster(t)
  w.agent('n3').cut()
  await w.update(service.id, () => ({ replicated: { replicas: 5 } }))
  const sinceMs = w.clock.now()
  await w.until(() => isLetGo(w, service.id), 20 * SECOND)
  t.equal(leaving(w, service.id)[0]?.leaving?.unacknowledged, 'n3')
  const waitedMs = w.clock.now() - sinceMs
  t.ok(waitedMs >= TABLE_LIMIT_MS && waitedMs < TABLE_LIMIT_MS + SECOND)
})

t.test('a new leader resumes where the previous leader stopped', async t => {
  const { w, service } = await cluster(t)
  w.agent('n3').applies = false
  await w.update(service.id, () => ({ replicated: { replicas: 5 } }))
  await w.run(SECOND)
  const sinceMs = leaving(w, service.id)[0]?.leaving?.sinceMs
  await w.stop()
  for (const loop of w.parts.loops) loop.start()
  await w.run(200)
  t.match(
    leaving(w, service.id),
    [{ leaving: { sinceMs, withdrawnAtMs: 0 } }],
    'no node has acknowledged yet',
  )
  for (const id of NODES) w.connect(id)
  await w.run(SECOND)
  const [task] = leaving(w, service.id)
  t.match(task?.leaving, { sinceMs, unacknowledged: '' })
  const withdrawnAtMs = task?.leaving?.withdrawnAtMs ?? 0
  t.ok(withdrawnAtMs > 0)
  await w.stop()
  for (const loop of w.parts.loops) loop.start()
  for (const id of NODES) w.connect(id)
  await w.run(3 * SECOND)
  t.equal(stopped(w, service.id).length + (6 - w.tasks(service.id).length), 1)
})
