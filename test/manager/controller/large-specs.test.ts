// Goal: neither large specs nor objects that cannot be updated block other work.
// Method: use an in-memory store, virtual time, and in-memory agents that follow their assignments.
import t from 'tap'
import { NodeState, type Service, TaskState } from '../../../proto/index.ts'
import { loopDeps } from '../../../manager/controller/loop.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { aService, aTaskSpec, aWorld, SECOND, World } from '../world.ts'

const KIB = 1024

/** Builds a service whose tasks have `bytes` of environment, in variables of 1 KiB each. */
function withEnvironment(name: string, bytes: number, replicas: number): Service {
  const env = Array.from({ length: bytes / KIB }, (_, n) => `V${n}=`.padEnd(KIB, 'x'))
  return aService(name, {
    replicated: { replicas },
    task: aTaskSpec({ container: { image: 'web:1', env } }),
  })
}

t.test(
  'five services with 400 KB of environment survive the loss and return of their node',
  async t => {
    const w = await aWorld(t, ['n1', 'n2', 'n3'])
    const large: Service[] = []
    for (const n of [1, 2, 3, 4, 5])
      large.push(await w.create(withEnvironment(`big${n}`, 400 * KIB, 3)))
    const small = await w.create(aService('small', { replicated: { replicas: 3 } }))
    const all = [...large, small]
    const isWhole = (without = '') =>
      all.every(({ id }) => w.running(id).filter(task => task.nodeId !== without).length === 3)
    await w.until(() => isWhole(), 5 * SECOND)

    w.agent('n2').silent = true
    await w.until(() => isWhole('n2'), 15 * SECOND)
    w.agent('n2').silent = false
    w.connect('n2')
    await w.run(2 * SECOND)
    const lost = w.store.view(tx => tx.tasksOnNode('n2'))
    t.ok(lost.length > 0)
    t.ok(
      lost.every(task => (task.status?.state ?? 0) >= TaskState.COMPLETE),
      'the returning node reports the tasks that it stopped',
    )
    const late = await w.create(aService('late'))
    await w.until(() => w.running(late.id).length === 1, 2 * SECOND)
  },
)

t.test(
  '100 replicas of 19 KB each recover when a node is lost and immediately removed',
  async t => {
    const w = await aWorld(t, ['n1', 'n2'])
    const service = await w.create(withEnvironment('web', 19 * KIB, 100))
    await w.until(() => w.running(service.id).length === 100, 10 * SECOND)
    await w.store.update(tx => tx.delete('node', 'n2'))
    await w.until(
      () => w.running(service.id).filter(task => task.nodeId === 'n1').length === 100,
      10 * SECOND,
    )
  },
)

t.test(
  'a rejected item is logged with its reason and retried, and the other items continue',
  async t => {
    const w = new World()
    const services = ['a', 'b', 'c'].map(name => aService(name))
    await w.store.update(tx => {
      for (const service of services) tx.create('service', service)
    })
    const writer = loopDeps(w.deps).writer('test')
    let isOdd = true
    const tried: string[] = []
    const pass = async (): Promise<readonly string[]> => {
      const written: string[] = []
      const items = services.map(({ id }) => id)
      const work = {
        subject: (id: string) => ({ kind: 'service' as const, id }),
        change: (tx: Parameters<Parameters<typeof w.store.update>[0]>[0], id: string) => {
          tried.push(id)
          const service = tx.get('service', id)
          if (service) tx.update('service', { ...service, previousSpecVersion: 7 })
          if (isOdd && id === 'service-b') throw new StatusError('FailedPrecondition', 'odd')
        },
      }
      for await (const done of writer.write(items, work)) written.push(...done.map(d => d.item))
      return written
    }
    const blocked = () => w.store.view(tx => tx.get('service', 'service-b')?.blockedBy)
    t.same(await pass(), ['service-a', 'service-c'])
    t.equal(blocked(), 'test: odd')
    t.equal(
      w.store.view(tx => tx.get('service', 'service-b')?.previousSpecVersion),
      0,
      'no part of the rejected change is written',
    )
    tried.length = 0
    t.same(await pass(), ['service-a', 'service-c'])
    t.notOk(tried.includes('service-b'), 'the item is not retried before its backoff expires')
    t.notOk(writer.release())
    t.equal(writer.dueMs, w.clock.monotonic() + SECOND)
    w.clock.advance(SECOND)
    t.ok(writer.release())
    await pass()
    t.equal(writer.dueMs, w.clock.monotonic() + 2 * SECOND, 'the backoff doubles each time')

    isOdd = false
    await w.store.update(tx => {
      const service = tx.get('service', 'service-b')
      if (service) tx.update('service', service, { spec: true })
    })
    t.same(await pass(), ['service-a', 'service-b', 'service-c'], 'a new spec is tried immediately')
    t.equal(blocked(), '')
    t.equal(writer.dueMs, Infinity)
    t.notOk(writer.release())
  },
)

t.test('a rejected task status does not block other reports from its node', async t => {
  const w = await aWorld(t, ['n1'])
  const service = await w.create(aService('web', { replicated: { replicas: 2 } }))
  await w.until(() => w.running(service.id).length === 2, 2 * SECOND)
  const [first, second] = w.tasks(service.id)
  if (!first || !second) throw new Error('no tasks')
  const report = (taskId: string, message: string) => ({
    taskId,
    status: { state: TaskState.FAILED, observedAtMs: w.clock.now(), message },
  })
  const sequence = 1_000
  const tasks = [report(first.id, 'x'.repeat(1_600 * KIB)), report(second.id, 'ended')]
  w.agent('n1').send({ report: { sequence, tasks } })
  await w.run(SECOND / 2)
  const stored = (id: string) => w.store.view(tx => tx.get('task', id)?.status)
  t.equal(stored(second.id)?.state, TaskState.FAILED)
  t.match(stored(first.id)?.error, /^status-queue: a transaction of \d+ bytes/)
  t.ok(w.agent('n1').messages.some(message => message.reportAck?.sequence === sequence))
  const state = w.store.view(tx => tx.get('node', 'n1')?.status?.state)
  t.equal(state, NodeState.NODE_READY)
})
