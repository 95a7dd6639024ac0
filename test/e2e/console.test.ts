// Goal: a user can operate the cluster from a browser, and can continue when the manager that
// serves the page dies.
// Method: run Chromium against three hosts with real engines. One of the hosts starts as a worker.
import t from 'tap'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'
import { browserFor, watchedPage } from '../web/browser.ts'

const TIMEOUT_MS = 60_000
const FILE = (version: number): string => `name: demo
services:
  clock:
    image: skein/tools:${version}
    command: [sh, -c, 'while :; do echo "tick <b>$$VERSION</b>"; sleep 1; done']
    stop_grace_period: 1s
    deploy:
      placement: { constraints: [node.hostname == h3] }
    x-skein: { canary: { tasks: 1, bake: manual } }
`

const cluster = await clusterFor(t, 'console', { managers: 2 })
const [h1, h2, h3] = cluster.lab.hosts
if (!h1 || !h2 || !h3) throw new Error('the lab has too few hosts')

const browser = await browserFor(t, cluster.lab)
const hosts = cluster.lab.hosts.map(({ address }) => `${address}:2443`)
const { page, faults } = await watchedPage(browser, hosts, { ignoreHTTPSErrors: true })
page.setDefaultTimeout(TIMEOUT_MS)

const go = (path: string): Promise<unknown> => page.evaluate(`location.hash = '${path}'`)
const press = (name: string): Promise<void> =>
  page.getByRole('button', { name, exact: true }).click()
const deploy = async (text: string): Promise<void> => {
  await page.getByRole('textbox', { name: 'Compose file' }).focus()
  for (const key of ['Control+a', 'Delete']) await page.keyboard.press(key)
  await page.keyboard.insertText(text)
  await press('Plan')
  await page.getByText('Planned changes').waitFor()
  await press('Deploy')
  await page.getByRole('heading', { name: 'demo', exact: true }).waitFor()
}

t.test('a login link printed by a manager works only once', async () => {
  const link = await cluster.run(h1, 'ui')
  await page.goto(link)
  await page.getByRole('heading', { name: 'No problems' }).waitFor()
  await page.getByText('3 nodes').waitFor()
  const other = await watchedPage(browser, hosts, { ignoreHTTPSErrors: true })
  await other.page.goto(link)
  await other.page.getByRole('button', { name: 'Log in' }).waitFor()
  await other.page.close()
})

t.test('deploys a stack from the editor and promotes a new revision', async t => {
  await go('/new/stacks')
  await deploy(FILE(1))
  await page.getByText('1/1').waitFor()
  await go('/stacks/demo/edit')
  await page.getByText('skein/tools:1').waitFor()
  await press('Reveal and edit')
  await deploy(FILE(2))
  await page.getByRole('link', { name: 'demo_clock' }).click()
  await page
    .getByText(/Running without failures .* waiting to be promoted or rolled back/)
    .waitFor()
  await press('Promote…')
  await press('Promote')
  await page.getByRole('list', { name: 'Phases' }).waitFor({ state: 'detached' })
  await page.getByRole('cell', { name: 'running' }).waitFor()
  t.equal((await cluster.running(h1, 'demo_clock')).length, 1)
})

t.test('logs and a shell work for a task on a worker', async () => {
  await go('/logs/demo_clock')
  await page.getByText('tick <b>2</b>').first().waitFor()
  await go('/map')
  await page.getByRole('link', { name: /^demo_clock\.\d: running$/ }).click()
  await page.getByRole('link', { name: 'Shell' }).click()
  await page.locator('.xterm-rows').getByText('#').first().waitFor()
  await page.keyboard.type('echo $((6 * 7))$VERSION\n')
  await page.locator('.xterm-rows').getByText('422').first().waitFor()
})

t.test('the service page charts the resource usage of its tasks', async t => {
  await go('/services/demo_clock?tab=usage')
  const memory = page.getByRole('figure', { name: 'Memory over the last hour' })
  await memory
    .locator('b')
    .getByText(/^[\d.]+ [kM]B$/)
    .waitFor()
  await memory.locator('canvas').waitFor()
  t.pass()
})

