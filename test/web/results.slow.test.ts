// Goal: the console reports what the managers report: their warnings, and whether a change works.
// Method: drive Chromium against the real leader and simulated nodes.
import t from 'tap'
import type { PastRevision } from '../../proto/console.ts'
import { make } from '../../proto/codec.ts'
import { TaskState, v1 } from '../../proto/index.ts'
import { SimulatedCluster } from '../histories/cluster.ts'
import { browserFor, watchedPage } from './browser.ts'
import { ConsoleUser } from './console-user.ts'
import { servedSimulation } from './served-simulation.ts'

const siteFile = (version: number): string => `services: { web: { image: "web:${version}" } }`

const cluster = await SimulatedCluster.start({ nodes: [{}] })
const [node] = cluster.nodes
if (!node) throw new Error('the cluster has no node')
await cluster.deploy({
  'compose.yml': `services: { db: { image: "store:1", volumes: ["db:/db"] } }
volumes: { db: {} }`,
})
node.onReport = (task, state) => {
  if (state === TaskState.RUNNING && task.spec?.container?.image.startsWith('web:2'))
    cluster.clock.after(500, () => node.report(task, TaskState.FAILED))
}

const host = await servedSimulation(t, cluster)
const { page, faults } = await watchedPage(await browserFor(t), [host])
const user = new ConsoleUser(page)
const warnings = page.getByRole('alert', { name: 'Warnings' })
const verdict = page.getByRole('status', { name: 'Deploy' })

async function deploy(text: string): Promise<void> {
  const [chooser] = await Promise.all([page.waitForEvent('filechooser'), user.press('Upload file')])
  await chooser.setFiles({ name: 'compose.yml', mimeType: 'text/plain', buffer: Buffer.from(text) })
  await user.sees('image:')
  await user.press('Plan')
  await user.press('Deploy')
}

t.test('a warning stays on the page until the user leaves it', async t => {
  await page.goto(`http://${host}/#/services/app_db`)
  await user.press('Scale…')
  await user.fill({ 'Number of tasks': '2' }, user.dialog)
  await user.confirm('Scale')
  t.match(await warnings.textContent(), /Warning: .*app_db/)
  await user.open('Stacks')
  t.equal(await warnings.count(), 0)
})

t.test('the editor reports the outcome that the leader decides', async t => {
  await user.follow('Deploy a stack')
  await deploy(`name: site\n${siteFile(1)}`)
  await user.sees('site is up', verdict)
  await user.follow('Edit')
  await deploy(siteFile(2))
  await user.sees(/Deploy of site (failed|rolled back)/, verdict)
  t.match(await verdict.textContent(), /site_web: /)
})

t.test('an added route is reported with its state and what keeps it from working', async t => {
  await cluster.store.update(tx => {
    const { spec, ...rest } = tx.cluster()
    const proxy = { constraints: ['node.labels.edge==true'] }
    tx.update('cluster', { ...rest, spec: make(v1.ClusterSpec, { ...spec, proxy }) })
  })
  await user.open('Routes')
  await user.press('Add route')
  await user.dialog.getByLabel('Service').selectOption({ label: 'app_db' })
  await user.dialog.getByLabel('Host name').fill('db.example.com')
  await user.dialog.getByLabel('Container port').fill('80')
  await user.confirm('Add')
  t.match(await page.locator('.said').textContent(), 'db.example.com -> app_db:80 (state: no node)')
  t.match(await warnings.textContent(), "none matches the proxy's constraints")
  await user.press('Dismiss')
  await warnings.waitFor({ state: 'detached' })
})

t.test('a rollback without a plan cannot be confirmed', async t => {
  await page.route('**/api/history/service/*', async route => {
    const revisions = (await (await route.fetch()).json()) as readonly PastRevision[]
    await route.fulfill({ json: revisions.map(each => ({ ...each, backByDefault: undefined })) })
  })
  await page.goto(`http://${host}/#/services/app_db`)
  await user.press('Roll back…')
  await user.sees('No plan is available', user.dialog)
  t.ok(await user.dialog.getByRole('button', { name: 'Roll back' }).isDisabled())
  t.same(faults, [])
})
