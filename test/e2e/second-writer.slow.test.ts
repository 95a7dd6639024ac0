// Goal: neither a command, a hook nor a frozen daemon gives a database a second writer.
// Method: real PostgreSQL and Redis on the worker of a two-host lab, whose daemon and engine get a
// real SIGSTOP. The subtests build on each other.
import { readFileSync, existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { POSTGRES_BINDS, postgresCommand, postgresPath } from '../chaos/postgres.ts'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'

const STEP_MS = 180_000
const LIMIT = { timeout: 900_000 }
t.setTimeout(LIMIT.timeout)

const path = await postgresPath(['restic', 'redis-server'], line => t.comment(line))
const cluster = await clusterFor(t, 'writer', { hosts: 2, managers: 1 })
const [h1, h2] = [cluster.lab.host('h1'), cluster.lab.host('h2')]
const skein = (line: string): Promise<string> => cluster.run(h1, ...line.split(' '))
const sh = (service: string, script: string, ...flags: string[]) =>
  h1.exec(cluster.command('run', ...flags, service, 'sh', '-c', script))
const waitFor = (what: string, isSo: () => Promise<boolean>): Promise<unknown> =>
  until(isSo, STEP_MS, async () => `timed out until ${what}\n${await skein('ps app_db')}`)
const containerOf = async (name: string, host = h2): Promise<string> =>
  (await host.docker('ps', '-q', '-f', `label=io.skein.service.name=${name}`)).trim()
const query = async (sql: string, host = h2): Promise<string> => {
  const psql = ['psql', '-h', '127.0.0.1', '-U', 'postgres', '-Atc', sql]
  return (
    await host.docker('exec', await containerOf('app_db', host), ...psql).catch(String)
  ).trim()
}
const hasRows = (host = h2) =>
  waitFor(
    'the rows are served',
    async () => (await query('select count(*) from t', host)) === '300',
  )

function deploy(extra: object = {}): ReturnType<typeof cluster.skein> {
  const service = (volume: string, command: readonly string[]) => ({
    image: 'skein/tools:1',
    command,
    environment: {
      PATH: path,
      POSTGRES_USER: 'shop',
      POSTGRES_PASSWORD: 'two words',
      POSTGRES_DB: 'postgres',
    },
    stop_signal: 'SIGINT',
    volumes: [...POSTGRES_BINDS.map(bind => `${bind}:ro`), `${volume}:/data`],
  })
  const db = { ...service('data', ['sh', '-c', postgresCommand()]), ...extra }
  const cache = service('keys', ['redis-server', '--dir', '/data'])
  const file = join(h1.dir, 'compose.json')
  const queue = service('jobs', ['sh', '-c', 'exec httpd -f -p 8080 3>>/data/events.jsonl'])
  const script = service('values', ['sh', '-c', 'redis-server --dir /data'])
  // Only its files show what this service runs.
  const unnamed = service('items', [
    'sh',
    '-c',
    'cd /data; exec $$(echo redis)-server --appendonly yes',
  ])
  const volumes = { data: {}, keys: {}, jobs: {}, values: {}, items: {} }
  writeFileSync(file, JSON.stringify({ services: { db, cache, queue, script, unnamed }, volumes }))
  return cluster.skein(h1, 'deploy', '--name', 'app', '-f', file)
}

await skein('node update --availability pause h1')
const first = await deploy()
if (first.code !== 0) throw new Error(first.stdout + first.stderr)
await skein('node update --availability active h1')
await waitFor('PostgreSQL has started', async () => (await query('select 1')) === '1')

t.test('a command can import rows and write files, but not start a server', LIMIT, async t => {
  const load = `psql -h db -U postgres -c 'create table t as select generate_series(1, 300)'`
  t.match(await sh('app_db', `${load} && touch /data/upload`), { code: 0 })
  t.match(await sh('app_db', `${postgresCommand()}' -c log_statement=all'`, '--timeout=30s'), {
    code: 1,
    stderr: /lock file.*Read-only file system.*Note: the database in \/data\/pg/s,
  })
  const redis = 'cd /data; redis-server --port 7000 --appendonly yes'
  t.match(await sh('app_cache', redis, '--timeout=30s'), { code: 1, stdout: /Read-only file/ })
  t.match(await sh('app_db', 'touch /data/pg/note', '--force'), { code: 0 })
})

t.test("a command can open the service's port, and append to its open file", LIMIT, async t => {
  const script = 'httpd -p 8080 && sleep 2 && echo {} >>/data/events.jsonl'
  t.match(await sh('app_queue', script, '--timeout=30s'), { code: 0 })
})

t.test('scaling starts no second Redis, whatever its command looks like', LIMIT, async t => {
  const unnamed = await containerOf('app_unnamed')
  await waitFor('Redis has written', async () =>
    (await h2.docker('exec', unnamed, 'ls', '/data')).includes('appendonly'),
  )
  for (const name of ['app_script', 'app_unnamed'])
    t.match(await cluster.skein(h1, 'service', 'scale', `${name}=2`), {
      code: 1,
      stderr: /holds\s+a\s+database/,
    })
})

t.test("the manual's example imports a dump into a database with a password", LIMIT, async t => {
  await query("create role shop superuser login password 'two words'")
  await h2.docker(
    'exec',
    await containerOf('app_db'),
    'sed',
    '-i',
    '1i host all shop all scram-sha-256',
    '/data/pg/pg_hba.conf',
  )
  await query('select pg_reload_conf()')
  t.match(await sh('app_db', 'psql -w -h db -U shop postgres'), { stderr: /no password supplied/ })
  const manual = readFileSync(join(import.meta.dirname, '../../docs/workloads/run.md'), 'utf8')
  const [, example = ''] = /^skein (.*< dump\.sql)$/m.exec(manual) ?? []
  writeFileSync(join(h1.dir, 'dump.sql'), 'create table imported as select 7;\n')
  const line = example.replace('shop_db', 'app_db').replace('dump.sql', join(h1.dir, 'dump.sql'))
  t.match(await h1.exec(['sh', '-c', `"$@" ${line}`, 'sh', ...cluster.command()]), { code: 0 })
  t.equal(await query('select * from imported'), '7')
})

t.test('a hook cannot start a server', LIMIT, async t => {
  const before = { command: ['sh', '-c', postgresCommand()], timeout: '60s' }
  const { stdout, stderr } = await deploy({ working_dir: '/', 'x-skein': { before } })
  t.match(stdout + stderr, /Read-only file system/)
})

t.test('a task restarts beside a command, unless that can write its files', LIMIT, async t => {
  const reader = (await sh('app_db', 'sleep 900', '--detach')).stdout.trim()
  await h2.docker('kill', await containerOf('app_db'))
  await hasRows()
  t.not(await containerOf(reader), '')
  await skein(`service rm ${reader}`)

  await skein('service scale app_db=0')
  await waitFor('the task has stopped', async () => (await containerOf('app_db')) === '')
  const server = (await sh('app_db', postgresCommand(), '--detach')).stdout.trim()
  await cluster.stopDaemon(h2)
  await cluster.startDaemon(h2)
  await skein('service scale --detach app_db=1')
  await waitFor('the task waits', async () => (await skein('why app_db')).includes(server))
  t.equal(await containerOf('app_db'), '')
  await skein(`service rm ${server}`)
  await hasRows()
})

t.test('a database stops before it fails over from a frozen daemon and engine', LIMIT, async t => {
  await skein('volume backup app_data --to cluster --every 1h --pause')
  await skein('volume failover app_data --after 1m')
  await skein('volume backup app_data')
  const id = await containerOf('app_db')
  const cgroup = `/proc/${(await h2.docker('inspect', '-f', '{{.State.Pid}}', id)).trim()}/cgroup`
  const isRunning = (): boolean => existsSync(cgroup) && readFileSync(cgroup, 'utf8').includes(id)
  t.ok(isRunning())
  const frozen = [cluster.daemonPid(h2), h2.enginePid() as number]
  for (const pid of frozen) process.kill(pid, 'SIGSTOP')
  try {
    await waitFor('the volume fails over', async () => (await containerOf('app_db', h1)) !== '')
    t.notOk(isRunning())
    await hasRows(h1)
  } finally {
    for (const pid of frozen) process.kill(pid, 'SIGCONT')
  }
  t.not(await containerOf('app_cache'), '', 'containers without a lease keep running')
})
