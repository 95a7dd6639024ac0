// Goal: restores and failovers read the right one of a volume's destinations, and keep the others.
// Method: run the Control API and the leader's loops with in-memory agents in virtual time.
import t, { type Test } from 'tap'
import { removeBackupDestination } from '../../../../manager/api/volume/backup/destinations.ts'
import { restoreVolume } from '../../../../manager/api/volume/backup/restore.ts'
import { setVolumeFailover } from '../../../../manager/api/volume/failover.ts'
import { beginFailover, planFailover } from '../../../../manager/relocation/failover/begin.ts'
import { make } from '../../../../proto/codec.ts'
import { NodeState, v1, type Volume } from '../../../../proto/index.ts'
import { destinationNames } from '../../../../services/backup/destinations.ts'
import { caller } from '../../api/fixture.ts'
import { destinationWorld, FAR, MINUTE, NEAR } from './destination-world.ts'

const id = 'db-data'

async function setUp(t: Test, names = [id]) {
  const world = await destinationWorld(t, [names])
  const { w, disks, deps, request, completed, volume } = world
  for (const schedule of [FAR, NEAR]) for (const name of names) await request(schedule, name)
  for (const name of names)
    disks.snapshots.set(name, [
      { id: 'a1', atMs: w.clock.now(), setId: 's', dataId: volume(name).dataId ?? volume(name).id },
    ])
  const restore = (repository = '') =>
    completed(restoreVolume(deps, make(v1.RestoreVolumeRequest, { id, repository }), caller), 50)
  const source = (name = id) => volume(name).move?.restore?.repository
  return { ...world, restore, source }
}

t.test('a restore uses the most frequent destination by default', async t => {
  const { restore, source, volume } = await setUp(t)
  t.match((await restore()).warnings[0], 'restoring from s3:near')
  t.equal(source(), 's3:near/db-data')
  t.strictSame(destinationNames(volume()), ['s3:far', 's3:near'])
})

t.test('--from restores the whole set from that destination', async t => {
  const { deps, restore, source } = await setUp(t, [id, 'wal'])
  await restore('s3:far')
  t.strictSame([source(), source('wal')], ['s3:far/db-data', 's3:far/wal'])
  await t.rejects(removeBackupDestination(deps, { id, destination: 's3:far' }), /being restored/)
})

t.test('the user must choose if another destination has earlier data or newer backups', async t => {
  const { w, disks, request, restore } = await setUp(t)
  disks.snapshots.set(id, [{ id: 'b1', atMs: 1, setId: 's', dataId: 'lost' }])
  await t.rejects(restore(), /s3:far has backups of earlier data; specify --from s3:far or/)
  disks.unreachable.push('s3:near')
  await w.run(3 * MINUTE)
  await request(FAR)
  await t.rejects(restore(), /another destination has a newer backup than s3:near/)
})

t.test('a failover policy relies on the most frequent destination', async t => {
  const { deps, volume } = await setUp(t)
  await setVolumeFailover(deps, { id, policy: { afterMs: 0, maxAgeMs: 0 } }, caller)
  t.equal(volume().failover?.maxAgeMs, 10 * MINUTE)
  await t.rejects(removeBackupDestination(deps, { id, destination: 's3:near' }), /maximum age/)
  await t.resolves(removeBackupDestination(deps, { id, destination: 's3:far' }))
})

t.test('a failover uses the newest backup that other nodes can read', async t => {
  const { w, request, volume, at, source } = await setUp(t)
  await request(FAR)
  await request({ ...NEAR, repository: '/mnt/local' })
  const before = volume()
  const failed: Volume = {
    ...before,
    lastMove: make(v1.VolumeMoved, { id: 'm', error: 'no route' }),
    lastFailover: make(v1.VolumeFailover, { moveId: 'm', capturedAtMs: at(FAR).capturedAtMs }),
  }
  await w.store.update(tx => {
    const status = make(v1.NodeStatus, { state: NodeState.DOWN })
    tx.update('node', { ...tx.resolve('node', before.copies[0]?.nodeId ?? ''), status })
    const options = { id: 'f', mode: 'forced', nowMs: w.clock.now() } as const
    t.has(planFailover(tx, failed, options), { capturedAtMs: at(NEAR).capturedAtMs }, 'a retry')
    const plan = planFailover(tx, before, options)
    if (plan.do === 'restore') beginFailover(tx, plan, options)
  })
  t.equal(source(), 's3:far/db-data')
  t.strictSame(destinationNames(volume()), ['s3:far', 's3:near', '/mnt/local'])
})
