// Goal: rolling updates respect parallelism, delay, order and failure actions, and resume from the
// stored state.
// Method: build services that are in the middle of an update, then either inspect the plan or apply
// it to simulated tasks that follow their desired state.
import t from 'tap'
import { make } from '../../../../proto/codec.ts'
import {
  Monitoring,
  MountType,
  type Node,
  NodeAvailability,
  RestartCondition,
  type Service,
  type Task,
  TaskState,
  UpdateFailureAction,
  UpdateOrder,
  UpdateState,
  v1,
} from '../../../../proto/index.ts'
import type {
  ReconcileInput,
  ReconcilePlan,
} from '../../../../manager/workloads/orchestrator/plan.ts'
import { reconcile } from '../../../../manager/workloads/orchestrator/reconcile.ts'
import { aNode, aService, aTask, aTaskSpec, type SpecInit } from '../../world.ts'
import { situationOf, UNDISTURBED } from './deciding.ts'

const NOW = 10_000_000
const NODES = new Map(['n1', 'n2'].map(id => [id, aNode(id)]))
let made = 0

function decide(
  service: Service,
  tasks: readonly Task[],
  nowMs = NOW,
  nodes: ReadonlyMap<string, Node> = NODES,
  more: Partial<ReconcileInput> = {},
): ReconcilePlan {
  return reconcile({
    service,
    tasks,
    nodes,
    nowMs,
    newId: () => `new-${made++}`,
    nextOrder: () => 1_000_000 + made++,
    ...UNDISTURBED,
    ...more,
  })
}

/** Builds a service at version 2. Its tasks are at version 1, except those built with `fresh`. */
function updating(spec: SpecInit, state: UpdateState = UpdateState.UPDATING): Service {
  const before = aService('web', {
    replicated: { replicas: 4 },
    task: aTaskSpec({ container: { image: 'web:1' } }),
  })
  return aService(
    'web',
    { replicated: { replicas: 4 }, task: aTaskSpec({ container: { image: 'web:2' } }), ...spec },
    {
      meta: { version: 9, specVersion: 2 },
      rollbackVersion: 0,
      previousSpec: before.spec as never,
      previousSpecVersion: 1,
      updateStatus: { state, startedAtMs: NOW - 10_000 },
    },
  )
}
const old = (service: Service, slot: number): Task =>
  aTask(service, { slot, specVersion: 1, spec: aTaskSpec({ container: { image: 'web:1' } }) })
const fresh = (service: Service, slot: number, state: TaskState, ranMsAgo = 0): Task =>
  aTask(service, {
    slot,
    desiredState: state > TaskState.RUNNING ? TaskState.SHUTDOWN : TaskState.RUNNING,
    status: {
      state,
      appliedAtMs: state >= TaskState.RUNNING ? NOW - ranMsAgo : NOW,
      runningAtMs: state === TaskState.RUNNING ? NOW - ranMsAgo : 0,
    },
  })

t.test('starts as many slots as the parallelism allows, all at once when it is 0', async t => {
  for (const [parallelism, started] of [
    [1, 1],
    [3, 3],
    [0, 4],
  ] as const) {
    const service = updating({ update: { parallelism } })
    const plan = decide(
      service,
      [1, 2, 3, 4].map(slot => old(service, slot)),
    )
    t.equal(plan.created.length, started)
    t.ok(plan.created.every(task => task.desiredState === TaskState.READY))
    t.same(plan.updated, [], 'no task stops before its successor is prepared')
    const prepared = { desiredState: TaskState.READY, status: { state: TaskState.READY } }
    const pairs = [1, 2, 3, 4].flatMap(slot => [
      old(service, slot),
      aTask(service, { slot, ...prepared }),
    ])
    t.equal(decide(service, pairs).updated.length, started, 'even if all successors are prepared')
  }
})

