// Goal: a replacement task that becomes outdated before it is scheduled does not stay pending.
// Method: build a slot that is part of an update with parallelism 1, while another slot is already
// being updated.
import t from 'tap'
import { reconcile } from '../../../../manager/workloads/orchestrator/reconcile.ts'
import { TaskState, UpdateOrder, UpdateState } from '../../../../proto/index.ts'
import { aNode, aService, aTask, aTaskSpec } from '../../world.ts'
import { NODES, NOW, situationOf } from './deciding.ts'

t.test(
  "removes the outdated replacement even while the slot's running task is not serving",
  async t => {
    const at = (specVersion: number) =>
      aService(
        'web',
        {
          replicated: { replicas: 2 },
          task: aTaskSpec({ container: { image: `web:${specVersion}` } }),
          update: { parallelism: 1, order: UpdateOrder.START_FIRST },
        },
        {
          meta: { version: specVersion, specVersion },
          updateStatus: { state: UpdateState.UPDATING },
        },
      )
    const pending = { nodeId: '', status: { state: TaskState.PENDING } }
    const tasks = [
      aTask(at(1), { id: 'running', status: { state: TaskState.RUNNING, runningAtMs: NOW } }),
      aTask(at(2), { id: 'outdated', ...pending }),
      aTask(at(3), { id: 'current', slot: 2, ...pending }),
    ]
    const plan = reconcile({ ...situationOf(at(3), tasks, [aNode('n1')]), isServed: () => false })
    t.same(
      plan.updated.map(({ id, desiredState }) => [id, desiredState]),
      [['outdated', TaskState.REMOVE]],
    )
  },
)

t.test('an update is still shown as unfinished after scaling has reset its status', async t => {
  const at = (specVersion: number, image: string) =>
    aService(
      'web',
      { task: aTaskSpec({ container: { image } }), update: { order: UpdateOrder.START_FIRST } },
      { meta: { version: specVersion, specVersion } },
    )
  const pending = { nodeId: '', status: { state: TaskState.PENDING } }
  const tasks = [aTask(at(1, 'web:1')), aTask(at(2, 'web:2'), pending)]
  const plan = reconcile(situationOf(at(3, 'web:2'), tasks, [aNode('n1')]))
  t.equal(plan.service?.updateStatus?.state, UpdateState.UPDATING)
  t.strictSame([plan.created, plan.updated], [[], []])
})

t.test("an update does not stop a drain's successor that is about to serve", async t => {
  const at = (specVersion: number) =>
    aService(
      'web',
      { task: aTaskSpec({ container: { image: `web:${specVersion}` } }) },
      { meta: { version: specVersion, specVersion } },
    )
  const status = { state: TaskState.RUNNING, runningAtMs: NOW }
  const tasks = [aTask(at(1), { nodeId: 'n4', status }), aTask(at(1), { nodeId: 'n1', status })]
  const plan = reconcile({
    ...situationOf(at(2), tasks, NODES),
    isServed: task => task === tasks[0],
  })
  t.strictSame(plan.updated, [])
})

t.test('a volume move removes a prepared successor unless it is its own', async t => {
  const at = (specVersion: number) =>
    aService(
      'db',
      { task: aTaskSpec({ container: { image: `db:${specVersion}` } }) },
      { meta: { version: specVersion, specVersion } },
    )
  const mover = aTask(at(1), { move: { nodeId: 'n2', volumeMove: 'move-1', sinceMs: NOW } })
  const stopped = (nodeId: string, awaitsMove: string) => {
    const prepared = { desiredState: TaskState.READY, status: { state: TaskState.READY } }
    const tasks = [mover, aTask(at(2), { id: 'next', nodeId, awaitsMove, ...prepared })]
    return reconcile(situationOf(at(2), tasks, NODES))
      .updated.filter(({ desiredState }) => desiredState > TaskState.RUNNING)
      .map(({ id }) => id)
  }
  t.same(stopped('n1', ''), ['next'])
  t.same(stopped('n2', 'move-1'), [])
})
