// Goal: the leader releases the resources held for a node, request or term once they are no longer
// needed, and its gauges stay current.
// Method: run the leader's loops with in-memory agents on a simulated clock.
import t from 'tap'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { queryNode } from '../../manager/nodes/query-node.ts'
import { queryEngine } from '../../manager/nodes/engines/engine-query.ts'
import { make } from '../../proto/codec.ts'
import { type StreamFrame, TaskState, v1 } from '../../proto/index.ts'
import { abortable } from '../../runtime/abort.ts'
import { SimClock } from '../../runtime/clock.ts'
import { duplexPair } from '../../runtime/duplex.ts'
import { StatusError } from '../../runtime/errors.ts'
import { seededRandom } from '../../runtime/random.ts'
import { RESOURCE_LIMITS } from '../../runtime/resource-limits.ts'
import { resourcesInUse } from '../support/resources.ts'
import { SECOND, type World, aService, aTaskSpec, aWorld } from './world.ts'

/** The sum of a gauge's series. */
async function gauge({ registry }: World, name: string): Promise<number> {
  const { values = [] } = (await registry.getSingleMetric(name)?.get()) ?? {}
  return values.reduce((sum, { value }) => sum + value, 0)
}

const USAGE = { id: 'q1', kind: 'usage', usage: make(v1.UsageQuestion, {}) } as const

t.test('sessions are counted until a node is unresponsive, removed, or the term ends', async t => {
  const w = await aWorld(t, ['n1', 'n2', 'n3', 'n4'])
  t.equal(await gauge(w, 'skein_dispatcher_sessions'), 4)
  w.agent('n1').silent = true
  await w.run(30 * SECOND)
  t.equal(await gauge(w, 'skein_dispatcher_sessions'), 3)
  await w.store.update(tx => tx.delete('node', 'n2'))
  await w.run(100)
  t.equal(await gauge(w, 'skein_dispatcher_sessions'), 2)
  await w.stop()
  t.equal(await gauge(w, 'skein_dispatcher_sessions'), 0)
})

t.test('the age of the oldest pending task grows, and a former leader reports none', async t => {
  const w = await aWorld(t, ['n1'])
  const placement = { constraints: ['node.labels.disk==ssd'] }
  await w.create(aService('stuck', { task: aTaskSpec({ placement }) }))
  await w.run(45 * SECOND)
  t.equal(await gauge(w, 'skein_scheduler_pending_tasks'), 1)
  t.equal(Math.round(await gauge(w, 'skein_scheduler_oldest_pending_seconds')), 45)
  await w.stop()
  t.equal(await gauge(w, 'skein_scheduler_pending_tasks'), 0)
  t.equal(await gauge(w, 'skein_scheduler_oldest_pending_seconds'), 0)
})

t.test('an update is no longer in progress when its service is removed', async t => {
  const w = await aWorld(t, ['n1'])
  const { id } = await w.create(aService('web'))
  await w.until(tx => tx.tasksOfService(id)[0]?.status?.state === TaskState.RUNNING, 2 * SECOND)
  const placement = { constraints: ['node.labels.disk==ssd'] }
  await w.update(id, spec => ({ ...spec, task: aTaskSpec({ placement }) }))
  await w.run(SECOND)
  t.equal(await gauge(w, 'skein_updates_in_progress'), 1)
  await w.store.update(tx => tx.delete('service', id))
  await w.run(SECOND)
  t.equal(await gauge(w, 'skein_updates_in_progress'), 0)
})

t.test('a removed node has its session closed once, and its requests fail', async t => {
  const w = await aWorld(t, ['n1'])
  const failed = t.rejects(w.dispatcher.openStream('n1', USAGE), { code: 'Unavailable' })
  await w.store.update(tx => tx.delete('node', 'n1'))
  await w.run(100)
  t.same(await resourcesInUse(w.registry), {})
  await failed
  t.equal(await gauge(w, 'skein_dispatcher_session_ends_total'), 1)
})

t.test('a request that exceeds the stream limit is not sent to its node', async t => {
  const w = await aWorld(t, ['n1'])
  await w.run(15 * SECOND)
  let received = 0
  w.agent('n1').onStream = () => (received += 1)
  const { limit } = RESOURCE_LIMITS.pending_streams
  const open = (n: number): Promise<unknown> =>
    w.dispatcher.openStream('n1', { ...USAGE, id: `q${n}` })
  for (let n = 0; n < limit; n++) open(n).catch(() => undefined)
  await t.rejects(open(limit), { code: 'ResourceExhausted' })
  await w.run(100)
  t.equal(received, limit)
  await w.run(11 * SECOND)
  t.same(await resourcesInUse(w.registry), {})
})

t.test('queued status reports are released when the term ends', async t => {
  const w = await aWorld(t, ['n1'])
  const tasks = [{ taskId: 't1', status: { state: TaskState.RUNNING } }]
  w.agent('n1').send({ report: { sequence: 1, tasks } })
  await w.run(0)
  t.match(await resourcesInUse(w.registry), { status_reports: 1 })
  await w.stop()
  t.same(await resourcesInUse(w.registry), {})
})

const QUERIES = {
  'an engine': (deps: Parameters<typeof queryEngine>[0]) => queryEngine(deps, 'n1', '/volumes'),
  'an agent': (deps: Parameters<typeof queryEngine>[0]) =>
    queryNode(deps, 'n1', { kind: 'usage', usage: USAGE.usage }),
}
for (const [whom, query] of Object.entries(QUERIES))
  for (const when of ['before', 'after'])
    t.test(`a query to ${whom} closes a stream that opened ${when} its timeout`, async t => {
      const clock = new SimClock()
      const [manager, node] = duplexPair<StreamFrame, StreamFrame>()
      let isClosed = false
      node.onEnd(() => (isClosed = true))
      const openStream = (): Promise<typeof manager> =>
        new Promise(resolve => clock.after(when === 'before' ? 1 : 9_000, () => resolve(manager)))
      const failed = t.rejects(query({ clock, random: seededRandom(1), openStream }), {
        code: 'DeadlineExceeded',
      })
      for (let second = 0; second < 10; second++) {
        clock.advance(SECOND)
        await new Promise(setImmediate)
      }
      await failed
      t.ok(isClosed)
    })

t.test('waiting on the signal of a whole term does not retain the results', async t => {
  setFlagsFromString('--expose-gc')
  const term = new AbortController()
  const stopped = (): StatusError => new StatusError('Cancelled', 'stopped')
  const listed = async (): Promise<WeakRef<object>> =>
    new WeakRef(await abortable(Promise.resolve({}), term.signal, stopped))
  const result = await listed()
  await new Promise(setImmediate)
  ;(runInNewContext('gc') as () => void)()
  t.equal(result.deref(), undefined)
  const waiting = abortable(new Promise(() => undefined), term.signal, stopped)
  term.abort()
  await t.rejects(waiting, { message: 'stopped' })
})
