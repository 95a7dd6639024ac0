// Goal: a terminated task is restarted when, where and as often as its restart policy specifies.
// Method: one subtest for each rule.
import t from 'tap'
import { RestartCondition, type Task, TaskState } from '../../../../proto/index.ts'
import { aService, aTask, aTaskSpec } from '../../world.ts'
import { apply, decide, NODES, NOW } from './deciding.ts'

t.test(
  'a failed task gets the state SHUTDOWN, and its successor starts after the delay',
  async t => {
    const service = aService('web')
    const dead = aTask(service, { status: { state: TaskState.FAILED, appliedAtMs: NOW } })
    const plan = decide(service, [dead], NODES)
    t.match(plan.updated, [{ id: dead.id, desiredState: TaskState.SHUTDOWN }])
    t.match(plan.created, [
      { slot: 1, nodeId: '', desiredState: TaskState.READY, startAfterMs: NOW + 5_000 },
    ])
    t.equal(plan.dueAtMs, NOW + 5_000)
    const next = apply([dead], plan)
    t.match(decide(service, next, NODES, NOW + 5_000).updated, [
      { desiredState: TaskState.RUNNING },
    ])
  },
)

t.test(
  'a task that fails during its restart delay is not replaced until the delay expires',
  async t => {
    const service = aService('web')
    const dead = aTask(service, {
      status: { state: TaskState.REJECTED, appliedAtMs: NOW },
      startAfterMs: NOW + 2_000,
      desiredState: TaskState.READY,
    })
    const plan = decide(service, [dead], NODES)
    t.same([plan.created, plan.updated, plan.dueAtMs], [[], [], NOW + 2_000])
  },
)

t.test('applies each restart condition', async t => {
  const ending = (condition: RestartCondition, state: TaskState): number => {
    const service = aService('web', { task: aTaskSpec({ restart: { condition } }) })
    return decide(service, [aTask(service, { status: { state, appliedAtMs: NOW } })], NODES).created
      .length
  }
  t.equal(ending(RestartCondition.ANY, TaskState.COMPLETE), 1)
  t.equal(ending(RestartCondition.ON_FAILURE, TaskState.COMPLETE), 0)
  t.equal(ending(RestartCondition.ON_FAILURE, TaskState.FAILED), 1)
  t.equal(ending(RestartCondition.NONE, TaskState.FAILED), 0)
})

t.test('counts attempts from the retained tasks within the window', async t => {
  const attempt = (windowMs: number, createdAtMs: number): number => {
    const service = aService('web', { task: aTaskSpec({ restart: { maxAttempts: 1, windowMs } }) })
    const first = aTask(service, {
      status: { state: TaskState.FAILED, appliedAtMs: createdAtMs },
      desiredState: TaskState.SHUTDOWN,
      meta: { createdAtMs: NOW - 90_000 },
    })
    const second = aTask(service, {
      status: { state: TaskState.FAILED, appliedAtMs: NOW },
      meta: { createdAtMs },
    })
    return decide(service, [first, second], NODES).created.length
  }
  t.equal(attempt(0, NOW - 60_000), 0, 'one restart was allowed')
  t.equal(attempt(10_000, NOW - 5_000), 0)
  t.equal(attempt(10_000, NOW - 60_000), 1, 'the restart happened before the window')
})

t.test(
  'a crash loop restarts with growing delays, which a new spec or a long run resets',
  async t => {
    const service = aService('web', { task: aTaskSpec({ restart: { delayMs: 5_000 } }) })
    const fallen = (init: object, crashCount: number): Task =>
      aTask(service, {
        crashCount,
        status: { state: TaskState.FAILED, appliedAtMs: NOW, runningAtMs: NOW - 100 },
        ...init,
      })
    const after = (task: Task) => decide(service, [task], NODES).created[0]
    const first = after(fallen({}, 0))
    t.equal(first?.startAfterMs, NOW + 5_000)
    t.equal(first?.crashCount, 1)
    const sixth = after(fallen({}, 5))
    t.equal(sixth?.crashCount, 6)
    const waitMs = (sixth?.startAfterMs ?? 0) - NOW
    t.ok(waitMs > 140_000 && waitMs < 180_000, `${waitMs} ms`)
    const other = after(fallen({ specVersion: 7 }, 5))
    t.equal(other?.crashCount ?? 0, 0, 'failures of another spec do not count')
    const lost = after(
      aTask(service, { crashCount: 5, nodeId: 'n3', status: { state: TaskState.RUNNING } }),
    )
    t.match(
      lost,
      { crashCount: 5, startAfterMs: 0 },
      'rescheduling neither increases nor resets the crash count',
    )
  },
)
