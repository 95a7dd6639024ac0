// Goal: the console reaches tasks on every node, backs up to S3, and stays usable when a manager
// fails while its pages are open.
// Method: drive Chromium against three managers with real engines, through a manager that is not
// the leader. `rclone serve s3` runs outside the cluster. Each test has its own browser session.
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import type { Locator } from 'playwright-core'
import t, { type Test } from 'tap'
import { rcloneWithS3 } from '../lab/conda.ts'
import type { Host } from '../lab/host.ts'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'
import { browserFor, watchedPage } from '../web/browser.ts'
import { ConsoleUser } from '../web/console-user.ts'

const S3 = { key: 'skein', secret: 'not-a-real-key' }
const TICK = 'n=0; while :; do n=$((n + 1)); echo "$NODE tick $n. $HOSTNAME"; sleep 0.5; done'

t.setTimeout(900_000)
const rclone = await rcloneWithS3(line => t.comment(line))
const cluster = await clusterFor(t, 'console-nodes')
const { lab } = cluster
const { client, hosts } = lab
const h1 = lab.host('h1')
const consoleOf = ({ address }: Host): string => `${address}:2443`
const endpoint = `${client.address}:9000`

function createService(name: string, flags: string, script = 'sleep 3600'): Promise<string> {
  const create = `service create --name ${name} --stop-signal KILL --env NODE={{.Node.Hostname}}`
  return cluster.run(h1, ...`${create} ${flags} skein/tools:1 sh -c`.split(' '), script)
}

client.disk.mkdir('/srv/s3/backups')
const [browser] = await Promise.all([
  browserFor(t, lab),
  client.spawn(
    [rclone, 'serve', 's3', '/srv/s3', '--addr', endpoint, '--auth-key', `${S3.key},${S3.secret}`],
    { logFile: join(client.dir, 'rclone.log') },
  ),
  createService('clock', '--mode global', TICK),
  ...['notes', 'drafts'].map(name =>
    createService(name, `--constraint node.hostname==h3 --mount source=${name},target=/data`),
  ),
])

interface Session {
  readonly user: ConsoleUser
  readonly leader: Host
  /** The manager that serves the page. */
  readonly server: Host
  readonly other: Host
  /** Opens the console in another tab. */
  readonly newTab: () => Promise<ConsoleUser>
}

/** Repairs what an earlier test has broken. @returns the leader */
async function healthyLeader(): Promise<Host> {
  await lab.heal()
  for (const host of hosts) {
    if (await host.alive()) continue
    await host.start()
    await cluster.startDaemon(host)
    await cluster.untilHttpsListens(host)
  }
  const isHealthy = async (host: Host): Promise<boolean> =>
    (await cluster.run(host, 'node', 'ls')).match(/Ready .*(Leader|Reachable)/g)?.length === 3 &&
    (await cluster.running(host, 'clock')).length === 3
  return until(
    async () => (await Promise.all(hosts.map(isHealthy))).every(Boolean) && cluster.leader(),
    30_000,
    () => cluster.run(h1, 'status'),
  )
}

function scenario(name: string, run: (t: Test, session: Session) => Promise<void>): void {
  t.test(name, { timeout: 400_000 }, async t => {
    const leader = await healthyLeader()
    const [server, other] = hosts.filter(host => host !== leader) as [Host, Host]
    const options = { ignoreHTTPSErrors: true }
    const { page, faults } = await watchedPage(browser, hosts.map(consoleOf), options)
    const context = page.context()
    const newTab = async (): Promise<ConsoleUser> => {
      const tab = await context.newPage()
      await tab.goto(`https://${consoleOf(server)}/`)
      return new ConsoleUser(tab)
    }
    try {
      await page.goto(await cluster.run(server, 'ui'))
      const user = new ConsoleUser(page)
      await user.heading(/problem/)
      await run(t, { user, leader, server, other, newTab })
      t.same(faults, [])
    } catch (error) {
      for (const tab of context.pages())
        t.comment(`${tab.url()}\n${await tab.locator('body').innerText()}`)
      throw error
    } finally {
      await context.close()
    }
  })
}

const logOf = ({ page }: ConsoleUser): Locator => page.getByRole('log')
const terminalOf = ({ page }: ConsoleUser): Locator => page.locator('.xterm-rows')

/** Returns the numbers of a node's log lines since its task started, in the order of the page. */
async function ticks(user: ConsoleUser, { name }: Host): Promise<number[]> {
  const lines = await logOf(user).locator('p').allTextContents()
  const pattern = new RegExp(`clock\\.${name} ${name} tick (\\d+)`)
  return lines.flatMap(line => pattern.exec(line)?.slice(1).map(Number) ?? [])
}

