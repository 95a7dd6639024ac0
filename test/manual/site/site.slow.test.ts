// Goal: `npm run docs:site` builds a self-contained site with working links, anchors and search,
// which shows templates and placeholders as they are written.
// Method: run the command, serve its output below a path, and inspect every page in Chromium.
import { once } from 'node:events'
import { readFileSync, readdirSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { extname, join } from 'node:path'
import t from 'tap'
import { runOk } from '../../lab/run.ts'
import { ROOT } from '../../runner/tiers.ts'
import { browserFor, watchedPage } from '../../web/browser.ts'
import { SITE_DIRECTORY } from './build.ts'
import { siteSources } from './pages.ts'

const BASE = '/manual/'
const TIMEOUT_MS = 600_000
const TYPES: Readonly<Record<string, string>> = {
  '.css': 'text/css',
  '.html': 'text/html',
  '.js': 'text/javascript',
  '.svg': 'image/svg+xml',
}

/** The part of the DOM that the test uses. */
interface Element {
  readonly id: string
  readonly textContent: string
  getAttribute(name: string): string | null
  querySelectorAll(selector: string): Iterable<Element>
}
declare const DOMParser: new () => { parseFromString(html: string, type: string): Element }

t.setTimeout(TIMEOUT_MS)

t.test('the static site', { timeout: TIMEOUT_MS }, async t => {
  const command = ['npm', '--prefix', ROOT, 'run', '--silent', 'docs:site', '--', '--base', BASE]
  await runOk(command, { timeoutMs: TIMEOUT_MS })
  const files = new Map(
    readdirSync(SITE_DIRECTORY, { recursive: true, encoding: 'utf8' })
      .filter(file => /\.(html|js|css|json|svg|png|jpe?g|gif|webp|woff2)$/.test(file))
      .map(file => [BASE + file, readFileSync(join(SITE_DIRECTORY, file))]),
  )
  const fileOf = ({ pathname }: URL): string => pathname.replace(/\/$/, '/index.html')
  const server = createServer((request, response) => {
    const file = fileOf(new URL(request.url ?? '', 'http://127.0.0.1'))
    const type = TYPES[extname(file)] ?? 'application/octet-stream'
    response.writeHead(files.has(file) ? 200 : 404, { 'content-type': type }).end(files.get(file))
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.teardown(() => server.close().closeAllConnections())
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`
  const { page, faults } = await watchedPage(await browserFor(t), [host])
  page.setDefaultTimeout(120_000)

  const parse = (html: string) =>
    page.evaluate(html => {
      const document = new DOMParser().parseFromString(html, 'text/html')
      return {
        ids: [...document.querySelectorAll('[id]')].map(({ id }) => id),
        links: [...document.querySelectorAll('a[href]')].map(a => a.getAttribute('href') ?? ''),
        resources: [...document.querySelectorAll('[src], link[href]')].map(
          element => element.getAttribute('src') ?? element.getAttribute('href') ?? '',
        ),
        text: [...document.querySelectorAll('main')].map(main => main.textContent).join(''),
      }
    }, html)
  const pages = new Map<string, Awaited<ReturnType<typeof parse>>>()
  for (const [file, html] of files)
    if (file.endsWith('.html')) pages.set(file, await parse(html.toString()))

  await t.test('links, anchors and resources exist in the site', async t => {
    const broken: string[] = []
    for (const [file, { links, resources }] of pages)
      for (const link of new Set([...links, ...resources])) {
        const url = new URL(link, `http://${host}${file}`)
        const anchor = decodeURIComponent(url.hash.slice(1))
        const isValid =
          url.host === host
            ? files.has(fileOf(url)) && (!anchor || pages.get(fileOf(url))?.ids.includes(anchor))
            : url.protocol === 'data:' || !resources.includes(link)
        if (!isValid) broken.push(`${file}: ${link}`)
      }
    t.strictSame(broken, [])
  })

  await t.test('files outside docs/ are included', async t => {
    const text = (path: string) => pages.get(`${BASE}repository/${path}.html`)?.text ?? ''
    t.match(text('README'), 'Skein')
    t.match(text('SECURITY'), /threat model/i)
    t.match(text('LICENSE'), 'Apache License')
    t.match(text('deploy/examples/monitoring/alertmanager.yml'), 'receivers:')
  })

  await t.test('templates and placeholders are shown as text', async t => {
    const expected = [...siteSources(ROOT)].flatMap(([path, source]) =>
      (typeof source === 'string'
        ? (source.match(/\{\{[\w. ]+\}\}|<[a-z][\w.:-]*>/g) ?? [])
        : []
      ).map(literal => ({ file: BASE + path.replace(/\.md$/, '.html'), literal })),
    )
    t.ok(expected.some(({ literal }) => literal === '{{.Task.Slot}}'))
    t.ok(expected.some(({ literal }) => literal === '<service>'))
    t.strictSame(
      expected.filter(({ file, literal }) => !pages.get(file)?.text.includes(literal)),
      [],
    )
    t.notMatch(pages.get(`${BASE}start/tutorial.html`)?.text, '<!--', 'comments are hidden')
  })

  await t.test('the sidebar and the search lead to pages', { timeout: TIMEOUT_MS }, async t => {
    await page.goto(`http://${host}${BASE}`, { waitUntil: 'networkidle' })
    await page.locator('.VPSidebar').getByRole('link', { name: 'Concepts' }).click()
    await page.getByRole('heading', { name: 'Quorum' }).waitFor()
    await page.getByRole('button', { name: 'Search' }).click()
    await page.getByRole('searchbox').fill('move a volume')
    await page.locator('.VPLocalSearchBox a[href$="workloads/volumes.html#move-a-volume"]').click()
    await page.getByRole('heading', { name: 'Move a volume' }).first().waitFor()
    t.match(await page.locator('main').textContent(), '{{.Task.Slot}}')
    t.strictSame(faults, [], 'no errors, and no requests to other hosts')
  })
})
