// Goal: an unsaved edit survives an expired session for the same user only, and a stored file's
// environment values are hidden until they are revealed.
// Method: drive Chromium against an in-process cluster, behind a login that the test can expire.
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { json } from 'node:stream/consumers'
import t from 'tap'
import { ALL_PERMISSIONS } from '../../services/permissions/permissions.ts'
import { accessibilityViolations, browserFor, watchedPage } from './browser.ts'
import { ConsoleUser } from './console-user.ts'
import { Harbour } from './harbour.ts'
import { portOf } from './served.ts'
import { addContainers } from './simulated-containers.ts'

const harbour = await Harbour.bare()
await addContainers(harbour)
await harbour.deploy('name: note\nservices: { pad: { image: pad, environment: { KEY: hunter2 } } }')
let name = 'anna'
async function handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const { url = '', method } = request
  if (url === '/api/session' && method === 'POST')
    ({ name } = (await json(request)) as { name: string })
  const grants = [{ rights: ALL_PERMISSIONS, stacks: ['*'] }]
  if (name === '' && url.startsWith('/api/')) response.writeHead(401).end('{}')
  else if (url === '/api/session') response.end(JSON.stringify({ name, roles: [], grants }))
  else harbour.site.request(request, response, { nodeId: 'h1', role: 'local', address: 'local' })
}
const server = createServer((request, response) => void handle(request, response))
await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
t.teardown(async () => {
  server.close()
  server.closeAllConnections()
  await harbour.stop()
})
const host = `127.0.0.1:${portOf(server)}`
const { page, faults } = await watchedPage(await browserFor(t), [host], { bypassCSP: true })
const violations: string[] = []
const user = new ConsoleUser(page)
const image = page.getByLabel('Image', { exact: true })

/** Expires the session and logs in again. Returns the HTML of the login page. */
async function expire(next: string): Promise<string> {
  name = ''
  server.closeAllConnections()
  await user.sees('Your session has ended')
  const html = await page.content()
  violations.push(...(await accessibilityViolations(page)))
  await user.fill({ Name: next, Password: 'correct horse' })
  await user.press('Log in')
  return html
}

t.test('a stored file is masked until revealed, and its edit survives a login', async t => {
  await page.goto(`http://${host}/#/stacks/note/edit`)
  await user.sees('Values are masked')
  t.notMatch(await page.content(), 'hunter2')
  await user.press('Reveal and edit')
  await user.sees('hunter2')
  await page.getByRole('textbox', { name: 'Compose file' }).focus()
  await page.keyboard.insertText('# my edit\n')
  await page.getByText('# my edit').waitFor()
  t.notMatch(await expire('anna'), /my edit|hunter2/)
  await user.press('Reveal and edit')
  await user.sees('# my edit')
  await page.getByRole('link', { name: 'Services', exact: true }).click()
  await user.press('Discard changes')
  await user.heading('Services')
})

t.test('every form is restored after a login', async t => {
  for (const path of ['new/services', 'new/containers', 'containers/grafana/edit']) {
    await page.goto(`http://${host}/#/${path}`)
    await image.fill('kept:2')
    await user.sees('kept:2')
    await expire('anna')
    t.equal(await image.inputValue(), 'kept:2', path)
    await page.getByText('Live', { exact: true }).waitFor()
    await page.getByRole('link', { name: 'Services', exact: true }).first().click()
    await user.press('Discard changes')
    await user.heading('Services')
  }
})

t.test('a form is restored for the same user, and discarded for another', async t => {
  await page.goto(`http://${host}/#/services/note_pad/edit`)
  await image.fill('pad:2')
  await user.sees('All tasks are replaced')
  await expire('anna')
  t.equal(await image.inputValue(), 'pad:2')
  await page.getByText('Live', { exact: true }).waitFor()
  await expire('bob')
  t.notMatch(await image.inputValue(), 'pad:2')
  t.same([...faults, ...violations], [])
})
