// Goal: the storage pages rate backups correctly, and turn their forms into the right requests,
// commands and secrets.
// Method: call the pure functions behind the pages, and apply their requests with the managers'
// own merge logic.
import t from 'tap'
import {
  mergeSettings,
  withSettings,
  specifiedSettings,
} from '../../manager/data/volumes/backup/settings.ts'
import { make } from '../../proto/codec.ts'
import { v1, type VolumeBackup } from '../../proto/index.ts'
import { environmentOf, locationOf } from '../../services/backup/repository.ts'
import {
  credentialsFile,
  locationText,
  newRepositoryForm,
} from '../../web/screens/backups/repository-form.ts'
import {
  settingsCommand,
  intervalOptions,
  scheduleFormOf,
  settingsRequest,
  volumeSettings,
  ownerFormOf,
} from '../../web/screens/backups/schedule-form.ts'
import { backupAge, backupOutcome } from '../../web/screens/backups/status.ts'
import { prunedImages } from '../../web/screens/images/prune-preview.ts'
import { volumeDriver } from '../../web/screens/volumes/volume-form.ts'

const HOUR_MS = 3_600_000
const aBackup = (fields: Partial<VolumeBackup>): VolumeBackup => make(v1.VolumeBackup, fields)

const db = make(v1.Volume, { spec: { annotations: { name: 'db' } } })

t.test('a backup turns amber when it is overdue and red when it is late', async t => {
  const hourly = aBackup({ everyMs: HOUR_MS, succeededAtMs: HOUR_MS })
  t.same(backupAge(hourly, 2.1 * HOUR_MS), { tone: 'good', text: '1 h ago' })
  t.same(backupAge(hourly, 2.6 * HOUR_MS), { tone: 'wait', text: '1 h ago, overdue' })
  t.equal(backupAge({ ...hourly, late: true }, 4 * HOUR_MS).tone, 'bad')
  t.equal(backupAge({ ...hourly, everyMs: 0 }, 99 * HOUR_MS).tone, 'good', 'no schedule')
  t.same(backupAge(null, 0), { tone: 'wait', text: 'Not backed up' })
  t.equal(backupOutcome({ ...hourly, error: 'disk full' }).text, 'Failed: disk full')
  t.equal(backupOutcome({ ...hourly, error: 'disk full', runId: 'r' }).look, 'starting')
})

t.test('saving an unedited schedule changes nothing', async t => {
  const stored = aBackup({
    repository: '/mnt/db',
    secret: 'keys',
    everyMs: 1.5 * HOUR_MS,
    stop: true,
    before: 'dump',
    beforeService: 'db',
    confined: true,
  })
  const form = scheduleFormOf(stored)
  const { settings, update } = settingsRequest(volumeSettings(form, {}, stored))
  const specified = specifiedSettings({
    settings: aBackup(settings),
    update: make(v1.BackupUpdate, update),
  })
  t.same(mergeSettings(stored, specified), { settings: stored, isExtra: false })
  t.same(intervalOptions(form.every)[0], ['1h30m', 'Every 1h30m'])
})

t.test('every mode replaces every other', async t => {
  const modes = ['auto', 'live', 'pause', 'stop'] as const
  let stored = aBackup({ repository: '/mnt/db' })
  for (const mode of modes.flatMap(first => modes.flatMap(second => [first, second]))) {
    const request = settingsRequest(volumeSettings({ ...scheduleFormOf(stored), mode }, {}, stored))
    const update = make(v1.BackupUpdate, request.update)
    const specified = specifiedSettings({ settings: aBackup(request.settings), update })
    stored = withSettings(stored, mergeSettings(stored, specified).settings, 0)
    t.same([scheduleFormOf(stored).mode, update.fields.includes('autoPause')], [mode, false])
  }
})

t.test('the form leaves retention by age in place unless a number is entered', async t => {
  const stored = make(v1.VolumeBackup, { repository: 'cluster', retention: { daily: 7 } })
  const form = scheduleFormOf(stored)
  t.notOk('keep' in volumeSettings(form, {}, stored))
  t.equal(volumeSettings({ ...form, keep: '3' }, {}, stored).keep, 3)
  const fresh = ownerFormOf(db, null)
  t.notOk('keep' in volumeSettings(fresh, { repository: 'cluster' }, null))
})

t.test('the command matches the schedule form', async t => {
  const form = { ...scheduleFormOf(null), mode: 'pause', before: 'pg_dump > /data/dump' } as const
  t.equal(
    settingsCommand(db, null, volumeSettings(form, { repository: 'cluster' }, null)),
    "skein volume backup --to cluster --every 24h --keep 14 --copies 1 --pause --before 'pg_dump > /data/dump' db",
  )
  const stored = aBackup({ repository: '/mnt/db', before: 'dump' })
  t.equal(
    settingsCommand(
      db,
      null,
      volumeSettings({ ...scheduleFormOf(stored), before: '' }, {}, stored),
    ),
    'skein volume backup --every 0s --keep all --live --before= db',
  )
  t.throws(() => settingsRequest(volumeSettings({ ...form, keep: '-1' }, {}, null)), /whole number/)
})

t.test('the repository form produces a location and a secret that the managers accept', async t => {
  const s3 = {
    ...newRepositoryForm(),
    kind: 's3',
    bucket: ' s3://b/shop ',
    accessKey: 'id ',
    secretKey: 'k/+=',
  } as const
  t.equal(locationOf(locationText(s3)), 's3:s3.amazonaws.com/b/shop')
  t.equal(
    locationOf(locationText({ ...s3, endpoint: 'minio:9000/' })),
    's3:https://minio:9000/b/shop',
  )
  const password = ` it's "odd" `
  t.same(environmentOf(Buffer.from(credentialsFile({ ...s3, password }))), {
    AWS_ACCESS_KEY_ID: 'id',
    AWS_SECRET_ACCESS_KEY: 'k/+=',
    RESTIC_PASSWORD: password,
  })
  const other = {
    ...s3,
    kind: 'other',
    password: 'p',
    variables: '# B2\r\nexport B2_ACCOUNT_ID="7"\r\n',
  } as const
  t.equal(credentialsFile(other), "B2_ACCOUNT_ID='7'\nRESTIC_PASSWORD='p'\n")
  t.throws(() => credentialsFile({ ...other, variables: 'A=1\nB: 2' }), /line 2/)
  t.not(newRepositoryForm().password, newRepositoryForm().password)
})

t.test('the volume form produces driver options', async t => {
  const form = {
    name: 'v',
    stack: '',
    server: 'nas',
    path: '/data',
    driver: '',
    options: 'o=size=1g\n\nnonsense',
  }
  t.same(volumeDriver({ ...form, kind: 'nfs' }).options, {
    type: 'nfs',
    o: 'addr=nas,rw',
    device: ':/data',
  })
  t.same(volumeDriver({ ...form, kind: 'custom' }), {
    driver: '',
    options: { o: 'size=1g' },
    invalid: 'nonsense',
  })
})

t.test('the prune preview sums the copies of each image', async t => {
  const unused = [
    { id: 'sha256:a', node: 'h1', tags: ['app:1'], bytes: 5 },
    { id: 'sha256:a', node: 'h2', tags: [], bytes: 7 },
  ]
  t.same(prunedImages(unused, true), [
    { id: 'sha256:a', name: 'app:1', nodes: ['h1', 'h2'], bytes: 12 },
  ])
  t.same(prunedImages(unused, false), [{ id: 'sha256:a', name: 'a', nodes: ['h2'], bytes: 7 }])
})
