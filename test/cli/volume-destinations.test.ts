// Goal: `volume backup` adds, changes, replaces and removes one destination at a time.
// Method: run CLI commands against the real control API with an in-memory store and no engines.
import t, { type Test } from 'tap'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import { aNode } from '../manager/api/fixture.ts'
import { realControl } from './real-control.ts'
import { addBackupSecret, BACKUP_SECRET } from '../support/backup-secret.ts'

async function setUp(t: Test) {
  const { skein, store } = await realControl(t)
  await store.update(tx => {
    const description = make(v1.NodeDescription, {})
    for (const id of ['h1', 'h2']) tx.create('node', { ...aNode(id), description })
    const spec = { annotations: { name: 'data' } }
    tx.create('volume', make(v1.Volume, { id: 'v1', spec, copies: [{ nodeId: 'h1' }] }))
  })
  const backup = async (flags: string) =>
    (await skein('volume', 'backup', '-d', 'data', ...flags.split(' '))).stderr
  const format = '{{range .Backups}}{{.Destination}}={{.Every}} {{end}}'
  const schedules = async () =>
    (await skein('volume', 'inspect', '-f', format, 'data')).stdout.trim()
  await backup('--to /a --every 24h')
  return { skein, store, backup, schedules }
}

t.test('a command affects only the destination that it specifies', async t => {
  const { store, backup, schedules } = await setUp(t)
  await addBackupSecret(store)
  await backup('--to cluster --every 1m')
  await backup('--to /a/ --every 2h')
  await backup('--to /usb')
  t.equal(await schedules(), 'cluster=1m0s /a=2h0m0s')
  t.match(await backup('--keep 1'), '(cluster, /a); specify the one to change with --to')
  t.match(await backup('--replace /a --to cluster --every 1h'), 'only one schedule for cluster')
  t.match(await backup('--remove='), 'has no backup destination "" (destinations: cluster, /a)')
  t.match(await backup('--remove /a --every 1h'), '--remove cannot be combined')
  await backup(`--replace /a --to rest:https://me:old@b --every 1h --secret ${BACKUP_SECRET}`)
  await backup('--to rest:https://me:new@b --every 3h')
  t.match(await backup('--remove cluster'), 'deleted after 7 days')
  t.equal(await schedules(), 'rest:https://b=3h0m0s')
  for (const to of ['/b', '/c', '/d']) await backup(`--to ${to} --every 1h`)
  t.match(await backup('--to /e --every 1h'), 'too many backup destinations (limit 4)')
})

t.test('the secret of a second destination cannot be removed', async t => {
  const { skein, store, backup } = await setUp(t)
  const spec = { annotations: { name: 'keys' }, data: Buffer.from('RESTIC_PASSWORD=x') }
  await store.update(tx => tx.create('secret', make(v1.Secret, { id: 'k', spec })))
  await backup('--to /b --every 1h --secret keys')
  t.match((await skein('secret', 'rm', 'keys')).stderr, 'in use by the backups of volume data')
})
