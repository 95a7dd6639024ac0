// Goal: the console's filters, links, dialogs and keyboard shortcuts work, and a page survives the
// loss of its manager.
// Method: drive Chromium against an in-process cluster.
import t, { type Test } from 'tap'
import { until } from '../support/cluster.ts'
import { browserFor, type WatchedPage, watchedPage } from './browser.ts'
import { Harbour } from './harbour.ts'
import { portOf, serveHarbour, servedHost } from './served.ts'

const harbour = await Harbour.start()
const host = await servedHost(t, harbour)
const browser = await browserFor(t)

/** Opens a page that is closed when the test ends, so that it stops polling. */
async function newPage(t: Test, allowed = [host]): Promise<WatchedPage> {
  const watched = await watchedPage(browser, allowed)
  t.teardown(() => watched.page.context().close())
  return watched
}

t.test('routes show their target, certificate problems and traffic', async t => {
  const { page, faults } = await newPage(t)
  await page.goto(`http://${host}/#/routes`)
  const routes = page.getByRole('table', { name: 'Routes' })
  const link = routes.getByRole('link', { name: 'shop.example.com/api' })
  t.equal(await link.getAttribute('href'), 'https://shop.example.com/api')
  t.equal(
    await routes.getByRole('link', { name: /preview/ }).count(),
    0,
    'a wildcard is not a link',
  )
  await routes
    .getByText(/renewal failing, next attempt in/)
    .first()
    .waitFor()
  await routes.getByText('no record').first().waitFor()
  await page.getByText('failed: <img src=x').first().waitFor()
  t.equal(await page.locator('img').count(), 0)
  const traffic = page.getByRole('table', { name: 'Traffic' })
  await traffic.getByRole('cell', { name: '14 ms' }).first().waitFor()
  await traffic.getByRole('link', { name: 'Requests' }).first().click()
  await page.getByText('Successful requests are not being recorded').waitFor()
  await page.getByText('/<img/src=x>').first().waitFor()
  t.equal(await page.locator('img').count(), 0)
  await page.goBack()
  await routes.getByRole('link', { name: 'site_front:8080' }).first().click()
  await page.getByRole('heading', { name: 'site_front', exact: true }).waitFor()
  await page.getByRole('navigation', { name: 'Tabs' }).getByRole('link', { name: 'Routes' }).click()
  await page.getByRole('heading', { name: 'Routes', exact: true }).waitFor()
  t.same(faults, [])
})

t.test('the editor shows errors and a plan, and deploys the stack', async t => {
  const { page, faults } = await newPage(t)
  await page.goto(`http://${host}/#/new/stacks`)
  const write = async (text: string): Promise<void> => {
    await page.getByRole('textbox', { name: 'Compose file' }).focus()
    for (const key of ['Control+a', 'Delete']) await page.keyboard.press(key)
    await page.keyboard.insertText(text)
  }
  await write('name: note\nservices:\n  pad:\n    image: pad:1\n    prots: [1]\n')
  await page.getByRole('button', { name: 'Plan' }).click()
  await page.getByRole('button', { name: 'Line 5' }).click()
  await write('name: note\nservices:\n  pad:\n    image: pad:1\n')
  await page.getByRole('button', { name: 'Plan' }).click()
  await page.getByText('note_pad').waitFor()
  await page.getByRole('button', { name: 'Deploy', exact: true }).click()
  await page.getByRole('heading', { name: 'note', exact: true }).waitFor()
  await page.getByText('running').first().waitFor()
  t.same(faults, [])
})

t.test('draining a node first shows what would move', async t => {
  const { page, faults } = await newPage(t)
  await page.goto(`http://${host}/#/nodes/h4`)
  await page.getByRole('button', { name: 'Drain…' }).click()
  await page
    .getByText(/moves to h\d: it stops once its replacement is running/)
    .first()
    .waitFor()
  await page.getByText('skein node drain h4').waitFor()
  await page.getByRole('button', { name: 'Drain', exact: true }).click()
  await page.getByText('Drained', { exact: true }).waitFor()
  t.same(faults, [])
})

t.test('an update can be paused and resumed on the service page', async t => {
  const { page, faults } = await newPage(t)
  const deploy = (version: number): Promise<unknown> =>
    harbour.deploy(`name: slow
services:
  pad:
    image: pad:${version}
    deploy: { replicas: 3, update_config: { delay: 1h } }
`)
  await deploy(1)
  await page.goto(`http://${host}/#/services/slow_pad`)
  await page.getByText('Running', { exact: true }).waitFor()
  await deploy(2)
  await page.getByRole('button', { name: 'Pause…' }).click()
  await page.getByText('skein service pause slow_pad').waitFor()
  await page.getByRole('button', { name: 'Pause', exact: true }).click()
  await page.getByText('Update paused by h1').waitFor()
  await page.getByRole('button', { name: 'Resume…' }).click()
  await page.getByRole('button', { name: 'Resume', exact: true }).click()
  await page.getByText(/^Updating, \d of 3 done$/).waitFor()
  t.same(faults, [])
})

