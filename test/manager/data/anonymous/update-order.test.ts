// Goal: an update does not split a slot's data by overlapping tasks, unless the user requested it.
// Method: run the leader's loops with in-memory agents, whose tasks have unwritten volumes.
import t, { type Test } from 'tap'
import { make } from '../../../../proto/codec.ts'
import { type Task, TaskState, UpdateOrder, v1 } from '../../../../proto/index.ts'
import { stopFirstCause } from '../../../../services/task/stop-cause.ts'
import { orderFields } from '../../../../services/spec/default-order.ts'
import { aSpec, caller } from '../../api/fixture.ts'
import { SECOND } from '../../world.ts'
import { volumeCluster } from './volume-cluster.ts'

interface Options {
  readonly order?: UpdateOrder
  readonly replicas?: number
  readonly hasVolume?: boolean
  /** The state in which a task makes its first write. By default, it never writes. */
  readonly writesAt?: (task: Task) => TaskState
}

const isUpdated = (task: Task): boolean => task.spec?.container?.env.includes('NEW=1') ?? false
const writesDuringOverlap = (task: Task): TaskState =>
  isUpdated(task) ? TaskState.RUNNING : TaskState.SHUTDOWN

async function routed(t: Test, { order, replicas = 1, hasVolume = true, writesAt }: Options = {}) {
  const cluster = await volumeCluster(t)
  const { w, control, volumeOf } = cluster
  const running = new Set<string>()
  const counts: number[] = []
  for (const agent of w.agents.values())
    agent.details = (task, state) => {
      if (state === TaskState.RUNNING) running.add(task.id)
      else running.delete(task.id)
      counts.push(running.size)
      if (!hasVolume || state < TaskState.RUNNING) return {}
      const hasRun = state === TaskState.RUNNING || task.id === first.id
      return hasRun && writesAt && state >= writesAt(task)
        ? { anonymousVolumes: { names: { '/data': volumeOf(task) } } }
        : { container: { hasUnwrittenVolumes: state === TaskState.RUNNING } }
    }
  const spec = aSpec('shop_db', {
    replicated: { replicas },
    routes: [{ host: 'shop.example.com', port: 80 }],
    update: { parallelism: 0, monitorMs: 5 * SECOND, ...orderFields(order) },
  })
  await control.createService({ spec }, caller)
  await w.run(8 * SECOND)
  const first: Task = cluster.task()
  counts.length = 0
  return {
    ...cluster,
    first,
    /** The lowest and highest number of running tasks since the service started. */
    range: () => [Math.min(replicas, ...counts), Math.max(...counts)],
    update: async (): Promise<void> => {
      const changed = {
        ...spec,
        task: { ...spec.task, container: { ...spec.task?.container, env: ['NEW=1'] } },
      }
      const request = { id: first.serviceId, spec: changed }
      await control.updateService(make(v1.UpdateServiceRequest, request), caller)
      await w.run(60 * SECOND)
    },
  }
}

t.test('a write at shutdown survives a successor that writes immediately', async t => {
  const c = await routed(t, { writesAt: writesDuringOverlap })
  const original = c.data()
  await c.update()
  t.ok(isUpdated(c.task()))
  t.equal(c.data(), original)
  t.equal(c.losses().length, 0)
  t.equal(stopFirstCause(c.w.store.view(tx => tx.resolve('task', c.first.id))), 'update')
})

t.test('replicas that never write stop one at a time, and stay stateless', async t => {
  const c = await routed(t, { replicas: 3 })
  await c.update()
  t.same(c.range(), [2, 3])
  t.same(c.w.running(c.first.serviceId).map(isUpdated), [true, true, true])
  t.notOk(c.w.store.view(tx => tx.resolve('service', 'shop_db').keptVolumes))
})

t.test('the working revision returns if the successor fails', async t => {
  const c = await routed(t)
  for (const agent of c.w.agents.values())
    agent.outcome = task => (isUpdated(task) ? TaskState.FAILED : TaskState.RUNNING)
  await c.update()
  t.same(c.w.running(c.first.serviceId).map(isUpdated), [false])
})

for (const [name, options] of Object.entries({
  'an explicit start-first': { order: UpdateOrder.START_FIRST },
  'no anonymous volume': { hasVolume: false },
}))
  t.test(`tasks overlap with ${name}`, async t => {
    const c = await routed(t, options)
    await c.update()
    t.same(c.range(), [1, 2])
  })

t.test('tasks overlap in a drain', async t => {
  const c = await routed(t)
  await c.drain(c.first.nodeId)
  await c.w.run(60 * SECOND)
  t.same(c.range(), [1, 2])
})

t.test('an event names the unused volume if overlapping tasks both write', async t => {
  const c = await routed(t, { order: UpdateOrder.START_FIRST, writesAt: writesDuringOverlap })
  await c.update()
  t.same(c.w.running(c.first.serviceId).map(isUpdated), [true])
  t.same(
    c.losses().map(({ message }) => message.includes(c.volumeOf(c.first))),
    [true],
  )
})
