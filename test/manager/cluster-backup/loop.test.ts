// Goal: the leader backs up the cluster state on request and on a schedule, reports failed and
// overdue backups, and requires a password.
// Method: run the loop and the Control API on an in-memory store in virtual time, with a fake save
// function.
import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { Registry } from 'prom-client'
import { settingsUpdate } from '../../../cli/backup/settings.ts'
import { clusterBackups, type SaveState } from '../../../manager/cluster-backup/loop.ts'
import { loopDeps } from '../../../manager/controller/loop.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { silentLog } from '../../../runtime/log.ts'
import { seededRandom } from '../../../runtime/random.ts'
import { bench, caller } from '../api/fixture.ts'

const HOUR_MS = 3_600_000
const STEP_MS = 30_000

t.test(
  'backs up hourly, retries after a failure, and reports the backup as overdue after two intervals',
  async t => {
    const { control, store, clock } = await bench()
    const data = new TextEncoder().encode('RESTIC_PASSWORD=x\nAWS_ACCESS_KEY_ID=y\n')
    await control.createSecret(
      { spec: make(v1.SecretSpec, { annotations: { name: 'keys' }, data }) },
      caller,
    )
    const seen: Parameters<SaveState>[] = []
    let isBroken = false
    const save: SaveState = async (...asked) => {
      seen.push(asked)
      if (isBroken) throw new Error('no route to the bucket')
      const knownRepositories = [{ location: 'b', id: 'ab' }]
      return { snapshot: `s${seen.length}`, totalBytes: 10, addedBytes: 5, knownRepositories }
    }
    const deps = { store, clock, random: seededRandom(1), log: silentLog, registry: new Registry() }
    const loop = clusterBackups(loopDeps({ ...deps, isReachable: async () => true }), save)
    const pass = async (ms: number): Promise<void> => {
      for (let at = 0; at < ms; at += STEP_MS) {
        clock.advance(Math.min(STEP_MS, ms - at))
        // The loop iteration that stores the result runs within 100 ms.
        for (let turns = 0; turns < 5; turns++) {
          await setImmediate()
          clock.advance(30)
        }
      }
    }
    loop.start()
    t.teardown(() => loop.stop())
    const settings = { repository: '/b', everyMs: HOUR_MS, keep: 3, secret: 'keys' }
    await control.backupCluster({ settings: make(v1.VolumeBackup, settings), update: null }, caller)
    await pass(1_000)
    t.match(seen, [[{ repository: '/b/skein-cluster', keep: 3 }, { RESTIC_PASSWORD: 'x' }]])
    const backup = () => store.view(tx => tx.cluster().backup)
    t.match(backup(), { runId: '', error: '', snapshot: 's1', late: false })
    await pass(HOUR_MS)
    t.equal(seen.length, 2)
    t.same(backup()?.knownRepositories, [{ location: 'b', id: 'ab' }])
    isBroken = true
    await pass(HOUR_MS)
    t.match(backup(), { runId: '', error: 'no route to the bucket', snapshot: 's2', late: false })
    await pass(HOUR_MS + 120_000)
    t.ok(seen.length > 6, 'the backup is retried every ten minutes')
    t.match(backup(), { late: true })
    isBroken = false
    await pass(600_000)
    t.match(backup(), { error: '', late: false })
    t.match(
      new Set(store.events.map(({ action }) => action)),
      new Set(['backup', 'backup-failed', 'backup-late']),
    )
    t.match(await deps.registry.metrics(), /skein_cluster_backups_total{result="made"} 3/)
    const update = { fields: [], newRepository: true }
    await control.backupCluster({ settings: null, update }, caller)
    await pass(1_000)
    await pass(HOUR_MS)
    t.same(
      seen.slice(-2).map(([{ newRepository }]) => newRepository),
      [true, false],
      'a new repository is accepted once',
    )
    t.same(seen.at(-1)?.[0].knownRepositories, [{ location: 'b', id: 'ab' }])
  },
)

t.test('rejects a cluster backup without a password', async t => {
  const { control } = await bench()
  const backUp = (settings: object) =>
    control.backupCluster({ settings: make(v1.VolumeBackup, settings), update: null }, caller)
  await t.rejects(backUp({ repository: '/b' }), { message: /use --secret NAME .* RESTIC_PASSWORD/ })
  await t.rejects(backUp({ repository: '/b', secret: 'none' }), { code: 'NotFound' })
  await t.rejects(control.backupCluster({ settings: null, update: null }, caller), {
    message: /no backup destination is configured/,
  })
})

t.test('an extra backup and a changed setting keep the schedule', async t => {
  const { control } = await bench()
  const data = new TextEncoder().encode('RESTIC_PASSWORD=x')
  const spec = make(v1.SecretSpec, { annotations: { name: 'keys' }, data })
  await control.createSecret({ spec }, caller)
  const backUp = (settings: object) => control.backupCluster(settingsUpdate(settings), caller)
  await backUp({ repository: '/b', everyMs: HOUR_MS, keep: 3, secret: 'keys' })
  await backUp({ repository: '/usb' })
  const backup = (await backUp({ keep: 5 })).cluster?.backup
  t.has(backup, { repository: '/b/skein-cluster', everyMs: HOUR_MS, keep: 5, secret: 'keys' })
  t.has(backup?.requests?.[1]?.extra, { repository: '/usb/skein-cluster', keep: 0, secret: 'keys' })
})
