// Goal: a terminated task is restarted when, where and as often as its restart policy specifies.
// Method: one subtest for each rule.
import t from 'tap'
import { NodeState, RestartCondition, type Task, TaskState } from '../../../../proto/index.ts'
import { aNode, aService, aTask, aTaskSpec, aWorld, SECOND } from '../../world.ts'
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

t.test(
  'a prepared task waits for the delay of a crash, but not for that of a rejection',
  async t => {
    const service = aService('web')
    const started = (failure: TaskState, state: TaskState): readonly Task[] => {
      const status = { state: failure, appliedAtMs: NOW - 1_000 }
      const failed = aTask(service, { status, desiredState: TaskState.SHUTDOWN, crashCount: 6 })
      const next = aTask(service, {
        status: { state, appliedAtMs: NOW },
        desiredState: TaskState.READY,
        startAfterMs: NOW + 300_000,
        crashCount: 7,
      })
      return decide(service, [failed, next], NODES).updated
    }
    t.match(started(TaskState.REJECTED, TaskState.READY), [
      { desiredState: TaskState.RUNNING, startAfterMs: NOW, crashCount: 7 },
    ])
    t.same(started(TaskState.REJECTED, TaskState.PREPARING), [], 'it may be rejected too')
    t.same(started(TaskState.FAILED, TaskState.READY), [])
  },
)

t.test('a rejected task is tried again soon after a node connects', async t => {
  const plan = (connectedAtMs: number, nowMs: number, maxAttempts = 0) => {
    const restart = { condition: RestartCondition.ANY, delayMs: 5_000, maxAttempts }
    const service = aService('web', { task: aTaskSpec({ restart }) })
    const rejected = aTask(service, {
      status: { state: TaskState.REJECTED, appliedAtMs: NOW - 60_000 },
      desiredState: TaskState.READY,
      startAfterMs: NOW + 240_000,
      crashCount: 7,
    })
    const node = aNode('late', { status: { state: NodeState.NODE_READY, sinceMs: connectedAtMs } })
    return decide(service, [rejected], [...NODES, node], nowMs)
  }
  t.equal(plan(NOW, NOW).dueAtMs, NOW + 5_000)
  t.equal(plan(NOW, NOW + 5_000).created.length, 1)
  t.equal(plan(NOW - 120_000, NOW).dueAtMs, NOW + 240_000, 'unless it was already connected')
  t.equal(plan(NOW, NOW, 3).dueAtMs, NOW + 240_000, 'or that would use up limited attempts')
})

t.test('a service that lacks its image recovers when the node that has it returns', async t => {
  const w = await aWorld(t, ['n1', 'n2'])
  const [empty, holder] = [w.agent('n1'), w.agent('n2')]
  holder.cut()
  await w.run(60 * SECOND)
  let hasImage = false
  const report = empty.report.bind(empty)
  empty.report = (task, state) => report(task, hasImage ? state : TaskState.REJECTED)
  const { id } = await w.create(aService('web'))
  await w.run(100 * SECOND)
  t.equal(Math.max(...w.tasks(id).map(task => task.crashCount)), 5, 'the delay is now 80 s')
  hasImage = true
  holder.connect()
  await w.run(10 * SECOND)
  t.equal(w.running(id).length, 1)
})
