// Goal: the console backs up and restores a stack as one set, and restores a removed volume.
// Method: drive Chromium against the real leader and simulated nodes.
import t from 'tap'
import { backupsOf } from '../../services/backup/destinations.ts'
import { isDesired, isServing } from '../../services/task/task.ts'
import { SimulatedCluster } from '../histories/cluster.ts'
import type { Repositories } from '../histories/node-backups.ts'
import { mountsOf } from '../histories/node.ts'
import { browserFor, watchedPage } from './browser.ts'
import { ConsoleUser } from './console-user.ts'
import { servedSimulation } from './served-simulation.ts'

const FILE = `services:
  db:
    image: store:1
    volumes: [db:/db, /wal]
    deploy: { placement: { constraints: [node.hostname != n1] } }
  web:
    image: site:1
    volumes: [files:/files, /opt/host:/host]
    deploy: { placement: { constraints: [node.hostname == n1] } }
volumes: { db: {}, files: {} }`

const cluster = await SimulatedCluster.start({ nodes: [{}, {}, {}] })
const repositories: Repositories = new Map()
for (const node of cluster.nodes) node.backups.repositories = repositories
await cluster.deploy({ 'compose.yml': FILE })
await cluster.run(70_000)

const host = await servedSimulation(t, cluster)
const { page, faults } = await watchedPage(await browserFor(t), [host])
const user = new ConsoleUser(page)
const { dialog } = user
const section = (name: string) =>
  page.locator('section').filter({ has: page.getByRole('heading', { name, exact: true }) })
const sets = page.getByRole('table', { name: 'Available backups' })
const volume = (name: string) => cluster.store.view(tx => tx.byName('volume', name)[0])
const stack = () => cluster.store.view(tx => tx.resolve('stack', 'app'))
const destinations = () => backupsOf(stack().backupSettings ?? { backup: null, otherBackups: [] })

/** The disk and key of the volumes that the running tasks mount. */
const places = () =>
  cluster.store
    .view(tx => tx.list('task'))
    .filter(task => isServing(task) && isDesired(task))
    .flatMap(task => {
      const anonymous = Object.values(task.status?.anonymousVolumes?.names ?? {})
      const named = mountsOf(task).flatMap(({ source }) =>
        source.startsWith('app_') ? source : [],
      )
      const node = cluster.nodes.find(({ id }) => id === task.nodeId)
      return [...named, ...anonymous].map(key => [node?.disk.contents, key] as const)
    })
const write = (value: string): void => places().forEach(([disk, key]) => disk?.set(key, value))
const read = (): string =>
  places()
    .map(([disk, key]) => disk?.get(key))
    .join()

async function until(isDone: () => unknown): Promise<void> {
  const deadline = Date.now() + 120_000
  while (!isDone()) {
    if (Date.now() > deadline) throw new Error(`timed out: ${isDone.toString()}; data: ${read()}`)
    await page.waitForTimeout(100)
  }
}
const isSettled = (): boolean => cluster.store.view(tx => tx.list('volume')).every(it => !it.move)

t.test("a stack's page sets up its backups, and shows the warnings only there", async t => {
  write('one')
  await page.goto(`http://${host}/#/stacks/app`)
  await user.press('Set up backups…', section('Stack backups'))
  await user.sees(/skein stack backup --to cluster --every 24h .*--pause app/, dialog)
  await user.confirm('Save and back up')
  const warning = page.getByRole('alert').getByText('its backups leave out /opt/host')
  await warning.waitFor()
  await user.sees('app_db, app_db.1:/wal, app_files', section('Stack backups'))
  await sets.waitFor()
  t.match(destinations(), [{ repository: 'cluster', everyMs: 86_400_000, pause: true }])
  await user.follow('app_files')
  await user.heading('app_files')
  t.equal(await warning.count(), 0)
})

t.test("a volume's page says that the schedule is the stack's", async t => {
  await user.sees('Every 24h', section('Backups'))
  t.notMatch((await user.offered()).join(), /Remove schedule|Edit schedule/)
  await section('Backups').getByRole('link', { name: 'stack app' }).click()
  await user.heading('app')
})

