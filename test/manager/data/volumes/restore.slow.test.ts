// Goal: an in-place restore ends with either the backup or the old data in use, deletes no data
// before the tasks are healthy, and never starts a task on superseded data.
// Method: run the leader's loops with in-memory agents in virtual time.
import t, { type Test } from 'tap'
import type { ControlDeps } from '../../../../manager/api/deps.ts'
import { restoreVolume } from '../../../../manager/api/volume/backup/restore.ts'
import { cancelVolumeMove } from '../../../../manager/api/volume/move.ts'
import { addFound } from '../../../../manager/data/volumes/discovery.ts'
import {
  lostHomeNotes,
  restoreCommand,
} from '../../../../manager/data/volumes/restore/lost-home.ts'
import {
  HEALTHY_FOR_MS,
  PROBATION_MS,
} from '../../../../manager/data/volumes/restore/healthy-timer.ts'
import { beginRestore } from '../../../../manager/data/volumes/restore/begin.ts'
import { make } from '../../../../proto/codec.ts'
import { MountType, NodeState, TaskState, v1, type Volume } from '../../../../proto/index.ts'
import { LOG_FORMAT } from '../../../../proto/log-format.ts'
import type { Caller } from '../../../../proto/service.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { isDesired } from '../../../../services/task/task.ts'
import { aService, aTaskSpec, aWorld, SECOND } from '../../world.ts'
import { DataWorld } from './data-world.ts'
import { dataIdOf } from '../../../../manager/data/volumes/identity.ts'
import { beginFailover, planFailover } from '../../../../manager/relocation/failover/begin.ts'

const OLD = 50
const SAVED = 1

/**
 * Starts the service db on the node `home`. Its volumes contain the data OLD and have backups from
 * a single backup set.
 */
async function setUp(t: Test, names = ['db-data'], repository = 's3:host/bucket') {
  const w = await aWorld(t, ['n1', 'n2'])
  const mounts = names.map(source => ({ type: MountType.VOLUME, source, target: `/${source}` }))
  const task = aTaskSpec({ container: { image: 'db:1', mounts } })
  const { id } = await w.create(aService('db', { task }))
  await w.until(() => w.running(id).length === 1, 2 * SECOND)
  const home = w.running(id)[0]?.nodeId ?? ''
  const volume = (name = 'db-data'): Volume => w.store.view(tx => tx.resolve('volume', name))
  const change = (name: string, backup: object) =>
    w.store.update(tx => {
      const now = volume(name)
      tx.update('volume', { ...now, backup: make(v1.VolumeBackup, { ...now.backup, ...backup }) })
    })
  const times = { succeededAtMs: w.clock.now(), askedAtMs: w.clock.now() }
  for (const name of names) await change(name, { repository, snapshot: 'a1', setId: 's', ...times })
  const disks = new DataWorld(w)
  for (const name of names) disks.data.set(name === 'db-data' ? home : `${name} on ${home}`, OLD)
  for (const name of names) disks.snapshots.set(name, [{ id: 'a1', setId: 's', atMs: 2 }])
  const openStream = w.dispatcher.openStream.bind(w.dispatcher)
  const deps = { ...w.deps, openStream } as unknown as ControlDeps
  const restore = async (request: object = {}) => {
    await w.store.update(tx => {
      for (const node of tx.list('node')) {
        const description = node.description && { ...node.description, logFormat: LOG_FORMAT }
        tx.update('node', { ...node, description })
      }
    })
    const all = make(v1.RestoreVolumeRequest, { id: 'db-data', ...request })
    return restoreVolume(deps, all, { nodeId: 'n1' } as Caller)
  }
  /** Returns the data that the task sees once the restore has finished. */
  const inUse = async (): Promise<number | undefined> => {
    await w.until(() => !volume().move && w.running(id).length === 1, 60 * SECOND)
    return disks.data.get(w.running(id)[0]?.nodeId ?? '')
  }
  const lose = async (nodeId: string): Promise<void> => {
    w.agent(nodeId).cut()
    await w.until(tx => tx.get('node', nodeId)?.status?.state === NodeState.DOWN, 120 * SECOND)
    await w.run(SECOND)
  }
  const reconnect = (nodeId: string): void => w.agent(nodeId).connect()
  const listed = (): readonly string[] =>
    w.store
      .view(tx => tx.list('volume'))
      .filter(({ spec }) => spec?.annotations?.name.includes('-before-'))
      .flatMap(({ copies }) => copies.map(({ nodeId }) => nodeId))
  const cancel = (name = 'db-data') => cancelVolumeMove(deps, { id: name })
  const other = home === 'n1' ? 'n2' : 'n1'
  const acts = { restore, cancel, change, lose, reconnect }
  return { w, id, disks, home, other, volume, inUse, listed, ...acts }
}

