// Goal: a UDP client that keeps its socket is served once the port is published, and in an update.
// Method: the client starts first, and the tasks close their socket long before they exit.
import t from 'tap'
import { clusterFor } from '../../support/e2e.ts'
import { FLOW, flow, serveFlow } from '../../support/flow.ts'

const LIMIT = { timeout: 300_000 }
t.setTimeout(LIMIT.timeout)

t.test('a flow follows its service', LIMIT, async t => {
  const cluster = await clusterFor(t, 'udp', { hosts: 1, managers: 1 })
  const host = cluster.firstHost()
  const lost = flow<number>(cluster.lab.client, `follow ${host.address}:7000 2`, 120)
  const replicas = '--replicas 2 --replicas-max-per-node 2'
  const stop = '--drain-wait 2s --stop-grace-period 5s'
  await serveFlow(cluster, `--publish 7000:7000/udp --publish 7000:7000 ${replicas} ${stop}`)
  // An open connection keeps each task alive after its stop signal.
  await flow(cluster.lab.client, `datagrams ${host.address}:7000 40000`)
  const held = flow(cluster.lab.client, `watch ${host.address}:7000 2`, 120)
  await cluster.run(host, 'service', 'update', '--force', FLOW)
  t.ok((await lost) <= 1, `lost ${await lost}; only a reply that was on its way may be lost`)
  await held
})
