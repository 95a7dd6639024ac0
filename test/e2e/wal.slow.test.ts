// Goal: no acknowledged write is lost if the last record in a manager's log is incomplete.
// Corruption earlier in the log is reported with its position and a remedy, and the other managers
// keep working.
// Method: run three managers and modify one manager's files while its daemon is stopped.
import t from 'tap'
import { openSync, closeSync, readFileSync, truncateSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { nodeFs, readLog, segmentName } from 'raft-ts/storage'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'
import { runPrinted } from '../support/printed.ts'
import type { Host } from '../lab/lab.ts'

const cluster = await clusterFor(t, 'wal')
const [h1, h2, h3] = cluster.lab.hosts
if (!h1 || !h2 || !h3) throw new Error('the lab has too few hosts')

/**
 * Returns the path of a manager's current log segment and the offset at which its last record ends.
 */
const segment = async (host: Host): Promise<{ path: string; size: number }> => {
  const dir = join(host.dir, 'skein/manager/raft/wal')
  const { tail } = await readLog(nodeFs, dir, { countOnly: true })
  if (!tail) throw new Error(`no log segment in ${dir}`)
  return { path: join(dir, segmentName(tail.sequence)), size: tail.size }
}
const dataDir = (host: Host): string => join(host.dir, 'skein')
const label = (host: Host, via: Host, text: string): Promise<string> =>
  cluster.run(via, 'node', 'update', '--label-add', text, host.name)
const untilManagers = (via: Host): Promise<unknown> =>
  until(
    async () => {
      const rows = await cluster.rows(via, 'node', 'ls')
      return rows.every(
        row => row['Status'] === 'Ready' && /Leader|Reachable/.test(row['ManagerStatus'] ?? ''),
      )
    },
    40_000,
    () => cluster.run(via, 'node', 'ls'),
  )

t.test('an incomplete last record is truncated, and acknowledged writes are preserved', async t => {
  await label(h1, h1, 'before=tear')
  await cluster.stopDaemon(h3, 'SIGKILL')
  const { path, size } = await segment(h3)
  truncateSync(path, size - 3)
  await cluster.startDaemon(h3)
  await untilManagers(h1)
  t.match(await cluster.run(h3, 'node', 'inspect', 'h1'), /"before": ?"tear"/)
})

t.test('killing all managers with incomplete last records loses no acknowledged write', async t => {
  await label(h2, h1, 'all=torn')
  await Promise.all(cluster.lab.hosts.map(host => cluster.stopDaemon(host, 'SIGKILL')))
  // On a majority of the managers, append a torn write that was never acknowledged.
  for (const host of [h1, h2]) {
    const { path, size } = await segment(host)
    const file = openSync(path, 'r+')
    writeSync(file, Buffer.alloc(20, 7), 0, 20, size)
    closeSync(file)
  }
  await Promise.all(cluster.lab.hosts.map(host => cluster.startDaemon(host)))
  await untilManagers(h1)
  t.match(await cluster.run(h1, 'node', 'inspect', 'h2'), /"all": ?"torn"/)
})

t.test(
  'mid-log corruption is reported with file and offset, left intact, and does not stop other managers',
  async t => {
    // Damage to the last record would count as a torn write, so another one has to follow.
    const { path, size } = await segment(h3)
    await label(h1, h1, 'before=damage')
    await until(
      async () => (await segment(h3)).size > size,
      10_000,
      () => 'no record is added',
    )
    await cluster.stopDaemon(h3, 'SIGKILL')
    const damaged = readFileSync(path)
    const at = size - 1
    damaged[at] = (damaged[at] ?? 0) ^ 0xff
    const file = openSync(path, 'r+')
    writeSync(file, damaged, 0, damaged.length, 0)
    closeSync(file)

    await cluster.startDaemon(h3)
    const output = await until(
      async () => {
        const { stdout, stderr } = await cluster.skein(h3, 'swarm', 'info')
        return /damaged|corrupt/i.test(stdout + stderr) && stdout + stderr
      },
      20_000,
      async () => `the corruption is not reported:\n${await cluster.run(h3, 'swarm', 'info')}`,
    )
    t.match(output, new RegExp(path.split('/').at(-1) ?? ''))
    t.match(output, /offset \d+|at \d+|byte \d+/)
    t.same(readFileSync(path), damaged, 'the corrupt file is not modified')

    await label(h1, h1, 'while=damaged')
    t.match(await cluster.run(h2, 'node', 'inspect', 'h1'), /"while": ?"damaged"/)
  },
)

/** The output of `manager repair`, which ends with the suggested next steps. */
let advice = ''

t.test(
  'manager repair requires a stopped daemon, shows what will be lost, and truncates the log',
  async t => {
    const refused = await cluster.skein(h3, 'manager', 'repair', '--data-dir', dataDir(h3), '--yes')
    t.not(refused.code, 0)
    t.match(refused.stderr, /in use by process \d+ \(skein daemon, version \S+\)/)
    await cluster.stopDaemon(h3, 'SIGTERM')
    const done = await cluster.skein(h3, 'manager', 'repair', '--data-dir', dataDir(h3), '--yes')
    t.match(done.stdout, /is damaged at byte \d+/)
    t.match(done.stdout, /the log now ends at entry \d+/)
    // A follower may have received all entries in one log record, so the list of managers may have
    // been lost too.
    t.match(
      done.stdout,
      /(is one of 3 managers|list of managers was among the lost entries).*join again/,
    )
    advice = done.stdout
    await cluster.startDaemon(h3)
  },
)

t.test('the repaired manager leaves and rejoins', async t => {
  await cluster.run(h1, 'node', 'demote', 'h3')
  await runPrinted(cluster, h3, advice, 'skein swarm leave')
  await until(
    async () =>
      (await cluster.rows(h1, 'node', 'ls')).some(
        row => row['Hostname'] === 'h3' && row['Status'] === 'Down',
      ),
    40_000,
    () => cluster.run(h1, 'node', 'ls'),
  )
  await cluster.run(h1, 'node', 'rm', '--force', 'h3')
  await cluster.join(h3, 'manager')
  await untilManagers(h1)
  t.match(await cluster.run(h3, 'node', 'inspect', 'h1'), /"while": ?"damaged"/)
})
