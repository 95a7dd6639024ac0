// Goal: the console makes, follows, refreshes and removes a sealed copy, and says why it cannot.
// Method: deploy and back up a stack with the CLI on simulated nodes, and then drive Chromium.
import t from 'tap'
import { StatusError } from '../../runtime/errors.ts'
import { addBackupSecret } from '../support/backup-secret.ts'
import { Shop, WATCHED_MS } from '../histories/checkpoint-fixture.ts'
import { backedUpShopFile, COPY, run, seenByCopy, shopData } from '../histories/clone-fixture.ts'
import { SimulatedCluster, STACK } from '../histories/cluster.ts'
import type { Repositories } from '../histories/node-backups.ts'
import { until } from '../support/cluster.ts'
import { browserFor, watchedPage } from './browser.ts'
import { ConsoleUser } from './console-user.ts'
import { servedSimulation } from './served-simulation.ts'

const TIMEOUT_MS = 60_000
const AGENT = '  agent: { image: "agent:1", volumes: ["/var/run/docker.sock:/docker.sock"] }'

const cluster = await SimulatedCluster.start()
const shop = new Shop(cluster)
const repositories: Repositories = new Map()
for (const { backups } of cluster.nodes) backups.repositories = repositories
await cluster.during(addBackupSecret(cluster.store))
const [file = ''] = Object.values(backedUpShopFile(1))
await cluster.deploy({ 'compose.yml': file.replace('services:', `services:\n${AGENT}`) })
await cluster.run(WATCHED_MS)
shop.write('backed up')
await run(cluster, `stack backup ${STACK}`)
shop.write('live')
const host = await servedSimulation(t, cluster)
const { page } = await watchedPage(await browserFor(t), [host])
const user = new ConsoleUser(page)

/** Makes the nodes fail to copy the data, or stop failing. */
function failCopying(error?: StatusError): void {
  for (const { checkpoints } of cluster.nodes)
    checkpoints.onStep = step => {
      if (error && step === 'TAKE') throw error
    }
}

async function planCopy(): Promise<void> {
  await page.goto(`http://${host}/#/stacks/${STACK}`)
  await user.press('Clone…')
  await user.fill({ Name: COPY }, user.dialog)
  await user.sees(/app_agent: .*cannot be sealed/, user.dialog)
  await user.dialog.getByLabel('Leave out app_agent').check()
  await user.sees('trial is a sealed copy of app, revision 1', user.dialog)
}

async function copyHas(value: string): Promise<void> {
  const seen = (): string => JSON.stringify(Object.values(seenByCopy(cluster)))
  const expected = JSON.stringify(Object.values(shopData(value)))
  await until(
    async () => seen() === expected,
    TIMEOUT_MS,
    async () => seen(),
  )
}

async function removeCopy(): Promise<void> {
  await page.goto(`http://${host}/#/stacks/${COPY}`)
  await user.heading(COPY)
  await user.sees('Volumes and backups')
  await user.press('Remove…')
  await user.sees('its data is deleted too', user.dialog)
  await user.confirm('Remove')
  await user.heading('Stacks')
  await user.row(COPY).waitFor({ state: 'detached' })
}

t.test('a copy that fails says why after it has gone', async t => {
  failCopying(new StatusError('ResourceExhausted', 'the disk is full'))
  await planCopy()
  await user.confirm('Clone')
  await user.sees('This stack has no services')
  await user.sees(/Could not make the copy.*the disk is full/)
  t.same(seenByCopy(cluster), {})
})

t.test('shows the plan and the progress, and offers only what a copy can have', async t => {
  failCopying(new StatusError('Unavailable', 'the engine is busy'))
  await planCopy()
  await user.sees('skein stack clone --without app_agent app trial', user.dialog)
  await user.confirm('Clone')
  await user.sees(/copying the data.*the engine is busy; retrying/)
  await user.press('Dismiss')
  t.strictSame(await user.offered(), ['Remove…'])
  failCopying()
  await copyHas('live')
  await user.sees(/This is a sealed copy of app, made from revision 1 .*without agent/)
  await user.sees('Volumes and backups')
  t.notMatch((await user.offered()).join(), /backups|Back up/)
  await user.open('Stacks')
  await user.sees('sealed copy of app', user.row(COPY))
})

t.test("restores the source's backup into the copy", async t => {
  await user.follow(STACK)
  await user.press('Restore…', page.locator('section', { hasText: 'Stack backups' }))
  await user.dialog.getByLabel('Restore into').selectOption({ label: 'Stack trial (sealed copy)' })
  await user.sees('trial_db on n2, with app_db of app', user.dialog)
  await user.sees('skein stack restore --into trial', user.dialog)
  await user.confirm('Restore stack')
  await copyHas('backed up')
  t.same(shop.read(), ['live', 'live', 'live'])
  await removeCopy()
})

t.test('copies the time of a backup', async t => {
  await planCopy()
  const choice = user.dialog.getByLabel('Data as of')
  await choice.selectOption({ index: 1 })
  await user.sees(/data of backup \w{8}/, user.dialog)
  await user.confirm('Clone')
  await copyHas('backed up')
  await removeCopy()
  t.same(shop.read(), ['live', 'live', 'live'])
})
