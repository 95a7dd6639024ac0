// Goal: an administrator does the daily work in the console without the command line, and a user
// with a limited role can do the part of it that the role allows.
// Method: drive Chromium against three hosts with real engines. Only the login link and the
// `docker run` container come from a terminal.
import { text } from 'node:stream/consumers'
import t, { type Test } from 'tap'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'
import { untilServed } from '../support/sites.ts'
import { browserFor, watchedPage } from '../web/browser.ts'
import { ConsoleUser } from '../web/console-user.ts'

const APP = `sh -c ': \${QUEUE_URL:?is not set}; redis-cli -u $QUEUE_URL ping && exec web'`

t.setTimeout(900_000)
const cluster = await clusterFor(t, 'console-work', { managers: 1 })
const { lab } = cluster
const h1 = lab.host('h1')
const host = `${h1.address}:2443`
const browser = await browserFor(t, lab)

async function newUser(): Promise<{ user: ConsoleUser; faults: readonly string[] }> {
  const { page, faults } = await watchedPage(browser, [host], { ignoreHTTPSErrors: true })
  page.setDefaultTimeout(120_000)
  return { user: new ConsoleUser(page), faults }
}
const { user: admin, faults } = await newUser()
await admin.page.goto(await cluster.run(h1, 'ui'))

const docker = async (...args: string[]): Promise<string> => {
  const env = { DOCKER_HOST: 'unix:///run/skein/skein.sock' }
  const { code, stdout, stderr } = await h1.exec(['docker', ...args], { env })
  if (code !== 0) throw new Error(stderr)
  return stdout.trim()
}

async function inDatabase(command: string, reply: string): Promise<void> {
  await admin.open('Services', 'shop_db')
  await admin.sees('1 of 1 running')
  await admin.inShell(`echo "[$(redis-cli ${command})]"`, `[${reply}]`)
}

/** The steps build on each other, so the first failure ends the test. */
let hasFailed = false
function step(name: string, run: (t: Test) => Promise<void>): void {
  t.test(name, { timeout: 400_000 }, async t => {
    if (hasFailed) return void t.fail('an earlier step failed')
    try {
      await run(t)
      t.pass()
    } catch (error) {
      hasFailed = true
      for (const page of browser.contexts().flatMap(context => context.pages()))
        t.comment(`${page.url()}\n${await page.locator('body').innerText()}`)
      throw error
    }
  })
}

step('creates a database by form', async () => {
  await admin.open('Services', 'Create service')
  const Command = 'redis-server --appendonly yes --appendfsync always'
  await admin.fill({ Name: 'db', Stack: 'shop', Image: 'skein/redis:7', Command })
  await admin.press('Add volume')
  await admin.fill({ 'Volume or host path': 'shop_data', 'Path in container': '/data' })
  await admin.press('Add constraint')
  await admin.fill({ Constraint: 'node.role==worker' })
  await admin.sees('skein service create')
  await admin.press('Create service')
  await admin.heading('shop_db')
  await inDatabase('set order first', 'OK')
})

step('creates an application by form, and fixes its missing variable', async t => {
  await admin.open('Services', 'Create service')
  await admin.fill({ Name: 'app', Stack: 'shop', Image: 'skein/tools:1', Command: APP })
  await admin.press('Create service')
  await admin.heading('shop_app')
  await admin.open('Overview', 'Set QUEUE_URL')
  await admin.fill({ Value: 'redis://db:6379' })
  await admin.press('Save changes')
  await admin.sees('1 of 1 running')
  await admin.follow('Settings')
  await admin.sees('QUEUE_URL=')
  t.notMatch(await admin.page.getByRole('main').innerText(), 'redis://db', 'the value is masked')
  await admin.follow('Logs')
  await admin.sees('PONG')
})

step('gives the application a route', async () => {
  await admin.open('Routes')
  await admin.press('Add route')
  await admin.dialog.getByLabel('Service').selectOption({ label: 'shop_app' })
  await admin.fill({ 'Host name': 'shop.test', 'Container port': '80' }, admin.dialog)
  await admin.confirm('Add')
  const downloading = admin.page.waitForEvent('download')
  await admin.page.getByRole('button', { name: 'Download root' }).click()
  const rootPem = await text(await (await downloading).createReadStream())
  await untilServed(lab, 'https://shop.test/', rootPem)
})

