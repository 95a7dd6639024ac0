// Goal: a task on a DOWN node stops only when its replacement has taken over, and two tasks that
// exclude each other are never allowed to run together.
// Method: call the orchestrator's pure planner for each moment of a node's absence and return.
import t from 'tap'
import { make } from '../../../../proto/codec.ts'
import {
  MountType,
  type Node,
  NodeAvailability,
  NodeState,
  RestartCondition,
  type Service,
  type Task,
  TaskState,
  v1,
} from '../../../../proto/index.ts'
import { aNode, aService, aTask, aTaskSpec } from '../../world.ts'
import { apply, decide, NOW, decideWhenPrepared } from './deciding.ts'

const { PENDING, ASSIGNED, READY, STARTING, RUNNING, FAILED, REJECTED, SHUTDOWN, REMOVE } =
  TaskState
const DATA = { type: MountType.VOLUME, source: 'data', target: '/data' }
const WEB = aService('web')
const DB = aService('db', { task: aTaskSpec({ container: { image: 'db:1', mounts: [DATA] } }) })
const FIXED = aService('dns', {
  task: aTaskSpec({ networks: [{ target: 'back', addresses: ['10.0.0.53'] }] }),
})

const nodesWith = (state: NodeState, sinceMs = NOW) => [
  aNode('n1'),
  aNode('n2'),
  aNode('n3', { status: { state, sinceMs } }),
]
const DOWN = nodesWith(NodeState.DOWN)
const BACK = nodesWith(NodeState.NODE_READY)

/** Returns the tasks just after the node of the service's only task is marked DOWN. */
function lose(service: Service, init = {}) {
  const original = aTask(service, { nodeId: 'n3', ...init })
  return apply([original], decide(service, [original], DOWN)) as [Task, Task]
}

const moved = (task: Task, state: TaskState, nodeId = task.nodeId) => ({
  ...task,
  nodeId,
  status: make(v1.TaskStatus, { state, appliedAtMs: NOW }),
})

/** Returns the desired states after the next decision. */
const desired = (service: Service, tasks: Task[], nodes: Node[], nowMs = NOW) =>
  apply(tasks, decide(service, tasks, nodes, nowMs)).map(task => task.desiredState)

t.test('a task that cannot be replaced is kept, however long its node is away', async t => {
  const yearMs = 365 * 86_400_000
  for (const service of [WEB, DB, FIXED]) {
    const [original, standby] = lose(service)
    const tasks = [original, moved(standby, PENDING)]
    t.strictSame(desired(service, tasks, DOWN, NOW + yearMs), [RUNNING, READY])
    t.strictSame(desired(service, tasks, BACK, NOW + 9_999), [RUNNING, READY])
    t.equal(decide(service, tasks, BACK).dueAtMs, NOW + 10_000)
    t.strictSame(desired(service, tasks, BACK, NOW + 10_000), [RUNNING, REMOVE])
  }
})

t.test('a task that is never restarted is kept without a replacement', async t => {
  const restart = { condition: RestartCondition.NONE }
  t.match(lose(aService('once', { task: aTaskSpec({ restart }) })), {
    length: 1,
    0: { desiredState: RUNNING },
  })
})

t.test('a stateless original is drained once its replacement serves', async t => {
  const [original, standby] = lose(WEB, { networks: [{ networkId: 'back', address: '10.0.0.2' }] })
  const assigned = [original, moved(standby, ASSIGNED, 'n1')]
  const [, started] = apply(assigned, decide(WEB, assigned, DOWN)) as [Task, Task]
  t.equal(started.desiredState, RUNNING)
  t.strictSame(desired(WEB, [original, moved(started, STARTING)], DOWN), [RUNNING, RUNNING])
  const both = [original, moved(started, RUNNING)]
  t.strictSame(decide(WEB, both, DOWN, NOW, () => false).updated, [], 'not yet in every table')
  for (const nodes of [DOWN, BACK])
    t.match(decide(WEB, both, nodes).updated, [
      { id: original.id, desiredState: SHUTDOWN, leaving: { waitMs: 2_000, withdrawnAtMs: 0 } },
    ])
})

