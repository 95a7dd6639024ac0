// Goal: an orchestrator plan converges in one step, and scaling and promotion follow the rules in
// test/parity.md.
// Method: apply the plan for random situations and check that the next plan is empty. Then test
// each rule on hand-built tasks.
import t from 'tap'
import * as fc from 'fast-check'
import {
  NodeAvailability,
  NodeState,
  RestartCondition,
  type Service,
  TaskState,
  UpdateOrder,
} from '../../../../proto/index.ts'
import { reconcile } from '../../../../manager/workloads/orchestrator/reconcile.ts'
import { abandonedTask } from '../../../../services/task/restart.ts'
import { aNode, aService, aTask, aTaskSpec, type SpecInit } from '../../world.ts'
import { apply, decide, NODES, NOW, situationOf } from './deciding.ts'

const states = [
  TaskState.NEW,
  TaskState.PENDING,
  TaskState.ASSIGNED,
  TaskState.READY,
  TaskState.RUNNING,
  TaskState.COMPLETE,
  TaskState.SHUTDOWN,
  TaskState.FAILED,
  TaskState.REJECTED,
]
const anyTask = (service: Service, global: boolean) =>
  fc
    .record({
      slot: global ? fc.constant(0) : fc.integer({ min: 1, max: 6 }),
      nodeId: fc.constantFrom('n1', 'n2', 'n3', 'n4', 'gone'),
      state: fc.constantFrom(...states),
      desiredState: fc.constantFrom(
        TaskState.READY,
        TaskState.RUNNING,
        TaskState.SHUTDOWN,
        TaskState.REMOVE,
      ),
      old: fc.boolean(),
      startAfterMs: fc.constantFrom(0, NOW - 1_000, NOW + 1_000),
      appliedAtMs: fc.integer({ min: NOW - 100_000, max: NOW }),
    })
    .map(x =>
      aTask(service, {
        slot: x.slot,
        nodeId: x.state < TaskState.ASSIGNED && !global ? '' : x.nodeId,
        status: { state: x.state, appliedAtMs: x.appliedAtMs, observedAtMs: x.appliedAtMs },
        desiredState: x.desiredState,
        specVersion: x.old ? 1 : 2,
        ...(x.old ? { spec: aTaskSpec({ container: { image: 'web:0' } }) } : {}),
        startAfterMs: x.startAfterMs,
      }),
    )

const anyService = fc
  .record({
    replicas: fc.nat(6),
    global: fc.boolean(),
    condition: fc.constantFrom(
      RestartCondition.ANY,
      RestartCondition.ON_FAILURE,
      RestartCondition.NONE,
    ),
    maxAttempts: fc.constantFrom(0, 1, 3),
    order: fc.constantFrom(UpdateOrder.STOP_FIRST, UpdateOrder.START_FIRST),
    parallelism: fc.constantFrom(0, 1, 2),
  })
  .map(x => {
    const mode: SpecInit = x.global ? { global: {} } : { replicated: { replicas: x.replicas } }
    return aService(
      'web',
      {
        ...mode,
        task: aTaskSpec({
          restart: { condition: x.condition, maxAttempts: x.maxAttempts, delayMs: 5_000 },
        }),
        update: { parallelism: x.parallelism, order: x.order, monitorMs: 5_000 },
      },
      { meta: { version: 2, specVersion: 2 } },
    )
  })

t.test('a slot that clients report as abandoned gets no further task', async t => {
  const nodes = new Map(NODES.map(node => [node.id, node]))
  let abandoned = 0
  const situations = anyService
    .filter(service => service.spec?.mode === 'replicated')
    .chain(service =>
      fc.tuple(fc.constant(service), fc.array(anyTask(service, false), { maxLength: 14 })),
    )
  await fc.assert(
    fc.property(situations, ([service, tasks]) => {
      const { created } = decide(service, tasks, NODES)
      return [1, 2, 3, 4, 5, 6].every(slot => {
        const own = tasks.filter(task => task.slot === slot)
        if (abandonedTask(service, own, nodes) === undefined) return true
        abandoned++
        return !created.some(task => task.slot === slot)
      })
    }),
    { numRuns: 1_000 },
  )
  t.ok(abandoned > 50, `${abandoned} slots were abandoned`)
})