/** Waits for a line that each node writes from now on. */
async function followsLogs(user: ConsoleUser, nodes: readonly Host[]): Promise<void> {
  for (const node of nodes) {
    const container = await node.docker('ps', '-q', '--filter', 'name=clock')
    const last = await node.docker('logs', '--tail', '1', container.trim())
    const next = last.trim().replace(/\d+(?=\.)/, number => String(Number(number) + 1))
    await user.sees(next, logOf(user))
  }
}

async function hasEachLineOnce(t: Test, user: ConsoleUser, node: Host): Promise<void> {
  const shown = await ticks(user, node)
  const [first = 0] = shown
  const expected = Array.from({ length: Math.max(1, shown.length) }, (_, at) => first + at)
  t.same(shown, expected, `no line of ${node.name} is missing or repeated`)
}

/** Connects the open shell page to a node's task, and checks where its commands run. */
async function connectShell(user: ConsoleUser, { name }: Host): Promise<void> {
  await user.page.getByLabel('Task').selectOption({ label: `clock.${name} on ${name}` })
  const previous = await terminalOf(user).elementHandle()
  await user.press('Connect')
  await previous?.waitForElementState('hidden')
  await user.sees(new RegExp(`^on ${name}$`))
  await user.sees('#', terminalOf(user))
  await type(user, 'echo "[$NODE]"')
  await user.sees(`[${name}]`, terminalOf(user))
}

async function type(user: ConsoleUser, command: string): Promise<void> {
  await terminalOf(user).click({ force: true })
  await user.page.keyboard.type(`${command}\n`)
}

/** Fills in the open backup dialog with a bucket, and submits it. */
async function backUpToBucket(user: ConsoleUser, secret: string): Promise<void> {
  const { dialog } = user
  await dialog.getByLabel('Destination').selectOption({ label: 'Another directory or bucket' })
  await dialog.getByLabel('Storage type').selectOption({ label: 'S3 bucket' })
  const location = { 'Bucket and path': 'backups/skein', Endpoint: `http://${endpoint}` }
  await user.fill({ ...location, 'Access key ID': S3.key, 'Secret access key': secret }, dialog)
  await dialog.getByLabel('I have saved the password').check()
  await user.confirm('Save and back up')
}

scenario('the logs of all nodes are merged, filtered and downloaded', async (t, { user }) => {
  await user.open('Services', 'clock', 'Logs')
  await followsLogs(user, hosts)
  for (const host of hosts) await hasEachLineOnce(t, user, host)
  const times = await logOf(user)
    .locator('time')
    .evaluateAll(all => all.map(time => Date.parse(time.getAttribute('datetime') ?? '')))
  t.same(
    times,
    times.toSorted((a, b) => a - b),
    'the lines are sorted by time',
  )

  await user.fill({ 'Filter log lines': 'tick 2.' })
  await logOf(user).getByText('tick 3.').first().waitFor({ state: 'detached' })
  for (const { name } of hosts) await user.sees(`${name} tick 2.`, logOf(user))
  t.equal(await logOf(user).getByText('tick').count(), 3)
  const downloading = user.page.waitForEvent('download')
  await user.press('Download')
  const file = await text(await (await downloading).createReadStream())
  t.same(file.match(/h\d tick \d+\./g)?.toSorted(), ['h1 tick 2.', 'h2 tick 2.', 'h3 tick 2.'])
})

scenario('a shell opens on each node, and reports its exit code', async (_, { user }) => {
  await user.open('Services', 'clock', 'Shell')
  for (const host of hosts.toReversed()) {
    await connectShell(user, host)
    await type(user, 'exit 3')
    await user.sees('The command exited with code 3.')
  }
})

