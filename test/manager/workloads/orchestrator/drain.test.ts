// Goal: tasks move off a drained node without interrupting their service, unless only one task may
// run at a time.
// Method: one subtest for each rule.
import t from 'tap'
import { TABLE_LIMIT_MS } from '../../../../services/task/withdrawal.ts'
import {
  MountType,
  NodeAvailability,
  RolloutPhase,
  TaskState,
  UpdateOrder,
} from '../../../../proto/index.ts'
import { aNode, aService, aTask, aTaskSpec } from '../../world.ts'
import { decide, NODES, NOW, decideWhenPrepared } from './deciding.ts'
import { exclusiveReason } from '../../../../services/task/overlap.ts'

t.test(
  'on a drained node, the old task stops only after its replacement is running and in all endpoint tables',
  async t => {
    for (const order of [UpdateOrder.STOP_FIRST, UpdateOrder.START_FIRST]) {
      const service = aService('web', { update: { order } })
      const old = aTask(service, { nodeId: 'n4' })
      const plan = decide(service, [old], NODES)
      t.match(plan, { created: [{ desiredState: TaskState.RUNNING }], updated: { length: 0 } })
      const up = plan.created.map(task => ({
        ...task,
        nodeId: 'n1',
        status: aTask(service, { status: { state: TaskState.RUNNING, runningAtMs: NOW - 10 } })
          .status,
      }))
      const unheard = decide(service, [old, ...up], NODES, NOW, () => false)
      t.same(unheard.updated, [], 'a node may still send traffic to the old task')
      t.equal(unheard.dueAtMs, NOW - 10 + TABLE_LIMIT_MS)
      t.ok(unheard.awaitsTables)
      const stops = [{ id: old.id, desiredState: TaskState.SHUTDOWN }]
      t.match(decide(service, [old, ...up], NODES).updated, stops)
      const late = decide(service, [old, ...up], NODES, NOW + TABLE_LIMIT_MS, () => false)
      t.match(late.updated, stops, 'the wait ends at the timeout')
    }
  },
)

t.test(
  "on a drained node, the old task keeps running if the replacement's node is lost",
  async t => {
    const service = aService('web')
    const old = aTask(service, { nodeId: 'n4' })
    const lost = aTask(service, { nodeId: 'n3', status: { state: TaskState.ASSIGNED } })
    const plan = decide(service, [old, lost], NODES)
    t.match(plan.updated, [{ id: lost.id, desiredState: TaskState.SHUTDOWN }])
    t.equal(plan.updated.length, 1)
    t.equal(plan.created.length, 1)
  },
)

t.test(
  'with two drained nodes, a slot keeps only one task until the replacement is scheduled',
  async t => {
    const service = aService('web', { replicated: { replicas: 1 } })
    const drain = { annotations: {}, availability: NodeAvailability.DRAIN }
    const nodes = ['n1', 'n2'].map(id => aNode(id, { spec: drain }))
    const running = nodes.map(({ id }) => aTask(service, { nodeId: id, slot: 1 }))
    const waits = aTask(service, { nodeId: '', slot: 1, status: { state: TaskState.PENDING } })
    const plan = decide(service, [...running, waits], nodes)
    t.match(plan.updated, [{ id: running[0]?.id, desiredState: TaskState.SHUTDOWN }])
    t.equal(plan.updated.length, 1)
    t.same(plan.created, [])
  },
)

t.test('on a drained node, a canary moves according to its own revision', async t => {
  const mounts = [{ target: '/data', source: 'data', type: MountType.VOLUME }]
  const former = aService('web', { task: aTaskSpec({ container: { image: 'web:1', mounts } }) })
  const service = aService(
    'web',
    { replicated: { replicas: 1 } },
    {
      meta: { version: 2, specVersion: 2 },
      previousSpec: former.spec,
      previousSpecVersion: 1,
      rollout: { phase: RolloutPhase.ROLLOUT_CANARY, canarySlot: 2, canarySlots: 1 },
    },
  )
  const old = aTask(former, { slot: 1, nodeId: 'n1', specVersion: 1 })
  const canary = aTask(service, { slot: 2, nodeId: 'n4', specVersion: 2 })
  const plan = decide(service, [old, canary], NODES)
  t.same(plan.updated, [])
  t.match(plan.created, [{ slot: 2, desiredState: TaskState.RUNNING }])
})

t.test(
  'on a drained node, a task with an exclusive resource stops before its replacement starts',
  async t => {
    const aMount = { target: '/data', source: 'data', type: MountType.VOLUME }
    for (const [task, reason] of [
      [
        { container: { image: 'web:1', mounts: [aMount] } },
        /only one task at a time may write to data/,
      ],
      [{ networks: [{ target: 'n', addresses: ['10.0.0.9'] }] }, /static IP address/],
    ] as const) {
      const service = aService('web', { task: aTaskSpec(task) })
      t.match(exclusiveReason(service.spec), reason)
      t.match(decide(service, [aTask(service, { nodeId: 'n4' })], NODES), {
        created: [{ desiredState: TaskState.READY, startAfterMs: 0 }],
        updated: { length: 0 },
      })
      const back = aTask(service, { nodeId: 'n4' })
      t.match(decideWhenPrepared(service, [back], NODES).updated, [{ id: back.id }])
      // It also stops if it has nowhere to go.
      const status = { state: TaskState.PENDING, error: 'no suitable node' }
      const waits = aTask(service, { nodeId: '', desiredState: TaskState.READY, status })
      const plan = decide(service, [back, waits], NODES)
      t.match(plan, {
        created: { length: 0 },
        updated: [{ id: back.id, desiredState: TaskState.SHUTDOWN }],
      })
    }
    const shared = aTaskSpec({
      container: {
        image: 'web:1',
        mounts: [
          { ...aMount, readOnly: true },
          { target: '/tmp', type: MountType.TMPFS },
          { target: '/scratch', type: MountType.VOLUME },
        ],
      },
    })
    t.equal(exclusiveReason(aService('web', { task: shared }).spec), '')
  },
)
