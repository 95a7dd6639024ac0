// Goal: managers that use an external etcd behave like other managers: they initialize a cluster,
// join, survive the loss of the leader, and leave. A manager without the etcd options gets an error
// that explains the problem.
// Method: runs real daemons without engines against one real etcd, and stops them with SIGKILL.
import { randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { ensurePackages } from '../lab/install.ts'
import { Lab } from '../lab/lab.ts'
import { Cluster, until } from '../support/cluster.ts'
import { subnetOf } from '../support/e2e.ts'

const name = 'e2e-etcd'
await ensurePackages(['etcd-server'])
await (await Lab.attach(name).catch(() => undefined))?.down()
const lab = await Lab.up({ hosts: 4, name, subnet: subnetOf('etcd'), engines: false })
t.teardown(() => lab.down())
const [h1, h2, h3, h4] = lab.hosts
if (!h1 || !h2 || !h3 || !h4) throw new Error('the lab has too few hosts')

const url = (port: number): string => `http://${h4.address}:${port}`
await h4.spawn(
  [
    'etcd',
    `--data-dir=${join(h4.dir, 'etcd')}`,
    `--listen-client-urls=${url(2379)}`,
    `--advertise-client-urls=${url(2379)}`,
    `--listen-peer-urls=${url(2380)}`,
    `--initial-advertise-peer-urls=${url(2380)}`,
    `--initial-cluster=default=${url(2380)}`,
  ],
  { logFile: join(h4.dir, 'etcd.log') },
)
const keyFile = join(h4.dir, 'etcd.key')
writeFileSync(keyFile, randomBytes(32).toString('base64'))
let prefix = '/skein'
const cluster = new Cluster(lab, {
  daemonEnv: host =>
    host === h4
      ? {}
      : {
          SKEIN_ETCD_ENDPOINTS: url(2379),
          SKEIN_ETCD_DATA_KEY_FILE: keyFile,
          SKEIN_ETCD_PREFIX: prefix,
        },
})
await Promise.all(lab.hosts.map(host => cluster.startDaemon(host)))
await cluster.run(h1, 'swarm', 'init', '--advertise-addr', h1.address, '--encrypt-networks=false')

t.test('another cluster cannot use the same prefix in etcd', async t => {
  const { code, stderr } = await cluster.skein(h2, 'swarm', 'init', '--advertise-addr', h2.address)
  t.not(code, 0)
  t.match(stderr, /a cluster already exists in etcd under \/skein: join it, or choose a different/)
})

t.test('managers join, and the cluster tolerates the loss of all but one', async t => {
  await cluster.join(h2, 'manager')
  await cluster.join(h3, 'manager')
  const status = await cluster.run(h2, 'manager', 'status')
  t.match(
    status,
    /tolerates the loss of 2 managers: 3 of 3 voting managers are reachable and the quorum is 1/,
  )
  t.match(status, /The cluster state is stored in etcd, which has its own quorum/)
})

t.test('rejects a manager without the etcd options and explains why', async t => {
  await t.rejects(cluster.join(h4, 'manager'), {
    message: /stores its state in etcd, but the manager at .* with the same --etcd-\* options/,
  })
})

t.test(
  'writes continue after the leader and then a second of three managers are killed',
  async t => {
    await cluster.run(h1, 'network', 'create', 'before')
    await cluster.stopDaemon(h1, 'SIGKILL')
    await cluster.run(h2, 'network', 'create', 'after')
    await cluster.stopDaemon(h2, 'SIGKILL')
    await cluster.run(h3, 'network', 'create', 'alone')
    await cluster.startDaemon(h1)
    const names = await until(
      async () => (await cluster.rows(h1, 'network', 'ls')).map(row => row['Name']),
      30_000,
      () => 'the restarted manager is not responding',
    )
    for (const network of ['before', 'after', 'alone']) t.ok(names.includes(network), network)
  },
)

t.test('managers can be demoted and can leave without a majority', async t => {
  await cluster.startDaemon(h2)
  await until(
    async () => {
      const rows = await cluster.rows(h3, 'node', 'ls')
      return rows.filter(row => /Leader|Reachable/.test(row['ManagerStatus'] ?? '')).length === 3
    },
    30_000,
    () => cluster.run(h3, 'node', 'ls'),
  )
  await cluster.run(h3, 'node', 'demote', 'h1')
  await cluster.run(h2, 'swarm', 'leave', '--force')
  const managers = await until(
    async () => {
      const rows = await cluster.rows(h3, 'node', 'ls')
      const found = rows.filter(row => row['ManagerStatus'] !== '')
      return found.length === 1 && found
    },
    30_000,
    () => cluster.run(h3, 'node', 'ls'),
  )
  t.match(managers, [{ Hostname: 'h3', ManagerStatus: 'Leader' }])
})

t.test('restores a backup under a different etcd prefix', async t => {
  const file = join(h4.dir, 'cluster.bak')
  await cluster.run(h3, 'cluster', 'backup', file)
  await cluster.stopDaemon(h2)
  prefix = '/clusters/restored'
  await cluster.startDaemon(h2)
  await cluster.run(h2, 'cluster', 'restore', file, '--advertise-addr', h2.address)
  await cluster.run(h2, 'network', 'create', 'restored')
  const names = (await cluster.rows(h2, 'network', 'ls')).map(row => row['Name'])
  for (const network of ['before', 'after', 'alone', 'restored'])
    t.ok(names.includes(network), network)
})
