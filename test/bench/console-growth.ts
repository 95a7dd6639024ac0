// Measures how the CPU time of showing a console page grows with the log lines or services on it.
import type { Browser, Page } from 'playwright-core'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import type { ResponseStream } from '../../proto/service.ts'
import { openBrowser } from '../web/browser.ts'
import { LargeCluster } from '../web/large.ts'
import { portOf, serveHarbour } from '../web/served.ts'
import type { Row } from './report.ts'
import { costVsPeer } from './targets.ts'

/** Each node sends its own lines, so the page has to merge them. */
const NODES = 4
const BATCH = 125
const SETTLE_MS = 500
/** The pages' paths, and a string that appears once they have loaded. */
const PAGES = {
  '/services': 'stack0_part0',
  '/stacks/stack0': 'part0',
  '/map': 'h100',
  '/': ' services',
}

/** The peer of each row is the same page with a tenth of the content. */
export async function pageGrowth(log: (line: string) => void): Promise<readonly Row[]> {
  const browser = await openBrowser(log, undefined, 'chromium-headless-shell')
  try {
    const [few, many] = [await logsMs(browser, 500), await logsMs(browser, 5_000)]
    const [small, large] = [await pagesMs(browser, 100), await pagesMs(browser, 1_000)]
    const row = (what: string, ms: number, peerMs: number): Row => ({
      what: `CPU time of showing ${what}`,
      unit: 'ms',
      skein: [ms],
      peer: [peerMs],
      target: costVsPeer(10),
    })
    return [
      row('5,000 log lines', many, few),
      ...[...large].map(([path, ms]) =>
        row(`${path} with 1,000 services`, ms, small.get(path) ?? 0),
      ),
    ]
  } finally {
    await browser.close()
  }
}

async function logsMs(browser: Browser, count: number): Promise<number> {
  const cluster = await LargeCluster.start()
  const subscribed = new Promise<ResponseStream<unknown>>(resolve => (cluster.onLogs = resolve))
  return withPage(browser, cluster, async (page, url) => {
    await page.goto(`${url}#/logs/stack0_part0`)
    const outlet = await subscribed
    return cpuMs(page, async () => {
      for (const entries of batches(count)) outlet.send(make(v1.LogsMessage, { entries }))
      await page.waitForFunction(
        `document.querySelector('.log').textContent.includes('#last')`,
        '',
        {
          polling: SETTLE_MS,
        },
      )
    })
  })
}

function* batches(count: number): Generator<object[]> {
  const startMs = Date.now() - count * 100
  for (let node = 0; node < NODES; node++)
    for (let from = 0; from < count / NODES; from += BATCH)
      yield Array.from({ length: BATCH }, (_, offset) => {
        const at = (from + offset) * NODES + node
        const text = `GET /cart/${at} 200 in 12 ms ${at === count - 1 ? '#last' : ''}`
        const line = node === 0 ? JSON.stringify({ level: 'info', text }) : text
        return { taskName: `web.${node}`, timeMs: startMs + at * 100, data: Buffer.from(line) }
      })
}

async function pagesMs(browser: Browser, services: number): Promise<ReadonlyMap<string, number>> {
  return withPage(browser, await LargeCluster.start(undefined, services), async (page, url) => {
    await page.goto(`${url}#/nodes`)
    await page.getByText('h1', { exact: true }).first().waitFor()
    const found = new Map<string, number>()
    for (const [path, text] of Object.entries(PAGES))
      found.set(
        path,
        await cpuMs(page, async () => {
          await page.evaluate(`location.hash = '${path}'`)
          await page.waitForFunction(
            `document.querySelector('main').textContent.includes('${text}')`,
          )
        }),
      )
    return found
  })
}

async function withPage<T>(
  browser: Browser,
  cluster: LargeCluster,
  use: (page: Page, url: string) => Promise<T>,
): Promise<T> {
  const server = await serveHarbour(cluster)
  const page = await browser.newPage({ bypassCSP: true, reducedMotion: 'reduce' })
  page.setDefaultTimeout(300_000)
  try {
    return await use(page, `http://127.0.0.1:${portOf(server)}/`)
  } finally {
    await page.close()
    server.close()
    server.closeAllConnections()
    cluster.stop()
  }
}

/** Returns the CPU time of the page's main thread, until it has nothing left to do. */
async function cpuMs(page: Page, work: () => Promise<void>): Promise<number> {
  const session = await page.context().newCDPSession(page)
  await session.send('Performance.enable', { timeDomain: 'threadTicks' })
  const usedMs = async (): Promise<number> => {
    const { metrics } = await session.send('Performance.getMetrics')
    return (metrics.find(({ name }) => name === 'TaskDuration')?.value ?? Number.NaN) * 1_000
  }
  const beforeMs = await usedMs()
  await work()
  await page.evaluate('new Promise(resolve => requestIdleCallback(resolve))')
  await page.waitForTimeout(SETTLE_MS)
  const ms = (await usedMs()) - beforeMs
  await session.detach()
  return ms
}
