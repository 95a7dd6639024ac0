// Goal: the console drains a node with its data, even if the tab is closed, and links to the other
// managers when it cannot fail over.
// Method: drive Chromium against the simulated cluster, whose agents copy volumes.
import t from 'tap'
import { StatusError } from '../../runtime/errors.ts'
import { DataWorld } from '../manager/data/volumes/data-world.ts'
import { browserFor, watchedPage } from './browser.ts'
import { Harbour } from './harbour.ts'
import { portOf, serveHarbour } from './served.ts'

const harbour = await Harbour.start()
const disks = new DataWorld(harbour.world)
const server = await serveHarbour(harbour)
const hosts = [1, 2, 3].map(host => `127.0.0.${host}:${portOf(server)}`)
const browser = await browserFor(t)
t.teardown(async () => {
  server.close()
  server.closeAllConnections()
  await harbour.stop()
})

t.test('a drain moves the data, and shows why a move failed', async t => {
  const [volume] = harbour.world.store.view(tx => tx.byName('volume', 'shop_data'))
  const url = `http://${hosts[0]}/#/nodes/${volume?.copies[0]?.nodeId}`
  const { page, faults } = await watchedPage(browser, hosts)
  const open = () => page.getByRole('button', { name: 'Drain…', exact: true }).click()
  const drain = async (): Promise<void> => {
    await page.getByLabel('Move the data').check()
    await page.getByText(/moves to h\d with its data/).waitFor()
    await page.getByText('skein node drain --move-data').waitFor()
    await page.getByRole('button', { name: 'Drain', exact: true }).click()
    await page.getByRole('dialog').waitFor({ state: 'hidden' })
  }
  for (const id of harbour.world.agents.keys())
    disks.refusals.set(id, new StatusError('FailedPrecondition', 'no space left'))
  await page.goto(url)
  await open()
  await page.getByText('stops and stays down: its volume shop_data is on this node').waitFor()
  await drain()
  await page.getByText(/could not be moved to h\d: .*no space left/).waitFor()
  disks.refusals.clear()
  await open()
  await drain()
  await page.close()
  const later = await watchedPage(browser, hosts)
  await later.page.goto(url)
  await later.page.getByText('Drained', { exact: true }).waitFor({ timeout: 90_000 })
  t.same([...faults, ...later.faults], [])
  await later.page.close()
})

t.test('links to the other managers if none of them can be reached', async t => {
  const { page } = await watchedPage(browser, hosts)
  const preloaded = page.waitForEvent('requestfinished', each => /other-managers/.test(each.url()))
  await page.goto(`http://${hosts[0]}/#/nodes`)
  await page.getByRole('table', { name: 'Nodes' }).waitFor()
  await preloaded
  server.close()
  server.closeAllConnections()
  await page.getByText('could not connect to the other managers').waitFor()
  const link = page.getByRole('alert').getByRole('link', { name: 'h2' })
  t.equal(await link.getAttribute('href'), `http://${hosts[1]}/#/nodes`)
})
