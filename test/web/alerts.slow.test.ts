// Goal: channels and silences can be managed without the command line, and a URL is never shown.
// Method: use the dialogs in Chromium against an in-process cluster, and read its store.
import t from 'tap'
import { browserFor, watchedPage } from './browser.ts'
import { Harbour } from './harbour.ts'
import { servedHost } from './served.ts'

const harbour = await Harbour.start()
const { store } = harbour.world
const host = await servedHost(t, harbour)
const { page, faults } = await watchedPage(await browserFor(t), [host])
const dialog = page.getByRole('dialog')
const table = (name: string) => page.getByRole('table', { name })
const submit = (name: string): Promise<void> =>
  dialog.getByRole('button', { name, exact: true }).click()
await page.goto(`http://${host}/#/alerts`)

t.test('a channel can be added, tested and removed', async t => {
  const specs = () => store.view(tx => tx.list('channel')).map(({ spec }) => spec)
  await page.getByRole('button', { name: 'Add channel' }).click()
  await dialog.getByLabel('Name').fill('ops')
  await dialog.getByLabel('URL').fill(' http://ntfy.example.com/hush ')
  await dialog.getByLabel('Stacks').fill('shop*, infra')
  await submit('Add')
  await dialog.getByRole('alert').getByText('is not encrypted').waitFor()
  await dialog.getByLabel('Allow a connection without TLS').check()
  await submit('Add')
  await table('Channels').getByText('all problems of shop*, infra').waitFor()
  t.has(specs(), [{ type: 'ntfy', url: 'http://ntfy.example.com/hush', allowHttp: true }])
  t.notMatch(await page.content(), 'hush')
  await dialog.waitFor({ state: 'detached' })

  await table('Channels').getByRole('button', { name: 'Test…' }).click()
  await submit('Send')
  await page.getByText('ops: HTTP 200').waitFor()
  await table('Channels').getByRole('button', { name: 'Remove…' }).click()
  await submit('Remove')
  await page.getByText('Problems are not sent anywhere').waitFor()
  t.same(specs(), [])
})

t.test('the signing secret of a new webhook is shown once', async t => {
  await page.getByRole('button', { name: 'Add channel' }).click()
  await dialog.getByLabel('Name').fill('hook')
  await dialog.getByLabel('Type').selectOption('webhook')
  await dialog.getByLabel('URL').fill('https://example.com/hook')
  await submit('Add')
  const shown = await page.getByRole('dialog', { name: 'Signing secret' }).textContent()
  const secret = store.view(tx => tx.list('channel'))[0]?.spec?.signingSecret || 'no secret'
  t.match(shown, secret)
  await submit('Close')
  await dialog.waitFor({ state: 'detached' })
  t.notMatch(await page.content(), secret)
})

t.test('an alert can be silenced, and the silence ended', async t => {
  const row = table('Current alerts').getByRole('row', { name: /shop_worker/ })
  await row.getByRole('button', { name: 'Silence…' }).click()
  await dialog.getByText('skein alert silence --for 2h shop_worker').waitFor()
  await submit('Silence')
  await row.getByRole('cell', { name: 'silenced' }).waitFor()
  await table('Silences').getByRole('button', { name: 'End…' }).click()
  await submit('End')
  await row.getByRole('cell', { name: /pending|queued|sent/ }).waitFor()
  t.same(faults, [])
})
