// Goal: a user takes a checkpoint, and undoes a failed release with its data, in the console.
// Method: drive Chromium against the real leader and simulated nodes.
import t from 'tap'
import { TaskState } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { SimulatedCluster } from '../histories/cluster.ts'
import { browserFor, watchedPage } from './browser.ts'
import { servedSimulation } from './served-simulation.ts'

const fileOf = (version: number): string => `x-skein: { checkpoint: true }
services: { db: { image: "store:${version}", volumes: ["db:/db"] } }
volumes: { db: {} }`

const cluster = await SimulatedCluster.start({ nodes: [{}] })
const [node] = cluster.nodes
if (!node) throw new Error('the cluster has no node')
await cluster.deploy({ 'compose.yml': fileOf(1) })
await cluster.run(70_000)
node.disk.contents.set('app_db', 'one')
node.onReport = (task, state) => {
  if (state === TaskState.RUNNING && task.spec?.container?.image.startsWith('store:2'))
    cluster.clock.after(500, () => node.report(task, TaskState.FAILED))
}

const host = await servedSimulation(t, cluster)
const { page, faults } = await watchedPage(await browserFor(t), [host])
const dialog = page.getByRole('dialog')
const table = (name: string) => page.getByRole('table', { name })
const press = (name: string, within = page.locator('main')): Promise<void> =>
  within.getByRole('button', { name, exact: true }).first().click()

t.test('a checkpoint is taken and removed', async t => {
  await page.goto(`http://${host}/#/stacks/app`)
  await press('Take checkpoint…')
  await press('Take checkpoint', dialog)
  await table('Checkpoints').getByText('ready').waitFor()
  await press('Remove…', table('Checkpoints'))
  await press('Remove', dialog)
  await table('Checkpoints').waitFor({ state: 'detached' })
  t.same(cluster.store.view(tx => tx.resolve('stack', 'app')).checkpoints, [])
})

t.test('the editor takes the checkpoint that its plan shows', async t => {
  await page.getByRole('link', { name: 'Edit' }).click()
  const [chooser] = await Promise.all([page.waitForEvent('filechooser'), press('Upload file')])
  await chooser.setFiles({
    name: 'compose.yml',
    mimeType: 'text/plain',
    buffer: Buffer.from(fileOf(2)),
  })
  for (const summary of ['Checkpoint before the deploy: app_db', 'No checkpoint']) {
    await press('Plan')
    await page.getByText(summary).waitFor()
    await page.getByLabel('Deploy without a checkpoint').click()
  }
  await press('Plan')
  await press('Deploy')
  await table('Checkpoints').getByText('deploy', { exact: true }).waitFor()
  t.ok(cluster.store.view(tx => tx.list('revision')).some(each => each.checkpointId))
})

t.test('the rollback shows what it discards, and can be cancelled while it waits', async t => {
  node.disk.contents.set('app_db', 'two')
  const advice = page.getByText('skein stack rollback --with-data app')
  const rollBack = async (): Promise<void> => {
    await advice.waitFor()
    await press('Roll back…', table('Revisions'))
    t.ok(await dialog.getByLabel('With data').isChecked())
    await dialog.getByLabel('Discarded writes').getByText('app_db on n1').waitFor()
    await dialog.getByText('Not restored:').waitFor()
    t.match(await dialog.textContent(), /It discards everything.*Planned changes/s)
    await press('Roll back with data', dialog)
  }
  node.checkpoints.onStep = step => {
    if (step === 'EXCHANGE') throw new StatusError('Internal', 'disk error')
  }
  await rollBack()
  await page.getByRole('status').getByText('disk error').waitFor()
  await press('Cancel rollback…')
  await press('Cancel rollback', dialog)
  await table('Checkpoints').getByText('the rollback was cancelled').waitFor()
  await page.getByRole('heading', { name: 'Rolling back with data' }).waitFor({ state: 'detached' })
  t.equal(node.disk.contents.get('app_db'), 'two')

  node.checkpoints.onStep = () => undefined
  await rollBack()
  await table('Checkpoints').getByText('set aside').waitFor()
  await advice.waitFor({ state: 'detached' })
  t.equal(node.disk.contents.get('app_db'), 'one')
  t.same(faults, [])
})

t.test('a rollback with data can be undone', async t => {
  await page.getByText('The replaced data is set aside as checkpoint').waitFor()
  node.onReport = () => undefined
  await press('Undo…')
  await press('Roll back with data', dialog)
  await table('Revisions').getByRole('cell', { name: '4', exact: true }).waitFor()
  t.equal(node.disk.contents.get('app_db'), 'two')
  t.same(faults, [])
})
