// Goal: routes, certificates, roles and tokens can be managed without the command line.
// Method: use the dialogs in Chromium against an in-process cluster, and read its store.
import { text } from 'node:stream/consumers'
import t from 'tap'
import { createRootCa } from '../../manager/nodes/ca/root.ts'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import { LETS_ENCRYPT } from '../../services/routes/acme-directory.ts'
import { browserFor, watchedPage } from './browser.ts'
import { Harbour } from './harbour.ts'
import { servedHost } from './served.ts'
import { storeFailingCertificate } from './route-responses.ts'

const harbour = await Harbour.bare()
const { world } = harbour
const { store } = world
await world.parts.loops.find(({ name }) => name === 'certificates')?.stop()
// The cluster's settings can be changed only if it has a CA.
const rootCa = await createRootCa({ clusterId: 'c', nowMs: Date.now(), random: world.random })
await store.update(tx => tx.update('cluster', { ...tx.cluster(), rootCa }))
await harbour.deploy('name: shop\nservices: { web: { image: web:1 } }')
const host = await servedHost(t, harbour)
const { page, faults } = await watchedPage(await browserFor(t), [host])
const dialog = page.getByRole('dialog')

const open = (name: string): Promise<void> => page.getByRole('button', { name }).first().click()
const openIn = (table: string, name: string): Promise<void> =>
  page.getByRole('table', { name: table }).getByRole('button', { name }).click()

async function submit(name: string): Promise<void> {
  await dialog.getByRole('button', { name, exact: true }).click()
  const closed = page.locator('body:not(:has(dialog [role=alert]))')
  const rejected = page.locator('body:has(dialog [role=alert]:not(:empty))')
  await closed.or(rejected).waitFor()
  const [error] = await dialog.getByRole('alert').allTextContents()
  if (error) throw new Error(error)
}

t.test('a route can be added, given a certificate and removed', async t => {
  const routes = () => store.view(tx => tx.byName('service', 'shop_web'))[0]?.spec?.routes
  await page.goto(`http://${host}/#/routes`)
  await open('Add route')
  await dialog.getByLabel('Service').selectOption({ label: 'shop_web' })
  await dialog.getByLabel('Host name').fill(' https://Shop.Example.com/ ')
  await dialog.getByLabel('Container port').fill('8080')
  await submit('Add')
  t.match(routes(), [{ host: /^shop\.example\.com$/, path: '/', port: 8080 }])

  await store.update(tx => {
    storeFailingCertificate(tx, 'rate limited')
    const siteAuthority = make(v1.SiteAuthority, { certificatePem: 'ROOT' })
    tx.update('cluster', { ...tx.cluster(), siteAuthority })
  })
  await page.getByRole('navigation').getByRole('link', { name: 'Overview' }).click()
  await page.getByText(/could not be renewed\s*rate limited/).waitFor()
  await page.getByRole('navigation').getByRole('link', { name: 'Routes' }).click()
  await openIn('Certificates', 'Renew…')
  await submit('Renew')
  t.equal(store.view(tx => tx.get('certificate', 'shop.example.com'))?.nextAttemptMs, 0)
  const [download] = await Promise.all([page.waitForEvent('download'), open('Download root')])
  t.equal(await text(await download.createReadStream()), 'ROOT')
  await openIn('Certificates', 'Remove…')
  await submit('Remove')
  t.same(
    store.view(tx => tx.list('certificate')),
    [],
  )

  await openIn('Routes', 'Remove…')
  await submit('Remove')
  t.same(routes(), [])
})

t.test('automatic certificates can be enabled and disabled', async t => {
  const acme = () => store.view(tx => tx.cluster()).spec?.proxy?.acme
  await open('Enable…')
  await dialog.getByLabel('Email').fill('ops@example.com')
  await dialog.getByRole('checkbox', { name: 'I accept' }).check()
  await submit('Enable')
  t.has(acme(), { email: 'ops@example.com', directoryUrl: LETS_ENCRYPT })
  await open('Disable…')
  await submit('Disable')
  t.equal(acme(), null)
})

t.test('a role can be created, edited and removed', async t => {
  const roles = () => store.view(tx => tx.list('role')).map(({ spec }) => spec)
  await page.getByRole('navigation').getByRole('link', { name: 'Users' }).click()
  await open('Create role')
  await dialog.getByLabel('Name').fill('crew')
  await dialog.getByLabel('Stacks').fill('shop, shop-*')
  await submit('Create')
  await page.getByRole('cell', { name: 'shop, shop-*' }).waitFor()
  await openIn('Roles', 'Edit…')
  await dialog.getByRole('checkbox', { name: 'deploy' }).check()
  await dialog.getByLabel('Domains').fill('Example.com')
  await submit('Save')
  await page.getByRole('cell', { name: 'example.com' }).waitFor()
  t.has(roles(), [{ rights: ['view', 'logs', 'deploy'], stacks: ['shop', 'shop-*'] }])
  await openIn('Roles', 'Remove…')
  await submit('Remove')
  t.same(roles(), [])
})

t.test('a token shows its expiry', async t => {
  await open('Create token')
  await dialog.getByLabel('Name').fill('ci')
  await dialog.getByLabel('Expires after (days)').fill('30')
  await dialog.getByText('skein token create --role deployer --expiry 720h ci').waitFor()
  await submit('Create')
  await open('Close')
  await page.getByRole('cell', { name: 'in 4 weeks' }).waitFor()
  t.same(faults, [])
})