t.test('a pending successor that must not overlap is exchanged for one that waits', async t => {
  const mounts = [
    { type: MountType.VOLUME, source: 'data', target: '/data', volumeExclusive: true },
  ]
  const task = aTaskSpec({ container: { image: 'web:2', mounts } })
  const service = updating({ replicated: { replicas: 1 }, task })
  const before = old(service, 1)
  const waiting = aTask(service, { nodeId: '', status: { state: TaskState.PENDING } })
  const { updated, created } = decide(service, [before, waiting])
  t.same(
    updated.map(({ id }) => id),
    [waiting.id],
  )
  t.match(created, [{ desiredState: TaskState.READY }])
})

t.test(
  'a slot that is updating or waiting out its delay counts toward the parallelism',
  async t => {
    const service = updating({ update: { parallelism: 1, delayMs: 3_000 } })
    const rest = [2, 3, 4].map(slot => old(service, slot))
    t.equal(decide(service, [fresh(service, 1, TaskState.STARTING), ...rest]).created.length, 0)
    const resting = decide(service, [fresh(service, 1, TaskState.RUNNING, 1_000), ...rest])
    t.equal(resting.created.length, 0)
    t.equal(resting.dueAtMs, NOW + 2_000)
    t.equal(
      decide(service, [fresh(service, 1, TaskState.RUNNING, 3_000), ...rest]).created.length,
      1,
    )
  },
)

t.test('start-first stops the old one only when the new one runs', async t => {
  const service = updating({ update: { parallelism: 1, order: UpdateOrder.START_FIRST } })
  const tasks = [1, 2, 3, 4].map(slot => old(service, slot))
  const plan = decide(service, tasks)
  t.match(plan.created, [{ slot: 1, desiredState: TaskState.RUNNING }])
  t.same(plan.updated, [])
  const starting = decide(service, [...tasks, fresh(service, 1, TaskState.STARTING)])
  t.same([starting.created, starting.updated], [[], []])
  const running = decide(service, [...tasks, fresh(service, 1, TaskState.RUNNING, 0)])
  t.match(
    running.updated.filter(task => task.slot === 1),
    [{ desiredState: TaskState.SHUTDOWN }],
  )
})

t.test(
  'stops one of two tasks left by an abandoned start-first update, even if the newer task is unschedulable',
  async t => {
    const service = updating({
      replicated: { replicas: 1 },
      update: { parallelism: 1, order: UpdateOrder.START_FIRST },
    })
    const [first, second] = [old(service, 1), old(service, 1)]
    const plan = decide(service, [first, second, fresh(service, 1, TaskState.PENDING)])
    t.match(plan.updated, [{ id: first.id, desiredState: TaskState.SHUTDOWN }])
    t.equal(plan.updated.length, 1)
    t.same(plan.created, [])
  },
)

t.test('applies the failure ratio and the pause, continue and rollback actions', async t => {
  const failed = (service: Service): Task[] => [
    fresh(service, 1, TaskState.FAILED),
    ...[2, 3, 4].map(slot => old(service, slot)),
  ]
  const act = (failureAction: UpdateFailureAction, maxFailureRatio = 0): ReconcilePlan => {
    const service = updating({
      update: { parallelism: 1, monitorMs: 5_000, failureAction, maxFailureRatio },
    })
    return decide(service, failed(service))
  }
  t.match(act(UpdateFailureAction.FAILURE_PAUSE).service?.updateStatus, {
    state: UpdateState.UPDATE_PAUSED,
    message: /^update paused due to failure or early termination of task task-/,
  })
  t.equal(
    act(UpdateFailureAction.FAILURE_PAUSE, 0.25).service,
    undefined,
    '1 of 4 is not above a quarter',
  )
  t.equal(act(UpdateFailureAction.FAILURE_CONTINUE).service, undefined)
  const back = act(UpdateFailureAction.FAILURE_ROLLBACK)
  t.equal(back.rolledBack, true)
  t.equal(back.service?.spec?.task?.container?.image, 'web:1')
  t.equal(back.service?.previousSpec, null)
  t.match(back.service?.updateStatus, {
    state: UpdateState.ROLLBACK_STARTED,
    message: /^update rolled back due/,
  })
})