t.test('a replacement that is still starting yields to the original that has returned', async t => {
  const [original, standby] = lose(WEB)
  const tasks = [original, { ...moved(standby, STARTING, 'n1'), desiredState: RUNNING }]
  t.strictSame(desired(WEB, tasks, BACK), [RUNNING, RUNNING], 'the original may have stopped')
  t.strictSame(desired(WEB, tasks, BACK, NOW + 10_000), [RUNNING, SHUTDOWN])
})

t.test('a replacement that fails is retried with a delay, and the original stays', async t => {
  for (const service of [WEB, FIXED]) {
    const [original, standby] = lose(service)
    const tasks = [original, moved(standby, REJECTED, 'n1')]
    t.strictSame(desired(service, tasks, DOWN), [RUNNING, SHUTDOWN, READY])
    t.equal(decide(service, tasks, DOWN).created[0]?.startAfterMs, NOW + 5_000)
  }
})

t.test('a standby on the returned node starts only if the original has stopped', async t => {
  const [original, standby] = lose(DB)
  const prepared = moved(standby, READY, 'n3')
  t.strictSame(desired(DB, [original, prepared], BACK), [RUNNING, READY])
  t.strictSame(desired(DB, [original, prepared], BACK, NOW + 10_000), [RUNNING, REMOVE])
  t.strictSame(desired(DB, [moved(original, FAILED), prepared], BACK), [SHUTDOWN, RUNNING])
  t.strictSame(desired(DB, [original, prepared], DOWN), [RUNNING, REMOVE, READY], 'lost again')
})

t.test('an original is given up when its data gets a new home', async t => {
  const [original, standby] = lose(DB)
  const tasks = [original, moved(standby, ASSIGNED, 'n1')]
  t.strictSame(desired(DB, tasks, DOWN), [SHUTDOWN, RUNNING])
  t.strictSame(desired(DB, tasks, BACK), [SHUTDOWN, READY], 'waits for the original to stop')
})

t.test('a fixed address changes hands in one step, when the standby is prepared', async t => {
  const [original, standby] = lose(FIXED)
  t.strictSame(desired(FIXED, [original, moved(standby, ASSIGNED, 'n1')], DOWN), [RUNNING, READY])
  const tasks = [original, moved(standby, READY, 'n1')]
  t.strictSame(desired(FIXED, tasks, DOWN), [SHUTDOWN, RUNNING])
  t.strictSame(desired(FIXED, tasks, BACK), [RUNNING, READY])
})

t.test('a slot with anonymous volumes is not replaced during a short absence', async t => {
  const slots = [{ slot: 1, nodeId: 'n3', volumes: { '/data': 'abc' } }]
  const service = aService('db', {}, { keptVolumes: { slots } })
  const tasks = [aTask(service, { nodeId: 'n3', storage: { keepsVolumes: true } })]
  t.match(decide(service, tasks, DOWN), { created: { length: 0 }, dueAtMs: NOW + 30_000 })
  t.strictSame(desired(service, tasks, DOWN, NOW + 30_000), [RUNNING, READY])
})

const FROZEN = [
  aNode('n1'),
  aNode('n3', {
    status: { state: NodeState.UNABLE },
    description: { problems: [{ part: 'engine', reason: 'timed out' }] },
  }),
]

function updated(service: Service, mounts = service.spec?.task?.container?.mounts ?? []): Service {
  const task = aTaskSpec({ container: { image: 'next:2', mounts } })
  return aService('next', { task }, { id: service.id, meta: { version: 2, specVersion: 2 } })
}

t.test('an update does not stop a task that only its unavailable node can replace', async t => {
  const [original, standby] = lose(DB)
  for (const [tasks, nodes] of [
    [[original, moved(standby, PENDING)], DOWN],
    [[original], FROZEN],
  ] as const) {
    const plan = decide(updated(DB), tasks, nodes)
    t.notOk(plan.updated.some(({ id }) => id === original.id))
  }
  const frozen = decideWhenPrepared(updated(DB), [original], FROZEN, 'n3')
  t.notOk(frozen.updated.some(({ id }) => id === original.id))
  t.match(decideWhenPrepared(updated(DB), [original], BACK, 'n3').updated, [{ id: original.id }])
})

