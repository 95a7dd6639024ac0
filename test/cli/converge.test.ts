// Goal: waiting for a service succeeds once the service has converged, and fails with the correct
// reason if it never will.
// Method: evaluate cluster snapshots at chosen times, as the runner does. Every exit code is
// covered once.
import t from 'tap'
import { Exit } from '../../cli/failure.ts'
import type { WaitGoal } from '../../cli/wait/outcome.ts'
import { slotsOf } from '../../cli/wait/view.ts'
import { remainingTasks } from '../../cli/wait/gone.ts'
import { make } from '../../proto/codec.ts'
import {
  Monitoring,
  NodeAvailability,
  NodeState,
  RolloutPhase,
  RolloutVerdict,
  type Task,
  TaskState,
  UpdateState,
  v1,
} from '../../proto/index.ts'
import { aNode, aService, aTask } from './builders.ts'
import { GOAL, running, snapshot, watch, web } from './waits.ts'
import { withStage } from '../../manager/upgrade/rollouts.ts'

t.test('converges once all tasks have been running for one second', async t => {
  t.equal(watch(GOAL, [[0, snapshot(web, running)]]).outcome.kind, 'waiting')
  const done = watch(GOAL, [
    [0, snapshot(web, running)],
    [1_000, snapshot(web, running)],
  ])
  t.match(done, { outcome: { kind: 'done' }, running: 2, wanted: 2 })
  t.same(
    done.lines.map(line => `${line.name} ${line.text}`),
    ['web.1 running on host-n1', 'web.2 running on host-n2'],
  )
})

t.test(
  'waits for nodes that support monitoring to confirm that new tasks are still running',
  async t => {
    const all = (monitoring: Monitoring) =>
      running.map(task => ({ ...task, status: task.status && { ...task.status, monitoring } }))
    const outcome = (monitoring: Monitoring, afterMs: number): string =>
      watch(GOAL, [
        [0, snapshot(web, all(monitoring))],
        [afterMs, snapshot(web, all(monitoring))],
      ]).outcome.kind
    t.equal(outcome(Monitoring.MONITORED, 20_000), 'waiting', 'a busy node may report an exit late')
    t.equal(outcome(Monitoring.MONITORED, 30_000), 'done', 'the wait for confirmation is limited')
    t.equal(outcome(Monitoring.PROVEN, 0), 'done')
  },
)

t.test('a failure within the first second restarts the timer', async t => {
  const fallen = [
    aTask(web, { slot: 1, state: TaskState.FAILED, error: 'task: non-zero exit (1)' }),
    running[1] as Task,
  ]
  const progress = watch(GOAL, [
    [0, snapshot(web, running)],
    [500, snapshot(web, fallen)],
    [900, snapshot(web, running)],
    [1_200, snapshot(web, running)],
  ])
  t.equal(progress.outcome.kind, 'waiting')
})

t.test('waits for the verdict of a phased rollout', async t => {
  const outcome = (init: Parameters<typeof make<typeof v1.Rollout>>[1], tasks = running) => {
    const service = withStage({ ...web, rollout: make(v1.Rollout, init) })
    return watch({ ...GOAL, action: 'update' }, [
      [0, snapshot(service, tasks)],
      [9_000, snapshot(service, tasks)],
    ]).outcome
  }
  const { ROLLOUT_WAITING, ROLLOUT_AFTER, ROLLOUT_ENDED, ROLLOUT_STOPPED } = RolloutPhase
  t.equal(outcome({ phase: ROLLOUT_WAITING }, []).kind, 'waiting')
  t.equal(outcome({ phase: ROLLOUT_AFTER }).kind, 'waiting')
  const { ROLLOUT_PROMOTED, ROLLOUT_REVERTED } = RolloutVerdict
  t.equal(outcome({ phase: ROLLOUT_ENDED, verdict: ROLLOUT_PROMOTED }).kind, 'done')
  const failed = { failed: true, message: 'rolled back: no', logLines: ['no such table'] }
  t.match(outcome({ ...failed, phase: ROLLOUT_ENDED, verdict: ROLLOUT_REVERTED }), {
    exit: Exit.ROLLED_BACK,
    reason: 'web: rolled back: no',
    logLines: ['no such table'],
  })
  t.match(outcome({ ...failed, phase: ROLLOUT_ENDED, verdict: ROLLOUT_PROMOTED }), {
    exit: Exit.FAILED,
  })
  t.match(outcome({ ...failed, phase: ROLLOUT_STOPPED }, []), { exit: Exit.FAILED })
})

