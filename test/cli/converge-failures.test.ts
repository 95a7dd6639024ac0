// Goal: waiting for a service that will never converge fails with the correct reason.
// Method: evaluate cluster snapshots at chosen times, as in converge.test.ts.
import t from 'tap'
import { Exit } from '../../cli/failure.ts'
import type { WaitGoal, WaitOutcome } from '../../cli/wait/outcome.ts'
import type { ServiceSnapshot } from '../../cli/wait/view.ts'
import { make } from '../../proto/codec.ts'
import {
  RestartCondition,
  type Service,
  type Task,
  TaskState,
  UpdateState,
  v1,
} from '../../proto/index.ts'
import { aService, aTask } from './builders.ts'
import { GOAL, running, snapshot, watch, web } from './waits.ts'
import { withStage } from '../../manager/upgrade/rollouts.ts'

t.test('exits with code 1 after the same failure occurs three times in a row', async t => {
  const failure = (order: number, error = 'task: non-zero exit (1)') =>
    aTask(web, { slot: 1, order, state: TaskState.FAILED, desired: TaskState.SHUTDOWN, error })
  const next = aTask(web, { slot: 1, order: 9, state: TaskState.PREPARING })
  const two = watch(GOAL, [[0, snapshot(web, [failure(1), failure(2), next])]])
  t.equal(two.outcome.kind, 'waiting')
  t.match(two.lines[0]?.text, /previous failure: task: non-zero exit \(1\), 2 times/)
  t.match(watch(GOAL, [[0, snapshot(web, [failure(1), failure(2), failure(3), next])]]).outcome, {
    kind: 'failed',
    exit: Exit.FAILED,
    reason: 'web.1 failed 3 times in a row',
    task: { id: 'task1x3' },
  })
  t.equal(
    watch(GOAL, [[0, snapshot(web, [failure(1), failure(2), failure(3, 'other'), next])]]).outcome
      .kind,
    'waiting',
    'keeps waiting when the failures differ',
  )
  const cut = watch(GOAL, [
    [0, snapshot(web, [failure(1), next])],
    [1, snapshot(web, [failure(2), next])],
    [2, snapshot(web, [failure(3), next])],
  ])
  t.equal(cut.outcome.kind, 'failed', 'failures still count after the task history is pruned')
})

const STOPPED = { state: TaskState.SHUTDOWN, desired: TaskState.SHUTDOWN }
const FAILED = { state: TaskState.FAILED, desired: TaskState.SHUTDOWN }
const UPDATE: WaitGoal = { ...GOAL, action: 'update' }

t.test('a task that was stopped on request is not shown as a failure', async t => {
  const { lines } = watch(GOAL, [[0, snapshot(web, [aTask(web, { slot: 1, ...STOPPED })])]])
  t.match(lines[0], { text: /^shutdown on host-n1$/, mark: 'busy' })
})

function revision(specVersion: number, image: string, condition: RestartCondition): Service {
  const task = { container: { image }, restart: { condition } }
  return aService({ replicas: 1, specVersion, spec: { task } })
}

/** Returns the outcome after the state has been unchanged for a minute. */
function outcomeAfterAMinute(service: Service, tasks: readonly Task[]): WaitOutcome {
  const seen = snapshot(service, tasks)
  return watch(UPDATE, [
    [0, seen],
    [60_000, seen],
  ]).outcome
}

t.test('the restart policy decides whether a stopped task ends the wait', async t => {
  const once = revision(5, 'web:1', RestartCondition.NONE)
  t.match(watch(GOAL, [[0, snapshot(once, [aTask(once, FAILED)])]]).outcome, {
    exit: Exit.FAILED,
    reason: 'web.1 stopped and will not be restarted',
  })
  const always = revision(5, 'web:1', RestartCondition.ANY)
  t.equal(outcomeAfterAMinute(always, [aTask(always, FAILED)]).kind, 'waiting')
})

