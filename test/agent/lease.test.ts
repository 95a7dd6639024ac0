// Goal: a node that loses contact with the managers releases its exclusive and failover volumes in
// time, and leaves other tasks running.
// Method: run a worker that receives no messages, in virtual time.
import t from 'tap'
import { MountType, type Task, TaskState } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { LEASE_MS, UNCONFIRMED_LEASE_MS } from '../../services/data/fencing.ts'
import { aTask, advance, anAssignment } from './builders.ts'
import { complete, type Node, node, stateOf } from './worker-node.ts'

const exclusive = (init: Parameters<typeof aTask>[0] = {}): Task => {
  const mount = { type: MountType.VOLUME, source: 'data', target: '/data', volumeExclusive: true }
  return aTask({ ...init, spec: { container: { image: 'db', mounts: [mount] } } })
}

t.test('a node without managers stops tasks with exclusive volumes, and no others', async t => {
  const on = await node()
  on.worker.apply(complete([exclusive(), aTask({ id: 't2', slot: 2 })]))
  await advance(on.clock, LEASE_MS - 1_000, 1_000)
  on.worker.acknowledged(0)
  await advance(on.clock, LEASE_MS - 1_000, 1_000)
  t.equal(stateOf(on), 'RUNNING', 'each acknowledgement extends the lease')
  await advance(on.clock, 2_000, 100)
  t.equal(stateOf(on), 'SHUTDOWN')
  t.equal(on.engine.containers.get('t1')?.phase, 'exited')
  t.equal(stateOf(on, 't2'), 'RUNNING')
  on.worker.sessionOpened()
  on.worker.apply(complete([exclusive(), aTask({ id: 't2', slot: 2 })]))
  await advance(on.clock, 2_000, 100)
  t.equal(
    on.engine.containers.get('t1')?.starts,
    1,
    'the task is not restarted locally, because the managers replace it',
  )
})

t.test('an agent that exits without managers stops its leased tasks first', async t => {
  const statesAfterExit = async (reconnectsMs: number): Promise<unknown> => {
    const on = await node()
    on.worker.apply(complete([exclusive(), aTask({ id: 't2', slot: 2 })]))
    await advance(on.clock, 200)
    const exit = on.worker.fencer.beforeExit(() =>
      on.clock.after(reconnectsMs, () => on.worker.fencer.quorumConfirmed()),
    )
    await advance(on.clock, 7_000, 100)
    await exit
    return [stateOf(on), stateOf(on, 't2')]
  }
  t.same(await statesAfterExit(60_000), ['SHUTDOWN', 'RUNNING'])
  t.same(await statesAfterExit(2_000), ['RUNNING', 'RUNNING'], 'an election stops nothing')
})

t.test('an agent that exits waits for a leader with a slow disk', async t => {
  const on = await node()
  on.worker.apply(complete([exclusive()]))
  await advance(on.clock, 200)
  const { fencer } = on.worker
  on.clock.after(10_000, () => fencer.quorumConfirmed())
  await finish(
    on,
    fencer.beforeExit(() => fencer.renew()),
    20_000,
  )
  t.equal(stateOf(on), 'RUNNING')
})

t.test('the watchdog confirms a fence that the agent has carried out', async t => {
  const on = await node()
  on.worker.apply(complete([exclusive()]))
  await advance(on.clock, 2 * LEASE_MS, 1_000)
  t.ok(on.watchdog.hasFenced)
  on.worker.fencer.renew()
  t.notOk(on.watchdog.isArmed)
})

t.test('the watchdog is armed only while the agent runs leased containers', async t => {
  const on = await node()
  const plain = aTask({ id: 't2', slot: 2 })
  on.worker.apply(complete([plain]))
  await advance(on.clock, 200)
  t.notOk(on.watchdog.isArmed)
  on.worker.apply(complete([exclusive(), plain]))
  await advance(on.clock, 200)
  t.ok(on.watchdog.isArmed)
  on.worker.fencer.quorumConfirmed()
  await on.worker.stop()
  on.worker.acknowledged(0)
  t.notOk(on.watchdog.isArmed, 'a daemon that is stopped leaves its containers running')
  const next = await node(on)
  t.ok(next.watchdog.isArmed)
  await finish(next, next.worker.fencer.override())
  t.notOk(next.watchdog.isArmed)
})