t.test(
  'a task that outlived the monitor period or was stopped by the orchestrator is not a failure',
  async t => {
    const service = updating({ update: { parallelism: 1, monitorMs: 5_000 } })
    const rest = [2, 3, 4].map(slot => old(service, slot))
    const ended = (state: TaskState, ranMs: number): Task =>
      aTask(service, {
        slot: 1,
        desiredState: TaskState.SHUTDOWN,
        status: { state, appliedAtMs: NOW, runningAtMs: NOW - ranMs },
      })
    t.equal(decide(service, [ended(TaskState.FAILED, 6_000), ...rest]).service, undefined)
    t.equal(decide(service, [ended(TaskState.SHUTDOWN, 100), ...rest]).service, undefined)
    t.match(decide(service, [ended(TaskState.FAILED, 4_000), ...rest]).service?.updateStatus, {
      state: UpdateState.UPDATE_PAUSED,
    })
  },
)

t.test('an early exit with 0 fails the update of a server, but not of a one-off', async t => {
  const { ANY, NONE, ON_FAILURE } = RestartCondition
  const { COMPLETE, FAILED, SHUTDOWN } = TaskState
  const isPaused = (condition: RestartCondition, before: TaskState, state = COMPLETE): boolean => {
    const service = updating({
      replicated: { replicas: 1 },
      task: aTaskSpec({ container: { image: 'web:2' }, restart: { condition } }),
      update: { parallelism: 1, monitorMs: 5_000 },
    })
    const ended = (task: Task, state: TaskState, ranMs: number): Task => ({
      ...task,
      desiredState: SHUTDOWN,
      status: make(v1.TaskStatus, { state, appliedAtMs: NOW, runningAtMs: NOW - ranMs }),
    })
    const tasks = [
      ended(old(service, 1), before, 60_000),
      ended(aTask(service, { slot: 1 }), state, 9),
    ]
    return decide(service, tasks).service?.updateStatus?.state === UpdateState.UPDATE_PAUSED
  }
  t.equal(isPaused(NONE, COMPLETE), false)
  t.equal(isPaused(NONE, SHUTDOWN), false)
  t.equal(isPaused(ON_FAILURE, COMPLETE), false)
  t.equal(isPaused(ON_FAILURE, SHUTDOWN), true, 'it replaced a running server')
  t.equal(isPaused(ANY, COMPLETE), true)
  t.equal(isPaused(NONE, COMPLETE, FAILED), true)
})

t.test('an update pauses when another service has taken a port of the previous spec', async t => {
  const failureAction = UpdateFailureAction.FAILURE_ROLLBACK
  const service = updating({ replicated: { replicas: 1 }, update: { failureAction } })
  const plan = reconcile({
    ...situationOf(service, [fresh(service, 1, TaskState.FAILED)], [...NODES.values()]),
    portConflict: spec => (spec === service.previousSpec ? "port '80' is in use" : undefined),
  })
  t.equal(plan.service?.spec, service.spec)
  t.match(plan.service?.updateStatus, {
    state: UpdateState.UPDATE_PAUSED,
    message: /; cannot roll back: port '80' is in use$/,
  })
})

t.test('a failing rollback pauses and is not rolled back again', async t => {
  const service = updating(
    { rollback: { parallelism: 1, failureAction: UpdateFailureAction.FAILURE_ROLLBACK } },
    UpdateState.ROLLBACK_STARTED,
  )
  const plan = decide(service, [
    fresh(service, 1, TaskState.FAILED),
    ...[2, 3, 4].map(slot => old(service, slot)),
  ])
  t.equal(plan.rolledBack, false)
  t.match(plan.service?.updateStatus, {
    state: UpdateState.ROLLBACK_PAUSED,
    message: /^rollback paused due/,
  })
})

