// Goal: a deployed service keeps its anonymous volumes while their node is available, and every
// loss is announced.
// Method: run the leader's loops with in-memory agents, in virtual time.
import t from 'tap'
import { immovableReason } from '../../../../services/service/rebalance.ts'
import {
  type ServiceSpecInit,
  TaskState,
  UpdateOrder,
  NodeAvailability,
  UpdateFailureAction,
} from '../../../../proto/index.ts'
import { STACK_LABEL } from '../../../../services/compose/stack.ts'
import { aSpec, caller } from '../../api/fixture.ts'
import { aDescription } from '../../fake-agent.ts'
import { SECOND } from '../../world.ts'
import { volumeCluster } from './volume-cluster.ts'

/** Two such tasks do not fit on one node. */
const resources = { reservations: { nanoCpus: 3e9 } }
const db = (version: number, more: ServiceSpecInit = {}) =>
  aSpec('shop_db', { task: { container: { image: `db:${version}` }, resources }, ...more })

t.test('the volume survives a crash, updates, a canary and scaling to zero', async t => {
  const { w, deploy, task, data, losses } = await volumeCluster(t)
  await deploy(db(1))
  const [first, original] = [task(), data()]
  w.agent(first.nodeId).report(first, TaskState.FAILED)
  await w.run(8 * SECOND)
  t.not(task().id, first.id)
  t.equal(data(), original)
  const { warnings } = await deploy(db(2, { update: { order: UpdateOrder.START_FIRST } }))
  t.match(warnings, [/data keeps its replica on one node/, /updates are stop-first/])
  t.same([task().spec?.container?.image, data()], ['db:2', original])
  await deploy(db(3, { rollout: { canary: { tasks: 1, bakeMs: SECOND } } }))
  await w.run(20 * SECOND)
  t.same([task().spec?.container?.image, data()], ['db:3', original])
  await deploy(db(3, { replicated: { replicas: 0 } }))
  await deploy(db(3))
  t.same([data(), losses()], [original, []])
  t.match(
    w.store.view(tx => immovableReason(tx.resolve('service', 'shop_db'))),
    /anonymous/,
  )
})

t.test('an empty volume is left on a lost node, and an event reports that', async t => {
  const { w, deploy, task, data, losses } = await volumeCluster(t, undefined, true)
  await deploy(db(1))
  const first = task()
  const { details } = w.agent(first.nodeId)
  w.agent(first.nodeId).silent = true
  await w.run(40 * SECOND)
  const moved = data()
  t.match(losses(), [
    { serviceName: 'shop_db', message: `volume of-${first.id} was left on ${first.nodeId}` },
  ])
  w.connect(first.nodeId).details = details
  await w.run(5 * SECOND)
  await deploy(db(2))
  t.same([data(), losses().length], [moved, 1], 'the outdated volume does not come back')
})

t.test('a drain leaves an empty volume, and a pruned volume is reported', async t => {
  const { w, deploy, task, plan, drain, losses, pruned, volumeOf } = await volumeCluster(t)
  await deploy(db(1))
  t.match((await plan(task().nodeId)).steps, [{ text: /if there is data in the anonymous volume/ }])
  await drain(task().nodeId)
  await w.run(8 * SECOND)
  pruned.add(volumeOf(task()))
  await deploy(db(2))
  t.match(losses(), [{ message: /was left on/ }, { message: /is no longer available/ }])
})

t.test('--renew-anon-volumes replaces the volume once', async t => {
  const { deploy, data, losses } = await volumeCluster(t)
  await deploy(db(1))
  const original = data()
  await deploy(db(1), { renewAnonymousVolumes: true })
  const renewed = data()
  t.not(renewed, original)
  await deploy(db(2))
  t.same([data(), losses()], [renewed, []])
})

t.test('the first deploy adopts the volume of a running task before it updates it', async t => {
  const { w, control, deploy, task, data } = await volumeCluster(t)
  const annotations = { name: 'shop_db', labels: { [STACK_LABEL]: 'shop' } }
  await control.createService({ spec: { ...db(1), annotations } }, caller)
  await w.run(8 * SECOND)
  const [first, original] = [task(), data()]
  t.equal(first.storage, null, 'the task has stored nothing yet')
  const agent = w.agent(first.nodeId)
  agent.reportsVolumes = false
  await deploy(db(2))
  await w.run(70 * SECOND)
  t.equal(task().id, first.id)
  t.match(
    w.store.view(tx => tx.resolve('service', 'shop_db').updateStatus?.message),
    /to report/,
  )
  agent.report(agent.tasks.get(first.id) ?? first, TaskState.RUNNING)
  agent.reportsVolumes = true
  await w.run(8 * SECOND)
  t.same([task().spec?.container?.image, data()], ['db:2', original])
})

t.test('a renewal that is rolled back keeps the volume, even after a forced update', async t => {
  const { w, deploy, task, data, losses } = await volumeCluster(t)
  const update = {
    order: UpdateOrder.START_FIRST,
    failureAction: UpdateFailureAction.FAILURE_ROLLBACK,
  }
  await deploy(db(1, { update }))
  const [first, original] = [task(), data()]
  for (const agent of w.agents.values())
    agent.outcome = ({ spec }) =>
      spec?.container?.image === 'db:2' ? TaskState.FAILED : TaskState.RUNNING
  await deploy(db(2, { update }), { renewAnonymousVolumes: true })
  await w.update(first.serviceId, spec => ({
    ...spec,
    task: spec.task && { ...spec.task, forceUpdate: 1 },
  }))
  await w.run(8 * SECOND)
  t.not(task().id, first.id)
  t.same([data(), losses()], [original, []])
})

t.test('a task with an empty volume waits for an engine restart, but not longer', async t => {
  const { w, deploy, task, data, losses } = await volumeCluster(t, undefined, true)
  await deploy(db(1))
  const first = task()
  const problems = [{ part: 'engine', reason: 'connection refused' }]
  w.agent(first.nodeId).send({ description: { ...aDescription(first.nodeId), problems } })
  w.agent(first.nodeId).report(first, TaskState.FAILED)
  await w.run(60 * SECOND)
  t.equal(data(), '')
  await w.run(70 * SECOND)
  t.match(losses(), [{ message: /was left on/ }])
})

t.test('an update does not stop a task whose volume is on a paused node', async t => {
  const { w, deploy, task } = await volumeCluster(t)
  await deploy(db(1))
  const first = task()
  await w.store.update(tx => {
    const node = tx.resolve('node', first.nodeId)
    tx.update('node', {
      ...node,
      spec: node.spec && { ...node.spec, availability: NodeAvailability.PAUSE },
    })
  })
  await deploy(db(2))
  t.equal(task().id, first.id)
})

t.test('a start-first update never stops all replicas', async t => {
  const { w, deploy, task } = await volumeCluster(t)
  const more = {
    replicated: { replicas: 2 },
    update: { order: UpdateOrder.START_FIRST, parallelism: 0 },
  }
  await deploy(db(1, more))
  const { serviceId } = task()
  const images = () => w.running(serviceId).map(({ spec }) => spec?.container?.image)
  await deploy(db(2, more))
  t.same(images(), ['db:2', 'db:2'])
  for (const agent of w.agents.values()) agent.outcome = () => TaskState.STARTING
  await deploy(db(3, more))
  t.same(images(), ['db:2'])
})
