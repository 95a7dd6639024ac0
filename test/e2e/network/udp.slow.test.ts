// Goal: a UDP client that keeps its socket is served whenever the published port has a task.
// Method: the clients start first, and the tasks close their socket long before they exit.
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { clusterFor } from '../../support/e2e.ts'
import { FLOW, flow, serveFlow } from '../../support/flow.ts'

const LIMIT = { timeout: 300_000 }
t.setTimeout(LIMIT.timeout)

t.test('a flow follows its service', { ...LIMIT }, async t => {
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

t.test('a sender on a node may begin before its receiver', { ...LIMIT }, async t => {
  const cluster = await clusterFor(t, 'udp', { hosts: 2, managers: 1 })
  const host = cluster.firstHost()
  /** Sends until `count` different tasks have replied. */
  const send = (count: number): Promise<string>[] =>
    ['127.0.0.1', host.address, '::1'].map(address =>
      flow(host, `follow ${address}:7000 ${count}`, (count - 1) * 60).then(
        () => '',
        () => address,
      ),
    )
  const unserved = async (senders: readonly Promise<string>[]): Promise<string[]> =>
    (await Promise.all(senders)).filter(Boolean)
  const update = (...flags: string[]) => cluster.run(host, 'service', 'update', ...flags, FLOW)
  const [untilFirst, untilSecond] = [send(1), send(2)]
  await serveFlow(cluster, '--publish 7000:7000/udp --replicas 1 --constraint node.hostname==h1')
  t.same(await unserved(untilFirst), [], 'the first task replies')

  await update('--replicas', '0')
  await sleep(2_000)
  const moved = ['--constraint-rm', 'node.hostname==h1', '--constraint-add', 'node.hostname==h2']
  await update('--replicas', '1', ...moved)
  t.same(await unserved(untilSecond), [], 'after a gap, a task on another node replies')
})
