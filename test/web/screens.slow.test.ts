// Goal: every page works in light and dark themes, on phones and desktops, and with screen
// readers. No page contacts another host.
// Method: open each page in Chromium against an in-process cluster, and check for WCAG violations
// with axe-core.
import { createServer } from 'node:http'
import t from 'tap'
import type { Caller } from '../../proto/service.ts'
import { accessibilityViolations, browserFor, watchedPage } from './browser.ts'
import { Harbour } from './harbour.ts'
import { MARKUP } from './harbour-stacks.ts'
import { portOf, servedHost } from './served.ts'
import { pagesOf } from './pages.ts'
import { addContainers } from './simulated-containers.ts'

const harbour = await Harbour.start()
await addContainers(harbour)
const host = await servedHost(t, harbour)
const browser = await browserFor(t)

const NOBODY: Caller = { nodeId: '', role: 'none', address: '' }
const PAGES = pagesOf(harbour)

for (const [colorScheme, width, rules] of [
  ['light', 1440, []],
  // The dark theme has the same elements, so only the color contrast is checked.
  ['dark', 360, ['color-contrast']],
] as const)
  t.test(`pages in ${colorScheme} at ${width} px`, async t => {
    const options = { colorScheme, viewport: { width, height: 800 }, bypassCSP: true }
    const { page, faults } = await watchedPage(browser, [host], options)
    for (const [path, text] of PAGES) {
      await page.goto(`http://${host}/#${path}`)
      await page.getByRole('main').getByText(text).first().waitFor()
      await page.locator('main:not(:has(.loading))').waitFor()
      t.same(await accessibilityViolations(page, rules), [], `${path}: no WCAG violations`)
      t.ok(
        await page.evaluate('document.documentElement.scrollWidth <= innerWidth'),
        `${path}: nothing is cut off`,
      )
    }
    t.same(faults, [])
    await page.close()
  })

t.test('empty pages explain their purpose and how to create the first object', async t => {
  const own = await servedHost(t, await Harbour.bare())
  const { page, faults } = await watchedPage(browser, [own], { bypassCSP: true })
  for (const [path, text, command] of [
    ['/', 'No services are deployed yet', 'skein deploy compose.yml'],
    ['/map', 'which tasks run on each node', 'skein deploy compose.yml'],
    ['/services', 'A service keeps its tasks running', 'skein deploy compose.yml'],
    ['/stacks', 'A stack is the set of services', 'skein deploy compose.yml'],
    ['/routes', 'A route sends', 'skein service update --route-add shop.example.com SERVICE'],
    ['/logs', 'shows service logs', 'skein deploy compose.yml'],
    ['/networks', 'can reach each other by name', 'skein network create NAME'],
    ['/volumes', 'A volume preserves data', 'skein volume create NAME'],
    ['/secrets', 'A secret holds a password or key', 'skein secret create NAME FILE'],
    ['/people', 'Tokens authenticate programs', 'skein token create --role deployer NAME'],
  ] as const) {
    await page.goto(`http://${own}/#${path}`)
    await page.getByText(text).waitFor()
    t.equal(await page.getByText(command, { exact: true }).count(), 1, path)
    t.same(await accessibilityViolations(page), [], `${path}: no WCAG violations`)
  }
  t.same(faults, [])
})

t.test('the login offers the identity provider, if there is one', async t => {
  const answers: Readonly<Record<string, readonly [status: number, body: object]>> = {
    '/api/session': [401, { message: 'log in first' }],
    '/api/oidc': [200, { login: '/api/oidc/login' }],
  }
  const server = createServer((request, response) => {
    const [status, body] = answers[request.url ?? ''] ?? []
    if (status === undefined) return harbour.site.request(request, response, NOBODY)
    response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body))
  })
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
  t.teardown(() => {
    server.close()
    server.closeAllConnections()
  })
  const own = `127.0.0.1:${portOf(server)}`
  const { page, faults } = await watchedPage(browser, [own], { bypassCSP: true })
  await page.goto(`http://${own}/`)
  const link = page.getByRole('link', { name: 'Log in with single sign-on' })
  t.equal(await link.getAttribute('href'), '/api/oidc/login')
  t.same(await accessibilityViolations(page), [])
  t.same(faults, [])
})

t.test(
  'user-supplied markup is rendered as text under the manager’s Content Security Policy',
  async t => {
    const { page, faults } = await watchedPage(browser, [host])
    await page.goto(`http://${host}/`)
    const [markup = ''] = MARKUP.split('\u001b')
    await page.getByText(markup).first().waitFor()
    t.equal(await page.locator('img').count(), 0)
    t.same(faults, [])
  },
)