t.test('a service can be found, scaled and restarted with the keyboard', async t => {
  const { page, faults } = await newPage(t)
  await page.goto(`http://${host}/`)
  await page.getByText('shop_api').first().waitFor()
  await page.keyboard.press('Control+k')
  await page.getByRole('dialog', { name: 'Search' }).waitFor()
  await page.keyboard.type('shapi')
  await page.getByRole('option', { name: 'shop_api service' }).waitFor()
  await page.keyboard.press('Enter')
  await page.getByRole('heading', { name: 'shop_api', exact: true }).waitFor()
  t.equal(await page.evaluate('document.activeElement.textContent'), 'shop_api')
  for (let presses = 0; presses < 4; presses++) await page.keyboard.press('Tab')
  t.equal(await page.evaluate('document.activeElement.textContent'), 'Scale…')
  await page.keyboard.press('Enter')
  await page.getByLabel('Number of tasks').fill('4')
  await page.getByText('skein service scale shop_api=4').waitFor()
  await page.keyboard.press('Enter')
  await page.getByText('shop_api: 4 tasks').waitFor()
  await page.getByText('shop_api.4').first().waitFor()
  await page.getByRole('button', { name: 'Restart…' }).press('Enter')
  const [restart] = await Promise.all([
    page.waitForRequest(/restartService$/),
    page.getByRole('dialog').getByRole('button', { name: 'Restart', exact: true }).press('Enter'),
  ])
  t.equal((await restart.response())?.status(), 200)
  await page.getByText('shop_api: restarting').waitFor()
  t.same(faults, [])
})

t.test('keyboard shortcuts work, and Ctrl+K also works in text fields', async t => {
  const { page, faults } = await newPage(t)
  const opened = (name: string) => page.getByRole('dialog', { name, exact: true })
  // These pages have an element that takes the focus or handles keys.
  for (const [path, text] of [
    ['/', 'infra_train'],
    ['/services/shop_api/edit?env=MODE', 'Add variable MODE'],
    ['/stacks/shop/edit', 'replicas'],
    ['/logs/shop_web', 'GET /cart'],
    ['/shell/service/shop_api', 'Connected'],
  ] as const) {
    await page.goto(`http://${host}/#${path}`)
    if (path.startsWith('/stacks'))
      await page.getByRole('button', { name: 'Reveal and edit' }).click()
    await page.getByRole('main').getByText(text).first().waitFor()
    if (path.startsWith('/shell')) await page.locator('.xterm-rows').getByText('root@web').waitFor()
    await page.keyboard.press('Control+k')
    await opened('Search').waitFor()
    await page.keyboard.press('Escape')
    await opened('Search').waitFor({ state: 'detached' })
    await page.evaluate('document.activeElement.blur()')
    await page.keyboard.press('?')
    await opened('Keyboard shortcuts').waitFor()
    await page.keyboard.press('Escape')
    await opened('Keyboard shortcuts').waitFor({ state: 'detached' })
  }
  for (const [letter, title] of [
    ['n', 'Nodes'],
    ['r', 'Managers'],
    ['e', 'Events'],
  ]) {
    await page.keyboard.press('g')
    await page.keyboard.press(letter ?? '')
    await page.getByRole('heading', { name: title ?? '', exact: true }).waitFor()
  }
  t.same(faults, [])
})