t.test('the agent decides how long a task ran, not the time of its reports', async t => {
  const service = updating({
    replicated: { replicas: 1 },
    update: { parallelism: 1, monitorMs: 5_000 },
  })
  const ended = (monitoring: Monitoring, reportedAfterMs: number): Task =>
    aTask(service, {
      slot: 1,
      monitorMs: 5_000,
      status: {
        state: TaskState.FAILED,
        appliedAtMs: NOW,
        runningAtMs: NOW - reportedAfterMs,
        monitoring,
      },
    })
  const paused = { updateStatus: { state: UpdateState.UPDATE_PAUSED } }
  t.match(
    decide(service, [ended(Monitoring.MONITORED, 9_000)]).service,
    paused,
    'the failure was reported late',
  )
  t.notMatch(
    decide(service, [ended(Monitoring.PROVEN, 10)]).service,
    paused,
    'both states were reported together',
  )

  const running = (monitoring: Monitoring, ranMs: number): Task => {
    const task = fresh(service, 1, TaskState.RUNNING, ranMs)
    return { ...task, monitorMs: 5_000, status: task.status && { ...task.status, monitoring } }
  }
  const silent = decide(service, [running(Monitoring.MONITORED, 6_000)])
  t.equal(silent.service, undefined, 'the node has not confirmed that the task is still running')
  t.equal(silent.dueAtMs, NOW - 6_000 + 5_000 + 30_000)
  t.match(decide(service, [running(Monitoring.PROVEN, 6_000)]).service, {
    updateStatus: { state: UpdateState.UPDATE_COMPLETED, message: 'update completed' },
  })
  t.match(decide(service, [running(Monitoring.MONITORED, 35_000)]).service, {
    updateStatus: {
      state: UpdateState.UPDATE_COMPLETED,
      message: 'update completed; no confirmation yet that web.1 is still running',
    },
  })
})

t.test('completes one monitoring period after the last slot', async t => {
  const service = updating({ update: { parallelism: 1, monitorMs: 5_000 } })
  const all = (ago: number) =>
    [1, 2, 3, 4].map(slot => fresh(service, slot, TaskState.RUNNING, ago))
  const watching = decide(service, all(1_000))
  t.equal(watching.service, undefined)
  t.equal(watching.dueAtMs, NOW + 4_000)
  t.match(decide(service, all(5_000)).service?.updateStatus, {
    state: UpdateState.UPDATE_COMPLETED,
    completedAtMs: NOW,
    message: 'update completed',
  })
})

t.test(
  'a paused update does nothing, and a placement-only change moves only tasks on ineligible nodes',
  async t => {
    const paused = updating({}, UpdateState.UPDATE_PAUSED)
    const plan = decide(
      paused,
      [1, 2, 3, 4].map(slot => old(paused, slot)),
    )
    t.same([plan.created, plan.updated, plan.service], [[], [], undefined])
    const service = aService(
      'web',
      {
        replicated: { replicas: 2 },
        task: aTaskSpec({ placement: { constraints: ['node.hostname != n2'] } }),
      },
      { meta: { version: 9, specVersion: 2 } },
    )
    const tasks = [1, 2].map(slot =>
      aTask(service, { slot, nodeId: `n${slot}`, specVersion: 1, spec: aTaskSpec() }),
    )
    const moved = decide(service, tasks)
    t.same(
      moved.created.map(task => task.slot),
      [2],
    )
  },
)

t.test('completed tasks run again after an update, but not after a rollback', async t => {
  const restart = { condition: RestartCondition.NONE }
  const done = (service: Service): Task =>
    aTask(service, {
      slot: 1,
      specVersion: 1,
      spec: aTaskSpec({ container: { image: 'web:1' }, restart }),
      desiredState: TaskState.SHUTDOWN,
      status: { state: TaskState.COMPLETE, appliedAtMs: NOW - 60_000 },
    })
  const spec = {
    replicated: { replicas: 1 },
    task: aTaskSpec({ container: { image: 'web:2' }, restart }),
  }
  const service = updating(spec)
  t.match(decide(service, [done(service)]).created, [{ slot: 1, specVersion: 2 }])
  const back = updating(spec, UpdateState.ROLLBACK_STARTED)
  t.same(decide(back, [done(back)]).created, [])
})