t.test('an update of a stateless service does not wait for a frozen engine', async t => {
  t.strictSame(desired(updated(WEB), [aTask(WEB, { nodeId: 'n3' })], FROZEN), [RUNNING, RUNNING])
})

t.test('an exclusive replacement waits for a predecessor whose engine is frozen', async t => {
  const replacing = (service: Service, state: TaskState) => {
    const [original, standby] = lose(service)
    const stopping = { ...moved(original, state), desiredState: SHUTDOWN }
    const meta = make(v1.Meta, { createdAtMs: NOW })
    return desired(service, [stopping, { ...moved(standby, READY, 'n1'), meta }], FROZEN)
  }
  for (const service of [DB, FIXED]) {
    t.strictSame(replacing(service, RUNNING), [SHUTDOWN, READY])
    t.strictSame(replacing(service, SHUTDOWN), [SHUTDOWN, RUNNING])
  }
})

t.test('scaling down removes the slot on the lost node first', async t => {
  const tasks = [aTask(WEB, { nodeId: 'n3' }), aTask(WEB, { slot: 2 })]
  t.strictSame(desired(WEB, tasks, DOWN), [REMOVE, RUNNING])
})

t.test('an update of a global service names the nodes that it skipped', async t => {
  const old = aService('agent', { global: {} })
  const service = aService(
    'agent',
    { global: {}, task: aTaskSpec({ container: { image: 'agent:2' } }) },
    { meta: { version: 2, specVersion: 2 } },
  )
  const tasks = ['n1', 'n2', 'n3'].map(nodeId =>
    aTask(nodeId === 'n3' ? old : service, { slot: 0, nodeId }),
  )
  const completed = decide(service, tasks, DOWN).service as Service
  t.equal(
    completed.updateStatus?.message,
    'update completed; the previous revision stays on unavailable nodes until they accept tasks again: n3',
  )
  t.equal(decide(completed, tasks, DOWN).service, undefined)
  t.match(decide(completed, tasks, BACK).created, [{ nodeId: 'n3', specVersion: 2 }])
})

t.test('a task that an update stops first is a fallback until it is replaced', async t => {
  const networks = [{ networkId: 'back', address: '10.0.0.2' }]
  const next = (service: Service, tasks: Task[], nodes: Node[]) =>
    apply(tasks, decide(service, tasks, nodes)) as [Task, Task]
  const fallbacks = (service: Service) => {
    const spec = aTaskSpec({ container: { ...service.spec?.task?.container, image: 'old:1' } })
    const outdated = aTask(service, { nodeId: 'n3', networks, spec, specVersion: 0 })
    const [, successor] = next(service, [outdated], BACK)
    const [old] = next(service, [outdated, moved(successor, READY, 'n3')], BACK)
    return [
      moved(successor, PENDING),
      moved(successor, READY, 'n3'),
      moved(successor, ASSIGNED, 'n1'),
      moved(successor, RUNNING, 'n1'),
    ].map(task => next(service, [old, task], DOWN)[0].leaving?.fallback === true)
  }
  t.strictSame(fallbacks(WEB), [true, true, true, false])
  t.strictSame(fallbacks(DB), [true, true, false, false], 'the data is on another node')
})

t.test('a global task that leaves a drained node is a fallback until it has stopped', async t => {
  const service = aService('agent', { global: {} })
  const networks = [{ networkId: 'back', address: '10.0.0.2' }]
  const task = aTask(service, { slot: 0, nodeId: 'n3', networks })
  const nodes = [aNode('n3', { spec: { availability: NodeAvailability.DRAIN } })]
  const [leaving] = apply([task], decide(service, [task], nodes))
  t.match(leaving, { desiredState: SHUTDOWN, leaving: { fallback: true } })
})