t.test('the watchdog stays armed after an exit that no quorum has confirmed', async t => {
  const on = await node()
  on.worker.apply(complete([exclusive()]))
  await advance(on.clock, 200)
  await on.worker.stop()
  t.ok(on.watchdog.isArmed)
})

t.test('a restarted agent keeps an exclusive volume for a short time only', async t => {
  const before = await node()
  const ready = exclusive({ id: 't2', slot: 2, desiredState: TaskState.READY })
  before.worker.apply(complete([exclusive(), ready]))
  await advance(before.clock, 200)
  await before.worker.stop()
  const on = await node(before)
  await advance(on.clock, UNCONFIRMED_LEASE_MS - 1_000, 1_000)
  on.worker.acknowledged(0)
  t.equal(stateOf(on), 'RUNNING')
  await advance(on.clock, 2_000, 100)
  t.equal(stateOf(on), 'SHUTDOWN', 'an acknowledgement without assignments confirms nothing')
})

t.test('an exclusive volume is confirmed before a container starts with it', async t => {
  const before = await node()
  before.worker.apply(complete([exclusive({ desiredState: TaskState.READY })]))
  await advance(before.clock, 200)
  before.engine.fail('start', new StatusError('Unavailable', 'busy'), 100)
  before.worker.apply(anAssignment({ appliesTo: 1, revision: 2, tasks: [exclusive()] }))
  await advance(before.clock, 200)
  await before.worker.stop()
  const on = await node(before)
  await advance(on.clock, 200)
  t.match(on.worker.task('t1')?.status?.error, /waiting until the managers confirm/)
})

const mounting = (source: string, init: Parameters<typeof aTask>[0] = {}): Task => {
  const mounts = [{ type: MountType.VOLUME, source, target: '/data' }]
  return aTask({ ...init, spec: { container: { image: 'db', mounts } } })
}

function setLeases({ objects }: Node, ...volumes: string[]): void {
  const volumeLeases = volumes.map(volume => ({ id: `lease-${volume}`, volume }))
  objects.setNode({ ...objects.node(), volumeLeases })
}

t.test('a volume lease covers a running task, also after a restart of the agent', async t => {
  const before = await node()
  before.worker.apply(complete([mounting('data-{{.Task.Slot}}'), mounting('other', { id: 't2' })]))
  await advance(before.clock, 200)
  setLeases(before, 'data-1')
  before.worker.acknowledged(0)
  t.same(before.confirmed.at(-1), [], 'the lease is not confirmed until it is written to disk')
  await advance(before.clock, 200)
  t.same(before.confirmed.at(-1), ['lease-data-1'])
  await before.worker.stop()
  const on = await node(before)
  t.same([stateOf(on), on.confirmed], ['RUNNING', [['lease-data-1']]])
  setLeases(on)
  await advance(on.clock, UNCONFIRMED_LEASE_MS + 1_000, 500)
  t.same(
    [stateOf(on), stateOf(on, 't2')],
    ['SHUTDOWN', 'RUNNING'],
    'the lease is only removed by new assignments',
  )
})

t.test('a task keeps running without managers once its volume lease is removed', async t => {
  const on = await node()
  setLeases(on, 'data')
  on.worker.apply(complete([mounting('data')]))
  await advance(on.clock, 200)
  setLeases(on)
  on.worker.acknowledged(0)
  await advance(on.clock, LEASE_MS + 2_000, 1_000)
  t.same([stateOf(on), on.confirmed.at(-1)], ['RUNNING', []])
})