scenario(
  'a volume is backed up to S3, and restored from an earlier backup',
  async (t, { user }) => {
    const replaceNote = async (before: string, after: string): Promise<void> => {
      await user.open('Services', 'notes')
      await user.sees('1 of 1 running')
      await user.inShell(
        `n=$(cat /data/note); echo ${after} >/data/note; echo "[$n]"`,
        `[${before}]`,
      )
      await user.open('Volumes', 'notes')
    }
    const backups = user.page.getByRole('table', { name: 'Available backups' }).locator('tbody tr')
    await replaceNote('', 'first')
    await user.press('Set up backups…')
    await backUpToBucket(user, S3.secret)
    await user.sees('Succeeded')
    await replaceNote('first', 'second')
    const firstId = await backups.locator('code').innerText()
    await user.press('Back up…')
    await user.confirm('Back up')
    await backups.nth(1).waitFor()
    t.equal(client.disk.list('/srv/s3/backups/skein/notes/snapshots').length, 2)

    await replaceNote('second', 'third')
    await user.press('Restore…', user.row(firstId))
    await user.dialog.getByLabel('Restore to').selectOption('replace')
    await user.confirm('Replace data')
    await user.sees(`from backup ${firstId}`)
    await replaceNote('first', 'fourth')

    await user.open('Backups')
    await user.press('Restore…', user.row('notes'))
    await user.dialog.getByLabel('Node', { exact: true }).selectOption('h1')
    await user.confirm('Restore')
    await user.open('Volumes', 'notes-restored')
    await user.sees('7 B')
    const read = [
      '--network=none',
      '-v',
      'notes-restored:/data',
      'skein/tools:1',
      'cat',
      '/data/note',
    ]
    t.match(await h1.docker('run', '--rm', ...read), 'second', 'another node restores the latest')
  },
)

scenario('a wrong S3 key is reported, and can be corrected', async (_, { user }) => {
  await user.open('Volumes', 'drafts')
  await user.press('Set up backups…')
  await backUpToBucket(user, 'mistyped')
  await user.sees(/Failed: .*signature/i)
  await user.press('Edit schedule…')
  await backUpToBucket(user, S3.secret)
  await user.sees('Succeeded')
})

scenario('open pages continue when the leader loses power', async (t, session) => {
  const { user, leader, server, other, newTab } = session
  const [logs, shell] = [await newTab(), await newTab()]
  await logs.open('Services', 'clock', 'Logs')
  await followsLogs(logs, hosts)
  await shell.open('Services', 'clock', 'Shell')
  await connectShell(shell, other)
  await user.open('Managers')
  await user.sees('leader', user.row(leader.name))

  await leader.kill()
  await user.sees(/^leader$/, user.row(server.name).or(user.row(other.name)))
  await user.sees(/^no response within|no connection/i, user.row(leader.name))
  await followsLogs(logs, [server, other])
  for (const host of [server, other]) await hasEachLineOnce(t, logs, host)
  await shell.sees('The managers lost their connection to the shell')
  await connectShell(shell, server)

  await user.open('Services', 'drafts')
  await user.press('Scale…')
  await user.fill({ 'Number of tasks': '0' }, user.dialog)
  await user.confirm('Scale')
  await user.sees('Scaled to 0')
  await user.open('Nodes')
  await user.sees(/down/i, user.row(leader.name))
  await user.sees('Live', user.page.getByRole('banner'))
  for (const { page } of [user, logs, shell]) t.equal(new URL(page.url()).host, consoleOf(server))
})

scenario('a manager that is cut off says so, and links to the others', async (t, session) => {
  const { user, leader, server, other } = session
  await user.open('Services')
  for (const host of [leader, other]) await lab.partition(server.name, host.name)
  const create = 'service create --detach --name later --replicas 0 skein/tools:1'
  await cluster.run(leader, ...create.split(' '))
  const notice = user.page.getByRole('alert').filter({ hasText: 'cannot reach a leader' })
  await notice.waitFor()
  await user.sees('No leader', user.page.getByRole('banner'))
  await notice.getByRole('link', { name: other.name }).click()
  await user.sees('later')
  t.equal(user.page.url(), `https://${consoleOf(other)}/#/services`)
})

scenario('open pages move to another manager when theirs loses power', async (t, session) => {
  const { user, leader, server, other, newTab } = session
  const [logs, shell] = [await newTab(), await newTab()]
  await logs.open('Services', 'clock', 'Logs')
  await followsLogs(logs, hosts)
  await shell.open('Services', 'clock', 'Shell')
  await connectShell(shell, other)
  await user.open('Stacks')
  await user.follow('Deploy a stack')
  await user.page.getByRole('textbox', { name: 'Compose file' }).focus()
  for (const key of ['Control+a', 'Delete']) await user.page.keyboard.press(key)
  await user.page.keyboard.insertText('name: unsaved\nservices: { web: { image: skein/tools:1 } }')

  await server.kill()
  for (const { page } of [user, logs, shell])
    await page.waitForURL(url => url.host !== consoleOf(server), { waitUntil: 'commit' })
  t.comment()
  await user.sees('unsaved', user.page.getByRole('textbox', { name: 'Compose file' }))
  await user.press('Plan')
  await user.sees('Planned changes')
  await followsLogs(logs, [leader, other])
  await connectShell(shell, other)
})
