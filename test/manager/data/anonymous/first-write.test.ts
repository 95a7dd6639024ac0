// Goal: a service that no deploy created keeps its anonymous volumes once they have data.
// Method: run the leader's loops with in-memory agents, which report a volume after a write.
import t, { type Test } from 'tap'
import { recordKeptVolumes } from '../../../../manager/state/kept-volumes.ts'
import { make } from '../../../../proto/codec.ts'
import { TaskState, UpdateOrder, v1 } from '../../../../proto/index.ts'
import { aSpec, caller } from '../../api/fixture.ts'
import { SECOND } from '../../world.ts'
import { volumeCluster } from './volume-cluster.ts'

async function created(t: Test, order = UpdateOrder.START_FIRST) {
  const cluster = await volumeCluster(t)
  const { w, control, task, volumeOf, data } = cluster
  await control.createService({ spec: aSpec('shop_db', { update: { order } }) }, caller)
  await w.run(8 * SECOND)
  const [first, original] = [task(), data()]
  const agent = w.agent(first.nodeId)
  const report = { anonymousVolumes: { names: { '/data': volumeOf(first) } } }
  const writeAt = (from: TaskState): void => {
    const { details } = agent
    agent.details = (each, state) =>
      each.id === first.id && state >= from ? report : details(each, state)
  }
  /** Stores a task's first write as the dispatcher does, without running the loops. */
  const write = (id: string): Promise<void> =>
    w.store.update(tx => {
      const before = tx.resolve('task', id)
      const anonymousVolumes = { names: { '/data': volumeOf(before) } }
      const writer = w.agent(before.nodeId)
      const { details } = writer
      writer.details = (each, state) =>
        each.id === id ? { anonymousVolumes } : details(each, state)
      const after = {
        ...before,
        status: make(v1.TaskStatus, { ...before.status, anonymousVolumes }),
      }
      tx.update('task', after)
      recordKeptVolumes(tx, before, after)
    })
  const restart = async (): Promise<void> => {
    await w.update(first.serviceId, spec => ({
      ...spec,
      task: spec.task && { ...spec.task, forceUpdate: 1 },
    }))
    await w.run(20 * SECOND)
  }
  const expectKept = (): void => {
    t.not(task().id, first.id)
    t.same([data(), cluster.losses()], [original, []])
  }
  return { ...cluster, first, agent, report, writeAt, write, restart, expectKept }
}

t.test('a write restarts nothing, and survives a restart', async t => {
  const c = await created(t)
  c.writeAt(TaskState.RUNNING)
  c.agent.report(c.first, TaskState.RUNNING)
  await c.w.run(8 * SECOND)
  t.equal(c.task().id, c.first.id)
  await c.restart()
  c.expectKept()
})

t.test('a write just before a crash survives', async t => {
  const c = await created(t)
  c.writeAt(TaskState.FAILED)
  c.agent.report(c.first, TaskState.FAILED)
  await c.w.run(20 * SECOND)
  c.expectKept()
})

t.test('a write at shutdown survives a stop-first update', async t => {
  const c = await created(t, UpdateOrder.STOP_FIRST)
  c.writeAt(TaskState.SHUTDOWN)
  await c.restart()
  c.expectKept()
})

t.test('a successor that is still starting is exchanged', async t => {
  const c = await created(t)
  for (const agent of c.w.agents.values())
    agent.outcome = ({ id, storage }) =>
      id === c.first.id || storage?.inheritedVolumes['/data']
        ? TaskState.RUNNING
        : TaskState.STARTING
  await c.restart()
  c.writeAt(TaskState.RUNNING)
  c.agent.report(c.first, TaskState.RUNNING)
  await c.w.run(30 * SECOND)
  c.expectKept()
})

for (const isSuccessorFirst of [true, false])
  t.test(`a successor's write at startup hides no data (first: ${isSuccessorFirst})`, async t => {
    const c = await created(t)
    for (const agent of c.w.agents.values())
      agent.outcome = ({ id, storage }) =>
        id === c.first.id || storage?.keepsVolumes ? TaskState.RUNNING : TaskState.STARTING
    await c.restart()
    const next = c.w.store.view(tx => tx.list('task').find(({ id }) => id !== c.first.id))
    if (!next) throw new Error('expected a successor')
    const agent = c.w.agent(next.nodeId)
    const writers = isSuccessorFirst ? [next, c.first] : [c.first, next]
    for (const { id } of writers) {
      await c.write(id)
      if (isSuccessorFirst) await c.w.run(2 * SECOND)
    }
    await c.w.run(2 * SECOND)
    agent.report(next, TaskState.RUNNING)
    await c.w.run(30 * SECOND)
    t.not(c.task().id, c.first.id)
    t.equal(c.data(), `${c.first.nodeId} ${c.volumeOf(c.first)}`)
    t.same(
      c.losses().map(({ message }) => message.includes(c.volumeOf(next))),
      [true],
    )
  })

t.test('a first write after the successor has taken over survives', async t => {
  const c = await created(t)
  // Every task saves its state when it stops.
  for (const agent of c.w.agents.values())
    agent.details = (task, state) =>
      state >= (task.storage?.keepsVolumes ? TaskState.RUNNING : TaskState.SHUTDOWN)
        ? { anonymousVolumes: { names: { '/data': c.volumeOf(task) } } }
        : {}
  const original = c.data()
  await c.restart()
  await c.w.run(20 * SECOND)
  t.not(c.task().id, c.first.id)
  t.equal(c.data(), original)
  t.same(
    c.losses().map(({ message }) => message.includes('two tasks')),
    [true],
    "the interim task's volume is reported",
  )
})

t.test('a write that a successor has hidden counts once that successor has crashed', async t => {
  const c = await created(t)
  for (const agent of c.w.agents.values())
    agent.outcome = ({ id, storage }) =>
      id === c.first.id || storage?.keepsVolumes ? TaskState.RUNNING : TaskState.STARTING
  await c.restart()
  const next = c.w.store.view(tx => tx.list('task').find(({ id }) => id !== c.first.id))
  if (!next) throw new Error('expected a successor')
  const setState = (state: TaskState): Promise<void> =>
    c.w.store.update(tx => {
      const task = tx.resolve('task', next.id)
      tx.update('task', { ...task, status: make(v1.TaskStatus, { ...task.status, state }) })
    })
  const recorded = () =>
    c.w.store.view(tx => tx.resolve('service', 'shop_db').keptVolumes?.slots[0]?.volumes)
  await setState(TaskState.RUNNING)
  for (const { id } of [next, c.first]) await c.write(id)
  t.same(recorded(), { '/data': c.volumeOf(next) })
  await setState(TaskState.FAILED)
  await c.w.run(30 * SECOND)
  t.same(recorded(), { '/data': c.volumeOf(c.first) })
  t.equal(c.data(), `${c.first.nodeId} ${c.volumeOf(c.first)}`)
})

t.test('a report that a 0.4 leader stored is used', async t => {
  const c = await created(t)
  const status = make(v1.TaskStatus, { ...c.first.status, ...c.report })
  await c.w.store.update(tx => tx.update('task', { ...c.first, status }))
  await c.restart()
  c.expectKept()
})