t.test('a slot that already has an up-to-date task only shuts down its other tasks', async t => {
  const service = updating({ update: { parallelism: 1 } })
  const tasks = [old(service, 1), fresh(service, 1, TaskState.RUNNING, 9_000)]
  const others = [2, 3, 4].map(slot => fresh(service, slot, TaskState.RUNNING, 9_000))
  const plan = decide(service, [...tasks, ...others])
  t.same(plan.created, [])
  t.match(plan.updated, [{ id: tasks[0]?.id, desiredState: TaskState.SHUTDOWN }])
  t.equal(plan.updated.length, 1)
})

t.test(
  'scaling during an update creates tasks with the new spec and updates the remaining ones',
  async t => {
    const up = updating({ replicated: { replicas: 6 }, update: { parallelism: 1 } })
    const four = [1, 2, 3, 4]
    const grown = decide(up, [fresh(up, 1, TaskState.STARTING), ...[2, 3, 4].map(n => old(up, n))])
    t.same(
      grown.created.map(task => [task.slot, task.specVersion]),
      [
        [5, 2],
        [6, 2],
      ],
    )
    const down = updating({ replicated: { replicas: 2 }, update: { parallelism: 0 } })
    const shrunk = decide(
      down,
      four.map(slot => old(down, slot)),
    )
    t.equal(shrunk.updated.filter(task => task.desiredState === TaskState.REMOVE).length, 2)
    t.same(shrunk.created.map(task => task.slot).length, 2, 'only the remaining slots are updated')
  },
)

t.test('a global service is updated node by node, skipping paused nodes', async t => {
  const service = updating({ global: {}, update: { parallelism: 1 } })
  const on = (nodeId: string): Task => ({ ...old(service, 0), nodeId })
  const plan = decide(service, [on('n1'), on('n2')])
  t.match(plan.created, [{ slot: 0, nodeId: 'n1' }])
  t.equal(plan.created.length, 1)
  const paused = new Map(NODES)
  paused.set(
    'n1',
    aNode('n1', { spec: { annotations: { name: 'n1' }, availability: NodeAvailability.PAUSE } }),
  )
  const around = decide(service, [on('n1'), on('n2')], NOW, paused)
  t.match(around.created, [{ nodeId: 'n2' }])
  t.equal(around.updated.filter(task => task.nodeId === 'n1').length, 0)
})

t.test('reports a lasting wait for earlier files', async t => {
  const service = updating({ replicated: { replicas: 1 } })
  const at = (nowMs: number): ReconcilePlan =>
    decide(service, [old(service, 1)], nowMs, NODES, { awaitsFileRollback: true })
  t.equal(at(NOW).service, undefined)
  t.match(at(NOW + 10_000).service?.updateStatus?.message, /^waiting for the earlier files of web/)
})

t.test('does not stop a task on a full node until its replacement can be placed', async t => {
  const service = updating({ replicated: { replicas: 1 } })
  const tasks = [{ ...old(service, 1), nodeId: 'n1' }]
  const nodes = new Map([['n1', aNode('n1', { description: { diskPressure: 'nearly full' } })]])
  const plan = decide(service, tasks, NOW, nodes)
  t.same([...plan.created, ...plan.updated], [])
  t.match(plan.service?.updateStatus?.message, /^waiting for disk space/)
  const waiting = plan.service ?? service
  t.equal(decide(waiting, tasks, NOW, nodes).service, undefined, 'is stable')
  const recovered = decide(waiting, tasks)
  t.equal(recovered.created.length, 1)
  t.equal(recovered.service?.updateStatus?.message, 'update in progress')
  const elsewhere = { ...situationOf(service, tasks, []), nodes, roomFor: () => 'soon' as const }
  t.equal(reconcile(elsewhere).created.length, 1)
})
