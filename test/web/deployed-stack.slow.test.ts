// Goal: the console describes a stack that the CLI deployed in the user's terms, and says what a
// rollback does before it starts one.
// Method: deploy four revisions to simulated nodes, and then drive Chromium.
import { join } from 'node:path'
import type { Page } from 'playwright-core'
import t from 'tap'
import { STACK_LABEL } from '../../services/project/compose-project.ts'
import { SimulatedCluster } from '../histories/cluster.ts'
import { browserFor, watchedPage } from './browser.ts'
import { ConsoleUser } from './console-user.ts'
import { servedSimulation } from './served-simulation.ts'
import { TaskState } from '../../proto/index.ts'

const fileOf = (release: number): string => `# Release ${release}
x-skein: { backup: { to: cluster, every: 6h } }
services:
  web:
    image: web:${release}
    environment: { PASSWORD: hunter2 }
    deploy: { replicas: 4 }
  db: { image: 'store:1', volumes: [/var/lib/store] }
  files: { image: 'files:1', volumes: ['uploads:/uploads'] }
volumes: { uploads: {} }
`

const cluster = await SimulatedCluster.start()
for (const node of cluster.nodes)
  node.onReport = (task, state) => {
    if (state === TaskState.RUNNING && /^web:[34]/.test(task.spec?.container?.image ?? ''))
      cluster.clock.after(500, () => node.report(task, TaskState.FAILED))
  }
for (const release of [1, 2, 3, 4]) {
  await cluster.deploy({ 'compose.yml': fileOf(release) })
  await cluster.run(90_000)
}
const host = await servedSimulation(t, cluster)
const { page } = await watchedPage(await browserFor(t), [host])
const user = new ConsoleUser(page)
const go = (path: string): Promise<unknown> => page.goto(`http://${host}/#${path}`)
const image = (): string | undefined =>
  cluster.store.view(tx => tx.resolve('service', 'app_web')).spec?.task?.container?.image

/** Waits for a page's first request for its revisions, and for the refetch that follows it. */
function historyResponses(page: Page): Promise<unknown> {
  let count = 0
  return page.waitForResponse(response => response.url().includes('/api/history/') && ++count > 1)
}

t.test('the service page starts with the problem, and each tab has an address', async t => {
  const tabs = page.getByRole('navigation', { name: 'Tabs' })
  const current = (name: string) => user.sees(name, tabs.locator('[aria-current=page]'))
  await go('/services/app_web')
  await user.sees(/^Next: /)
  await current('Status')
  t.equal(await page.getByRole('heading', { name: 'Settings' }).count(), 0)
  await tabs.getByRole('link', { name: 'Activity' }).focus()
  for (const key of ['Tab', 'Enter']) await page.keyboard.press(key)
  await user.sees('PASSWORD=')
  t.match(page.url(), /app_web\?tab=settings$/)
  t.equal(await page.evaluate('document.activeElement.textContent'), 'Settings')
  await page.reload()
  await current('Settings')
  await page.goBack()
  await current('Status')
  await go('/services/app_web?tab=unknown')
  await user.sees('4 of 4 running')
})

t.test('the service rollback names the last working revision, and restores it', async t => {
  await user.press('Roll back…')
  await user.sees('Roll back app_web to revision 2', user.dialog)
  await user.sees('image: web:4 → web:2', user.dialog)
  await user.confirm('Roll back')
  t.equal(image(), 'web:2')
})

t.test('the overview counts the tasks', async t => {
  await go('/')
  const tiles = page.getByRole('list', { name: 'Summary' })
  await tiles.getByRole('link', { name: /^Tasks 6 all running/ }).waitFor()
  t.notMatch(await tiles.innerText(), /containers/i)
})

t.test('backups name the service of each volume', async t => {
  await go('/backups')
  await user.sees('app_files', user.row('app_uploads'))
  await user.press('Back up…', user.row('app_db.1:/var/lib/store'))
  await user.sees('Back up app_db.1:/var/lib/store', user.dialog)
  t.match(await user.dialog.innerText(), /skein volume backup .*[\da-f]{64}/)
  await user.press('Cancel', user.dialog)
  t.notMatch(await page.getByRole('main').innerText(), /[\da-f]{64}/)
  await user.follow('app_db')
  await user.heading('app_db')
  // The simulated nodes cannot store backups, so the stack has a problem that lists both volumes.
  await go('/stacks/app')
  for (const name of ['Problems', 'Volumes and backups'])
    await user.sees('app_db.1:/var/lib/store', page.getByLabel(name, { exact: true }))
})

t.test('the editor shows the file that was deployed, without its environment values', async t => {
  await go('/stacks/app/edit')
  await user.sees('# Release 4')
  t.notMatch(await page.content(), 'hunter2')
})

