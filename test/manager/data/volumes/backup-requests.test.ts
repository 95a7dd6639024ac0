// Goal: a backup request changes only the settings that it specifies, is never lost, and can be
// cancelled. The backup secret cannot be removed.
// Method: run the Control API and the leader's loops with in-memory agents in virtual time.
import t, { type Test } from 'tap'
import { backupState } from '../../../../cli/backup/operation.ts'
import { settingsUpdate } from '../../../../cli/backup/settings.ts'
import { removePayload } from '../../../../manager/api/payload.ts'
import { removeStack } from '../../../../manager/api/stack/remove.ts'
import { backupVolume, cancelVolumeBackup } from '../../../../manager/api/volume/backup/backup.ts'
import { createBackupTarget } from '../../../../manager/api/volume/backup/targets.ts'
import { removeUnused } from '../../../../manager/workloads/stack/lifecycle/leaving.ts'
import { unrecorded } from '../../../../manager/data/volumes/discovery.ts'
import { make } from '../../../../proto/codec.ts'
import {
  MountType,
  v1,
  type Volume,
  type VolumeBackup,
  WaitReason,
} from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { STACK_LABEL } from '../../../../services/compose/stack.ts'
import { caller } from '../../api/fixture.ts'
import { aService, aTaskSpec, SECOND, World } from '../../world.ts'
import { DataWorld } from './data-world.ts'

const MINUTE = 60 * SECOND
const SCHEDULE = { repository: '/mnt/b', everyMs: MINUTE, keep: 3, pause: true, secret: 'keys' }

async function setUp(t: Test) {
  const w = new World()
  await w.start(['n1', 'n2'])
  t.teardown(() => w.stop())
  const mounts = [{ type: MountType.VOLUME, source: 'db-data', target: '/data' }]
  const task = aTaskSpec({ container: { image: 'db:1', mounts } })
  const { id } = await w.create(aService('db', { task }))
  await w.until(() => w.running(id).length === 1, 2 * SECOND)
  const disks = new DataWorld(w)
  disks.write()
  await w.store.update(tx => {
    const annotations = { name: 'keys', labels: { [STACK_LABEL]: 'shop' } }
    const data = new TextEncoder().encode('RESTIC_PASSWORD=x')
    tx.create('secret', make(v1.Secret, { id: 'keys-id', spec: { annotations, data } }))
  })
  const deps = {
    ...w.deps,
    nodeId: () => 'n1',
    openStream: w.dispatcher.openStream.bind(w.dispatcher),
  }
  /** Advances virtual time until the call returns. */
  const completed = async <T>(call: Promise<T>): Promise<T> =>
    (await Promise.all([call, w.run(50)]))[0]
  const request = (specified: Partial<VolumeBackup> = {}) =>
    completed(backupVolume(deps, { id: 'db-data', ...settingsUpdate(specified) }, caller))
  const volume = (): Volume => w.store.view(tx => tx.resolve('volume', 'db-data'))
  const backup = (): VolumeBackup => volume().backup ?? make(v1.VolumeBackup, {})
  /** Returns the state that the CLI would report for a request. */
  const stateOf = (response: Awaited<ReturnType<typeof request>>) =>
    backupState('db-data', response.volume.backup, backup(), response.runId)
  const home = volume().copies[0]?.nodeId ?? ''
  const other = home === 'n1' ? 'n2' : 'n1'
  return { w, id, disks, deps, completed, request, volume, backup, stateOf, home, other }
}

t.test('an extra backup leaves the schedule and its latest backup unchanged', async t => {
  const { w, disks, request, backup, stateOf, home } = await setUp(t)
  await request(SCHEDULE)
  await w.run(SECOND)
  const before = { ...backup(), requests: [] }
  disks.write()
  const extra = await request({ repository: '/mnt/usb' })
  t.match(backup().requests.at(-1)?.extra, { pause: true, keep: 0, secret: /^$/ })
  await w.run(SECOND)
  t.match(stateOf(extra), { result: { repository: '/mnt/usb/db-data', snapshot: 'snapshot-2' } })
  disks.refusals.set(home, new StatusError('Internal', 'no space'))
  const failed = await request({ repository: '/mnt/usb' })
  await w.run(SECOND)
  t.has(
    t.throws(() => stateOf(failed)),
    { why: ['no space'] },
  )
  t.strictSame({ ...backup(), requests: [] }, before)
  t.same(
    w.store.events.map(({ action }) => action).filter(action => action.startsWith('backup')),
    ['backup', 'backup', 'backup-failed'],
  )
  disks.refusals.clear()
  await w.run(MINUTE)
  t.has(backup(), { repository: '/mnt/b/db-data', snapshot: 'snapshot-2' })
})

