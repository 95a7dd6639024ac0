// Goal: a slot keeps its capacity while it restarts, and only for as long as it wants it.
// Method: on one node, a pending service waits for the capacity of a database that is disturbed.
import t, { type Test } from 'tap'
import { explain } from '../../../../manager/scheduler/explain.ts'
import {
  MountType,
  PublishMode,
  type Service,
  TaskState,
  UpdateFailureAction,
} from '../../../../proto/index.ts'
import { stopUngrouped } from '../../gate/stop-fixture.ts'
import { isDesired } from '../../../../services/task/task.ts'
import { aDescription } from '../../fake-agent.ts'
import { aNode, type SpecInit } from '../../world.ts'
import { anElectingWorld, type ElectingWorld, GIB, sized } from './world.ts'

async function contested(t: Test, spec: SpecInit = {}) {
  const world = await anElectingWorld(t, ['n1'])
  const db = await world.deploy(sized('db', 6, spec))
  const rival = await world.deploy(sized('rival', 6))
  return { world, db, rival }
}

/** Updates the database to need a device that no node has, and crashes its old task. */
async function outgrow(world: ElectingWorld, db: Service): Promise<void> {
  const generic = [{ kind: 'usb', count: 1, names: [] }]
  const resources = { reservations: { nanoCpus: 0, memoryBytes: 6 * GIB, generic } }
  await world.update(db.id, ({ task }) => ({ task: { ...task, resources } }))
  await world.run(1_000)
  world.crash(db)
  await world.run(3_000)
}

const DISTURBANCES: Record<string, (world: ElectingWorld, db: Service) => unknown> = {
  'a crash': (world, db) => world.crash(db),
  'a forced update': (world, db) =>
    world.update(db.id, ({ task }) => ({ task: { ...task, forceUpdate: 1 } })),
  'a stop for a backup': (world, db) =>
    world.store.update(tx => {
      const how = { nowMs: world.clock.now() }
      for (const task of tx.tasksOfService(db.id))
        tx.update('task', stopUngrouped(task, { cause: 'volume', stopFirst: 'backup' }, how))
    }),
  'an update that does not fit, and its reversal': async (world, db) => {
    await outgrow(world, db)
    await world.elect()
    await world.run(1_000)
    await world.update(db.id, () => ({ task: db.spec?.task }))
  },
  'a failed update and its rollback': (world, db) => {
    world.agent('n1').outcome = ({ spec }) =>
      spec?.forceUpdate === 1 ? TaskState.FAILED : TaskState.RUNNING
    return world.update(db.id, ({ task, update }) => ({
      task: { ...task, forceUpdate: 1 },
      update: { ...update, failureAction: UpdateFailureAction.FAILURE_ROLLBACK },
    }))
  },
  'a crash just before a leader change': async (world, db) => {
    await world.stop()
    await world.store.update(tx => {
      for (const { status, ...task } of tx.tasksOfService(db.id))
        tx.update('task', { ...task, status: status && { ...status, state: TaskState.FAILED } })
    })
    await world.elect()
  },
}

for (const [name, disturb] of Object.entries(DISTURBANCES))
  for (const spec of [{}, { global: {} }])
    t.test(`a ${'global' in spec ? 'global task' : 'replica'} survives ${name}`, async t => {
      const { world, db, rival } = await contested(t, spec)
      const [before] = world.running(db.id)
      await disturb(world, db)
      await world.run(12_000)
      t.same(world.counts(db, rival), [1, 0])
      t.not(world.running(db.id)[0]?.id, before?.id)
    })

t.test('a task with a volume keeps its place while its host reboots', async t => {
  const mounts = [{ type: MountType.VOLUME, source: 'data', target: '/data' }]
  const { world, db, rival } = await contested(t, { task: { container: { image: 'db', mounts } } })
  const [task] = world.running(db.id)
  const agent = world.agent('n1')
  agent.cut()
  await world.run(40_000)
  agent.connect()
  await world.run(0)
  if (task) agent.report(task, TaskState.FAILED)
  await world.run(20_000)
  t.same(world.counts(db, rival), [1, 0])
})

t.test('host ports and named devices are held too', async t => {
  const world = await anElectingWorld(t, ['n1'])
  const description = {
    ...aDescription('n1'),
    resources: { generic: [{ kind: 'usb', names: ['a'] }] },
  }
  await world.store.update(tx =>
    tx.update('node', {
      ...tx.resolve('node', 'n1'),
      description: aNode('n1', { description }).description,
    }),
  )
  const endpoint = { ports: [{ target: 80, published: 8080, mode: PublishMode.HOST }] }
  const task = { resources: { reservations: { generic: [{ kind: 'usb', count: 1 }] } } }
  const owner = await world.deploy(sized('owner', 0, { endpoint, task }))
  const port = await world.deploy(sized('port', 0, { endpoint }))
  const device = await world.deploy(sized('device', 0, { task }))
  world.crash(owner)
  await world.run(8_000)
  t.same(world.counts(owner, port, device), [1, 0, 0])
  t.notMatch(JSON.stringify(world.tasks(port.id)), 'owner', 'the stored reason names no service')
})

t.test('the place is released when the slot no longer wants it', async t => {
  const releases: Record<string, (world: ElectingWorld, db: Service) => Promise<unknown>> = {
    'scaled down': (world, db) => world.update(db.id, () => ({ replicated: { replicas: 0 } })),
    removed: (world, db) => world.store.update(tx => tx.delete('service', db.id)),
    'constrained to other nodes': (world, db) =>
      world.update(db.id, ({ task }) => ({
        task: {
          ...task,
          placement: { constraints: ['node.id==n2'], preferences: [], platforms: [] },
        },
      })),
  }
  for (const [name, release] of Object.entries(releases)) {
    const { world, db, rival } = await contested(t)
    await outgrow(world, db)
    t.same(world.counts(db, rival), [0, 0])
    await release(world, db)
    await world.run(1_000)
    t.same(world.counts(rival), [1], name)
  }
  const { world, db, rival } = await contested(t, { task: { restart: { maxAttempts: 1 } } })
  for (const expected of [0, 1]) {
    world.crash(db)
    await world.run(2_000)
    t.same(world.counts(rival), [expected], 'only once the attempts are used up')
  }
})

t.test('why names what holds the capacity, even if no task history is kept', async t => {
  const { world, db, rival } = await contested(t)
  await world.store.update(tx => {
    const { spec, ...cluster } = tx.cluster()
    tx.update('cluster', { ...cluster, spec: spec && { ...spec, taskHistoryLimit: 0 } })
  })
  const notes = ({ id }: Service, mayView = true): readonly string[] =>
    world
      .tasks(id)
      .filter(isDesired)
      .flatMap(task => world.store.view(tx => explain(task, tx, 0, () => mayView).notes))
  t.same(notes(rival), ['capacity on n1 is held by db.1 (6144 MiB)'])
  await outgrow(world, db)
  t.same(notes(rival), ['capacity on n1 is held by db.1 (6144 MiB, held while it restarts)'])
  t.same(notes(rival, false), ['capacity on n1 is held by 1 task of other stacks'])
  t.same(notes(db), ['a place is held for this task on n1'])
})
