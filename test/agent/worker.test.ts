// Goal: a worker executes assignments, adopts running containers, removes containers that have no
// task, and detects gaps in the assignments.
// Method: run the real worker, task managers, storage and reporter against a simulated engine, in
// virtual time.
import t from 'tap'
import { make } from '../../proto/codec.ts'
import { MountType, type Task, TaskState, v1 } from '../../proto/index.ts'
import { SimClock } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import { FakeExecutor } from '../support/fake-executor.ts'
import { aTask, advance, anAssignment } from './builders.ts'
import { complete, node, reported, stateOf } from './worker-node.ts'

t.test('an assigned task reaches RUNNING and is saved on disk', async t => {
  const on = await node()
  t.ok(on.worker.apply(complete([aTask()])))
  await advance(on.clock, 200)
  t.equal(stateOf(on), 'RUNNING')
  t.strictSame(on.engine.calls, ['prepare web.1.t1', 'start web.1.t1'])
  t.equal(reported(on).at(-1), 'RUNNING')
  t.ok(on.fs.files.has('/state/tasks/t1'))
})

t.test('a task waits with desired state READY, and starts with RUNNING', async t => {
  const on = await node()
  on.worker.apply(complete([aTask({ desiredState: TaskState.READY })]))
  await advance(on.clock, 200)
  t.equal(stateOf(on), 'READY')
  t.ok(on.worker.apply(anAssignment({ appliesTo: 1, revision: 2, tasks: [aTask()] })))
  await advance(on.clock, 200)
  t.equal(stateOf(on), 'RUNNING')
})

t.test('rejects changes that follow a gap', async t => {
  const on = await node()
  t.notOk(on.worker.apply(anAssignment({ appliesTo: 0, revision: 1 })), 'no complete set yet')
  t.ok(on.worker.apply(complete([])))
  t.ok(on.worker.apply(anAssignment({ appliesTo: 1, revision: 2 })))
  t.notOk(on.worker.apply(anAssignment({ appliesTo: 3, revision: 4, tasks: [aTask()] })))
  t.equal(on.worker.tasks().length, 0)
  on.worker.sessionOpened()
  t.notOk(
    on.worker.apply(anAssignment({ appliesTo: 2, revision: 3 })),
    'a new session requires a new complete set',
  )
})

t.test('a restarted agent adopts running containers before it reaches a manager', async t => {
  const before = await node()
  before.worker.apply(complete([aTask(), aTask({ id: 't2', slot: 2 })]))
  await advance(before.clock, 200)
  await before.worker.stop()
  before.engine.exit('t2', 3)
  const on = await node(before)
  await advance(on.clock, 200)
  t.equal(stateOf(on), 'RUNNING')
  t.equal(stateOf(on, 't2'), 'FAILED')
  t.equal(on.engine.containers.get('t1')?.starts, 1, 'the container is started only once')
  t.ok(reported(on).includes('RUNNING'), 'everything is reported to the new session')
})

t.test(
  'containers without a task are removed only after a complete set of assignments',
  async t => {
    const before = await node()
    before.engine.plant('stranger')
    const on = await node(before)
    await advance(on.clock, 60_000, 1_000)
    t.ok(
      on.engine.containers.has('stranger'),
      'the container is kept until a manager sends assignments',
    )
    on.worker.apply(complete([]))
    await advance(on.clock, 200)
    t.notOk(on.engine.containers.has('stranger'))
  },
)

t.test('a container without a task keeps its files until it has stopped', async t => {
  const on = await node()
  on.engine.plant('stranger')
  const kept: boolean[] = []
  on.engine.cleanUp = async (ids?: ReadonlySet<string>) => void kept.push(ids!.has('stranger'))
  on.worker.apply(complete([]))
  await advance(on.clock, 120_000, 1_000)
  t.strictSame([kept[0], kept.at(-1)], [true, false])
})

t.test('running containers survive the loss of the agent’s files', async t => {
  const before = await node()
  before.worker.apply(complete([aTask()]))
  await advance(before.clock, 200)
  await before.worker.stop()
  before.fs.files.clear()
  const on = await node(before)
  on.worker.apply(complete([aTask({ status: { state: TaskState.RUNNING } })]))
  await advance(on.clock, 200)
  t.equal(on.engine.containers.get('t1')?.starts, 1)
  t.equal(stateOf(on), 'RUNNING')
})