t.test('a request changes only the settings that it specifies', async t => {
  const { w, deps, completed, request, backup } = await setUp(t)
  await request({ repository: '/mnt/first' })
  t.has(backup(), { repository: '/mnt/first/db-data', everyMs: 0 })
  await request(SCHEDULE)
  await request({ keep: 5 })
  t.has(backup(), { ...SCHEDULE, repository: '/mnt/b/db-data', keep: 5 })
  await w.run(2 * SECOND)
  const { settings, update } = settingsUpdate({ repository: '/mnt/c', everyMs: 2 * MINUTE })
  const replacing = { id: 'db-data', settings, update: { ...update, destination: '/mnt/b' } }
  await completed(backupVolume(deps, replacing, caller))
  const moved = { repository: '/mnt/c/db-data', keep: 5, pause: true, secret: 'keys' }
  t.has(backup(), { ...moved, snapshot: '' }, 'the new destination has no backup yet')
})

t.test('requests made during a backup share the next backup', async t => {
  const { w, disks, request, stateOf } = await setUp(t)
  const first = await request(SCHEDULE)
  const [second, third] = [await request(), await request()]
  t.equal(second.runId, third.runId)
  t.match(stateOf(second), { wait: { reason: WaitReason.WAIT_EARLIER_BACKUP } })
  await w.until(() => 'result' in stateOf(first), SECOND)
  disks.write()
  await w.run(SECOND)
  t.match(stateOf(first), { result: { snapshot: 'snapshot-1' } })
  t.match(stateOf(second), { result: { snapshot: 'snapshot-2' } })
})

t.test('cancelling aborts the running and queued backups and lets the tasks run', async t => {
  const { w, id, disks, deps, request, backup, stateOf } = await setUp(t)
  const cancel = () => cancelVolumeBackup(deps, { id: 'db-data' })
  await t.rejects(cancel(), { message: /has no running backup/ })
  let steps = 0
  disks.onStep = () => void steps++
  const running = await request({ ...SCHEDULE, pause: false, stop: true })
  const waiting = await request({ repository: '/mnt/usb' })
  t.not(backup().stoppedSinceMs, 0)
  const stepsBefore = steps
  await cancel()
  await w.run(10 * SECOND)
  t.equal(steps, stepsBefore, 'the node neither finishes the order nor receives another')
  for (const each of [running, waiting])
    t.has(
      t.throws(() => stateOf(each)),
      { why: ['the backup was cancelled'] },
    )
  t.equal(w.running(id).length, 1)
  await w.run(MINUTE)
  t.has(backup(), { snapshot: 'snapshot-1', error: '', cancelled: false })
})

t.test('a new destination is checked for its password and disk', async t => {
  const { deps, completed, request } = await setUp(t)
  const both = /^[^|]*default password[^|]*\|[^|]*same disk[^|]*$/
  t.match((await request({ repository: '/b' })).warnings.join('|'), both)
  t.same((await request({ repository: '/b' })).warnings, [])
  t.same((await request(SCHEDULE)).warnings, [])
  const target = { name: 'nightly', repository: '/b', secret: '', stacks: ['*'] }
  t.match((await completed(createBackupTarget(deps, target))).warnings.join('|'), both)
})

t.test('the backup secret survives secret rm and the removal of its stack', async t => {
  const { w, deps, request } = await setUp(t)
  const remove = () => removePayload(deps, 'secret', { id: 'keys' })
  await request(SCHEDULE)
  await t.rejects(remove(), { message: /in use by the backups of volume db-data/ })
  const { secrets, keptSecrets } = await removeStack(deps, { name: 'shop' })
  t.same([secrets, keptSecrets], [[], ['keys']])
  await w.store.update(tx => removeUnused(tx))
  t.same(
    w.store.view(tx => [tx.list('stack').length, tx.list('secret').length]),
    [0, 1],
  )
  await request({ secret: '' })
  const backup = make(v1.VolumeBackup, SCHEDULE)
  await w.store.update(tx => tx.update('cluster', { ...tx.cluster(), backup }))
  await t.rejects(remove(), { message: /in use by the backups of the cluster/ })
  await w.store.update(tx => tx.update('cluster', { ...tx.cluster(), backup: null }))
  await t.resolves(remove())
})

t.test('an emptied volume is not a copy, and an unused copy does not stop backups', async t => {
  const { w, disks, deps, completed, request, volume, backup, other } = await setUp(t)
  const found = [{ nodeId: other, volume: { Name: 'db-data' } }]
  t.same(await completed(unrecorded(deps, found)), [])
  disks.data.set(other, 7)
  t.same(await completed(unrecorded(deps, found)), found)
  const unused = make(v1.VolumeCopy, { nodeId: other, unclaimed: true })
  const copies = [unused, ...volume().copies]
  await w.store.update(tx => tx.update('volume', { ...volume(), copies }))
  await request(SCHEDULE)
  await w.run(SECOND)
  t.equal(backup().snapshot, 'snapshot-1')
})