t.test('an update back to an earlier image ignores the old tasks of that image', async t => {
  for (const condition of [RestartCondition.ANY, RestartCondition.NONE]) {
    const back = revision(5, 'web:1', condition)
    const second = aTask(revision(2, 'web:2', condition), { order: 2 })
    for (const state of [TaskState.SHUTDOWN, TaskState.COMPLETE, TaskState.FAILED]) {
      const first = aTask(revision(1, 'web:1', condition), { ...STOPPED, state })
      t.equal(outcomeAfterAMinute(back, [first, second]).kind, 'waiting')
    }
  }
})

t.test('an update restarts a permanently stopped slot, but a rollback does not', async t => {
  const tasks = [aTask(revision(2, 'web:2', RestartCondition.NONE), FAILED)]
  const next = revision(5, 'web:1', RestartCondition.NONE)
  t.equal(outcomeAfterAMinute(next, tasks).kind, 'waiting')
  const updateStatus = make(v1.UpdateStatus, { state: UpdateState.ROLLBACK_COMPLETED })
  t.match(outcomeAfterAMinute(withStage({ ...next, updateStatus }), tasks), {
    reason: /not be restarted/,
  })
})

t.test(
  'stops waiting when a start-first update fails while the old task is still running',
  async t => {
    const next = revision(5, 'web:2', RestartCondition.NONE)
    const old = aTask(revision(1, 'web:1', RestartCondition.NONE))
    t.match(outcomeAfterAMinute(next, [old, aTask(next, { ...FAILED, order: 2 })]), {
      reason: /not be restarted/,
      task: { id: 'task1x2' },
    })
  },
)

t.test('a task is not unplaceable while its predecessor is stopping', async t => {
  const next = revision(5, 'web:2', RestartCondition.ANY)
  const pending = { order: 2, nodeId: '', state: TaskState.PENDING, error: 'port 80 is in use' }
  const outcome = (state: TaskState): WaitOutcome =>
    outcomeAfterAMinute(next, [
      aTask(revision(1, 'web:1', RestartCondition.ANY), { ...STOPPED, state }),
      aTask(next, pending),
    ])
  t.equal(outcome(TaskState.RUNNING).kind, 'waiting')
  t.match(outcome(TaskState.SHUTDOWN), { exit: Exit.UNPLACEABLE })
})

t.test('a task that succeeded and is not restarted ends the wait', async t => {
  const once = aService({
    replicas: 1,
    spec: {
      task: { container: { image: 'x' }, restart: { condition: RestartCondition.ON_FAILURE } },
    },
  })
  const tasks = [aTask(once, { state: TaskState.COMPLETE, desired: TaskState.SHUTDOWN })]
  t.equal(
    watch(GOAL, [
      [0, snapshot(once, tasks)],
      [1_000, snapshot(once, tasks)],
    ]).outcome.kind,
    'done',
  )
})

t.test(
  'an unschedulable task is reported after 5 s, and exits with code 6 after 15 s without a terminal',
  async t => {
    const waiting = [1, 2].map(slot =>
      aTask(web, { slot, nodeId: '', state: TaskState.PENDING, error: 'no suitable node' }),
    )
    const steps = (endMs: number): [number, ServiceSnapshot][] => [
      [0, snapshot(web, waiting)],
      [endMs, snapshot(web, waiting)],
    ]
    t.equal(watch(GOAL, steps(4_900)).stuck, undefined)
    t.equal(watch(GOAL, steps(5_000)).stuck?.id, 'task1x1')
    t.equal(watch(GOAL, steps(14_900)).outcome.kind, 'waiting')
    t.match(watch(GOAL, steps(15_000)).outcome, { exit: Exit.UNPLACEABLE })
    t.equal(watch({ ...GOAL, isAttended: true }, steps(60_000)).outcome.kind, 'waiting')
    t.match(watch(GOAL, steps(5_000)).lines[0], { text: 'pending: no suitable node', mark: 'bad' })
    const onePlaced = [running[0] as Task, waiting[1] as Task]
    const partly = watch(GOAL, [
      [0, snapshot(web, onePlaced)],
      [15_000, snapshot(web, onePlaced)],
    ])
    t.match(
      partly,
      { outcome: { exit: Exit.UNPLACEABLE }, running: 1 },
      'fails when all missing tasks are unschedulable',
    )
  },
)

