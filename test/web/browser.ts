// Runs the locally installed Chromium for console tests.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { type Browser, type BrowserContextOptions, type Page, chromium } from 'playwright-core'
import type { Test } from 'tap'
import { ensurePackages, programPath } from '../lab/install.ts'
import type { Host, Lab } from '../lab/lab.ts'
import { runOk } from '../lab/run.ts'

/** How long to wait for an element. Generous, because the machine may be busy. */
const TIMEOUT_MS = 60_000

/**
 * Opens Chromium's headless shell, which needs less than half the CPU time of the full browser. It
 * is closed when the test ends.
 * @param lab if set, the browser runs on the lab's client host instead of this machine
 */
export async function browserFor(
  t: Test,
  lab?: Lab,
  flags: readonly string[] = [],
): Promise<Browser> {
  const browser = await openBrowser(line => t.comment(line), lab, 'chromium-headless-shell', flags)
  t.teardown(() => browser.close())
  return browser
}

/**
 * Starts Chromium.
 * @param lab if set, the browser runs on the lab's client host instead of this machine
 */
export async function openBrowser(
  log: (line: string) => void,
  lab?: Lab,
  program: 'chromium' | 'chromium-headless-shell' = 'chromium',
  flags: readonly string[] = [],
): Promise<Browser> {
  await ensurePackages([program], log)
  const executablePath = lab ? onClient(lab.client, [program]) : (programPath(program) ?? '')
  // In a lab, the console's service worker contacts other managers, so the browser must accept
  // their certificates.
  const args = ['--no-sandbox', ...flags, ...(lab ? ['--ignore-certificate-errors'] : [])]
  return chromium.launch({ executablePath, args })
}

/**
 * Opens a browser on the lab's client host that verifies certificates, trusts an additional root,
 * and resolves every name to one node. It is closed when the test ends.
 */
export async function verifyingBrowser(
  t: Test,
  { client }: Lab,
  { rootPem, node }: { readonly rootPem: string; readonly node: Host },
): Promise<Browser> {
  await ensurePackages(['chromium', 'libnss3-tools'], line => t.comment(line))
  const home = join(client.dir, 'browser')
  const database = join(home, '.pki/nssdb')
  mkdirSync(database, { recursive: true })
  const certutil = ['certutil', '-d', `sql:${database}`]
  await runOk([...certutil, '-N', '--empty-password'])
  await runOk([...certutil, '-A', '-a', '-n', 'sites', '-t', 'C,,'], { input: rootPem })
  const executablePath = onClient(client, ['env', `HOME=${home}`, 'chromium'])
  const args = ['--no-sandbox', '--no-proxy-server', `--host-resolver-rules=MAP * ${node.address}`]
  const browser = await chromium.launch({ executablePath, args })
  t.teardown(() => browser.close())
  return browser
}

/** Creates a script that starts Chromium on the lab's network. */
function onClient(client: Host, argv: readonly string[]): string {
  const program = join(client.dir, 'chromium')
  const words = client.command(argv, '/').map(word => `'${word.replaceAll("'", `'\\''`)}'`)
  writeFileSync(program, `#!/bin/sh\nexec ${words.join(' ')} "$@"\n`, { mode: 0o755 })
  return program
}

/** A browser page, and descriptions of any unexpected events that occurred on it. */
export interface WatchedPage {
  readonly page: Page
  readonly faults: readonly string[]
}

/**
 * Opens a page that records errors, Content Security Policy violations, dialogs, and requests to
 * hosts that are not in `allowed`.
 */
export async function watchedPage(
  browser: Browser,
  allowed: readonly string[],
  options: BrowserContextOptions = {},
): Promise<WatchedPage> {
  // Without a GPU, every frame of an animation is drawn by the CPU.
  const context = await browser.newContext({ reducedMotion: 'reduce', ...options })
  context.setDefaultTimeout(TIMEOUT_MS)
  const page = await context.newPage()
  const faults: string[] = []
  page.on('pageerror', error => faults.push(`error: ${error.message}`))
  page.on('dialog', dialog => {
    faults.push(`dialog: ${dialog.message()}`)
    void dialog.dismiss()
  })
  page.on('console', message => {
    if (/Content Security Policy/.test(message.text())) faults.push(message.text())
  })
  context.on('request', request => {
    const { protocol, host } = new URL(request.url())
    if (/^(http|ws)/.test(protocol) && !allowed.includes(host))
      faults.push(`unexpected request to ${host}`)
  })
  return { page, faults }
}

/**
 * Returns descriptions of the page's WCAG violations. Requires a context with `bypassCSP`.
 * @param rules the axe rules to run (default: all)
 */
export async function accessibilityViolations(
  page: Page,
  rules: readonly string[] = [],
): Promise<readonly string[]> {
  // The script stays loaded while the console navigates between its pages.
  if (!(await page.evaluate("'axe' in globalThis")))
    await page.evaluate(
      readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8'),
    )
  return page.evaluate(async rules => {
    interface Finding {
      readonly html: string
      readonly failureSummary?: string
      readonly element: { readonly ariaLabel: string | null; readonly textContent: string }
    }
    interface Result {
      readonly violations: readonly { readonly id: string; readonly nodes: readonly Finding[] }[]
    }
    const { axe } = globalThis as unknown as {
      readonly axe: { run(options: object): Promise<Result> }
    }
    const { violations } = await axe.run({
      resultTypes: ['violations'],
      elementRef: true,
      ...(rules.length > 0 && { runOnly: rules }),
    })
    // A name that is truncated in the middle has two boxes, which axe reads as two words.
    const hasMatchingLabel = ({ element }: Finding): boolean =>
      element.ariaLabel?.startsWith(`${element.textContent}:`) === true
    return violations.flatMap(({ id, nodes }) =>
      nodes
        .filter(node => !(id === 'label-content-name-mismatch' && hasMatchingLabel(node)))
        .slice(0, 3)
        .map(({ html, failureSummary }) => `${id}: ${html.slice(0, 200)} ${failureSummary ?? ''}`),
    )
  }, rules)
}