t.test('a task missing from a complete set is removed with its container', async t => {
  const on = await node()
  on.worker.apply(complete([aTask()]))
  await advance(on.clock, 200)
  on.worker.apply(complete([], 2))
  await advance(on.clock, 200)
  t.equal(on.engine.containers.size, 0)
  t.equal(on.worker.task('t1'), undefined)
  t.notOk(on.fs.files.has('/state/tasks/t1'))
})

t.test('shutdown keeps the stopped container until the task is removed', async t => {
  const on = await node()
  on.worker.apply(complete([aTask()]))
  await advance(on.clock, 200)
  on.worker.apply(
    anAssignment({
      appliesTo: 1,
      revision: 2,
      tasks: [aTask({ desiredState: TaskState.SHUTDOWN })],
    }),
  )
  await advance(on.clock, 200)
  t.equal(stateOf(on), 'SHUTDOWN')
  t.ok(on.engine.containers.has('t1'))
  on.worker.apply(anAssignment({ appliesTo: 2, revision: 3, removedTasks: ['t1'] }))
  await advance(on.clock, 200)
  t.notOk(on.engine.containers.has('t1'))
})

t.test('desired state REMOVE removes the container and then reports it', async t => {
  const on = await node()
  on.worker.apply(complete([aTask()]))
  await advance(on.clock, 200)
  on.worker.apply(
    anAssignment({ appliesTo: 1, revision: 2, tasks: [aTask({ desiredState: TaskState.REMOVE })] }),
  )
  await advance(on.clock, 200)
  t.equal(reported(on).at(-1), 'SHUTDOWN')
  t.notOk(on.engine.containers.has('t1'))
})