t.test('discarding and backups wait until the task is healthy', async t => {
  const { w, id, disks, home, volume, restore, change, inUse, listed } = await setUp(t)
  const [before] = w.running(id)
  await restore({ discard: true })
  await change('db-data', { everyMs: 10 * SECOND })
  await w.run(200)
  t.equal(w.running(id)[0]?.id, before?.id, 'the task runs while the backup is staged')
  t.equal(await inUse(), SAVED)
  await w.run(HEALTHY_FOR_MS - 2 * SECOND)
  t.same([[...disks.setAside.values()], listed(), volume().backup?.snapshot], [[OLD], [home], 'a1'])
  await w.run(4 * SECOND)
  t.same([disks.setAside.size, listed(), volume().leftovers], [0, [], []])
  t.equal(volume().backup?.snapshot, `snapshot-${SAVED}`)
  const actions = w.store.events.filter(({ kind }) => kind === 'volume').map(each => each.action)
  for (const action of ['restore', 'restored', 'set-aside']) t.ok(actions.includes(action), action)
})

t.test('the replaced data stays if the task never becomes healthy', async t => {
  const { w, disks, home, volume, restore, listed } = await setUp(t)
  w.agent(home).outcome = () => TaskState.STARTING
  await restore({ discard: true })
  await w.run(PROBATION_MS + 5 * SECOND)
  t.same([[...disks.setAside.values()], listed(), volume().leftovers], [[OLD], [home], []])
})

