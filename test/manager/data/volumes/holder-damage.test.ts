// Goal: damaged backups are reported and replaced from other holders, an intact copy is never given
// up for a damaged one, and a listing warns if a holder with other backups is down.
// Method: run the leader's loops in virtual time, with modelled repositories.
import t, { type Test } from 'tap'
import type { ControlDeps } from '../../../../manager/api/deps.ts'
import { listVolumeBackups } from '../../../../manager/api/volume/backup/list.ts'
import { restoreVolume } from '../../../../manager/api/volume/backup/restore.ts'
import { afterRun } from '../../../../manager/data/volumes/backup/schedule.ts'
import { make } from '../../../../proto/codec.ts'
import { NodeAvailability, v1 } from '../../../../proto/index.ts'
import type { OpenStream } from '../../../../manager/nodes/dispatcher/streams.ts'
import { ROOT } from '../../../daemon/api/https/fixture.ts'
import { SECOND } from '../../world.ts'
import { HolderWorld } from './holder-world.ts'

/** Starts three nodes and makes two backups. */
async function cluster(t: Test, copies: number) {
  const h = new HolderWorld()
  t.teardown(() => h.world.stop())
  await h.start(3, ['data'])
  await h.backUp({ copies })
  await h.backUp()
  const holder = h.writes[0]?.slice(-2) ?? ''
  const [older = '', newer = ''] = h.snapshotsOn(holder)
  const openStream: OpenStream = (id, request) => h.world.dispatcher.openStream(id, request)
  const api = { ...h.world.deps, openStream } as unknown as ControlDeps
  return { h, api, holder, other: holder === 'n2' ? 'n3' : 'n2', older, newer }
}

const drain = (h: HolderWorld, id: string): Promise<void> =>
  h.changeNode(id, ({ spec }) => ({ spec: { ...spec, availability: NodeAvailability.DRAIN } }))

t.test(
  'after a failed backup, damage is reported once and replaced from another holder',
  async t => {
    const { h, holder, older } = await cluster(t, 2)
    h.damage(holder, older)
    await h.backUp({ error: 'failed to verify the backup' })
    await h.backUp()
    t.equal(h.intactOn(holder).length, 4)
    const detail = `the copy on ${holder} was damaged and has been set aside in /aside (unreadable backups: 1)`
    t.same(
      h.world.store.events
        .filter(({ action }) => action === 'backup-damaged')
        .map(each => each.fields?.detail),
      [detail],
    )
    t.match(h.backup().damage, [{ detail, refillFrom: { length: 0 } }])
    h.world.clock.wrongMs += 8 * 24 * 3_600 * SECOND
    h.world.agent(holder).cut()
    await h.world.run(70 * SECOND)
    await h.connect(holder)
    t.strictSame(h.backup().damage, [], 'the report ends when the damaged copy is deleted')
  },
)

t.test('the remaining copy is checked before another one is removed', async t => {
  const { h, holder, other, older } = await cluster(t, 2)
  h.damage(other, older)
  await drain(h, holder)
  await h.backUp({ copies: 1 })
  t.same([h.stored(), h.intactOn(other).length], [[other], 3])
})

t.test('the check is repeated if the removal had to wait', async t => {
  const { h, holder, other, older } = await cluster(t, 2)
  await drain(h, holder)
  await h.world.run(10 * SECOND)
  h.damage(other, older)
  await h.backUp({ copies: 1 })
  t.same([h.stored(), h.intactOn(other).length], [[other], 3])
})

t.test('a damaged holder hands over its intact backups', async t => {
  const { h, holder, other, older, newer } = await cluster(t, 1)
  h.damage(holder, newer)
  await drain(h, holder)
  await h.world.run(70 * SECOND)
  t.same([h.stored(), h.intactOn(other)], [[other], [older]])
})

t.test('after a failed restore, the holder offers its newest intact backup', async t => {
  const { h, api, holder, older, newer } = await cluster(t, 1)
  h.damage(holder, newer)
  const started = restoreVolume(api, make(v1.RestoreVolumeRequest, { id: 'data' }), ROOT)
  await h.world.run(10 * SECOND)
  await started
  t.equal(h.backup().holders[0]?.snapshot, older)
})

t.test('damage in a bucket is reported until a verification passes', async t => {
  const result = { snapshot: 's', totalBytes: 1, addedBytes: 1 }
  const damaged = afterRun(
    make(v1.VolumeBackup, {}),
    { result: { ...result, damage: 'bad pack' } },
    1,
  )
  t.match(damaged.damage, [{ detail: /its repository is damaged \(bad pack\)/ }])
  t.strictSame(afterRun(damaged, { result }, 2).damage, [])
})

t.test('a listing warns while a holder with other backups is down', async t => {
  const { h, api, holder } = await cluster(t, 1)
  const list = async () => {
    const listing = listVolumeBackups(api, make(v1.ListVolumeBackupsRequest, { id: 'data' }), ROOT)
    await h.world.run(SECOND)
    const { backups, warnings } = await listing
    return `${backups.length}: ${warnings.join()}`
  }
  h.world.agent(holder).cut()
  await h.world.run(70 * SECOND)
  await h.backUp()
  t.match(await list(), `1: ${holder} is down and may have other backups (up to 1970-`)
  await h.connect(holder)
  t.equal(await list(), '3: ')
})