t.test('revisions that fail to load show the cause, and can be loaded again', async t => {
  const history = '**/api/history/**'
  const json = { code: 'Unavailable', message: 'the cluster has no leader' }
  const failure = page.getByText('Failed to load the revisions: the cluster has no leader')
  t.teardown(() => page.unroute(history))
  for (const path of ['/stacks/app', '/services/app_web?tab=revisions']) {
    await page.route(history, route => route.fulfill({ status: 503, json }))
    await Promise.all([historyResponses(page), go(path)])
    await failure.waitFor()
    await page.unroute(history)
    await user.press('Try again')
    await page.getByRole('table', { name: 'Revisions' }).waitFor()
    t.equal(await failure.count(), 0)
  }
})

t.test('the stack rollback shows its plan, and brings back the file of its revision', async t => {
  await go('/stacks/app')
  await user.press(
    'Roll back…',
    page.getByRole('table', { name: 'Revisions' }).getByRole('row').last(),
  )
  await user.sees('Roll back app to revision 1', user.dialog)
  // The plan starts from what runs now, which is not the stack's newest revision.
  await user.sees('image: web:2 → web:1', user.dialog)
  await user.sees('tasks will be replaced', user.dialog)
  t.equal(image(), 'web:2')
  await user.confirm('Roll back')
  t.equal(image(), 'web:1')
  await user.follow('Edit')
  await user.sees('# Release 1')
})

t.test('rollouts that hold a revision back, and files that are not stored', async t => {
  const cluster = await SimulatedCluster.start()
  const deploy = async (stack: string, ...texts: readonly string[]): Promise<void> => {
    const flags = texts.flatMap((text, at) => {
      cluster.write({ [`${at}.yml`]: `services: { web: { ${text} } }` })
      return ['-f', join(cluster.project, `${at}.yml`)]
    })
    t.match(await cluster.skein('deploy', '--detach', '--name', stack, ...flags), { exit: 0 })
    await cluster.run(10_000)
  }
  // The second canary replaces the first, so the revision before it has never served.
  for (const release of [1, 2, 3])
    await deploy('till', `image: till:${release}, x-skein: { canary: { tasks: 1, bake: manual } }`)
  cluster.write({ 'site.conf': 'listen 80' })
  await deploy('site', "image: site:1, volumes: ['./site.conf:/etc/site.conf:ro']")
  await deploy('both', 'image: site:1', 'image: site:2')
  // No node can run the hook, so the rollout stays open.
  const nowhere = 'deploy: { placement: { constraints: [node.hostname == none] } }'
  await deploy('first', `image: first:1, x-skein: { before: migrate }, ${nowhere}`)
  const labelled = ['--name', 'loose_web', '--label', `${STACK_LABEL}=loose`, 'loose:1']
  t.match(await cluster.skein('service', 'create', ...labelled), { exit: 0 })
  const host = await servedSimulation(t, cluster)
  const { page, faults } = await watchedPage(await browserFor(t), [host])
  const user = new ConsoleUser(page)

  await Promise.all([historyResponses(page), page.goto(`http://${host}/#/stacks/loose`)])
  t.notMatch(await page.getByRole('main').innerText(), /revisions/i, 'no history is no failure')

  await page.goto(`http://${host}/#/services/till_web`)
  await user.press('Roll back…')
  await user.sees('Roll back till_web to revision 1', user.dialog)
  await user.sees('image: till:3 → till:1', user.dialog)
  t.notMatch(await user.dialog.innerText(), 'atomic')
  await user.confirm('Roll back')
  const { spec } = cluster.store.view(tx => tx.resolve('service', 'till_web'))
  t.equal(spec?.task?.container?.image, 'till:1')

  await page.goto(`http://${host}/#/stacks/site/edit`)
  await user.sees(/generated .* did not store the original: its compose file depends on files/)
  await page.goto(`http://${host}/#/stacks/both/edit`)
  await user.sees(/generated .* did not store the original: it was deployed from 2 compose files/)

  await page.goto(`http://${host}/#/services/first_web`)
  await user.press('Roll back…')
  await user.sees('left without tasks', user.dialog)
  await user.confirm('Roll back')
  await user.sees('The service was not started')
  t.same(faults, [])
})

t.test('the canary of an atomic deploy warns that the whole stack is rolled back', async t => {
  const cluster = await SimulatedCluster.start()
  for (const release of [1, 2]) {
    const services = {
      web: { image: `web:${release}`, 'x-skein': { canary: { tasks: 1, bake: 'manual' } } },
      api: { image: `api:${release}` },
    }
    await cluster.deploy({ 'compose.yml': JSON.stringify({ services }) }, '--atomic')
    await cluster.run(90_000)
  }
  const apiImage = (): string | undefined =>
    cluster.store.view(tx => tx.resolve('service', 'app_api')).spec?.task?.container?.image
  const host = await servedSimulation(t, cluster)
  const { page, faults } = await watchedPage(await browserFor(t), [host])
  const user = new ConsoleUser(page)

  await page.goto(`http://${host}/#/services/app_web`)
  await user.press('Roll back…')
  await user.sees('image: web:2 → web:1', user.dialog)
  t.match(await user.dialog.innerText(), /atomic, so the whole stack app .* to revision 1/)
  t.equal(apiImage(), 'api:2')
  await user.confirm('Roll back')
  await cluster.run(30_000)
  t.equal(apiImage(), 'api:1')
  t.same(faults, [])
})
