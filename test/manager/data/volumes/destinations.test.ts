// Goal: each of a volume's backup destinations follows its own schedule, and none delays, hides or
// replaces another.
// Method: run the Control API and the leader's loops with in-memory agents in virtual time.
import t from 'tap'
import type { Api } from '../../../../cli/connection.ts'
import { volumeBackup } from '../../../../cli/volume/operations.ts'
import { clusterMetricsText } from '../../../../daemon/api/monitoring/cluster-gauges.ts'
import { destinationWorld, FAR, MINUTE, NEAR } from './destination-world.ts'

t.test('a second schedule is added, and each runs at its own interval', async t => {
  const { w, disks, request, at, volume } = await destinationWorld(t)
  await request({ ...NEAR, pause: true, keep: 3 })
  const added = await request({ ...FAR, everyMs: 3 * MINUTE })
  t.match(added.warnings[0], 'skein volume backup db-data --remove s3:near')
  t.has(at(FAR), { pause: true, keep: 0 })
  const api = { control: { listVolumes: async () => ({ volumes: [volume()] }) } } as unknown as Api
  t.match(await volumeBackup(api, added.volume, added.runId).poll(), { result: /in s3:far/ })
  disks.write()
  await w.run(MINUTE)
  t.strictSame([at(NEAR).snapshot, at(FAR).snapshot], ['snapshot-2', 'snapshot-1'])
  await w.run(2 * MINUTE)
  t.equal(at(FAR).snapshot, 'snapshot-2')
})

t.test('a failing destination is reported while the other continues', async t => {
  const { w, disks, request, at, completed } = await destinationWorld(t)
  disks.unreachable.push('s3:far')
  await request(NEAR)
  await request({ ...FAR, everyMs: MINUTE })
  disks.write()
  await w.run(3 * MINUTE)
  t.has(at(NEAR), { snapshot: 'snapshot-2', error: '', late: false })
  t.match(
    JSON.stringify(w.store.events.find(({ action }) => action === 'backup-late')),
    's3:far: no route',
  )
  const metrics = Buffer.concat(await completed(clusterMetricsText(w.store, w.clock))).toString()
  t.match(metrics, 'skein_volume_backup_late{volume="db-data"} 1')
  t.match(metrics, 'destination_late{volume="db-data",destination="s3:far"} 1')
  t.match(metrics, 'destination_late{volume="db-data",destination="s3:near"} 0')
})

t.test('stalled uploads of many volumes do not delay their frequent backups', async t => {
  const names = Array.from({ length: 9 }, (_, at) => `v${at}`)
  const { w, disks, request, at } = await destinationWorld(
    t,
    names.map(name => [name]),
  )
  disks.stalled.push('s3:far')
  for (const schedule of [NEAR, FAR]) for (const name of names) await request(schedule, name)
  const sinceMs = w.clock.now()
  await w.run(MINUTE)
  t.strictSame(
    names.filter(name => at(NEAR, name).succeededAtMs > sinceMs && at(FAR, name).runId),
    names,
  )
})

t.test('volumes form a set at each destination, in whichever order they were added', async t => {
  const { request, at } = await destinationWorld(t, [['db-data', 'wal']])
  for (const schedule of [NEAR, FAR]) await request(schedule)
  for (const schedule of [FAR, NEAR]) await request(schedule, 'wal')
  for (const schedule of [NEAR, FAR]) t.equal(at(schedule).setId, at(schedule, 'wal').setId)
  t.not(at(NEAR).setId, at(FAR).setId)
})

t.test('--stop keeps tasks stopped for a second destination', async t => {
  const { w, disks, request, at } = await destinationWorld(t)
  await request(NEAR)
  t.equal(disks.readWith.length, 1)
  await request({ ...FAR, stop: true })
  t.equal(disks.readWith.length, 0)
  await w.run(5_000)
  t.has(at(FAR), { error: '', stoppedSinceMs: 0 })
})