t.test('a blocked service counts as unplaceable', async t => {
  const blocked = aService({ blockedBy: 'port 80 is already in use by service api' })
  const progress = watch(GOAL, [
    [0, snapshot(blocked, [])],
    [15_000, snapshot(blocked, [])],
  ])
  t.match(progress, { note: /port 80/, outcome: { exit: Exit.UNPLACEABLE } })
})

const seed = aService({ name: 'seed', replicas: 1 })
const restarted = (state: TaskState): Task => aTask(seed, { order: 9, state })

function exited(order: number, ranMs = 50): Task {
  const status = { state: TaskState.COMPLETE, runningAtMs: 1_000, appliedAtMs: 1_000 + ranMs }
  const task = aTask(seed, { order, desired: TaskState.SHUTDOWN })
  return { ...task, status: make(v1.TaskStatus, status) }
}

t.test('a service that keeps exiting with 0 is not up', async t => {
  const next = restarted(TaskState.READY)
  const failure = { exit: Exit.FAILED, reason: 'seed.1 is not up: it keeps exiting with code 0' }
  t.equal(outcomeAfterAMinute(seed, [exited(1), next]).kind, 'waiting')
  t.match(outcomeAfterAMinute(seed, [exited(1), exited(2), next]), failure)
  const shortHistory = watch(GOAL, [
    [0, snapshot(seed, [exited(1)])],
    [5_000, snapshot(seed, [exited(2), next])],
  ])
  t.match(shortHistory, {
    outcome: failure,
    lines: [{ text: /previous failure: exited with code 0 soon after starting/, mark: 'bad' }],
  })
  const worker = [exited(1), exited(2, 3_600_000), exited(3, 3_600_000), next]
  t.equal(outcomeAfterAMinute(seed, worker).kind, 'waiting', 'long runs are normal restarts')
})

t.test(
  'after early exits, a task is up once it has run longer than the tasks that exited',
  async t => {
    const seen = snapshot(seed, [exited(1, 3_000), exited(2, 3_000), restarted(TaskState.RUNNING)])
    const after = (ms: number): string =>
      watch(GOAL, [
        [0, seen],
        [ms, seen],
      ]).outcome.kind
    t.strictSame([after(3_000), after(4_000)], ['waiting', 'done'])
  },
)

t.test('a rollback does not wait for a migration, which it does not repeat', async t => {
  const { COMPLETE, SHUTDOWN } = TaskState
  const ended = (order: number, state: TaskState): Task =>
    aTask(revision(order, `web:${order}`, RestartCondition.NONE), { ...STOPPED, state, order })
  const updateStatus = make(v1.UpdateStatus, { state: UpdateState.ROLLBACK_COMPLETED })
  const restored = withStage({ ...revision(5, 'web:1', RestartCondition.NONE), updateStatus })
  const kind = (...tasks: Task[]): string =>
    watch(
      { ...GOAL, action: 'rollback' },
      [0, 60_000].map(atMs => [atMs, snapshot(restored, tasks)]),
    ).outcome.kind
  t.equal(kind(ended(1, COMPLETE), ended(2, COMPLETE)), 'done')
  t.equal(kind(ended(1, COMPLETE), ended(2, TaskState.FAILED)), 'done')
  t.equal(kind(ended(2, COMPLETE)), 'done', 'the history was pruned')
  t.equal(kind(ended(1, SHUTDOWN), ended(2, COMPLETE)), 'failed', 'a server stays down')
})