t.test("a service's 24-hour timeline links to the events at a given time", async t => {
  const { page, faults } = await newPage(t)
  await page.goto(`http://${host}/`)
  const day = page.getByRole('link', { name: /^Last 24 hours of shop_worker: \d+ failures/ })
  await day.press('Enter')
  await page.waitForURL(/#\/events\/\d{4}-.*Z\/shop_worker$/)
  await page.getByText('failed on').first().waitFor()
  t.equal(
    await page.getByRole('link', { name: 'h6', exact: true }).count(),
    0,
    'shows only the events of this service',
  )
  await page
    .getByText(/^\d+ more events?$/)
    .first()
    .click()
  await page
    .getByRole('link', { name: /^\d\d:\d\d:\d\d$/ })
    .last()
    .click()
  const address = page.url()
  const { page: other } = await newPage(t)
  await other.goto(address)
  await other.locator('.events > [aria-current]').waitFor()
  t.same(faults, [])
})

t.test('lists load the resource usage of all services or nodes with a single request', async t => {
  const { page, faults } = await newPage(t)
  const asked: string[] = []
  page.on('request', request => {
    if (request.url().endsWith('/getUsage')) asked.push(request.url())
  })
  for (const [path, text] of [
    ['/services', /^\d+\.\d\d$/],
    ['/nodes', /\d+%/],
  ] as const) {
    asked.length = 0
    // A cell can match before the request is sent, because reservations are percentages too.
    const response = page.waitForResponse(each => each.url().endsWith('/getUsage'))
    await page.goto(`http://${host}/#${path}`)
    await response
    await page.getByRole('cell', { name: text }).first().waitFor()
    t.equal(asked.length, 1, path)
    await page.getByRole('button', { name: 'Memory', exact: true }).click()
    await page.locator('th[aria-sort]').getByText('Memory').waitFor()
  }
  t.same(faults, [])
})

t.test('logs distinguish tasks by color and expand the fields of a line', async t => {
  const { page, faults } = await newPage(t)
  await page.goto(`http://${host}/#/logs/shop_web+shop_api`)
  const lines = page.locator('.log summary')
  await lines.nth(2).waitFor()
  await lines.nth(1).focus()
  for (const key of ['ArrowDown', 'ArrowUp', 'Enter']) await page.keyboard.press(key)
  const field = page.locator('.log details').nth(1).getByText('request.path')
  await field.waitFor()
  t.equal(await page.locator('.log img').count(), 0)
  const tasks = new Set(await page.locator('.log b').allTextContents()).size
  const colours = await page.evaluate<readonly string[]>(
    "[...document.querySelectorAll('.log b')].map(name => getComputedStyle(name).color)",
  )
  t.ok(tasks > 2)
  t.equal(new Set(colours).size, Math.min(tasks, 7))
  t.same(faults, [])
})

t.test('a stack’s log opens at the newest line, and stays where the user scrolls', async t => {
  const { page, faults } = await newPage(t)
  const gap =
    "(log => log.scrollHeight - log.scrollTop - log.clientHeight)(document.querySelector('.log'))"
  const moreLines = async (): Promise<void> => {
    const rows = page.locator('.log > * > *')
    await rows.nth((await rows.count()) + 4).waitFor({ state: 'attached' })
  }
  await page.goto(`http://${host}/#/stacks/shop`)
  await page.getByRole('main').getByRole('link', { name: 'Logs', exact: true }).click()
  await page.getByText('shop_old.1').last().waitFor({ state: 'attached' })
  await page.getByText('skein logs -f --stack shop').waitFor()
  await moreLines()
  await until(
    async () => (await page.evaluate<number>(gap)) < 40,
    10_000,
    () => 'the view is not at the end',
  )
  await page.locator('.log').hover()
  await page.mouse.wheel(0, -1_000)
  await moreLines()
  await moreLines()
  t.ok((await page.evaluate<number>(gap)) > 500)
  t.same(faults, [])
})

t.test('the map dims tasks in other states', async t => {
  const { page, faults } = await newPage(t)
  await page.goto(`http://${host}/#/map`)
  await page.getByText('shop_api.1').first().waitFor()
  t.equal(await page.locator('.tiles .dim').count(), 0)
  await page.getByRole('combobox', { name: 'State' }).selectOption('waiting')
  await page
    .getByRole('status')
    .getByText(/^\d+ match(es)?$/)
    .waitFor()
  const all = await page.locator('.tiles a').count()
  const waiting = await page.locator('.tiles a:not(.dim)').count()
  t.ok(waiting > 0 && waiting < all, `${waiting} of ${all}`)
  t.same(faults, [])
})

t.test('the page fails over to another manager and preserves unsaved input', async t => {
  // All managers serve the console on the same port.
  const dying = await serveHarbour(harbour)
  const next = await serveHarbour(harbour, portOf(dying), '127.0.0.2')
  t.teardown(() => {
    next.close()
    next.closeAllConnections()
  })
  const allowed = [1, 2, 3].map(host => `127.0.0.${host}:${portOf(dying)}`)
  const { page, faults } = await newPage(t, allowed)
  await page.goto(`http://${allowed[0]}/#/new/stacks`)
  await page.getByRole('textbox', { name: 'Compose file' }).focus()
  await page.keyboard.insertText('# half a thought\n')
  await page.getByText('Live').waitFor()
  dying.close()
  dying.closeAllConnections()
  await page.waitForURL(url => url.host === allowed[1])
  await page.getByText('# half a thought').waitFor()
  t.match(page.url(), /#\/new\/stacks$/)
  t.same(faults, [])
})