t.test('an earlier backup is restored, and the replaced data is set aside', async t => {
  write('two')
  await user.press('Back up…', section('Stack backups'))
  await user.confirm('Back up')
  await sets.getByRole('button', { name: 'Restore…' }).nth(1).waitFor()
  write('three')
  await sets.getByRole('button', { name: 'Restore…' }).nth(1).click()
  await user.sees(/app_db:\/wal on n\d/, dialog.getByLabel('Discarded writes'))
  await user.sees('These services stop while the data is restored: app_db, app_web', dialog)
  await user.sees('its backups leave out /opt/host', dialog)
  await cluster.deploy({ 'compose.yml': FILE.replace('site:1', 'site:2') })
  await t.rejects(user.confirm('Restore stack'), /The plan has changed/)
  await user.press('Restore stack', dialog)
  await dialog.waitFor({ state: 'detached' })
  await until(() => read() === 'one,one,one' && isSettled())
  await user.sees('set aside', page.getByRole('table', { name: 'Checkpoints' }))
  const aside = stack().checkpoints.flatMap(({ data }) => data)
  const contents = aside.map(({ nodeId, copy }) =>
    cluster.nodes.find(({ id }) => id === nodeId)?.disk.contents.get(copy),
  )
  t.same(contents, ['three', 'three', 'three'])
})

t.test("a volume's dialog restores its whole stack, even after a node is lost", async t => {
  write('four')
  const homeId = volume('app_db')?.copies[0]?.nodeId ?? ''
  cluster.agent(homeId).cut()
  await user.press('Restore…', user.row('app_files'))
  await dialog.getByLabel('Restore to').selectOption('replace')
  await user.sees('other volumes of stack app keep their current data', dialog)
  await dialog.getByLabel('The lost node is powered off').waitFor({ state: 'detached' })
  await dialog.getByLabel('Restore to').selectOption('stack')
  await dialog.getByLabel('The lost node is powered off').check({ timeout: 120_000 })
  await user.sees('It discards everything', dialog)
  await user.confirm('Restore stack')
  await until(() => read() === 'two,two,two' && isSettled())
  await user.sees('Running', page.locator('main .lead'))
  t.not(volume('app_db')?.copies[0]?.nodeId, homeId)
})

t.test("the stack's schedule is removed, and destinations are added and removed", async t => {
  await user.press('Remove schedule…', section('Stack backups'))
  await user.confirm('Remove schedule')
  await user.sees('On request only', section('Stack backups'))
  t.same([destinations()[0]?.everyMs, volume('app_db')?.backup?.everyMs], [0, 0])

  await user.press('Add destination…', section('Stack backups'))
  await user.fill({ Directory: '/mnt/nas' }, dialog)
  await dialog.getByLabel('I have saved the password').check()
  await user.confirm('Save and back up')
  const nas = section('Stack backups to /mnt/nas')
  await nas.getByRole('button', { name: 'Restore…' }).waitFor()
  await user.press('Back up…', nas)
  await user.confirm('Back up')
  await nas.getByRole('button', { name: 'Restore…' }).nth(1).waitFor()
  t.equal(destinations().length, 2)
  await user.press('Remove destination…', nas)
  await user.confirm('Remove destination')
  await nas.waitFor({ state: 'detached' })
  t.match(destinations(), { length: 1, 0: { repository: 'cluster' } })
})

t.test('a removed volume is restored from other nodes by its name', async t => {
  const { control } = cluster.api
  await control.removeStack({ name: 'app' })
  await until(() => cluster.store.view(tx => tx.list('service')).length === 0)
  await control.removeVolume({ id: 'app_files', force: true })
  const [n1] = cluster.nodes
  n1?.disk.volumes.delete('app_files')
  n1?.disk.contents.delete('app_files')
  await page.goto(`http://${host}/#/volumes/app_files`)
  await user.press('Restore a lost volume…')
  await user.sees('skein volume restore --as app_files --from removed app_files', dialog)
  await user.confirm('Restore')
  await until(() => volume('app_files') && isSettled())
  const node = cluster.nodes.find(({ id }) => id === volume('app_files')?.copies[0]?.nodeId)
  t.equal(node?.disk.contents.get('app_files'), 'two')

  node?.disk.contents.set('app_files', 'new')
  await user.open('Backups')
  await user.press('Restore a lost volume…')
  await user.fill({ 'Volume name': 'app_files' }, dialog)
  await user.sees('A volume with this name exists', dialog)
  await user.confirm('Replace data')
  await until(() => node?.disk.contents.get('app_files') === 'two' && isSettled())
  t.ok(
    node?.disk.contents.values().some(content => content === 'new'),
    'it is set aside',
  )
  t.same(faults, [])
})
