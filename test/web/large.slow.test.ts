// Goal: the largest pages work in a cluster of 100 nodes, 500 services and 2,000 tasks.
// Method: open them in Chromium while 200 tasks change per second. `npm run bench -- console`
// measures how long they block the main thread.
import t from 'tap'
import { browserFor, watchedPage } from './browser.ts'
import { LargeCluster } from './large.ts'
import { servedHost } from './served.ts'

/** Time for several batches of updates to be drawn. */
const OBSERVE_MS = 500

const cluster = await LargeCluster.start(undefined, 500)
const host = await servedHost(t, cluster)
const { page, faults } = await watchedPage(await browserFor(t), [host])
cluster.change(200)

for (const [path, text] of [
  ['/', 'All 500 services'],
  ['/map', 'h99'],
  ['/services', 'stack9_part499'],
] as const)
  t.test(path, async t => {
    await page.goto('about:blank')
    await page.goto(`http://${host}/#${path}`)
    await t.resolves(page.getByText(text).first().waitFor(), `shows ${text}`)
    await page.waitForTimeout(OBSERVE_MS)
    t.same(faults, [])
  })