t.test('a missing container fails its task even without an event', async t => {
  const on = await node()
  on.worker.apply(complete([aTask()]))
  await advance(on.clock, 200)
  on.engine.containers.delete('t1')
  await advance(on.clock, 31_000, 500)
  t.equal(stateOf(on), 'FAILED')
  t.match(on.worker.task('t1')?.status?.error, /the task's container was removed/)
})

t.test('inspects a container that has to stop again, even without an event', async t => {
  const on = await node()
  let looks = 0
  const controllerOf = on.engine.controller.bind(on.engine)
  on.engine.controller = (...given) => {
    const controller = controllerOf(...given)
    const observe = (isQuiet?: boolean): ReturnType<typeof controller.observe> => {
      looks += 1
      return controller.observe(isQuiet)
    }
    return { ...controller, observe }
  }
  on.worker.apply(complete([aTask()]))
  await advance(on.clock, 200)
  const leaving = make(v1.Leaving, { sinceMs: 1 })
  const tasks = [aTask({ desiredState: TaskState.SHUTDOWN, leaving })]
  on.worker.apply(anAssignment({ appliesTo: 1, revision: 2, tasks }))
  await advance(on.clock, 200)
  looks = 0
  await advance(on.clock, 61_000, 500)
  t.equal(looks, 2)
  t.equal(stateOf(on), 'RUNNING')
})

t.test('a health check delays RUNNING, and ends the task when it fails later', async t => {
  const on = await node()
  on.engine.health = 'starting'
  on.worker.apply(complete([aTask()]))
  await advance(on.clock, 200)
  t.equal(stateOf(on), 'STARTING')
  on.engine.setHealth('t1', 'healthy')
  await advance(on.clock, 100)
  t.equal(stateOf(on), 'RUNNING')
  on.engine.setHealth('t1', 'unhealthy')
  await advance(on.clock, 900)
  t.equal(on.worker.task('t1')?.status?.container?.health, 'unhealthy')
  t.equal(stateOf(on), 'RUNNING', 'the task runs while other nodes may still send traffic to it')
  await advance(on.clock, 200)
  t.equal(stateOf(on), 'FAILED')
  t.match(on.worker.task('t1')?.status?.error, /^unhealthy container/)
})

t.test('temporary errors are retried after a second, and their reason is shown', async t => {
  const on = await node()
  on.engine.fail('prepare', new StatusError('Unavailable', 'registry does not answer'), 2)
  on.worker.apply(complete([aTask()]))
  await advance(on.clock, 500)
  t.equal(stateOf(on), 'PREPARING')
  t.equal(on.worker.task('t1')?.status?.error, 'registry does not answer')
  await advance(on.clock, 2_500, 100)
  t.equal(stateOf(on), 'RUNNING')
  t.equal(on.worker.task('t1')?.status?.error, '')
})

t.test('a permanent error rejects a task before it starts and fails it afterwards', async t => {
  const on = await node()
  on.engine.fail('prepare', new StatusError('NotFound', 'image app:1 not found'), 1, 't1')
  on.engine.fail(
    'start',
    new StatusError('FailedPrecondition', 'port 80 is already in use'),
    1,
    't2',
  )
  on.worker.apply(complete([aTask(), aTask({ id: 't2', slot: 2 })]))
  await advance(on.clock, 200)
  t.equal(stateOf(on), 'REJECTED')
  t.equal(stateOf(on, 't2'), 'FAILED')
})

t.test('tasks stay RUNNING while the engine is unresponsive', async t => {
  const on = await node()
  on.worker.apply(complete([aTask()]))
  await advance(on.clock, 200)
  on.engine.setUp(false)
  await advance(on.clock, 120_000, 1_000)
  t.equal(stateOf(on), 'RUNNING')
  on.engine.exit('t1', 0)
  on.engine.setUp(true)
  await advance(on.clock, 2_000, 100)
  t.equal(stateOf(on), 'COMPLETE')
})

t.test('a task waits for its secrets', async t => {
  const on = await node()
  const secrets = [{ secretId: 'x', secretName: 'key' }]
  on.worker.apply(complete([aTask({ spec: { container: { image: 'app:1', secrets } } })]))
  await advance(on.clock, 5_000, 100)
  t.equal(stateOf(on), 'PREPARING')
  t.match(on.worker.task('t1')?.status?.error, /waiting for secret key/)
  on.worker.apply(
    anAssignment({ appliesTo: 1, revision: 2, secrets: [make(v1.Secret, { id: 'x' })] }),
  )
  await advance(on.clock, 2_000, 100)
  t.equal(stateOf(on), 'RUNNING')
  for (const bytes of on.fs.files.values()) t.notMatch(Buffer.from(bytes).toString(), /"x"/)
})

t.test('shutdown cancels a long preparation', async t => {
  const clock = new SimClock()
  const engine = new FakeExecutor(clock, { times: { prepareMs: 600_000 } })
  const base = await node()
  const on = await node({ ...base, clock, engine })
  on.worker.apply(complete([aTask()]))
  await advance(clock, 100)
  on.worker.apply(
    anAssignment({
      appliesTo: 1,
      revision: 2,
      tasks: [aTask({ desiredState: TaskState.SHUTDOWN })],
    }),
  )
  await advance(clock, 100)
  t.equal(stateOf(on), 'SHUTDOWN')
})

const onData = (fields: Partial<Task>, source = 'data'): Task => ({
  ...aTask(fields),
  spec: make(v1.TaskSpec, {
    container: { image: 'db', mounts: [{ type: MountType.VOLUME, source, target: '/data' }] },
  }),
})

t.test('stops but keeps a standalone container that is unknown to the managers', async t => {
  const on = await node()
  on.worker.apply(complete([onData({ id: 'late', containerWorkloadId: 'c1' })]))
  await advance(on.clock, 200)
  const late = on.engine.containers.get('late')
  if (late) late.listing = { isStandalone: true, writes: ['data'] }
  on.engine.setTimes({ stopMs: 5_000 })
  on.worker.sessionOpened()
  on.worker.apply(complete([onData({ id: 'same' }), onData({ id: 'other', slot: 2 }, 'data2')]))
  await advance(on.clock, 3_000)
  t.equal(stateOf(on, 'other'), 'RUNNING', 'a task with other data does not wait')
  t.match(on.worker.task('same')?.status, {
    state: TaskState.STARTING,
    error: /waiting until container .*, which writes to data, has stopped/,
  })
  await advance(on.clock, 70_000)
  t.equal(stateOf(on, 'same'), 'RUNNING')
  t.equal(on.engine.containers.get('late')?.phase, 'exited')
  t.equal(on.engine.calls.filter(call => call.startsWith('set aside')).length, 1)
  t.notOk(on.fs.files.has('/state/tasks/late'))
})

t.test('a host that returns after a day without task files keeps its containers', async t => {
  const before = await node()
  const task = aTask({ containerWorkloadId: 'c1' })
  before.worker.apply(complete([task]))
  await advance(before.clock, 200)
  await before.worker.stop()
  before.fs.files.clear()
  const on = await node(before)
  const status = make(v1.TaskStatus, { state: TaskState.ORPHANED })
  on.worker.apply(complete([{ ...task, status }]))
  await advance(on.clock, 200)
  t.equal(on.engine.containers.get('t1')?.phase, 'running')
})
