// Goal: a successor that never took over has no effect on what its slot runs afterwards.
// Method: decide on hand-built slots, and stop a task for a backup under the leader's loops.
import t from 'tap'
import { stopForBackup } from '../../../../manager/data/volumes/stop-tasks.ts'
import { reconcile } from '../../../../manager/workloads/orchestrator/reconcile.ts'
import {
  MountType,
  RestartCondition,
  TaskState,
  UpdateFailureAction,
  UpdateState,
} from '../../../../proto/index.ts'
import { aService, aTask, aTaskSpec, aWorld, SECOND } from '../../world.ts'
import { apply, decide, NODES, NOW, situationOf } from './deciding.ts'

const { READY, RUNNING, COMPLETE, REJECTED, SHUTDOWN } = TaskState
const mounts = [{ type: MountType.VOLUME, source: 'data', target: '/data' }]
const db = (specVersion: number, image: string, condition = RestartCondition.ANY) =>
  aService(
    'db',
    {
      task: aTaskSpec({ container: { image, mounts }, restart: { condition, delayMs: 5_000 } }),
      update: { parallelism: 1, failureAction: UpdateFailureAction.FAILURE_CONTINUE },
    },
    { meta: { version: specVersion, specVersion } },
  )
const PREPARED = { desiredState: READY, status: { state: READY } }
const ended = (state: TaskState, appliedAtMs = NOW) => ({ state, appliedAtMs, runningAtMs: 1 })

t.test('a revision that was withdrawn while it was prepared never runs on the data', async t => {
  const old = aTask(db(1, 'v1'), { desiredState: SHUTDOWN, status: ended(SHUTDOWN) })
  const next = aTask(db(2, 'v2'), PREPARED)
  t.match(decide(db(3, 'v1'), [old, next], NODES).updated, [
    { id: next.id, desiredState: SHUTDOWN },
  ])
})

t.test('the restart policy applies to the task that held the slot', async t => {
  const created = (condition: RestartCondition, init: object) => {
    const old = aTask(db(1, 'v1', condition), { desiredState: SHUTDOWN, ...init })
    const status = { state: REJECTED, appliedAtMs: NOW - 9_000 }
    const rejected = aTask(db(2, 'typo', condition), { desiredState: SHUTDOWN, status })
    return decide(db(3, 'v1', condition), [old, rejected], NODES).created.length
  }
  t.equal(created(RestartCondition.ON_FAILURE, { status: ended(COMPLETE) }), 0)
  const leaving = { sinceMs: NOW, stopFirst: 'its volume is moving', stopFirstCause: 'volume' }
  t.equal(created(RestartCondition.NONE, { status: ended(SHUTDOWN), leaving }), 1)
})

t.test('a task that runs once is not repeated because it had to leave its node', async t => {
  const once = db(1, 'v1', RestartCondition.ON_FAILURE)
  const tasks = [aTask(once, { nodeId: 'n4', status: ended(COMPLETE) }), aTask(once, PREPARED)]
  t.ok(apply(tasks, decide(once, tasks, NODES)).every(task => task.desiredState >= SHUTDOWN))
  const never = db(1, 'v1', RestartCondition.NONE)
  const task = aTask(never)
  const plan = reconcile({ ...situationOf(never, [task], NODES), unfitIds: new Set([task.id]) })
  t.same([plan.created.length, plan.updated.length], [0, 1])
})

t.test('an update is neither complete nor hurried while its successor fails', async t => {
  for (const reason of ['image', 'data-missing']) {
    const status = { state: REJECTED, appliedAtMs: NOW, reason }
    const tasks = [aTask(db(1, 'v1')), aTask(db(2, 'v2'), { desiredState: READY, status })]
    const { service, created } = decide(db(2, 'v2'), tasks, NODES, NOW + 1_000)
    t.same([service?.updateStatus?.state, created], [UpdateState.UPDATING, []], reason)
  }
})

for (const [name, mistake] of Object.entries({
  image: { container: { image: 'typo', mounts } },
  constraint: { placement: { constraints: ['node.role==manger'] } },
}))
  t.test(`a task returns from a backup during an update with a mistyped ${name}`, async t => {
    const w = await aWorld(t, ['n1'])
    const task = aTaskSpec({ container: { image: 'v1', mounts } })
    const agent = w.agent('n1')
    const report = agent.report.bind(agent)
    agent.outcome = () => RUNNING
    agent.report = (each, state, ...rest) =>
      report(each, each.spec?.container?.image === 'typo' ? REJECTED : state, ...rest)
    const { id } = await w.create(aService('db', { task }))
    await w.run(2 * SECOND)
    const [first] = w.running(id)
    await w.update(id, () => ({ task: { ...task, ...mistake } }))
    await w.run(2 * SECOND)
    await w.store.update(tx => stopForBackup(tx, [tx.resolve('volume', 'data')], w.clock.now()))
    await w.run(8 * SECOND)
    t.same(
      w.running(id).map(each => [each.spec, each.id === first?.id]),
      [[first?.spec, false]],
    )
    const { updateStatus } = w.store.view(tx => tx.resolve('service', id))
    t.not(updateStatus?.state, UpdateState.UPDATE_COMPLETED)
  })

t.test('a slot that is left with a second old task does not wait for its own gap', async t => {
  const leaving = { sinceMs: NOW, stopFirst: 'the order', stopFirstCause: 'update' }
  const old = aTask(db(1, 'v1'))
  const tasks = [
    old,
    aTask(db(2, 'v2'), { desiredState: SHUTDOWN, leaving }),
    aTask(db(3, 'v3'), PREPARED),
  ]
  t.match(decide(db(3, 'v3'), tasks, NODES).updated, [{ id: old.id, desiredState: SHUTDOWN }])
})

t.test('a global update says why it cannot leave an excluded node', async t => {
  const at = (specVersion: number, constraints: string[]) => {
    const task = aTaskSpec({
      placement: { constraints },
      restart: { condition: RestartCondition.NONE },
    })
    return aService('agent', { global: {}, task }, { meta: { version: specVersion, specVersion } })
  }
  const tasks = [
    aTask(at(1, []), { slot: 0, nodeId: 'n1' }),
    aTask(at(1, []), { slot: 0, nodeId: 'n2', desiredState: SHUTDOWN, status: ended(SHUTDOWN) }),
  ]
  const plan = decide(at(2, ['node.id==n2']), tasks, NODES)
  t.same(plan.updated, [])
  t.match(plan.service?.updateStatus?.message, /waiting for a task .* --force/)
})
