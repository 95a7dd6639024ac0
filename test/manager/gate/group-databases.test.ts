// Goal: a replicated database keeps its quorum through deploys and restores, and is told the truth.
// Method: run the leader's loops in virtual time, and count the running members after every commit.
import t, { type Test } from 'tap'
import { restoreInPlace } from '../../../manager/relocation/restore/in-place.ts'
import { make } from '../../../proto/codec.ts'
import { BackupPhase, NodeAvailability, TaskState, UpdateOrder, v1 } from '../../../proto/index.ts'
import { problemsIn } from '../../services/status/support.ts'
import { DataWorld } from '../data/volumes/data-world.ts'
import { spec } from '../workloads/stack/fixture.ts'
import { SECOND } from '../world.ts'
import { aGroup, FORMS, labelled, member } from './group-fixture.ts'
import { aPathWorld, service } from '../data/paths/path-world.ts'

for (const order of [UpdateOrder.STOP_FIRST, UpdateOrder.START_FIRST])
  t.test(`order ${order}: two members and an arbiter are updated in turn`, async t => {
    const more = {
      ...labelled({ 'skein.group': 'db' }),
      update: { order, parallelism: 1 },
      task: { container: { args: ['mongod', '--replSet', 'a'] } },
    }
    const of = (image: string) => [
      ...[1, 2].map(n => member(`db${n}`, image, `data${n}`, more)),
      spec('db3', image, { ...more, annotations: { ...more.annotations, name: 'db3' } }),
    ]
    const g = await aGroup(t, of('db:1'))
    g.startAs(TaskState.STARTING)
    await g.start(of('db:2'))
    await g.run(10 * SECOND)
    g.startAs(TaskState.RUNNING)
    await g.settle()
    t.same([g.versions(), g.seen.fewest], [['db:2', 'db:2', 'db:2'], 2])
  })

async function setUp(t: Test) {
  const g = await aGroup(t, FORMS['three replicas']('db:1'))
  new DataWorld(g.w).write()
  const backup = { repository: 's3:host/bucket', snapshot: 'a1' }
  await g.changeVolumes(() => ({ backup: make(v1.VolumeBackup, backup) }))
  const restore = (volume: string, force = false) =>
    g.w.store.update(tx =>
      restoreInPlace(tx, tx.resolve('volume', volume), {
        restore: make(v1.VolumeRestore, { ...backup, volume }),
        isForeign: false,
        node: '',
        force,
        listed: new Map(),
        user: undefined,
        id: volume,
        nowMs: g.w.clock.now(),
      }),
    )
  const drain = (slot: number) =>
    g.set(g.tasks().find(task => task.slot === slot)?.nodeId ?? '', NodeAvailability.DRAIN)
  const results = () => g.volumes().flatMap(({ lastMove }) => lastMove?.error ?? [])
  return { ...g, restore, drain, results }
}

t.test('restores stop one member at a time, and warn that its peers are running', async t => {
  const g = await setUp(t)
  g.startAs(TaskState.STARTING)
  for (const name of ['data1', 'data2'])
    t.match((await g.restore(name)).warnings, [/overwrite .*skein stack stop shop/])
  await g.run(5 * SECOND)
  g.startAs(TaskState.RUNNING)
  await g.run(15 * SECOND)
  t.same([g.results(), g.seen.fewest], [['', ''], 2])
})

t.test('a restore does not stop a member that the group cannot spare', async t => {
  const g = await setUp(t)
  await g.restore('data2')
  await g.run(15 * SECOND)
  await g.drain(1)
  await g.run(3 * SECOND)
  await g.restore('data2')
  await g.run(30 * SECOND)
  t.match([g.results(), g.seen.fewest], [[/cannot spare db\.2/], 2])
  t.match((await g.restore('data3')).warnings, [/cannot spare db\.3.*stack stop shop.*quorum/])
  await g.run(30 * SECOND)
  t.equal(g.results()[1], '', 'unless the user was warned of that')
})

t.test('the members of a stopped group are restored without a warning', async t => {
  const g = await setUp(t)
  await g.w.store.update(tx => tx.update('service', { ...g.service('db'), stopped: true }))
  await g.run(30 * SECOND)
  for (const n of [1, 2, 3]) t.same((await g.restore(`data${n}`, false)).warnings, [])
  await g.run(5 * SECOND)
  t.same(g.results(), ['', '', ''])
})

t.test('a second drain reports its group immediately', async t => {
  const g = await setUp(t)
  for (const slot of [1, 2]) await g.drain(slot)
  await g.run(3 * SECOND)
  t.match(g.waits(), [/^waiting for db\.\d of group db/])
})

t.test('a pending member does not hide unhealthy ones', async t => {
  const g = await setUp(t)
  await g.drain(1)
  await g.run(10 * SECOND)
  await g.w.store.update(tx => {
    for (const task of g.tasks()) {
      const status = make(v1.TaskStatus, { ...task.status, container: { health: 'unhealthy' } })
      tx.update('task', { ...task, status })
    }
  })
  t.match(
    (await problemsIn(g.w)).find(({ name }) => name === 'db'),
    { code: 'unhealthy', message: /2 unhealthy tasks.*a pending task/ },
  )
})

for (const isPerSlot of [true, false])
  t.test(`per_slot: ${isPerSlot} warns of the data that a removed stack left`, async t => {
    const p = await aPathWorld(t)
    const deploy = async (value: boolean) => {
      const db = service('db', ['d:/data'], `x-skein: { volumes: { d: { per_slot: ${value} } } }`)
      return (await p.deploy(`${db}volumes: { d: {} }`)).warnings.join()
    }
    t.notMatch(await deploy(!isPerSlot), /starts empty/)
    await p.remove()
    t.match(await deploy(isPerSlot), /starts empty.*volume shop_d.*per_slot/)
    t.notMatch(await deploy(isPerSlot), /starts empty/)
  })

t.test('a backup whose group loses a member during the live pass starts again later', async t => {
  const g = await aGroup(t, FORMS['three services']('db:1'))
  const disks = new DataWorld(g.w)
  disks.stalled.push('/to')
  const backup = make(v1.VolumeBackup, { repository: '/to', runId: 'a', stop: true })
  await g.changeVolumes(({ spec }) => (spec?.annotations?.name === 'data1' ? { backup } : {}))
  await g.run(5 * SECOND)
  g.startAs(TaskState.STARTING)
  for (const task of g.tasks().filter(({ serviceName }) => serviceName === 'db2'))
    g.w.agent(task.nodeId).report(task, TaskState.FAILED)
  disks.stalledPhase = BackupPhase.BACKUP_STILL
  await g.run(45 * SECOND)
  t.same([disks.backupOrders.length, g.seen.fewest], [1, 2])
  disks.stalled.pop()
  g.startAs(TaskState.RUNNING)
  await g.run(20 * SECOND)
  t.same([disks.backupOrders.length, g.seen.fewest], [2, 2])
  t.ok(g.volumes().some(volume => volume.backup?.snapshot))
})
