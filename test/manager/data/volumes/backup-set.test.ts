// Goal: volumes that a task mounts together are backed up in a single operation and share its
// outcome, and --before applies to one service.
// Method: run the leader's loops with in-memory agents in virtual time.
import assert from 'node:assert'
import t, { type Test } from 'tap'
import { cancelVolumeBackup } from '../../../../manager/api/volume/backup/backup.ts'
import { commandService } from '../../../../manager/data/volumes/backup/command.ts'
import type { ControlDeps } from '../../../../manager/api/deps.ts'
import { make } from '../../../../proto/codec.ts'
import { MountType, v1, type Volume, type VolumeBackup } from '../../../../proto/index.ts'
import { LOG_FORMAT } from '../../../../proto/log-format.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { aService, aTaskSpec, SECOND, World } from '../../world.ts'
import { DataWorld } from './data-world.ts'

const MINUTE = 60 * SECOND

/** Starts the service `db`, which mounts the volumes a, b and c. */
async function running(t: Test, logFormat = LOG_FORMAT) {
  const w = new World()
  await w.start(['n1'])
  t.teardown(() => w.stop())
  await w.store.update(tx => {
    const node = tx.get('node', 'n1')
    assert(node?.description)
    tx.update('node', { ...node, description: { ...node.description, logFormat } })
  })
  const serve = async (name: string, sources: readonly string[], readOnly = false) => {
    const mounts = sources.map(source => ({
      type: MountType.VOLUME,
      source,
      target: `/${source}`,
      readOnly,
    }))
    const { id } = await w.create(
      aService(name, { task: aTaskSpec({ container: { image: 'db:1', mounts } }) }),
    )
    await w.until(() => w.running(id).length === 1, 2 * SECOND)
    return id
  }
  const id = await serve('db', ['a', 'b', 'c'])
  const volume = (name: string): Volume =>
    w.store.view(tx => tx.byName('volume', name)[0]) ?? assert.fail(name)
  const backup = (name: string): VolumeBackup => volume(name).backup ?? make(v1.VolumeBackup, {})
  const configure = (name: string, more: Partial<VolumeBackup> = {}): Promise<void> => {
    const settings = { repository: `/to/${name}`, everyMs: MINUTE, askedAtMs: w.clock.now() }
    const backup = { ...make(v1.VolumeBackup, settings), ...more }
    return w.store.update(tx => tx.update('volume', { ...volume(name), backup }))
  }
  const disks = new DataWorld(w)
  const orders = (): string[] => disks.backupOrders.splice(0).map(names => names.toSorted().join())
  return { w, id, disks, serve, volume, backup, configure, orders }
}

t.test('schedules that began at different times are aligned', async t => {
  const { w, backup, configure, orders } = await running(t)
  await configure('a')
  await w.run(20 * SECOND)
  await configure('b')
  await configure('c', { repository: '/elsewhere/c' })
  await w.run(2 * MINUTE + SECOND)
  t.same(orders(), ['a,b', 'c', 'a,b', 'c'])
  const { setId, capturedAtMs, askedAtMs } = backup('a')
  t.match(backup('b'), { capturedAtMs, askedAtMs, pausedMs: 50 })
  t.same([backup('b').setId === setId, backup('c').setId === setId], [true, false])
  t.equal(capturedAtMs, askedAtMs + 200, 'the time of the pause, not of the result')
})

t.test('a request waits for a running volume of its set; a failure applies to all', async t => {
  const { w, disks, backup, configure, orders } = await running(t)
  await configure('a', { runId: 'first' })
  await w.run(100)
  await configure('b', { runId: 'second' })
  await configure('c', { everyMs: 9 * MINUTE })
  await w.run(SECOND)
  t.same(orders(), ['a', 'a,b'])
  const { setId } = backup('a')
  disks.refusals.set('n1', new StatusError('Internal', 'volume b: no space'))
  await w.run(MINUTE)
  for (const { error, runId, setId: kept } of ['a', 'b'].map(backup))
    t.same([error, runId, kept], ['volume b: no space', '', setId])
})

t.test('with --stop, the tasks stop once for the set', async t => {
  const { w, id, disks, backup, configure, orders } = await running(t)
  await configure('b', { stop: true })
  await configure('a', { runId: 'first' })
  await w.run(5 * SECOND)
  t.same([orders(), disks.readWith], [['a,b'], []])
  t.same([w.running(id).length, backup('b').stoppedSinceMs], [1, 0])
})

t.test('cancelling one volume cancels its set', async t => {
  const { w, backup, configure, orders } = await running(t)
  await configure('b')
  await configure('a', { runId: 'first' })
  await w.run(100)
  await cancelVolumeBackup(w as unknown as ControlDeps, { id: 'b' })
  await w.run(5 * SECOND)
  t.same(orders(), ['a,b'])
  t.same([backup('a').cancelled, backup('b').cancelled], [true, true])
})

t.test('a new command is bound to the only writer, and rejected if there are several', async t => {
  const { w, serve, volume, configure } = await running(t)
  const service = (settings: Partial<VolumeBackup>): string =>
    w.store.view(tx => commandService(tx, volume('a'), make(v1.VolumeBackup, settings)))
  await serve('agent', ['a'], true)
  t.equal(service({ before: 'dump' }), 'db')
  await serve('web', ['a'])
  t.throws(() => service({ before: 'dump' }), {
    code: 'InvalidArgument',
    message: /several services mount volume a \(db, web\)/,
  })
  t.equal(service({ before: 'dump', beforeService: 'web' }), 'web')
  t.throws(() => service({ beforeService: 'web' }), /requires --before/)
  await configure('a', { before: 'dump' })
  t.equal(service({ before: 'dump' }), '', 'an already stored command keeps working')
})

for (const [mib, atOnce] of [
  [480, 1],
  [960, 2],
] as const)
  t.test(`a node with ${mib} MiB runs ${atOnce} of two due backups at a time`, async t => {
    const { w, backup, configure, orders } = await running(t)
    await w.store.update(tx => {
      const node = tx.get('node', 'n1')!
      const resources = { ...node.description!.resources!, memoryBytes: mib * 2 ** 20 }
      tx.update('node', { ...node, description: { ...node.description!, resources } })
    })
    await configure('a', { runId: 'first' })
    await configure('c', { runId: 'second', repository: '/elsewhere/c' })
    await w.run(100)
    t.equal(orders().length, atOnce)
    await w.run(2 * SECOND)
    t.ok(backup('a').snapshot && backup('c').snapshot)
  })
