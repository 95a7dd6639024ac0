// npm run bench -- console [--only manager|page|growth]
// Measures the cost of open console pages in a cluster with 100 nodes and 2,000 tasks. The manager,
// the agent sessions and the Chromium pages are real. Docker is replaced by a fake engine that
// responds immediately.
import type { Page } from 'playwright-core'
import { unary } from '../../proto/call.ts'
import { Managers } from '../chaos/managers.ts'
import { Lab } from '../lab/lab.ts'
import { openBrowser } from '../web/browser.ts'
import { portOf, serveHarbour } from '../web/served.ts'
import { LargeCluster, longestTaskMs } from '../web/large.ts'
import { pageGrowth } from './console-growth.ts'
import { Crowd, runningOf } from './fleet/crowd.ts'
import { networkSpec, serviceSpec, type Size } from './fleet/size.ts'
import { usageOf } from './fleet/usage.ts'
import type { Benchmark } from './report.ts'
import { MARGIN, vsReference } from './targets.ts'

const LAB = 'skein-console'
const [SERVICES, REPLICAS] = [100, 20]
const SIZE: Size = {
  nodes: 100,
  teams: 1,
  services: SERVICES,
  tasks: SERVICES * REPLICAS,
  updatedServices: 0,
  lostNodes: 0,
  keepers: 1,
}
/**
 * Number of console pages that are open concurrently. It is high enough that their cost stands out
 * from the manager's baseline load.
 */
const PAGES = 10
const SETTLE_MS = 20_000
/** Measurement period. It must be longer than the interval between resource usage queries. */
const WATCHED_MS = 15_000
const CHANGES_A_SECOND = 200

/**
 * Recorded baseline results for the most expensive console page. The results for the other pages
 * are indistinguishable from noise.
 */
const RECORDED = { percent: 0.65, taskMs: 67 }

/** Paths of the pages to measure. */
const SCREENS = { overview: '/', map: '/map', services: '/services', nodes: '/nodes' } as const
type Screen = keyof typeof SCREENS
const NAMES = Object.keys(SCREENS) as readonly Screen[]

export const consoleBenchmark: Benchmark = async ({ rounds, seconds, only, log }) => {
  const shares = new Map<Screen, number[]>(NAMES.map(name => [name, []]))
  const tasks = new Map<Screen, number[]>(NAMES.map(name => [name, []]))
  const add = (to: Map<Screen, number[]>, found: ReadonlyMap<Screen, number>): void => {
    for (const [name, value] of found) to.get(name)?.push(value)
  }
  const has = (part: string): boolean => only === undefined || only === part
  for (let round = 1; round <= rounds; round++) {
    log(`round ${round} of ${rounds}`)
    if (has('page')) add(tasks, await longestTasks(log))
    if (has('manager')) add(shares, await managersShare(seconds, log))
  }
  return [
    ...(has('growth') ? await pageGrowth(log) : []),
    ...[...shares].map(([name, skein]) => ({
      what: `a manager’s CPU time for an open page at rest: ${name}`,
      unit: '%' as const,
      skein,
      peer: [],
      target: vsReference(RECORDED.percent, '%', MARGIN.peak),
    })),
    ...[...tasks].map(([name, skein]) => ({
      what: `longest task of the page at ${CHANGES_A_SECOND} changes a second: ${name}`,
      unit: 'ms' as const,
      skein,
      peer: [],
      target: vsReference(RECORDED.taskMs, 'ms'),
    })),
  ].filter(({ skein }) => skein.length > 0)
}

/**
 * Measures the CPU time of the longest JavaScript task on the page's main thread while the
 * cluster's tasks change continuously.
 */
async function longestTasks(log: (line: string) => void): Promise<ReadonlyMap<Screen, number>> {
  const cluster = await LargeCluster.start()
  const server = await serveHarbour(cluster)
  const browser = await openBrowser(log)
  const found = new Map<Screen, number>()
  try {
    const page = await browser.newPage()
    cluster.change(CHANGES_A_SECOND)
    await page.goto(`http://127.0.0.1:${portOf(server)}/`)
    await page.getByText('100 services').waitFor()
    for (const name of NAMES)
      found.set(
        name,
        await longestTaskMs(page, async () => {
          await show(page, name)
          await page.waitForTimeout(WATCHED_MS)
        }),
      )
  } finally {
    await browser.close()
    cluster.stop()
    server.close()
    server.closeAllConnections()
  }
  return found
}

const show = (page: Page, name: Screen): Promise<unknown> =>
  page.evaluate(`location.hash = '${SCREENS[name]}'`)

/** Measures the additional manager CPU usage per open page, as a percentage of one core. */
async function managersShare(
  seconds: number,
  log: (line: string) => void,
): Promise<ReadonlyMap<Screen, number>> {
  await (await Lab.attach(LAB).catch(() => undefined))?.down()
  const lab = await Lab.up({ hosts: 1, name: LAB, engines: false, log })
  const ends: (() => Promise<unknown> | void)[] = [() => lab.down()]
  try {
    const managers = await Managers.up(lab, () => undefined, {
      fakeClocks: false,
      smallDisk: false,
    })
    ends.push(() => managers.close())
    const host = managers.cluster.firstHost()
    const crowd = await Crowd.start(lab, SIZE)
    ends.push(() => crowd.end())
    const token = await managers.cluster.token('worker')
    await crowd.join([`${host.address}:2377`], token, true)
    const control = managers.control(host)
    await unary(control, control.createNetwork, { spec: networkSpec(0) })
    for (let number = 0; number < SERVICES; number++)
      await unary(control, control.createService, {
        spec: serviceSpec(number, SIZE, '1', REPLICAS),
      })
    await crowd.until(count => runningOf(count) === SIZE.tasks)
    log(`${SIZE.tasks} tasks run on ${SIZE.nodes} nodes`)

    const measured = async (): Promise<number> => {
      await sleep(SETTLE_MS)
      const pid = managers.cluster.daemonPid(host)
      const [before, startMs] = [usageOf(pid).cpuSeconds, performance.now()]
      await sleep(seconds * 1_000)
      return (usageOf(pid).cpuSeconds - before) / ((performance.now() - startMs) / 100_000)
    }
    const alone = await measured()
    log(`without pages the manager needs ${alone.toFixed(2)} % of a core`)
    const browser = await openBrowser(log, lab)
    ends.push(() => browser.close())
    const pages = await Promise.all(
      Array.from({ length: PAGES }, async () => {
        // Use a separate browser context for each page, because pages in one context share a change
        // stream.
        const page = await (await browser.newContext({ ignoreHTTPSErrors: true })).newPage()
        await page.goto(await managers.cluster.run(host, 'ui'), { timeout: OPEN_MS })
        await page.getByText('100 services').waitFor({ timeout: OPEN_MS })
        return page
      }),
    )
    const found = new Map<Screen, number>()
    for (const name of NAMES) {
      await Promise.all(pages.map(page => show(page, name)))
      found.set(name, ((await measured()) - alone) / PAGES)
      log(`${name}: ${found.get(name)?.toFixed(2)} % of a core for each page`)
    }
    return found
  } finally {
    for (const end of ends.toReversed()) await end()
  }
}

const OPEN_MS = 60_000
const sleep = (ms: number): Promise<void> => new Promise(resolve => setTimeout(resolve, ms))
