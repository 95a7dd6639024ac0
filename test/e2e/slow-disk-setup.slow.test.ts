// Goal: a cluster can be created and joined on hosts whose durable writes take 2 s.
// Method: delay the writes of real daemons before `swarm init`.
import t from 'tap'
import { Cluster, until } from '../support/cluster.ts'
import { labFor } from '../support/e2e.ts'

t.setTimeout(600_000)

t.test('init and join succeed on slow disks', { timeout: 600_000 }, async t => {
  const lab = await labFor(t, 'slow-setup', 2)
  const cluster = new Cluster(lab)
  const [h1, h2] = [lab.host('h1'), lab.host('h2')]
  for (const host of lab.hosts) {
    await cluster.startDaemon(host)
    await host.slowDisk(2_000)
  }

  t.match(await cluster.skein(h1, 'swarm', 'init', '--advertise-addr', h1.address), {
    code: 0,
    stderr: /^(?!.*Error)/s,
  })
  const token = await cluster.token('manager')
  t.match(await cluster.skein(h2, 'swarm', 'join', '--token', token, h1.address), {
    code: 0,
    stderr: /^(?!.*Error)/s,
  })
  const nodes = async (): Promise<string> => (await cluster.skein(h1, 'node', 'ls')).stdout
  await until(async () => /h2.*Ready.*Reachable/.test(await nodes()), 120_000, nodes)
})