t.test(
  'a volume lease covers standalone containers, including those that use --volumes-from',
  async t => {
    const on = await node()
    const container = (id: string, HostConfig: object): Task =>
      aTask({
        id,
        serviceName: id,
        engine: { config: Buffer.from(JSON.stringify({ HostConfig })) },
      })
    const tasks = [
      container('owner', { Binds: ['data:/data'] }),
      container('borrower', { VolumesFrom: ['owner:rw'] }),
      container('other', { Binds: ['cache:/data'], VolumesFrom: ['other'] }),
    ]
    setLeases(on, 'data')
    on.worker.apply(complete(tasks))
    t.same(
      tasks.map(task => on.worker.fencer.isLeased(task)),
      [true, true, false],
    )
  },
)

/** Starts a database with a failover volume (t1) and an ordinary task (t2). */
async function withDatabase(): Promise<Node> {
  const on = await node()
  setLeases(on, 'data')
  on.worker.apply(complete([mounting('data'), aTask({ id: 't2', slot: 2 })]))
  await advance(on.clock, 200)
  return on
}

async function restarted(before: Node): Promise<Node> {
  await before.worker.stop()
  return node(before)
}

async function finish<T>({ clock }: Node, work: Promise<T>, ms = 1_000): Promise<T> {
  return (await Promise.all([work, advance(clock, ms, ms / 10)]))[0]
}

t.test('restarts extend the lease only if the managers respond in between', async t => {
  for (const [responds, state] of [
    [true, 'RUNNING'],
    [false, 'SHUTDOWN'],
  ] as const) {
    let on = await withDatabase()
    for (let crash = 0; crash < 3; crash++) {
      on = await restarted(on)
      await advance(on.clock, 4_000, 500)
      setLeases(on, 'data')
      if (responds) on.worker.apply(complete([mounting('data')]))
      await advance(on.clock, 200)
    }
    t.equal(stateOf(on), state)
  }
})

t.test('a host that shuts down stops its leased tasks and starts no more', async t => {
  const on = await withDatabase()
  await finish(on, on.worker.fencer.release())
  t.same(
    [on.worker.task('t1')?.status?.error, stateOf(on, 't2')],
    ['the host shut down', 'RUNNING'],
  )
  const tasks = [mounting('data', { id: 't3' })]
  on.worker.apply(complete(tasks, 2))
  await advance(on.clock, 2_000, 100)
  t.equal(on.engine.containers.get('t3')?.starts, 0)
  const booted = await restarted(on)
  booted.worker.apply(complete(tasks))
  await advance(on.clock, 2_000, 100)
  t.equal(stateOf(booted, 't3'), 'RUNNING', 'the replacement starts after a reboot')
})

t.test('the lease is not released while a container may be running', async t => {
  const on = await withDatabase()
  on.engine.setUp(false)
  await t.rejects(finish(on, on.worker.fencer.release(), 60_000), { code: 'DeadlineExceeded' })
})

t.test('an override restarts a fenced task, and lasts until the managers respond', async t => {
  let on = await withDatabase()
  await advance(on.clock, LEASE_MS + 2_000, 1_000)
  t.equal(stateOf(on), 'SHUTDOWN')
  on = await restarted(on)
  t.same(await finish(on, on.worker.fencer.override()), [{ name: 'web.1', error: '' }])
  await finish(
    on,
    on.worker.fencer.beforeExit(() => undefined),
    20_000,
  )
  on = await restarted(on)
  await advance(on.clock, 2 * LEASE_MS, 5_000)
  t.same([stateOf(on), on.engine.containers.get('t1')?.starts], ['RUNNING', 2])
  setLeases(on, 'data')
  on.worker.apply(complete([mounting('data')]))
  await advance(on.clock, 200)
  t.equal(stateOf(on), 'RUNNING')
  on = await restarted(on)
  await advance(on.clock, LEASE_MS, 1_000)
  t.equal(stateOf(on), 'SHUTDOWN', 'the fence is in force again')
})

t.test('an override reports a container that does not start', async t => {
  const on = await withDatabase()
  await advance(on.clock, LEASE_MS + 2_000, 1_000)
  on.engine.fail('start', new StatusError('FailedPrecondition', 'no such mount'), 1)
  t.same(await finish(on, on.worker.fencer.override()), [{ name: 'web.1', error: 'no such mount' }])
})