t.test('after a loss and a deploy, the user chooses the data, and the choice lasts', async t => {
  for (const request of [{}, { repository: 's3:host/bucket' }]) {
    const { w, disks, volume, restore, inUse } = await setUp(t)
    disks.snapshots.set('db-data', [
      { id: 'b7', setId: 'r', atMs: 1, dataId: 'lost' },
      { id: 'a1', setId: 's', atMs: 2, dataId: dataIdOf(volume()) },
    ])
    const choices = /--snapshot a1 \(the .*--snapshot b7 \(earlier data/
    for (const more of [{}, { snapshot: 'latest' }, { name: 'copy' }])
      await t.rejects(restore({ ...request, ...more }), choices)
    await restore({ ...request, snapshot: 'b7' })
    t.same([await inUse(), volume().dataId], [7, 'lost'])
    await restore(request)
    t.same([await inUse(), volume().dataId], [7, 'lost'])
    await restore({ ...request, snapshot: 'b7', name: 'copy' })
    await w.until(() => !volume('copy').move, 60 * SECOND)
    t.equal(volume('copy').dataId, 'lost')
  }
})

t.test('a failover ignores a backup of replaced data, and keeps the identity', async t => {
  const { w, disks, home, volume, restore, change, lose, inUse } = await setUp(t)
  disks.snapshots.get('db-data')?.push({ id: 'b7', setId: 'r', atMs: 1, dataId: 'lost' })
  await restore({ snapshot: 'b7' })
  await inUse()
  await lose(home)
  const options = { id: 'f1', mode: 'forced', nowMs: w.clock.now() } as const
  const plan = () => w.store.view(tx => planFailover(tx, volume(), options))
  t.match(plan(), { do: 'block', obstacle: /verified backup/ })
  await change('db-data', { snapshot: 'c8', capturedAtMs: w.clock.now() })
  const ready = plan()
  if (ready.do === 'restore') await w.store.update(tx => beginFailover(tx, ready, options))
  t.same([await inUse(), volume().dataId], [8, 'lost'])
})

t.test('restored earlier data is backed up as soon as its tasks are healthy', async t => {
  const { w, disks, volume, restore, change, inUse } = await setUp(t)
  await change('db-data', { everyMs: 3_600 * SECOND })
  disks.snapshots.get('db-data')?.push({ id: 'b7', setId: 'r', atMs: 1, dataId: 'lost' })
  await restore({ snapshot: 'b7' })
  await inUse()
  await w.run(HEALTHY_FOR_MS + 5 * SECOND)
  t.equal(volume().backup?.snapshot, 'snapshot-7')
})

t.test('the node checks the default backup if the managers cannot list the backups', async t => {
  const { disks, home, restore } = await setUp(t, ['db-data', 'wal'])
  disks.refusals.set(home, new StatusError('Unavailable', 'slow'))
  t.has((await restore()).volume.move?.restore, { snapshot: 'a1', unconfirmed: true })
})

t.test('a backup that cannot be staged does not interrupt the task', async t => {
  const { w, id, disks, home, volume, restore, inUse } = await setUp(t)
  const [before] = w.running(id)
  disks.refusals.set(home, new StatusError('Internal', 'restic: wrong password'))
  await restore()
  t.equal(await inUse(), OLD)
  t.match(volume().lastMove, { restored: true, error: /wrong password/ })
  t.equal(w.running(id)[0]?.id, before?.id)
})

t.test('no task starts before a cancelled swap is undone', async t => {
  const { w, id, disks, home, restore, cancel, inUse } = await setUp(t, ['db-data', 'wal'])
  await restore()
  disks.onStep = () => {
    if (disks.data.get(home) === SAVED)
      disks.refusals.set(home, new StatusError('Unavailable', 'busy'))
  }
  await w.until(() => disks.data.get(home) === SAVED, 5 * SECOND)
  await cancel('wal')
  await w.run(10 * SECOND)
  t.same(w.running(id), [])
  disks.onStep = () => undefined
  disks.refusals.clear()
  t.equal(await inUse(), OLD)
  t.same([disks.data.get(`wal on ${home}`), disks.setAside.size], [OLD, 0])
})

t.test('a restore survives the loss of the leader or the agent at each step', async t => {
  for (const victim of ['leader', 'agent'])
    for (const afterMs of [100, 300, 450, 600, 610]) {
      const { w, disks, home, restore, reconnect, inUse } = await setUp(t)
      await restore()
      await w.run(afterMs)
      if (victim === 'agent') w.agent(home).cut()
      else {
        await w.stop()
        for (const loop of w.parts.loops) loop.start()
      }
      for (const nodeId of w.agents.keys()) reconnect(nodeId)
      t.same([await inUse(), ...disks.setAside.values()], [SAVED, OLD], `${victim}, ${afterMs} ms`)
    }
})

t.test(
  'restores a set together, and restoring a single snapshot warns about the volumes that are not restored',
  async t => {
    const { w, disks, home, other, restore, inUse } = await setUp(t, ['db-data', 'wal'])
    await t.rejects(restore({ snapshot: 'b7', node: other }), /also mount volume wal/)
    t.match((await restore({ snapshot: 'b7' })).warnings, [/wal .* is not being restored/])
    t.same([await inUse(), disks.data.get(`wal on ${home}`)], [7, OLD])
    t.match((await restore()).warnings, [/wal is also being restored/])
    t.same([await inUse(), disks.data.get(`wal on ${home}`)], [SAVED, SAVED])
    const [first, second] = w.store.events.filter(({ action }) => action === 'restored').slice(-2)
    t.equal(first?.version, second?.version, 'in one transaction')
  },
)

t.test('the repositories decide which snapshots belong together', async t => {
  const { disks, home, restore, inUse } = await setUp(t, ['db-data', 'wal'])
  const add = (name: string, id: string, setId: string, atMs: number): unknown =>
    disks.snapshots.get(name)?.push({ id, setId, atMs })
  add('db-data', 'b7', 'older', 1)
  add('wal', 'c8', 'older', 1)
  await restore({ snapshot: 'b7' })
  t.same([await inUse(), disks.data.get(`wal on ${home}`)], [7, 8])
  add('db-data', 'd3', 'unrecorded', 3)
  add('wal', 'e4', 'unrecorded', 3)
  add('db-data', 'f5', 'incomplete', 4)
  await restore()
  t.same([await inUse(), disks.data.get(`wal on ${home}`)], [3, 4])
})

t.test(
  'restoring away from a lost home node requires confirmation, and the node keeps its data when it returns',
  async t => {
    const { w, id, disks, home, other, volume, restore, lose, reconnect, inUse, listed } =
      await setUp(t)
    await lose(home)
    const [waiting] = w.tasks(id).filter(task => isDesired(task) && task.nodeId === '')
    t.match(waiting?.status?.error, /skein volume restore db-data --force/)
    const notes = w.store.view(tx => (waiting ? lostHomeNotes(tx, waiting, w.clock.now()) : []))
    t.match(notes, [/is \d+ seconds old.*: skein volume restore db-data --force$/])
    await t.rejects(restore(), /may still be writing to volume.*--force/)
    await restore({ force: true })
    t.equal(await inUse(), SAVED)
    t.same(
      volume().copies.map(({ nodeId }) => nodeId),
      [other],
    )
    reconnect(home)
    await w.run(2 * HEALTHY_FOR_MS)
    t.same([[...disks.setAside.values()], listed(), disks.data.has(home)], [[OLD], [home], false])
  },
)

t.test('a fenced home node needs no confirmation only if its lease covers the volume', async t => {
  const volume = make(v1.Volume, { spec: { annotations: { name: 'db' } } })
  const command = (fenced: boolean, volumeLeaseIds: string[]): string => {
    const volumeLeases = [{ id: 'l1', volume: 'db' }]
    const home = { volumeLeases, description: { volumeLeaseIds }, status: { fenced } }
    return restoreCommand(volume, make(v1.Node, home))
  }
  t.equal(command(true, ['l1']), 'skein volume restore db')
  t.equal(command(true, []), 'skein volume restore db --force')
  t.equal(command(false, ['l1']), 'skein volume restore db --force')
})

t.test('a restore back to the former home waits until its data is set aside', async t => {
  const { w, disks, home, restore, lose, reconnect, inUse } = await setUp(t)
  await lose(home)
  await restore({ force: true })
  await inUse()
  disks.refusals.set(home, new StatusError('FailedPrecondition', 'in use'))
  reconnect(home)
  await w.run(SECOND)
  await restore({ node: home, snapshot: 'b7', discard: true })
  await w.run(10 * SECOND)
  disks.refusals.clear()
  t.equal(await inUse(), 7)
  await w.run(2 * HEALTHY_FOR_MS)
  t.same([...disks.setAside.values()], [OLD])
})

t.test('a removed home node needs no confirmation, and is recognized under a new ID', async t => {
  const { w, home, volume, restore, lose, inUse } = await setUp(t)
  await lose(home)
  await w.store.update(tx => tx.delete('node', home))
  await restore()
  t.equal(await inUse(), SAVED)
  await w.run(SECOND)
  const found = { nodeId: 'n9', volume: { Name: 'db-data' } }
  await w.store.update(tx => addFound(tx, found, w.random))
  t.equal(volume().copies.length, 1)
  t.match(volume().leftovers.at(-1), { nodeId: 'n9', kind: v1.VolumeLeftover.Kind.SUPERSEDED })
})

t.test('an automatic restore is abandoned when the home returns', async t => {
  const { w, home, other, volume, lose, reconnect, inUse } = await setUp(t)
  await lose(home)
  const plan = { id: 'r1', nowMs: w.clock.now(), toNodeId: other, automatic: true }
  await w.store.update(tx => beginRestore(tx, [volume()], plan))
  reconnect(home)
  t.equal(await inUse(), OLD)
  t.match(volume().lastMove?.error, /is back online/)
})

t.test('reports that the backup is in a directory on the lost node', async t => {
  const { home, restore, lose } = await setUp(t, ['db-data'], '/backups/db-data')
  await lose(home)
  await t.rejects(restore({ force: true }), /in a directory .*which is down.* --to/)
})