step('restarts a container that docker run started', async () => {
  await docker('run', '-d', '--name', 'legacy', 'skein/tools:1', 'web')
  const startedAt = (): Promise<string> => docker('inspect', '-f', '{{.State.StartedAt}}', 'legacy')
  const before = await startedAt()
  await admin.open('Containers', 'legacy')
  await admin.sees('web: listening')
  await admin.press('Restart…')
  await admin.confirm('Restart')
  const hasRestarted = async (): Promise<boolean> => (await startedAt()) !== before
  await until(hasRestarted, 10_000, () => 'the container was not restarted')
})

step('backs up a volume and restores it', async () => {
  await admin.open('Backups')
  await admin.press('Set up backups…', admin.row('shop_data'))
  await admin.confirm('Save and back up')
  await admin.sees('Succeeded', admin.row('shop_data'))
  await inDatabase('getset order second', 'first')
  await admin.open('Volumes', 'shop_data')
  await admin.press('Restore…', admin.page.getByRole('table', { name: 'Available backups' }))
  await admin.dialog.getByLabel('Restore to').selectOption('replace')
  await admin.confirm('Replace data')
  await admin.sees('Last restore')
  await inDatabase('getset order third', 'first')
})

step('drains a node with its data', async t => {
  const node = (await cluster.running(h1, 'shop_db'))[0]?.node ?? ''
  await admin.open('Nodes', node)
  await admin.press('Drain…')
  await admin.sees('stays down: its volume shop_data is on this node', admin.dialog)
  await admin.dialog.getByLabel('Move the data').check()
  const other = node === 'h2' ? 'h3' : 'h2'
  await admin.sees(`moves to ${other} with its data`, admin.dialog)
  await admin.confirm('Drain')
  await admin.sees(/^Drained$/)
  await inDatabase('get order', 'third')
  t.match(await cluster.running(h1, 'shop_db'), [{ node: other }])
  t.same(faults, [])
})

step('a limited role can change its own stack, and nothing else', async t => {
  await admin.open('Users')
  await admin.press('Create role')
  await admin.fill({ Name: 'shop', Stacks: 'shop, shop-*' }, admin.dialog)
  await admin.dialog.getByRole('checkbox', { name: 'deploy' }).check()
  await admin.confirm('Create')
  await admin.press('Create user')
  await admin.dialog.getByLabel('Name').fill('bob')
  await admin.dialog.getByLabel('Password').fill('correct horse')
  await admin.dialog.getByRole('checkbox', { name: 'shop' }).check()
  await admin.confirm('Create')

  const { user: bob, faults } = await newUser()
  await bob.logIn(`https://${host}/`, 'bob', 'correct horse')
  await bob.open('Services', 'shop_app')
  await bob.heading('shop_app')
  t.notOk((await bob.offered()).includes('Shell'), 'a shell needs the exec permission')
  await bob.follow('Edit')
  await bob.press('Reveal values')
  t.equal(await bob.page.getByLabel('Value', { exact: true }).inputValue(), '', 'values are hidden')
  await bob.fill({ Image: 'skein/tools:2' })
  await bob.press('Save changes')
  await bob.sees('skein/tools:2')
  t.match(await cluster.run(h1, 'service', 'inspect', 'shop_app'), 'QUEUE_URL=redis://db:6379')

  await bob.open('Services', 'Create service')
  await bob.fill({ Name: 'cache', Stack: 'shop', Image: 'skein/redis:7' })
  await bob.press('Add volume')
  await bob.fill({ 'Volume or host path': '/etc', 'Path in container': '/host' })
  await bob.press('Create service')
  await bob.sees('"host" permission')
  await bob.press('Remove volume 1')
  await bob.press('Create service')
  await bob.heading('shop_cache')

  await bob.open('Routes')
  await bob.sees('shop.test')
  await bob.open('Backups')
  await bob.sees('Succeeded', bob.row('shop_data'))
  const offered = ['Restore a lost volume…', 'Back up…', 'Restore…', 'Edit schedule…']
  t.same(await bob.offered(), offered, 'targets and cluster backups are for administrators')
  await bob.open('Containers')
  t.notMatch(await bob.page.getByRole('main').innerText(), 'legacy')
  await bob.open('Nodes', 'h1')
  await bob.heading('h1')
  t.notMatch((await bob.offered()).join(), /Drain|Label|Demote/)
  for (const place of ['Overview', 'Map', 'Stacks', 'Volumes', 'Images', 'Networks', 'Events']) {
    await bob.open(place)
    await bob.page.locator('main:not(:has(.loading))').waitFor()
    t.same(await bob.page.locator('main .error:not(:empty)').allTextContents(), [], place)
  }
  t.same(faults, [])
})
