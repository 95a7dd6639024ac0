// Goal: a cluster can be created, joined and given more managers on hosts whose durable writes
// take 2 s.
// Method: delay the writes of real daemons before `swarm init`.
import t from 'tap'
import { Cluster, until } from '../support/cluster.ts'
import { labFor } from '../support/e2e.ts'

t.setTimeout(600_000)

t.test('init, join and promote succeed on slow disks', { timeout: 600_000 }, async t => {
  const lab = await labFor(t, 'slow-setup')
  const cluster = new Cluster(lab)
  const h1 = cluster.firstHost()
  for (const host of lab.hosts) {
    await cluster.startDaemon(host)
    await host.slowDisk(2_000)
  }
  await cluster.run(h1, 'swarm', 'init', '--advertise-addr', h1.address, '--encrypt-networks=false')
  await Promise.all([
    cluster.join(lab.host('h2'), 'manager'),
    cluster.join(lab.host('h3'), 'worker').then(() => cluster.run(h1, 'node', 'promote', 'h3')),
  ])
  const status = async (): Promise<string> => (await cluster.skein(h1, 'manager', 'status')).stdout
  await t.resolves(until(async () => (await status()).includes('3 of 3 voting'), 120_000, status))
})