t.test('a task with a health check needs no additional one-second wait', async t => {
  const checked = aService({
    spec: { task: { container: { image: 'x', healthcheck: { test: ['CMD', 'true'] } } } },
  })
  const tasks = [aTask(checked, { slot: 1 }), aTask(checked, { slot: 2 })]
  t.equal(watch(GOAL, [[0, snapshot(checked, tasks)]]).outcome.kind, 'done')
})

t.test('ignores state that predates the write', async t => {
  const old = aService({ version: 4, specVersion: 4 })
  t.equal(
    watch(GOAL, [
      [0, snapshot(old, running)],
      [9_000, snapshot(old, running)],
    ]).outcome.kind,
    'waiting',
  )
  const next = aService({ image: 'shop/web:2', specVersion: 6, version: 6 })
  const stale = [1, 2].map(slot => aTask(web, { slot, specVersion: 5 }))
  const progress = watch({ ...GOAL, action: 'update' }, [
    [0, snapshot(next, stale)],
    [5_000, snapshot(next, stale)],
  ])
  t.match(progress, { outcome: { kind: 'waiting' }, running: 0, wanted: 2 })
  t.match(progress.lines[0], { text: 'running (old revision)' })
})

t.test('scaling keeps tasks of an earlier version when their spec is the same', async t => {
  const scaled = aService({ replicas: 2, specVersion: 9, version: 9 })
  const tasks = running.map(task => ({ ...task, specVersion: 5 }))
  t.equal(
    watch({ ...GOAL, version: 9 }, [
      [0, snapshot(scaled, tasks)],
      [1_000, snapshot(scaled, tasks)],
    ]).outcome.kind,
    'done',
  )
})

t.test('keeps waiting while a surplus task has not been told to stop', async t => {
  const one = aService({ replicas: 1 })
  const tasks = running.map(task => ({ ...task, endpoint: one.endpoint }))
  const before = watch(GOAL, [
    [0, snapshot(one, tasks)],
    [5_000, snapshot(one, tasks)],
  ])
  t.match(before, { outcome: { kind: 'waiting' }, running: 1, wanted: 1 })
  const told = [tasks[0] as Task, { ...(tasks[1] as Task), desiredState: TaskState.REMOVE }]
  const after = watch(GOAL, [
    [0, snapshot(one, told)],
    [1_000, snapshot(one, told)],
  ])
  t.equal(after.outcome.kind, 'done')
})

t.test('does not count a task on a node that is down', async t => {
  const nodes = [aNode('n1'), aNode('n2', NodeState.DOWN)]
  const progress = watch(GOAL, [
    [0, snapshot(web, running, nodes)],
    [5_000, snapshot(web, running, nodes)],
  ])
  t.match(progress, { outcome: { kind: 'waiting' }, running: 1 })
  t.match(progress.lines[1], { text: 'lost: node host-n2 is down', mark: 'bad' })
})

t.test('keeps waiting until the managers report that the update has finished', async t => {
  const during = aService({ update: { state: UpdateState.UPDATING } })
  const after = aService({ update: { state: UpdateState.UPDATE_COMPLETED } })
  const goal: WaitGoal = { ...GOAL, action: 'update' }
  t.match(
    watch(goal, [
      [0, snapshot(during, running)],
      [9_000, snapshot(during, running)],
    ]),
    {
      outcome: { kind: 'waiting' },
      note: 'monitoring the new tasks',
    },
  )
  t.equal(
    watch(goal, [
      [0, snapshot(after, running)],
      [1_000, snapshot(after, running)],
    ]).outcome.kind,
    'done',
  )
})

t.test(
  'exits with 5 (paused), 4 (rolled back) or 7 (rollback paused) and reports the failed task',
  async t => {
    const goal: WaitGoal = { ...GOAL, action: 'update' }
    const failed = aTask(web, { slot: 3, id: 'bad1', state: TaskState.FAILED, exitCode: 3 })
    const outcome = (state: UpdateState, g: WaitGoal = goal) => {
      const service = aService({ update: { state, message: 'update paused due to bad1' } })
      return watch(g, [
        [0, snapshot(service, [...running, failed])],
        [1_000, snapshot(service, [...running, failed])],
      ]).outcome
    }
    t.match(outcome(UpdateState.UPDATE_PAUSED), { exit: Exit.PAUSED, task: { id: 'bad1' } })
    t.match(outcome(UpdateState.ROLLBACK_COMPLETED), { exit: Exit.ROLLED_BACK })
    t.match(outcome(UpdateState.ROLLBACK_PAUSED), { exit: Exit.ROLLBACK_FAILED })
    t.match(outcome(UpdateState.ROLLBACK_STARTED), { kind: 'waiting' })
    t.match(
      outcome(UpdateState.ROLLBACK_COMPLETED, { ...goal, action: 'rollback' }),
      { kind: 'done' },
      'a requested rollback counts as success',
    )
  },
)

