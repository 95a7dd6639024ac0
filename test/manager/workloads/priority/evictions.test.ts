// Goal: a task evicts the fewest tasks of lower priority, only if that helps, and they come back.
// Method: run the leader's loops in virtual time on nodes with 8 GiB.
import t from 'tap'
import { evictionNotes } from '../../../../manager/scheduler/priority/notes.ts'
import {
  MountType,
  PublishMode,
  RestartCondition,
  TaskState,
  VolumeLocality,
} from '../../../../proto/index.ts'
import { isDesired } from '../../../../services/task/task.ts'
import type { SpecInit } from '../../world.ts'
import { drainCluster } from '../drain/cluster.ts'
import { anElectingWorld, sized } from './world.ts'

const HIGH = { priority: 10 }

t.test('evicts one large task rather than two small ones, and it comes back', async t => {
  const world = await anElectingWorld(t, ['n1'])
  const small = await world.deploy(sized('small', 2, { replicated: { replicas: 2 } }))
  const large = await world.deploy(sized('large', 4, { task: { restart: { maxAttempts: 1 } } }))
  const urgent = await world.deploy(sized('urgent', 3, HIGH))
  t.same(world.counts(small, large, urgent), [2, 0, 1])
  const notes = (id: string, mayView: boolean): readonly string[] =>
    world
      .tasks(id)
      .filter(isDesired)
      .flatMap(task => world.store.view(tx => evictionNotes(tx, task, () => mayView)))
  t.same(notes(urgent.id, true), ['evicted 1 task of lower priority from n1: large.1'])
  t.same(notes(urgent.id, false), ['evicted 1 task of lower priority from n1'])
  t.match(notes(large.id, true), [/evicted from n1 to make room for urgent\.1$/])
  t.match(notes(large.id, false), [/to make room for a task of higher priority$/])
  await world.store.update(tx => tx.delete('service', urgent.id))
  await world.run(2_000)
  t.same(world.counts(small, large), [2, 1])
  world.crash(large)
  await world.run(2_000)
  t.same(world.counts(large), [1], 'the eviction was not a restart attempt')
})

t.test('nothing is evicted for an equal priority, or if the task would not fit', async t => {
  const world = await anElectingWorld(t, ['n1'])
  const peer = await world.deploy(sized('peer', 4, HIGH))
  const low = await world.deploy(sized('low', 4))
  const placement = { constraints: ['node.id==n2'] }
  const elsewhere = await world.deploy(sized('elsewhere', 1, { ...HIGH, task: { placement } }))
  const large = await world.deploy(sized('large', 5, HIGH))
  t.same(world.counts(peer, low, elsewhere, large), [1, 1, 0, 0])
  await world.update(large.id, () => ({ priority: 11 }))
  await world.run(3_000)
  t.same(world.counts(peer, low, large), [0, 0, 1], 'until it is raised')
})

t.test('a task that can run elsewhere is evicted before a global or pinned one', async t => {
  const task = { placement: { constraints: ['node.id==n1'] } }
  for (const spec of [{ global: {} }, { task }]) {
    const world = await anElectingWorld(t, ['n1', 'n2'])
    const movable = await world.deploy(sized('movable', 3))
    const pinned = await world.deploy(sized('pinned', 3, spec))
    const before = world.tasks(pinned.id)
    const urgent = await world.deploy(sized('urgent', 4, { ...HIGH, task }))
    t.same(world.counts(movable, urgent), [1, 1])
    t.same(world.tasks(pinned.id), before)
  }
})

t.test('changing a priority restarts nothing', async t => {
  const world = await anElectingWorld(t, ['n1'])
  const web = await world.deploy(sized('web', 4))
  const before = world.tasks(web.id)
  await world.update(web.id, () => HIGH)
  await world.run(10_000)
  t.same(world.tasks(web.id), before)
})

t.test('a task that could not come back unharmed is never evicted', async t => {
  const mounting = (mount: object): SpecInit => ({
    task: {
      container: { image: 'db', mounts: [{ type: MountType.VOLUME, target: '/d', ...mount }] },
    },
  })
  const cases: readonly [string, SpecInit, number][] = [
    ['no restarts', { task: { restart: { condition: RestartCondition.NONE } } }, 1],
    ['anonymous volume', mounting({}), 1],
    ['preferred volume', mounting({ source: 'd', volumeLocality: VolumeLocality.PREFERRED }), 1],
    ['named volume', mounting({ source: 'd' }), 0],
  ]
  for (const [name, spec, running] of cases) {
    const world = await anElectingWorld(t, ['n1'])
    const low = await world.deploy(sized('low', 6, spec))
    const urgent = await world.deploy(sized('urgent', 6, HIGH))
    t.same(world.counts(low, urgent), [running, 1 - running], name)
  }
})

t.test('a host port is a reason to evict', async t => {
  const world = await anElectingWorld(t, ['n1'])
  const endpoint = { ports: [{ target: 80, published: 8080, mode: PublishMode.HOST }] }
  const other = await world.deploy(sized('other', 1))
  const low = await world.deploy(sized('low', 0, { endpoint, drainWaitMs: 0 }))
  const urgent = await world.deploy(sized('urgent', 1, { ...HIGH, endpoint }))
  t.same(world.counts(other, low, urgent), [1, 0, 1])
})

t.test('victims drain, and what they free goes to the evictor across a leader change', async t => {
  const world = await anElectingWorld(t, ['n1'])
  const quick = await world.deploy(sized('quick', 4))
  const slow = await world.deploy(sized('slow', 4, { drainWaitMs: 10_000 }))
  const waiter = await world.deploy(sized('waiter', 2))
  const urgent = await world.deploy(sized('urgent', 7, HIGH))
  t.equal(world.tasks(slow.id)[0]?.status?.state, TaskState.RUNNING, 'it is still draining')
  await world.elect()
  await world.run(10_000)
  t.same(world.counts(quick, slow, waiter, urgent), [0, 0, 0, 1])
  t.same(
    [quick, waiter].map(({ id }) => world.tasks(id).length),
    [2, 1],
  )
})

t.test('a drain preview reports the eviction that the drain then makes', async t => {
  const world = await anElectingWorld(t, ['n1', 'n2'])
  const { plan, drain } = drainCluster(world)
  const urgent = await world.deploy(sized('urgent', 6, HIGH))
  const low = await world.deploy(sized('low', 6))
  const nodeId = world.running(urgent.id)[0]?.nodeId ?? ''
  t.match(JSON.stringify((await plan(nodeId)).steps), 'evicting 1 task of lower priority')
  await drain(nodeId)
  await world.run(10_000)
  t.same(world.counts(urgent, low), [1, 0])
  t.not(world.running(urgent.id)[0]?.nodeId, nodeId)
})
