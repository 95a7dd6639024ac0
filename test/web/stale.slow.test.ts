// Goal: the console never acts on a plan or a copy that a concurrent change has outdated.
// Method: drive Chromium against the real leader, and run the CLI between two clicks.
import t from 'tap'
import { NodeAvailability, TaskState } from '../../proto/index.ts'
import { isDesired } from '../../services/task/task.ts'
import { SimulatedCluster } from '../histories/cluster.ts'
import { browserFor, watchedPage } from './browser.ts'
import { ConsoleUser } from './console-user.ts'
import { servedSimulation } from './served-simulation.ts'

const STALE = 'The plan has changed since it was shown'
const OUTDATED = 'The stack has changed since you loaded this file'

const fileOf = (password: string, web = 'web:1'): string => `x-skein: { checkpoint: true }
services:
  db: { image: "store:1", volumes: ["db:/db"], environment: { PASSWORD: ${password} } }
  web: { image: "${web}", configs: [key] }
volumes: { db: {} }
configs: { key: { content: "for ${web}" } }`

const cluster = await SimulatedCluster.start({ nodes: [{}] })
const deploy = async (password: string, web?: string): Promise<void> => {
  const { exit, output } = await cluster.deploy({ 'compose.yml': fileOf(password, web) })
  if (exit !== 0) throw new Error(output)
}
await deploy('first')
await cluster.run(70_000)

const host = await servedSimulation(t, cluster)
const { page } = await watchedPage(await browserFor(t), [host])
const user = new ConsoleUser(page)
const { dialog } = user
const containerOf = (name: string) =>
  cluster.store.view(tx => tx.resolve('service', name)).spec?.task?.container
const checkpoints = () => cluster.store.view(tx => tx.resolve('stack', 'app')).checkpoints
const n1 = () => cluster.store.view(tx => tx.resolve('node', 'n1'))

async function openEditor(): Promise<void> {
  await page.goto(`http://${host}/#/stacks/app`)
  await user.follow('Edit')
  await user.press('Reveal and edit')
}

async function plan(text: string): Promise<void> {
  await page.getByRole('textbox', { name: 'Compose file' }).fill(text)
  await user.press('Plan')
  await user.sees('Planned changes')
}

function crashWeb(): void {
  for (const task of cluster.store.view(tx => tx.list('task')).filter(isDesired))
    if (task.serviceName === 'app_web') cluster.nodes[0]?.report(task, TaskState.FAILED)
}

t.test('the editor shows the new plan instead of undoing a rotated password', async t => {
  await openEditor()
  await plan(fileOf('first', 'web:2'))
  await deploy('second')
  await user.press('Deploy')
  await user.sees(STALE)
  await user.sees(OUTDATED)
  await user.sees('app_db', page.locator('.stack-plan li'))
  t.same(containerOf('app_db')?.env, ['PASSWORD=second'])
  t.same(checkpoints(), [], 'no checkpoint is taken for a stale plan')
  t.ok(await page.getByRole('button', { name: 'Deploy', exact: true }).isDisabled())

  await page.getByLabel('Overwrite those changes').check()
  await deploy('third')
  await user.press('Deploy')
  await page.getByRole('checkbox', { name: 'Overwrite those changes', checked: false }).waitFor()
  t.same(containerOf('app_db')?.env, ['PASSWORD=third'], 'although the masked plan is the same')

  await page.getByLabel('Overwrite those changes').check()
  await user.press('Deploy')
  await page.waitForURL(/stacks\/app(\?|$)/)
  t.same(containerOf('app_db')?.env, ['PASSWORD=first'])
})

t.test('the editor notices a deploy that came before its plan', async t => {
  await openEditor()
  await deploy('fourth', 'web:2')
  await user.press('Plan')
  await user.sees(OUTDATED)
  await user.press('Load the current file')
  await user.sees('fourth')
  await plan(fileOf('fourth', 'web:3'))
  t.equal(await page.getByText(OUTDATED).count(), 0)

  await deploy('fourth', 'web:2')
  await cluster.skein('service', 'create', '--name', 'other', 'other:1')
  crashWeb()
  await user.press('Deploy')
  await page.waitForURL(/stacks\/app(\?|$)/)
  t.match(containerOf('app_web')?.image, 'web:3', 'unrelated changes do not outdate a plan')
})

for (const verb of ['Roll back', 'Roll back with data'])
  t.test(`"${verb}" asks again after a deploy`, async t => {
    await deploy('before', verb === 'Roll back' ? 'web:4' : 'web:5')
    await page.goto(`http://${host}/#/stacks/app`)
    await page.reload()
    const table = verb === 'Roll back' ? 'Revisions' : 'Checkpoints'
    await page
      .getByRole('table', { name: table })
      .getByText(/^(Roll back|Restore).*…$/)
      .first()
      .click()
    await user.sees('Planned changes', dialog)
    await cluster.skein('service', 'update', '--env-add', 'PASSWORD=rotated', 'app_db')
    await user.press(verb, dialog)
    await user.sees(STALE, dialog)
    await user.sees('app_db', dialog.locator('.stack-plan li'))
    t.same(containerOf('app_db')?.env, ['PASSWORD=rotated'])
    t.notOk(checkpoints().some(({ restore }) => restore))
    await user.press(verb, dialog)
    await dialog.waitFor({ state: 'detached' })
    await cluster.run(70_000)
    t.notSame(containerOf('app_db')?.env, ['PASSWORD=rotated'])
  })

t.test('a drain asks again if it would stop a task that its preview did not list', async t => {
  await page.goto(`http://${host}/#/nodes/n1`)
  await user.press('Drain…')
  await user.sees('app_web.1', dialog)
  await cluster.skein('service', 'create', '--name', 'late', 'late:1')
  await user.press('Drain', dialog)
  await user.sees(STALE, dialog)
  await user.sees('late.1', dialog)
  t.equal(n1().spec?.availability, NodeAvailability.ACTIVE)
  crashWeb()
  await cluster.run(30_000)
  await user.press('Drain', dialog)
  await dialog.waitFor({ state: 'detached' })
  t.equal(n1().spec?.availability, NodeAvailability.DRAIN)
})
