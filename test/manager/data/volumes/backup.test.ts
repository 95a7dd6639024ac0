// Goal: any leader starts backups when they are due, and reports failed and overdue backups.
// Method: test the settings as pure functions, then run the leader's loops with in-memory agents in
// virtual time.
import t, { type Test } from 'tap'
import { environmentOf } from '../../../../services/backup/repository.ts'
import {
  repositoryOf,
  resolveRepository,
} from '../../../../manager/data/volumes/backup/repository.ts'
import { make } from '../../../../proto/codec.ts'
import { MountType, v1, type VolumeBackup } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { aService, aTaskSpec, SECOND, World } from '../../world.ts'
import { DataWorld } from './data-world.ts'

const MINUTE = 60 * SECOND

/** Starts a service that has written to its volume. */
async function running(t: Test): Promise<{ w: World; disks: DataWorld; id: string }> {
  const w = new World()
  await w.start(['n1'])
  t.teardown(() => w.stop())
  const mount = { type: MountType.VOLUME, source: 'db-data', target: '/data' }
  const task = aTaskSpec({ container: { image: 'db:1', mounts: [mount] } })
  const { id } = await w.create(aService('db', { task }))
  await w.until(() => w.running(id).length === 1, 2 * SECOND)
  const disks = new DataWorld(w)
  disks.write()
  return { w, disks, id }
}

t.test('parses backup destinations in the forms that users write', async t => {
  t.equal(repositoryOf('/mnt/backups/', 'db'), '/mnt/backups/db')
  t.equal(repositoryOf('s3://shop/daily', 'db'), 's3:s3.amazonaws.com/shop/daily/db')
  t.equal(repositoryOf('s3://https://store:9000/shop', 'db'), 's3:https://store:9000/shop/db')
  t.equal(repositoryOf('s3:https://minio:9000/shop', 'db'), 's3:https://minio:9000/shop/db')
  const source = { repository: 's3://shop/daily/db', secret: '' }
  const opened = new World().store.view(tx => resolveRepository(tx, source, 'db'))
  t.equal(opened.repository, 's3:s3.amazonaws.com/shop/daily/db', 'the source of a restore')
  t.throws(() => repositoryOf('backups', 'db'), {
    code: 'InvalidArgument',
    message: /absolute path/,
  })
})

t.test('parses environment files in the formats that users save', async t => {
  const text = '# keys\r\nexport A="one two"\r\nB=x=y \nC=\'$(z)\'\n1D=no\n\n'
  t.same(environmentOf(Buffer.from(text)), { A: 'one two', B: 'x=y', C: '$(z)' })
  for (const encoding of ['utf8', 'utf16le'] as const)
    t.same(environmentOf(Buffer.from('\ufeffA="é"\r\n', encoding)), { A: 'é' }, encoding)
})

t.test('with --stop, tasks stop before the last changes are read and then restart', async t => {
  const { w, disks, id } = await running(t)
  const [before] = w.running(id)
  const settings = { repository: '/b/db', stop: true, runId: 'first', askedAtMs: w.clock.now() }
  await w.store.update(tx => {
    const [volume] = tx.list('volume')
    if (volume) tx.update('volume', { ...volume, backup: make(v1.VolumeBackup, settings) })
  })
  await w.run(SECOND)
  t.same(disks.readWith, [])
  await w.until(() => w.running(id).length === 1, 5 * SECOND)
  const [after] = w.running(id)
  t.not(after?.id, before?.id)
  const [volume] = w.store.view(tx => tx.list('volume'))
  t.match(volume?.backup, { runId: '', error: '', stoppedSinceMs: 0, snapshot: 'snapshot-1' })
})

t.test('a result that the store rejects is stored later, without a second backup', async t => {
  const { w, disks } = await running(t)
  const settings = { repository: '/b/db', runId: 'first', askedAtMs: w.clock.now() }
  await w.store.update(tx => {
    const [volume] = tx.list('volume')
    if (volume) tx.update('volume', { ...volume, backup: make(v1.VolumeBackup, settings) })
  })
  const update = w.store.update.bind(w.store)
  let steps = 0
  disks.onStep = () => {
    if (++steps === 2)
      w.store.update = () => Promise.reject(new StatusError('Unavailable', 'no quorum'))
  }
  const backup = () => w.store.view(tx => tx.list('volume'))[0]?.backup
  await w.run(2 * SECOND)
  t.equal(backup()?.runId, 'first')
  w.store.update = update
  await w.run(10 * SECOND)
  t.same([backup()?.runId, backup()?.snapshot], ['', 'snapshot-1'])
  t.equal(steps, 2, 'the node began and finished one backup')
})

t.test(
  'backs up every minute, retries after a failure, and reports the backup as overdue after two intervals',
  async t => {
    const { w, disks } = await running(t)
    const backup = (): VolumeBackup => {
      const [volume] = w.store.view(tx => tx.list('volume'))
      return volume?.backup ?? make(v1.VolumeBackup, {})
    }
    const told = (): readonly string[] =>
      w.store.events.filter(({ action }) => action.startsWith('backup')).map(({ action }) => action)
    const nowMs = w.clock.now()
    const asked = { runId: 'first', askedAtMs: nowMs, scheduledAtMs: nowMs }
    const settings = { repository: '/b/db', everyMs: MINUTE, keep: 2, ...asked }
    await w.store.update(tx => {
      const [volume] = tx.list('volume')
      if (volume) tx.update('volume', { ...volume, backup: make(v1.VolumeBackup, settings) })
    })
    await w.run(SECOND)
    t.match(backup(), { runId: '', error: '', snapshot: 'snapshot-1', addedBytes: 10 })
    t.equal(backup().setId, 'first')
    t.ok(backup().capturedAtMs >= nowMs && backup().capturedAtMs < backup().succeededAtMs)
    disks.write()
    await w.run(MINUTE)
    t.equal(backup().snapshot, 'snapshot-2')
    t.same(told(), ['backup', 'backup'])

    disks.refusals.set('n1', new StatusError('Internal', 'restic: no space'))
    await w.run(3 * MINUTE)
    t.match(backup(), { late: true, error: 'restic: no space', snapshot: 'snapshot-2' })
    t.ok(told().includes('backup-failed'))
    t.equal(told().filter(action => action === 'backup-late').length, 1)
    disks.refusals.clear()
    await w.run(MINUTE + SECOND)
    t.match(backup(), { late: false, error: '' })
  },
)