t.test(
  'a plan is followed only by the next step of its update, no state regresses, and no slot has two new tasks',
  async t => {
    await fc.assert(
      fc.property(
        anyService.chain(service =>
          fc.tuple(
            fc.constant(service),
            fc.array(anyTask(service, service.spec?.mode === 'global'), { maxLength: 14 }),
          ),
        ),
        ([service, tasks]) => {
          const plan = decide(service, tasks, NODES)
          let [current, after] = [plan.service ?? service, apply(tasks, plan)]
          // An update chooses its slots before they are decided, so it sees the result next time.
          if (plan.service) {
            const next = decide(current, after, NODES)
            current = next.service ?? current
            after = apply(after, next)
          }
          const again = decide(current, after, NODES)
          const before = new Map(tasks.map(task => [task.id, task]))
          const rose = plan.updated.every(task => {
            const old = before.get(task.id)
            return (
              !!old &&
              task.desiredState >= old.desiredState &&
              (task.status?.state ?? 0) >= (old.status?.state ?? 0)
            )
          })
          const places = plan.created.map(
            task => `${task.slot}/${task.slot === 0 ? task.nodeId : ''}`,
          )
          return (
            again.created.length === 0 &&
            again.updated.length === 0 &&
            again.service === undefined &&
            rose &&
            new Set(places).size === places.length
          )
        },
      ),
      { numRuns: 1_500 },
    )
    t.pass('1500 situations')
  },
)

t.test('a healthy service has exactly its replicas, in the lowest free slots', async t => {
  await fc.assert(
    fc.property(
      fc.nat(8),
      fc.uniqueArray(fc.integer({ min: 1, max: 10 }), { maxLength: 8 }),
      (replicas, slots) => {
        const service = aService('web', { replicated: { replicas } })
        const tasks = slots.map(slot => aTask(service, { slot, nodeId: slot % 2 ? 'n1' : 'n2' }))
        const after = apply(tasks, decide(service, tasks, NODES))
        const live = after
          .filter(task => task.desiredState <= TaskState.RUNNING)
          .map(task => task.slot)
        return new Set(live).size === replicas && live.length === replicas
      },
    ),
  )
  const service = aService('web', { replicated: { replicas: 3 } })
  const plan = decide(service, [aTask(service, { slot: 2 })], NODES)
  t.same(
    plan.created.map(task => task.slot),
    [1, 3],
  )
})

t.test(
  'scaling down removes non-running tasks first, then tasks on the busiest node, then the highest slot',
  async t => {
    const service = aService('web', { replicated: { replicas: 3 } })
    const tasks = [
      aTask(service, { slot: 1, nodeId: 'n1' }),
      aTask(service, { slot: 2, nodeId: 'n1' }),
      aTask(service, { slot: 3, nodeId: 'n1' }),
      aTask(service, { slot: 4, nodeId: 'n2' }),
      aTask(service, { slot: 5, nodeId: 'n2', status: { state: TaskState.PREPARING } }),
    ]
    const plan = decide(service, tasks, NODES)
    t.same(
      plan.updated.map(task => task.slot).toSorted((a, b) => a - b),
      [3, 5],
    )
    t.ok(plan.updated.every(task => task.desiredState === TaskState.REMOVE))
  },
)

t.test(
  'tasks of a removed node are replaced without delay, and get the state SHUTDOWN',
  async t => {
    const service = aService('web')
    const plan = decide(service, [aTask(service, { nodeId: 'gone' })], NODES)
    t.match(plan.created, [{ desiredState: TaskState.RUNNING, startAfterMs: 0 }])
    t.match(plan.updated, [{ desiredState: TaskState.SHUTDOWN }])
    const unknown = aNode('n5', { status: { state: NodeState.UNKNOWN } })
    t.same(decide(service, [aTask(service, { nodeId: 'n5' })], [unknown]).created, [])
  },
)

