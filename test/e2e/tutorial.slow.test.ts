// Goal: docs/start/tutorial.md works as typed and has the outcomes that it describes, from a fresh
// host to a shop that survives the loss of that host. The README's example is from the same run.
// Method: Debian 13 systems install the package, and build the page's application with Debian's
// engine and Buildx, on locally built base images. The laptop verifies the site's certificate.
import { appendFileSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { shellQuote } from '../../runtime/text.ts'
import type { Host } from '../lab/lab.ts'
import { FLASK_APPLICATION, standIns } from '../lab/stand-ins.ts'
import { until } from '../support/cluster.ts'
import type { DebianHost } from '../support/debian-host.ts'
import { labFor, subnetOf } from '../support/e2e.ts'
import { builtPackages } from '../support/packages.ts'
import { followPage } from '../support/walkthrough/follow.ts'
import { missingLines } from '../support/walkthrough/output.ts'
import { replying } from '../support/walkthrough/replies.ts'
import { parseSteps } from '../support/walkthrough/steps.ts'
import { Terminal } from '../support/walkthrough/terminal.ts'
import { curl } from './examples/project.ts'
import { BUCKET, LAPTOP_HOME, prepareTutorial, SITE, SITE_ROOT } from './tutorial-lab.ts'

const PAGE = 'docs/start/tutorial.md'
const MANAGERS = 'managers.example.com'
const FAILOVER_MS = 120_000
const ASKS_FIRST = /^skein stack (rollback|restore) /
const FIRST_PAGE = 'My shop\nMug: 8\nTeapot: 25\n'
const RELEASED_PAGE = 'The tea shop\nMug: 8\nTeapot: 25\n'
const PAGE_WITH_CENTS = 'The tea shop\nMug: 8.00\nTeapot: 25.00\n'
/** Runs the SQL of its second argument on the database at its first, with the stack's password. */
const RUN_SQL = `import os, sys, psycopg
password = os.environ["POSTGRES_PASSWORD"]
psycopg.connect(host=sys.argv[1], user="postgres", password=password, connect_timeout=3, autocommit=True).execute(sys.argv[2])`
const CONNECT = 'import socket, sys; socket.create_connection((sys.argv[1], 443), 3)'

const log = (line: string): void => t.comment(line)
const read = (path: string): string =>
  readFileSync(join(import.meta.dirname, '../..', path), 'utf8')
const { archive } = await standIns(log, FLASK_APPLICATION)
const lab = await labFor(t, 'tutorial', 3, { engine: ['26'], archive })
const { systems, pebble, addRecords, adapt } = await prepareTutorial(lab, log)
t.teardown(() => pebble.stop())

const [h1, h2, h3] = systems as [DebianHost, DebianHost, DebianHost]
const terminalOn = (system: DebianHost): Terminal => new Terminal(script => system.exec(script))
const terminals = {
  h1: terminalOn(h1),
  h2: terminalOn(h2),
  h3: terminalOn(h3),
  laptop: new Terminal(
    script => lab.client.exec(['bash', '-c', script], { timeoutMs: 180_000 }),
    `cd ${LAPTOP_HOME}; unset XDG_CONFIG_HOME \${!npm_@}
    export HOME=$PWD npm_config_prefix=$PWD npm_config_offline=true PATH=$PWD/bin:$PATH
    export CURL_CA_BUNDLE=${SITE_ROOT} no_proxy='*'
    echo no-progress-meter > .curlrc`,
  ),
}

/** Returns the shop's page, as a visitor gets it from one host. */
function visit({ address }: Host = h1.host): Promise<string> {
  const to = ['--noproxy', '*', '--resolve', `${SITE}:443:${address}`]
  return curl(lab, ...to, '--cacert', SITE_ROOT, `https://${SITE}`)
}

/** Returns the IDs of the service's containers on a host. */
async function containersOf({ host }: DebianHost, service: string): Promise<readonly string[]> {
  const listed = await host.docker('ps', '-q', '--filter', `label=io.skein.service.name=${service}`)
  return listed.split('\n').filter(Boolean)
}

function python(service: string, ...args: string[]): ReturnType<Terminal['type']> {
  return terminals.h1.type(`skein exec ${service} python3 -c ${args.map(shellQuote).join(' ')}`)
}

/** Visits the shop until the returned function is called, which gives each distinct response. */
function startVisitors(): () => Promise<readonly string[]> {
  const responses = new Set<string>()
  const stop = new AbortController()
  const visiting = (async (): Promise<void> => {
    while (!stop.signal.aborted) {
      responses.add(await visit().catch(String))
      await sleep(100)
    }
  })()
  t.teardown(() => stop.abort())
  return async () => {
    stop.abort()
    await visiting
    return [...responses.add(await visit())]
  }
}

let transcript = ''

await t.test('the tutorial works as typed', { timeout: 0 }, async t => {
  const serves = (page: string) => async (): Promise<unknown> => t.equal(await visit(), page)
  let stopVisitors: ReturnType<typeof startVisitors> | undefined
  let database: readonly string[] = []
  const events = {
    async 'visitors arrive'() {
      database = await containersOf(h1, 'shop_db')
      stopVisitors = startVisitors()
    },
    async 'no visitor has noticed the release'() {
      t.strictSame(await stopVisitors?.(), [FIRST_PAGE, RELEASED_PAGE])
      t.equal(database.length, 1)
      t.strictSame(await containersOf(h1, 'shop_db'), database, 'the database was not restarted')
    },
    'the prices are gone': serves('The tea shop\nMug: None\nTeapot: None\n'),
    'the prices are back': serves(RELEASED_PAGE),
    'the prices have cents': serves(PAGE_WITH_CENTS),
    async 'the bucket has the backup'() {
      t.equal(lab.client.disk.list(`${BUCKET}/shop/shop_db/snapshots`).length, 1)
    },
    async 'the products are gone'() {
      t.equal(await visit(), 'The tea shop\n')
    },
    async 'the copy cannot write to production'() {
      const [address = ''] = (await h1.run('skein exec shop_db hostname -i')).split(' ')
      t.match(await python('shop_web', RUN_SQL, address, 'SELECT 1'), { code: 0 })
      t.match(await python('trial_web', RUN_SQL, address, 'DELETE FROM products'), {
        code: 1,
        output: /psycopg\.(OperationalError|errors\.ConnectionTimeout)/,
      })
      const byName = await python('trial_web', RUN_SQL, 'shop_db', 'DELETE FROM products')
      t.match(byName, { code: 0 }, "production's name leads to the copy's own database")
      t.equal(await visit(), RELEASED_PAGE)

      for (const outside of [h1.host.address, lab.client.address]) {
        t.match(await python('shop_web', CONNECT, outside), { code: 0 })
        t.match(await python('trial_web', CONNECT, outside), { code: 1, output: /in create_conn/ })
      }
    },
    'add the A records': () => addRecords([h2.host, h3.host]),
    async 'power off h1'() {
      for (const system of systems) t.equal((await containersOf(system, 'shop_web')).length, 1)
      t.equal((await containersOf(h1, 'shop_db')).length, 1)
      t.notMatch(await h1.run('skein events --since 1h --until 0s'), 'backup-failed')
      await h1.host.kill()
    },
    'wait for the failover': () =>
      until(
        () => visit(h2.host),
        FAILOVER_MS,
        () => h2.run('skein why shop_db'),
      ),
    async 'the remaining hosts serve the shop'() {
      for (const { host } of [h2, h3]) t.equal(await visit(host), PAGE_WITH_CENTS, host.name)
      const databases = await Promise.all([h2, h3].map(system => containersOf(system, 'shop_db')))
      t.equal(databases.flat().length, 1)
    },
  }
  transcript = await followPage(t, PAGE, {
    subnet: subnetOf('tutorial'),
    terminals,
    events,
    adapt: text => (ASKS_FIRST.test(text) ? replying(text, { '[y/N]': 'y' }) : adapt(text)),
  })
  t.equal(pebble.orders(), 1, 'one certificate was ordered')
})

await t.test("the README's example is the tutorial's file and output", async t => {
  const [opening = ''] = read('README.md').split(/^## /m)
  const files = parseSteps(opening).filter(step => step.kind === 'file')
  const ofTutorial = parseSteps(read(PAGE)).filter(step => step.kind === 'file')
  t.strictSame(
    files,
    ofTutorial.filter(({ path }) => path === 'compose.yaml'),
  )
  const [, session = ''] = /^```text\n([^]+?)^```/m.exec(opening) ?? []
  t.match(session, /^\$ skein deploy$/m)
  const output = session.split('\n').filter(line => !line.startsWith('$ '))
  t.strictSame(missingLines(output, transcript), [])
})

await t.test('a name for all managers survives the loss', async t => {
  // The lost host comes first, and drops packets silently like a host behind a router.
  const records = lab.hosts.map(({ address }) => `${address} ${MANAGERS}\n`)
  appendFileSync(join(lab.client.dir, 'etc/hosts'), records.join(''))
  const [token] = /SKNUSR\S+/.exec(await h2.run('skein token create --role viewer by-name')) ?? []
  const fingerprint = await h2.run('skein swarm ca --fingerprint')
  const listing = await terminals.laptop.type(
    `ip neighbor replace ${h1.host.address} lladdr 02:00:00:00:00:01 dev eth0 nud permanent &&
    npm install -g ${await builtPackages()}/skein-*.tgz &&
    echo ${token} | skein login --token-stdin --fingerprint ${fingerprint} https://${MANAGERS} &&
    timeout -s KILL 30 skein service ls`,
  )
  t.match(listing, { code: 0, output: /shop_db/ })
})
