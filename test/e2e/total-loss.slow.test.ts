// Goal: after all hosts are lost, the manual's commands restore a cluster and its database from S3,
// including every transaction committed before the last backup.
// Method: run PostgreSQL under pgbench load on h1 to h3, and `rclone serve s3` outside the cluster.
// The guide's `hN#` lines are run section by section; only addresses and the token are replaced.
import { readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import t from 'tap'
import { rcloneWithS3 } from '../lab/conda.ts'
import { ensurePackages } from '../lab/install.ts'
import { runOk } from '../lab/run.ts'
import { Cluster, until } from '../support/cluster.ts'
import { labFor } from '../support/e2e.ts'

const GUIDE = readFileSync(
  resolve(import.meta.dirname, '../../docs/operations/backup-and-restore.md'),
  'utf8',
)
const KEYS = {
  RESTIC_PASSWORD: 'a pa$$word # with = signs',
  AWS_ACCESS_KEY_ID: 'skein',
  AWS_SECRET_ACCESS_KEY: 'not-a-real-key',
}
/** Like the public PostgreSQL image, this script creates a new database if the volume is empty. */
const SERVER = `chown postgres /data && exec setpriv --reuid=postgres --regid=postgres --clear-groups sh -c '
  cd /data && [ -d pg ] || { initdb -D pg -A trust --locale=C --no-sync >/dev/null && echo "host all all all trust" >> pg/pg_hba.conf; }
  rm -f pg/postmaster.pid; exec postgres -D pg -h 0.0.0.0 -k ""'`
/** Bind mounts that let the container run this machine's PostgreSQL binaries. */
const BINDS = ['/usr:/usr', '/usr/lib:/lib', '/usr/lib64:/lib64', '/etc/passwd', '/etc/group']
const BALANCES = `select count(distinct total) from (
  select sum(abalance) as total from pgbench_accounts union all
  select sum(bbalance) from pgbench_branches union all
  select sum(delta) from pgbench_history) as totals`

await ensurePackages(['restic', 'postgresql'])
const rclone = await rcloneWithS3(line => t.comment(line))
const bin = (await runOk(['sh', '-c', 'ls -d /usr/lib/postgresql/*/bin | tail -1'])).trim()
const PATH = `${bin}:/usr/bin:/bin`
const lab = await labFor(t, 'total-loss', 6)
const { client } = lab
const [lost, fresh] = [lab.hosts.slice(0, 3), lab.hosts.slice(3)]
const [h1, h4] = [lab.host('h1'), lab.host('h4')]
const cluster = await Cluster.up(lab, { members: 3 })
const bucket = `s3:http://${client.address}:9000/backups`
let database = h1

/** Runs the commands of one section of the guide. @returns their output */
async function follow(heading: string): Promise<string> {
  const section = GUIDE.split(/^#+ /m).find(text => text.startsWith(`${heading}\n`)) ?? ''
  const lines = [...section.matchAll(/^(h\d)# skein (.+)$/gm)]
  if (lines.length === 0) throw new Error(`the guide has no commands under "${heading}"`)
  let output = ''
  for (const [line, host = '', words = ''] of lines) {
    const typed = words
      .replace('s3://backups', bucket)
      .replaceAll(/10\.0\.0\.(\d)/g, (_, n: string) => lab.host(`h${n}`).address)
      .replace('SKNTKN-1-…', /SKNTKN-\S+/.exec(output)?.[0] ?? '')
    const { code, stdout, stderr } = await lab
      .host(host)
      .exec(['sh', '-c', `${cluster.command().join(' ')} ${typed}`], {
        cwd: '/srv',
        timeoutMs: 240_000,
        env: { NO_COLOR: '1', CI: '1' },
      })
    t.comment(`${line}\n${stdout}${stderr}`)
    if (code !== 0) throw new Error(`${line} exited with ${code}:\n${stderr}`)
    output += stdout
  }
  return output
}

async function postgres(...argv: string[]): Promise<string> {
  const env = { PATH, PGHOST: database.address, PGUSER: 'postgres', PGCONNECT_TIMEOUT: '5' }
  const { code, stdout, stderr } = await client.exec(argv, { env, timeoutMs: 240_000 })
  if (code !== 0) throw new Error(`${argv.join(' ')} exited with ${code}:\n${stderr}${stdout}`)
  return stdout.trim()
}

const sql = (query: string): Promise<string> => postgres('psql', '-qAtc', query)
const isUp = (): Promise<string> =>
  until(
    () => sql('select 1'),
    30_000,
    () => cluster.run(database, 'why', 'db.1'),
  )
const snapshots = async (...args: string[]): Promise<readonly string[]> =>
  (await cluster.run(database, ...args, '--quiet')).split('\n')

/** Returns one row for each pgbench transaction. */
const transactions = async (): Promise<readonly string[]> =>
  (await sql('select aid, delta, mtime from pgbench_history')).split('\n')

client.disk.mkdir('/srv/s3/backups')
const credentials = `${KEYS.AWS_ACCESS_KEY_ID},${KEYS.AWS_SECRET_ACCESS_KEY}`
await client.spawn(
  [rclone, 'serve', 's3', '/srv/s3', '--addr', `${client.address}:9000`, '--auth-key', credentials],
  { logFile: join(h1.dir, '../rclone.log') },
)
const lines = Object.entries(KEYS)
const keysFile = (keys: typeof KEYS): string =>
  Object.entries(keys)
    .map(([name, value]) => `${name}=${value}\n`)
    .join('')
h1.disk.write('/srv/cluster.env', keysFile(KEYS))
h1.disk.write('/srv/backups.env', keysFile({ ...KEYS, RESTIC_PASSWORD: 'for volumes' }))
// Simulates a copy of the file that was retrieved from a password manager and saved on Windows.
const saved = lines.map(([name, value]) => `export ${name}="${value}"\r\n`).join('')
h4.disk.write('/srv/cluster.env', `\ufeff${saved}`)

const mounts = BINDS.flatMap(bind => {
  const [source = '', target = source] = bind.split(':')
  return ['--mount', `type=bind,source=${source},target=${target},readonly`]
})
const create = ['service', 'create', '--name', 'db', '--publish', '5432:5432', ...mounts]
const data = ['--mount', 'type=volume,source=db-data,target=/data', '--env', `PATH=${PATH}`]
await cluster.run(h1, ...create, ...data, 'skein/tools:1', 'sh', '-c', SERVER)
await isUp()
await postgres('pgbench', '--initialize', '--quiet')
// pgbench exits with an error when the hosts are lost.
const load = postgres('pgbench', '-n', '-c', '2', '--rate', '50', '-T', '230').catch(() => '')

t.test('the guide recovers the cluster and the database on new hosts', async t => {
  await follow('Set up backups')
  const checked = await follow('Check backups')
  t.match(checked, /Schedule: +every 1h.*\nLast success: .* ago/, 'the schedule is shown')
  const stateBackups = await snapshots('cluster', 'backups')
  const recorded = await snapshots('volume', 'backups', 'db-data')
  const early = await transactions()
  const committed = await until(
    async () => {
      const now = await transactions()
      return now.length > early.length + 20 && now
    },
    10_000,
    () => 'pgbench is not committing transactions',
  )
  // This snapshot is newer than the cluster backup, so that backup has no record of it.
  await cluster.run(h1, 'volume', 'backup', 'db-data')
  const volumeBackups = await snapshots('volume', 'backups', 'db-data')
  t.equal(volumeBackups.length, recorded.length + 1)

  const [task] = await cluster.running(h1, 'db')
  await Promise.all(lost.map(host => host.kill()))
  await Promise.all(fresh.map(host => cluster.startDaemon(host)))
  database = h4
  const startedMs = performance.now()

  await follow('1. Restore the cluster')
  const home = task?.node ?? ''
  const token = await cluster.run(h4, 'swarm', 'join-token', '-q', 'worker', '--node', home)
  t.match(
    await cluster.skein(lab.host('h5'), 'swarm', 'join', '--token', token, `${h4.address}:2377`),
    { code: 1, stderr: /does not have volume db-data/ },
    'a host without the volume cannot take over the lost node',
  )
  await follow('2. Add hosts')
  t.same(await cluster.running(h4, 'db'), [], 'the database waits for its data')
  for (const host of fresh)
    t.notMatch(await host.docker('volume', 'ls'), /db-data/, `${host.name} has no empty volume`)
  t.match(await cluster.run(h4, 'why', 'db.1'), /skein volume restore db-data/)
  t.same(await snapshots('cluster', 'backups'), stateBackups, 'the cluster backups are intact')
  t.same(
    await snapshots('volume', 'backups', 'db-data'),
    volumeBackups,
    'the volume backups are intact',
  )

  await follow('3. Restore the volumes')
  await isUp()
  t.comment(`recovered in ${Math.round((performance.now() - startedMs) / 1_000)} s`)
  const restored = new Set(await transactions())
  t.same(
    committed.filter(row => !restored.has(row)),
    [],
    `all ${committed.length} transactions from before the last backup were restored`,
  )
  t.equal(await sql(BALANCES), '1', 'no transaction was partially restored')
  t.equal(await postgres('pg_amcheck', '--install-missing', '--heapallindexed', 'postgres'), '')
  await postgres('pgbench', '-n', '-t', '10')

  await follow('4. Clean up')
  t.match(await cluster.run(h4, 'manager', 'status'), /tolerates the loss of 1 manager: 3 of 3/)
  t.equal((await cluster.rows(h4, 'node', 'ls')).length, 3)
  t.same((await snapshots('cluster', 'backups')).slice(1), stateBackups, 'backups continue')
  t.same((await snapshots('volume', 'backups', 'db-data')).slice(-2), volumeBackups)
  await client.kill()
  await load
})