t.test('a prepared task waits for its predecessor, for a minute at most', async t => {
  const service = aService('web')
  const old = aTask(service, { desiredState: TaskState.SHUTDOWN })
  const next = aTask(service, {
    desiredState: TaskState.READY,
    status: { state: TaskState.READY },
    meta: { createdAtMs: NOW - 1_000 },
  })
  const waiting = decide(service, [old, next], NODES)
  t.same(waiting.updated, [])
  t.equal(waiting.dueAtMs, NOW - 1_000 + 60_000)
  t.match(decide(service, [old, next], NODES, NOW + 60_000).updated, [
    { id: next.id, desiredState: TaskState.RUNNING },
  ])
  const stopped = {
    ...old,
    status: aTask(service, { status: { state: TaskState.SHUTDOWN } }).status,
  }
  t.match(decide(service, [stopped, next], NODES).updated, [
    { id: next.id, desiredState: TaskState.RUNNING },
  ])
})

t.test(
  'a new leader times the wait for a predecessor itself, because its clock may be ahead',
  async t => {
    const service = aService('web')
    const old = aTask(service, { desiredState: TaskState.SHUTDOWN })
    const next = aTask(service, {
      desiredState: TaskState.READY,
      status: { state: TaskState.READY },
      meta: { createdAtMs: NOW - 600_000 },
    })
    const situation = situationOf(service, [old, next], NODES)
    const early = reconcile({ ...situation, ledForMs: 10_000 })
    t.same(early.updated, [])
    t.equal(early.dueAtMs, NOW + 50_000)
    t.match(reconcile({ ...situation, ledForMs: 60_000 }).updated, [{ id: next.id }])
  },
)

t.test('a restart delay ends if the clock has been set back since it began', async t => {
  const YEAR_MS = 365 * 24 * 3_600_000
  const service = aService('web')
  const old = aTask(service, { desiredState: TaskState.SHUTDOWN })
  const next = aTask(service, {
    desiredState: TaskState.READY,
    status: { state: TaskState.READY },
    meta: { createdAtMs: NOW + YEAR_MS },
    startAfterMs: NOW + YEAR_MS + 5_000,
  })
  const runs = [{ id: next.id, desiredState: TaskState.RUNNING }]
  t.match(decide(service, [next], NODES).updated, runs)
  t.same(
    decide(service, [old, next], NODES).updated,
    [],
    'the task does not start while its predecessor is running',
  )
})

t.test('global services: eligible nodes, paused and drained ones', async t => {
  const paused = aNode('n5', {
    spec: { annotations: { name: 'n5' }, availability: NodeAvailability.PAUSE },
  })
  const service = aService('agent', {
    global: {},
    task: aTaskSpec({ placement: { constraints: ['node.id != n2'] } }),
  })
  const plan = decide(
    service,
    [
      aTask(service, { slot: 0, nodeId: 'n4' }),
      aTask(service, { slot: 0, nodeId: 'n2' }),
      aTask(service, { slot: 0, nodeId: 'n5' }),
    ],
    [...NODES, paused],
  )
  t.same(
    plan.created.map(task => task.nodeId),
    ['n1'],
  )
  t.same(
    plan.updated.map(task => [task.nodeId, task.desiredState]),
    [
      ['n2', TaskState.SHUTDOWN],
      ['n4', TaskState.SHUTDOWN],
    ],
  )
})

t.test('a global service skips nodes that cannot run its image, unless none can', async t => {
  const nodes = ['x86_64', 'aarch64'].map(architecture =>
    aNode(architecture, { description: { platform: { os: 'linux', architecture } } }),
  )
  const serviceFor = (platform: string): Service =>
    aService('web', {
      global: {},
      task: aTaskSpec({ container: { image: 'x', imagePlatforms: [platform] } }),
    })
  const created = (platform: string): string[] =>
    decide(serviceFor(platform), [], nodes).created.map(({ nodeId }) => nodeId)
  t.same(created('linux/arm64'), ['aarch64'])
  t.same(created('linux/s390x'), ['x86_64', 'aarch64'])
})
