// Goal: an unscheduled task that is no longer needed terminates immediately, because no agent could
// report that it stopped.
// Method: update or scale down services whose tasks are pending or just assigned.
import t from 'tap'
import { reconcile } from '../../../../manager/workloads/orchestrator/reconcile.ts'
import { make } from '../../../../proto/codec.ts'
import { type Service, TaskState, UpdateOrder, v1 } from '../../../../proto/index.ts'
import { observedState } from '../../../../services/task/task.ts'
import { aNode, aService, aTask, aTaskSpec, aWorld, SECOND } from '../../world.ts'
import { decide, situationOf } from './deciding.ts'

const waiting = (service: Service, state: TaskState, init: Parameters<typeof aTask>[1] = {}) =>
  aTask(service, { nodeId: '', status: { state }, ...init })

t.test(
  'an update shuts down the pending task of the old version and records the reason',
  async t => {
    const service = aService(
      'web',
      { task: aTaskSpec({ container: { image: 'web:2' } }) },
      { meta: { version: 2, specVersion: 2 } },
    )
    for (const state of [TaskState.NEW, TaskState.PENDING]) {
      const old = waiting(service, state, {
        specVersion: 1,
        spec: aTaskSpec({ container: { image: 'web:1' } }),
      })
      const plan = decide(service, [old], [aNode('n1')])
      const ended = plan.updated.find(task => task.id === old.id)
      t.equal(ended?.desiredState, TaskState.SHUTDOWN)
      t.equal(ended && observedState(ended), TaskState.SHUTDOWN)
      t.ok(ended?.status?.message)
      t.equal(plan.created.length, 1, 'a task of the new version replaces it')
    }
  },
)

t.test(
  'scaling down shuts down a pending task, but leaves an assigned task to its agent',
  async t => {
    const service = aService('web', { replicated: { replicas: 0 } })
    const pending = waiting(service, TaskState.PENDING)
    const assigned = aTask(service, { slot: 2, status: { state: TaskState.ASSIGNED } })
    const { updated } = decide(service, [pending, assigned], [aNode('n1')])
    const states = new Map(updated.map(task => [task.id, observedState(task)]))
    t.equal(states.get(pending.id), TaskState.SHUTDOWN)
    t.equal(states.get(assigned.id), TaskState.ASSIGNED)
    t.ok(updated.every(task => task.desiredState === TaskState.REMOVE))
  },
)

t.test('a pending task is replaced when only its placement rules have changed', async t => {
  const world = await aWorld(t, ['n1'])
  const task = aTaskSpec({ placement: { constraints: ['node.role==wroker'] } })
  const { id } = await world.create(aService('web', { task }))
  const constrain = async (...constraints: string[]) => {
    await world.update(id, () => ({
      task: make(v1.TaskSpec, aTaskSpec({ placement: { constraints } })),
    }))
    await world.run(20 * SECOND)
    return world.running(id).length
  }
  await world.run(SECOND)
  t.equal(await constrain('node.role==manger'), 0)
  t.equal(await constrain(), 1)
})

t.test('an update keeps the running task if no node is large enough for the new one', async t => {
  const world = await aWorld(t, ['n1', 'n2'])
  const { id } = await world.create(aService('db'))
  const reserve = async (gibibytes: number) => {
    const resources = { reservations: { memoryBytes: gibibytes * 2 ** 30 } }
    await world.update(id, () => ({ task: make(v1.TaskSpec, aTaskSpec({ resources })) }))
    await world.run(20 * SECOND)
    return world.running(id).map(task => task.specVersion)
  }
  await world.run(SECOND)
  const before = world.running(id).map(task => task.specVersion)
  t.same(await reserve(40), before)
  const service = () => world.store.view(tx => tx.get('service', id))
  t.match(
    service()?.updateStatus?.message,
    /waiting for the new task of db.1: .*insufficient resources/,
  )
  t.same(await reserve(4), [service()?.meta?.specVersion])
})

t.test('a successor whose constraints match no node causes no scan of the cluster', async t => {
  for (const order of [UpdateOrder.STOP_FIRST, UpdateOrder.START_FIRST]) {
    const task = aTaskSpec({ placement: { constraints: ['node.role==manger'] } })
    const service = aService('web', { task, update: { order } }, { meta: { specVersion: 2 } })
    const tasks = [
      aTask(aService('web')),
      waiting(service, TaskState.PENDING, { desiredState: TaskState.READY }),
    ]
    let scans = 0
    const roomFor = (): 'none' => {
      scans += 1
      return 'none'
    }
    reconcile({ ...situationOf(service, tasks, [aNode('n1')]), roomFor })
    t.equal(scans, 0)
  }
})