t.test('a viewer who logs in with a password sees no actions that would be denied', async t => {
  // The command prompts for the password twice on a terminal.
  const create = cluster.command('user', 'create', '--role', 'viewer', '--password', 'eve')
  const after = (text: string): string => `until grep -q '${text}' $seen; do sleep 0.2; done`
  const typed = `seen=$(mktemp)
    { ${after('password:')}; echo 'correct horse'; ${after('confirm password:')}; echo 'correct horse'; ${after('Script done')}; } |
      script -qefc '${create.join(' ')}' $seen`
  const { code, stdout } = await h1.exec(['sh', '-c', typed], { timeoutMs: TIMEOUT_MS })
  t.equal(code, 0, stdout)
  t.notMatch(
    stdout.replace(/^correct horse\r?\n/gm, ''),
    /correct horse/,
    'the password is not shown',
  )
  const { page: other } = await watchedPage(browser, hosts, { ignoreHTTPSErrors: true })
  other.setDefaultTimeout(TIMEOUT_MS)
  await other.goto(`https://${hosts[1]}/`)
  await other.getByLabel('Name').fill('eve')
  await other.getByLabel('Password').fill('correct horse')
  await other.getByRole('button', { name: 'Log in' }).click()
  await other.getByRole('link', { name: 'demo_clock' }).first().click()
  await other.getByRole('link', { name: 'Logs', exact: true }).last().waitFor()
  t.equal(await other.getByRole('button', { name: /…$/ }).count(), 0)
  const session = await other.evaluate<string>("localStorage.getItem('skein.session')")
  const answer = await other.evaluate(async session => {
    const request = {
      method: 'POST',
      headers: { 'content-type': 'application/json', 'skein-session': session },
      body: '{"id":"demo_clock"}',
    }
    return (await fetch('/api/call/Control/removeService', request)).json() as Promise<{
      message: string
    }>
  }, session)
  t.match(answer.message, 'requires the "deploy" permission')
  await other.close()
  const follow = cluster.command('audit', '--refused', '--follow').join(' ')
  const seen = await h1.exec(['timeout', '-s', 'INT', '6', 'sh', '-c', `exec ${follow}`])
  t.match(seen.stdout, /eve \(console, .* Control\.removeService demo_clock {2}PermissionDenied/)
  t.equal(seen.stdout.match(/removeService/g)?.length, 1, 'each audit entry is printed once')
})

t.test('a deployer can change their own stack and cannot see other stacks', async t => {
  const rights = ['view', 'logs', 'deploy'].flatMap(right => ['--right', right])
  await cluster.run(h1, 'role', 'create', ...rights, '--stack', 'demo', 'crew')
  const place = ['--constraint', 'node.hostname==h1']
  const bank = ['--name', 'bank', ...place, 'skein/tools:1', 'sleep', '1000']
  await cluster.run(h1, 'service', 'create', ...bank)
  await go('/people')
  await page.getByRole('button', { name: 'Create user' }).first().click()
  await page.getByLabel('Name').fill('bob')
  await page.getByRole('checkbox', { name: 'crew' }).check()
  await page.getByLabel('Password').fill('correct horse')
  await press('Create')
  await page.getByRole('cell', { name: 'bob' }).waitFor()
  const { page: bobs } = await watchedPage(browser, hosts, { ignoreHTTPSErrors: true })
  bobs.setDefaultTimeout(TIMEOUT_MS)
  await bobs.goto(`https://${hosts[1]}/`)
  await bobs.getByLabel('Name').fill('bob')
  await bobs.getByLabel('Password').fill('correct horse')
  await bobs.getByRole('button', { name: 'Log in' }).click()
  await bobs.getByRole('link', { name: 'demo_clock' }).first().click()
  await bobs.getByRole('button', { name: 'Scale…' }).click()
  await bobs.getByLabel('Number of tasks').fill('2')
  await bobs.getByRole('button', { name: 'Scale', exact: true }).click()
  await bobs.getByRole('link', { name: 'demo_clock.2' }).waitFor()

  /** Checks the actions on a page, excluding those that appear on every page. */
  const offers = async (path: string, title: string, wanted: readonly string[]): Promise<void> => {
    await bobs.evaluate(`location.hash = '${path}'`)
    await bobs.getByRole('heading', { name: title, exact: true }).waitFor()
    const actions = bobs.locator('main :is(button, .button):not(.head, .quiet)')
    // Some actions appear only after a response, which a busy manager can delay by any time.
    if (wanted.length > 0) await actions.nth(wanted.length - 1).waitFor()
    // Give unwanted actions time to appear too.
    await bobs.waitForTimeout(500)
    t.same(await actions.allTextContents(), wanted, path)
  }
  await offers('/nodes', 'Nodes', [])
  await offers('/managers', 'Managers', [])
  await offers('/people', 'Users', [])
  await offers('/volumes', 'Volumes', ['Create volume', 'Create volume'])
  await offers('/stacks/demo', 'demo', [
    'Edit',
    'Restart…',
    'Stop…',
    'Logs',
    'Remove…',
    'Roll back…',
  ])
  await offers('/services', 'Services', ['Create service'])
  t.equal(await bobs.getByText('bank').count(), 0)

  await bobs.evaluate("location.hash = '/new/stacks'")
  await bobs.getByRole('textbox', { name: 'Compose file' }).focus()
  for (const key of ['Control+a', 'Delete']) await bobs.keyboard.press(key)
  await bobs.keyboard.insertText(FILE(1).replace('demo', 'bank'))
  await bobs.getByRole('button', { name: 'Plan' }).click()
  await bobs.getByText('requires the "deploy" permission').waitFor()
  await bobs.close()
})

t.test('drains one node and promotes another', async t => {
  const id = async (name: string): Promise<string> =>
    cluster.run(h1, 'node', 'inspect', '-f', '{{.ID}}', name)
  await go(`/nodes/${await id('h2')}`)
  await press('Drain…')
  await page.getByText('This node has no tasks, and will not accept new ones.').waitFor()
  await press('Drain')
  await page.getByText('Drained', { exact: true }).waitFor()
  await go(`/nodes/${await id('h3')}`)
  await press('Promote…')
  await press('Promote')
  await until(
    async () => (await cluster.run(h1, 'node', 'ls')).match(/Leader|Reachable/g)?.length === 3,
    30_000,
    () => 'h3 did not become a manager',
  )
  t.pass()
})

t.test('the page fails over to another manager when its manager is killed', async t => {
  await go('/services')
  await page.getByText('demo_clock').waitFor()
  // The console fetches a login code for the next manager in advance.
  await page.waitForTimeout(2_000)
  const begunMs = performance.now()
  await cluster.stopDaemon(h1, 'SIGKILL')
  await page.waitForURL(url => url.host !== hosts[0], { waitUntil: 'commit' })
  const leftMs = performance.now() - begunMs
  await page.getByText('demo_clock').waitFor()
  const allMs = performance.now() - begunMs
  t.comment(
    `reached the next manager after ${Math.round(leftMs)} ms, fully loaded after ${Math.round(allMs)} ms`,
  )
  t.ok(hosts.slice(1).includes(new URL(page.url()).host))
  t.match(page.url(), /#\/services$/, 'the same page is shown after the failover')
  t.same(faults, [])
})
