// npm run screenshots [-- --all DIR] [--only REGEX]
// Regenerates the screenshots in docs/images. With --all, writes every page and dialog to DIR for
// review, in files named GROUP-VARIANT-NAME.png. The groups are the clusters (typical, empty and
// large), login and dialog. --only selects files by name, e.g. 'large-dark-map'.
import { mkdirSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import type { Browser, BrowserContextOptions, Page } from 'playwright-core'
import type { ConsoleSite } from '../../daemon/api/https/site.ts'
import { ensurePackages } from '../lab/install.ts'
import { openBrowser } from './browser.ts'
import { ConsoleUser } from './console-user.ts'
import { OTHER_DIALOGS, addDialogObjects, openersOn, pagesWithDialogs } from './dialogs.ts'
import { Harbour } from './harbour.ts'
import { portOf, serveHarbour } from './served.ts'
import { LargeCluster } from './large.ts'
import { pagesOf } from './pages.ts'
import { addContainers } from './simulated-containers.ts'
import { startShowcase } from './showcase.ts'

const VARIANTS = {
  light: { colorScheme: 'light', viewport: { width: 1280, height: 860 } },
  dark: { colorScheme: 'dark', viewport: { width: 1280, height: 860 } },
  phone: { colorScheme: 'light', viewport: { width: 390, height: 844 } },
} as const satisfies Record<string, BrowserContextOptions>
type Variant = keyof typeof VARIANTS
const VARIANT_NAMES = Object.keys(VARIANTS) as readonly Variant[]
/** Longer pages are cut off, because an image of 500 rows cannot be read. */
const MAX_HEIGHT = 2_400
const LOAD_MS = 10_000
/** Time for charts and long lists to be drawn after their data has arrived. */
const DRAW_MS = 700

interface Cluster {
  readonly site: ConsoleSite
  stop(): unknown
}

interface Screenshot {
  readonly name: string
  readonly path: string
  readonly variant: Variant
}

const MANUAL: readonly Screenshot[] = [
  { name: 'console-overview', path: '/', variant: 'light' },
  { name: 'console-map', path: '/map', variant: 'dark' },
  { name: 'console-service', path: '/services/shop_cache', variant: 'light' },
]

const { values: options } = parseArgs({
  options: { all: { type: 'string' }, only: { type: 'string' } },
})
const only = new RegExp(options.only ?? '')
const directory = resolve(options.all ?? join(import.meta.dirname, '../../docs/images'))
const log = (line: string): void => void process.stdout.write(`${line}\n`)

mkdirSync(directory, { recursive: true })
await ensurePackages(['fonts-inter'], log)
const browser = await openBrowser(log)
try {
  if (options.all === undefined) await capture(browser, await startShowcase(), MANUAL)
  else await captureAll(browser)
} finally {
  await browser.close()
}

async function captureAll(browser: Browser): Promise<void> {
  const typical = await Harbour.start()
  await addContainers(typical)
  const pages = pagesOf(typical).map(([path, , name]) => ({ path, name }))
  // The other clusters lack the typical cluster's objects, so they show only lists and forms.
  const general = pages.filter(({ path }) => /^(\/new)?\/\w*$/.test(path))
  const objects = ['/services/stack0_part0', '/stacks/stack0', '/nodes/h1'].map(path => ({ path }))
  const large = [...general, ...objects]
  await capture(browser, typical, variantsOf('typical', pages))
  await capture(browser, await Harbour.bare(), variantsOf('empty', general))
  await capture(browser, await LargeCluster.start(undefined, 500), variantsOf('large', large))
  await serving(await Harbour.bare(), origin => captureLogin(browser, origin))
  const furnished = await Harbour.start()
  await addContainers(furnished)
  await addDialogObjects(furnished)
  await serving(furnished, origin => captureDialogs(browser, origin, pagesWithDialogs(furnished)))
}

function variantsOf(
  cluster: string,
  pages: readonly { readonly path: string; readonly name?: string | undefined }[],
): readonly Screenshot[] {
  return VARIANT_NAMES.flatMap(variant =>
    pages.map(({ path, name }) => {
      const page = name ?? (path.slice(1).replaceAll(/\W+/g, '-') || 'overview')
      return { name: `${cluster}-${variant}-${page}`, path, variant }
    }),
  )
}

/** Serves a cluster's console while `use` runs, and then stops the cluster. */
async function serving(cluster: Cluster, use: (origin: string) => Promise<void>): Promise<void> {
  const server = await serveHarbour(cluster)
  try {
    await use(`http://127.0.0.1:${portOf(server)}`)
  } finally {
    server.close()
    server.closeAllConnections()
    await cluster.stop()
  }
}

/** Takes the selected screenshots of a cluster's pages, and then stops it. */
function capture(
  browser: Browser,
  cluster: Cluster,
  screenshots: readonly Screenshot[],
): Promise<void> {
  return serving(cluster, async origin => {
    for (const { name, path, variant } of screenshots.filter(({ name }) => only.test(name))) {
      const page = await newPage(browser, variant)
      await load(page, `${origin}/#${path}`)
      if (options.all !== undefined) {
        const height = await page.evaluate<number>('document.documentElement.scrollHeight')
        const { width } = VARIANTS[variant].viewport
        await page.setViewportSize({ width, height: Math.min(height, MAX_HEIGHT) })
      }
      await save(page, name)
      await page.close()
    }
  })
}

/** Captures the login page with and without single sign-on, and after a failed login. */
async function captureLogin(browser: Browser, origin: string): Promise<void> {
  for (const [name, login] of Object.entries({
    password: '',
    'single-sign-on': '/api/oidc/login',
  })) {
    const page = await newPage(browser, 'light')
    const denied = { status: 401, json: { message: 'wrong name or password' } }
    await page.route('**/api/session', route => route.fulfill(denied))
    await page.route('**/api/oidc', route => route.fulfill({ json: { login } }))
    await load(page, origin)
    await saveVariants(page, 'login', name)
    const user = new ConsoleUser(page)
    await user.fill({ Name: 'anna', Password: 'wrong' })
    await user.press('Log in')
    await page.locator('[role=alert]:not(:empty)').waitFor()
    await saveVariants(page, 'login', `${name}-failed`)
    await page.close()
  }
}

/** Captures each kind of dialog once per section of the console. */
async function captureDialogs(
  browser: Browser,
  origin: string,
  paths: readonly string[],
): Promise<void> {
  const seen = new Set<string>()
  for (const path of paths) {
    const page = await newPage(browser, 'light')
    const { dialog } = new ConsoleUser(page)
    await load(page, `${origin}/#${path}`)
    for (const opener of await openersOn(page)) {
      const name = `${path.split('/')[1] || 'overview'}-${opener.name}`
      if (seen.has(name) || selectedVariants('dialog', name).length === 0) continue
      seen.add(name)
      await opener.click()
      await dialog.waitFor()
      await saveVariants(page, 'dialog', name)
      await page.keyboard.press('Escape')
      await dialog.waitFor({ state: 'detached' })
    }
    await page.close()
  }
  for (const [name, path, steps] of OTHER_DIALOGS) {
    if (selectedVariants('dialog', name).length === 0) continue
    const page = await newPage(browser, 'light')
    const user = new ConsoleUser(page)
    await load(page, `${origin}/#${path}`)
    await steps(user)
    await user.dialog.waitFor()
    await saveVariants(page, 'dialog', name)
    await page.close()
  }
}

function selectedVariants(group: string, name: string): readonly Variant[] {
  return VARIANT_NAMES.filter(variant => only.test(`${group}-${variant}-${name}`))
}

/** Saves the selected variants of what a light page shows, without reloading it. */
async function saveVariants(page: Page, group: string, name: string): Promise<void> {
  const show = async (variant: Variant): Promise<void> => {
    await page.emulateMedia({ colorScheme: VARIANTS[variant].colorScheme })
    await page.setViewportSize(VARIANTS[variant].viewport)
  }
  await page.mouse.move(0, 0)
  await page.waitForTimeout(DRAW_MS)
  for (const variant of selectedVariants(group, name)) {
    await show(variant)
    // Enlarge the window for a dialog that would scroll, so that the image shows all of it.
    const hidden = await page.evaluate<number>(
      "(each => each ? each.scrollHeight - each.clientHeight : 0)(document.querySelector('dialog'))",
    )
    const { width, height } = VARIANTS[variant].viewport
    await page.setViewportSize({ width, height: height + hidden })
    await save(page, `${group}-${variant}-${name}`)
  }
  await show('light')
}

async function newPage(browser: Browser, variant: Variant): Promise<Page> {
  const page = await browser.newPage({ ...VARIANTS[variant], bypassCSP: true })
  page.on('pageerror', error => log(`${page.url()}: ${error.message}`))
  return page
}

async function load(page: Page, url: string): Promise<void> {
  await page.goto(url)
  // The console uses the system's font. Use a fixed one, so that images are alike on every machine.
  await page.addStyleTag({ content: 'html:root { --font: Inter }' })
  await page
    .locator('body:has(h1):not(:has(.loading))')
    .waitFor({ timeout: LOAD_MS })
    .catch(() => log(`${url}: still loading`))
  await page.waitForTimeout(DRAW_MS)
}

async function save(page: Page, name: string): Promise<void> {
  const file = join(directory, `${name}.png`)
  await page.screenshot({ path: file })
  log(file)
}