t.test('recognizes a rollback even though it lowers the spec version', async t => {
  const back = aService({
    version: 9,
    specVersion: 3,
    update: { state: UpdateState.ROLLBACK_COMPLETED },
  })
  const tasks = [1, 2].map(slot => aTask(back, { slot, specVersion: 3 }))
  t.match(watch({ ...GOAL, version: 7, action: 'update' }, [[0, snapshot(back, tasks)]]).outcome, {
    exit: Exit.ROLLED_BACK,
  })
})

t.test('stops waiting when the service is removed', async t => {
  t.match(watch(GOAL, [[0, snapshot(undefined, [])]]).outcome, { exit: Exit.FAILED })
})

t.test('a service with zero replicas converges immediately', async t => {
  const none = aService({ replicas: 0 })
  t.equal(
    watch(GOAL, [
      [0, snapshot(none, [])],
      [1_000, snapshot(none, [])],
    ]).outcome.kind,
    'done',
  )
})

t.test('a global service needs one task on every ready, active and eligible node', async t => {
  const nodes = [
    aNode('n1'),
    aNode('n2'),
    aNode('n3', NodeState.DOWN),
    {
      ...aNode('n4'),
      spec: make(v1.NodeSpec, { availability: NodeAvailability.DRAIN }),
    },
  ]
  const service = aService({
    spec: {
      global: {},
      task: { container: { image: 'x' }, placement: { constraints: ['node.hostname != host-n2'] } },
    },
  })
  t.same(
    slotsOf(snapshot(service, [], nodes)).map(slot => slot.name),
    ['web.host-n1'],
  )
  const tasks = [aTask(service, { slot: 0, nodeId: 'n1' })]
  t.equal(
    watch(GOAL, [
      [0, snapshot(service, tasks, nodes)],
      [1_000, snapshot(service, tasks, nodes)],
    ]).outcome.kind,
    'done',
  )
})

t.test('a job is done when all tasks of its current run are complete', async t => {
  const job = aService({ spec: { replicatedJob: { maxConcurrent: 1, totalCompletions: 2 } } })
  const done = (slot: number, jobIteration = 0) =>
    aTask(job, { slot, jobIteration, state: TaskState.COMPLETE, desired: TaskState.COMPLETE })
  t.equal(watch(GOAL, [[0, snapshot(job, [done(0)])]]).outcome.kind, 'waiting')
  t.equal(watch(GOAL, [[0, snapshot(job, [done(0), done(1, 7)])]]).outcome.kind, 'waiting')
  t.equal(watch(GOAL, [[0, snapshot(job, [done(0), done(1)])]]).outcome.kind, 'done')
  const open = { ...job, runs: make(v1.JobRuns, { current: {} }) }
  t.equal(
    watch(GOAL, [[0, snapshot(open, [done(0), done(1)])]]).outcome.kind,
    'waiting',
    'the managers have yet to record the end of the run',
  )
})

t.test('removal waits only for tasks on reachable nodes', async t => {
  const tasks = [
    aTask(web, { slot: 1 }),
    aTask(web, { slot: 2, nodeId: 'n2' }),
    aTask(web, { slot: 3, state: TaskState.SHUTDOWN }),
    aTask(web, { slot: 4, nodeId: '', state: TaskState.PENDING }),
  ]
  const nodes = [aNode('n1'), aNode('n2', NodeState.DOWN)]
  t.same(
    remainingTasks(tasks, nodes).map(task => task.slot),
    [1],
  )
})

t.test('a requested rollback does not blame the failure of an earlier revision', async t => {
  const updateStatus = make(v1.UpdateStatus, { state: UpdateState.ROLLBACK_COMPLETED })
  const service = withStage({
    ...web,
    updateStatus,
    previousSpec: web.spec,
    previousSpecVersion: 99,
  })
  const status = make(v1.TaskStatus, { state: TaskState.REJECTED })
  const old = running.map(task => ({
    ...task,
    id: `old-${task.id}`,
    createdOrder: 0,
    desiredState: TaskState.SHUTDOWN,
    status,
  }))
  const { outcome } = watch({ ...GOAL, action: 'update' }, [
    [0, snapshot(service, [...old, ...running])],
  ])
  t.has(outcome, { exit: Exit.ROLLED_BACK, reason: 'the update of web was rolled back' })
})
