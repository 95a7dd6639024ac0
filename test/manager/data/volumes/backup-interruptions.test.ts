// Goal: an interrupted backup is repeated instead of failing, its verified snapshot is available to
// a failover, and a slow first backup is not overdue.
// Method: run the leader's loops in virtual time, with agents that stall or reject requests.
import t from 'tap'
import { listVolumeBackups } from '../../../../manager/api/volume/backup/list.ts'
import { backupSources } from '../../../../manager/data/volumes/backup/sources.ts'
import { make } from '../../../../proto/codec.ts'
import { v1 } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { caller } from '../../api/fixture.ts'
import { SECOND, type World } from '../../world.ts'
import { destinationWorld, FAR, MINUTE, NEAR } from './destination-world.ts'
import { HolderWorld } from './holder-world.ts'

const events = (w: World): readonly string[] =>
  w.store.events.map(({ action }) => action).filter(action => /^backup(-\w+)?$/.test(action))

t.test('a set is recorded once all its snapshots are verified, and copied later', async t => {
  const h = new HolderWorld()
  t.teardown(() => h.world.stop())
  await h.start(3, ['data', 'wal'])
  const sources = () => h.world.store.view(tx => backupSources(tx, h.volume()))
  h.hangsAfterSnapshots = 1
  await h.backUp({ copies: 2 })
  t.same(sources(), [], 'half a set is not recorded')
  h.hangsAfterSnapshots = 2
  await h.backUp()
  t.equal(sources().length, 1, 'nothing is copied from a repository that is being pruned')
  t.same(events(h.world), ['backup', 'backup'])
  h.hangsAfterSnapshots = undefined
  await h.world.run(25 * SECOND)
  t.same([sources().length, h.backup().runId, h.backup().error], [2, '', ''])
})

t.test('a listing warns about backups that a failover cannot use', async t => {
  const { w, disks, deps, request, volume, completed } = await destinationWorld(t)
  await request(NEAR)
  const failover = { afterMs: MINUTE, maxAgeMs: 10 * MINUTE }
  await w.store.update(tx => tx.update('volume', { ...volume(), failover }))
  const warnings = async (...ids: string[]) => {
    disks.snapshots.set(
      'db-data',
      ids.map((id, atMs) => make(v1.VolumeSnapshot, { id, atMs })),
    )
    const query = make(v1.ListVolumeBackupsRequest, { id: 'db-data' })
    return (await completed(listVolumeBackups(deps, query, caller))).warnings.join()
  }
  t.equal(await warnings('older', 'snapshot-1'), '')
  t.match(await warnings('snapshot-1', 'newer'), 'a failover cannot use the backups after snapshot')
})

for (const returns of [true, false])
  t.test(`an old run waits for a node that ${returns ? 'returns' : 'stays away'}`, async t => {
    const { w, disks, request, volume, at } = await destinationWorld(t)
    await request(FAR)
    for (const id of w.agents.keys())
      disks.refusals.set(id, new StatusError('Unavailable', 'not connected'))
    const backup = { ...at(FAR), runId: 'inherited', askedAtMs: w.clock.now() - 3 * MINUTE }
    await w.store.update(tx => tx.update('volume', { ...volume(), backup }))
    await w.run(20 * SECOND)
    if (returns) disks.refusals.clear()
    await w.run(returns ? 6 * SECOND : 50 * SECOND)
    t.same(events(w), ['backup', returns ? 'backup' : 'backup-failed'])
  })

t.test('a move reports that it postpones the running backup', async t => {
  const { w, disks, request, volume } = await destinationWorld(t)
  disks.stalled.push(FAR.repository)
  await request(FAR)
  const move = make(v1.VolumeMove, { id: 'm', fromNodeId: 'n1', toNodeId: 'n2' })
  await w.store.update(tx => tx.update('volume', { ...volume(), move }))
  await w.run(SECOND)
  t.same(events(w), ['backup-postponed'])
})

t.test('a running first backup is overdue only after an hour', async t => {
  const { w, disks, request, volume, at } = await destinationWorld(t)
  disks.stalled.push(NEAR.repository)
  await request(NEAR)
  await w.run(4 * MINUTE)
  t.same(events(w), [])
  const backup = { ...at(NEAR), askedAtMs: w.clock.now() - 61 * MINUTE }
  await w.store.update(tx => tx.update('volume', { ...volume(), backup }))
  await w.run(SECOND)
  t.same(events(w), ['backup-late'])
})
