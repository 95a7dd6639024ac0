// Goal: a user can create a backup target, schedule a backup, restore one and manage networks
// without the command line.
// Method: drive Chromium against the simulated cluster, and check what the managers stored.
import t from 'tap'
import { environmentOf } from '../../services/backup/repository.ts'
import { destinationNames } from '../../services/backup/destinations.ts'
import { browserFor, watchedPage } from './browser.ts'
import { Harbour } from './harbour.ts'
import { servedHost } from './served.ts'

const harbour = await Harbour.start()
const { store } = harbour.world
const host = await servedHost(t, harbour)
const { page, faults } = await watchedPage(await browserFor(t), [host])
const dialog = page.getByRole('dialog')
const field = (label: string) => dialog.getByLabel(label, { exact: true })
const press = (name: string): Promise<void> =>
  page.getByRole('button', { name, exact: true }).first().click()
const submit = (name: string): Promise<void> =>
  dialog.getByRole('button', { name, exact: true }).click()

t.test('a backup can be restored as a new volume', async t => {
  await page.goto(`http://${host}/#/volumes`)
  await press('Restore…')
  await field('Backup').getByText('7 h ago').waitFor({ state: 'attached' })
  await field('Backup').selectOption({ index: 2 })
  await field('New volume name').fill(' ')
  await submit('Restore')
  await dialog.getByText('Enter a name for the new volume').waitFor()
  await field('New volume name').fill('shop_old')
  await page.getByText('skein volume restore --as shop_old --snapshot 70000000 shop_data').waitFor()
  await submit('Restore')
  await page.getByRole('link', { name: 'shop_old' }).waitFor()
  const volume = store.view(tx => tx.byName('volume', 'shop_old')[0])
  t.match(volume?.move?.restore, { volume: 'shop_data', repository: '/backups' })
})

t.test('a target is created with its secret, and a volume is scheduled to it', async t => {
  const secret = (name: string) => store.view(tx => tx.byName('secret', name)[0])
  await page.goto(`http://${host}/#/backups`)
  await press('Create target')
  await field('Name').fill('broken')
  await field('Storage type').selectOption('other')
  await field('Repository URL').fill('nowhere')
  await field('I have saved the password').check()
  await submit('Create')
  await dialog.getByText('is not a valid backup destination').waitFor()
  t.equal(secret('backup-broken'), undefined, 'a rejected target leaves no secret behind')
  await field('Name').fill('nightly')
  const password = await field('Backup password').inputValue()
  await field('Storage type').selectOption('s3')
  await field('Bucket and path').fill('backups/teams')
  await submit('Create')
  await page.getByRole('cell', { name: 'backup-nightly' }).waitFor()
  t.same(environmentOf(secret('backup-nightly')?.spec?.data ?? Buffer.of()), {
    RESTIC_PASSWORD: password,
  })

  await press('Edit schedule…')
  await field('Destination').selectOption('nightly')
  await field('Schedule').selectOption('6h')
  await submit('Save and back up')
  await page.getByText('Every 6h, keep all').waitFor()
  const volume = store.view(tx => tx.byName('volume', 'shop_data')[0])
  t.match(volume?.backup, { repository: 'nightly/shop', everyMs: 21_600_000 })
})

t.test('a second destination is added and removed', async t => {
  const names = () => store.view(tx => destinationNames(tx.resolve('volume', 'shop_data')))
  await page.goto(`http://${host}/#/volumes/shop_data`)
  await press('Add destination…')
  await field('Destination').selectOption('(custom)')
  await field('Directory').fill('/mnt/second')
  await field('I have saved the password').check()
  await submit('Save and back up')
  const heading = page.getByRole('heading', { name: 'Backups to /mnt/second' })
  await heading.waitFor()
  t.strictSame(names(), ['nightly', '/mnt/second'])
  await page.getByRole('button', { name: 'Remove destination…' }).last().click()
  await submit('Remove destination')
  await heading.waitFor({ state: 'detached' })
  t.strictSame(names(), ['nightly'])
})

t.test('a network can be created and removed', async t => {
  await page.goto(`http://${host}/#/networks`)
  await press('Create network')
  await field('Name').fill(' back ')
  await field('Subnet').fill('10.20.0.0/24')
  await field('Internal').check()
  await page
    .getByText('skein network create --subnet 10.20.0.0/24 --internal --attachable back')
    .waitFor()
  await submit('Create')
  const row = page.getByRole('row', { name: /^back 10.20.0.0\/24 internal, attachable/ })
  await row.getByRole('button', { name: 'Remove…' }).click()
  await submit('Remove')
  await row.waitFor({ state: 'detached' })
  t.same(faults, [])
})
