// Goal: a deploy does not report success before its published ports work, and says why they do not.
// Method: simulated nodes apply their tables late, or report closed ports; run the real CLI.
import t from 'tap'
import { aCluster, type SimulatedCluster } from './cluster.ts'

const HELD = 'published port 8081/tcp is unavailable on node n2'

const file = (...ports: string[]) => ({
  'compose.yml': JSON.stringify({
    services: {
      web: { image: 'web:1', ports, deploy: { placement: { constraints: ['node.hostname==n1'] } } },
    },
  }),
})

/** Returns the result of the deploy and how long it took. */
async function timed(cluster: SimulatedCluster, files: Record<string, string>) {
  const startedMs = cluster.clock.now()
  const result = await cluster.deploy(files)
  return { ...result, ms: cluster.clock.now() - startedMs }
}

t.test('a deploy waits for a node that is slow to report a held port', async t => {
  const cluster = await aCluster(t)
  const usual = await timed(cluster, file('8080:80'))
  const { description } = cluster.store.view(tx => tx.resolve('node', 'n2'))
  const slow = cluster.agent('n2')
  slow.applies = false
  cluster.clock.after(usual.ms + 10_000, () => {
    const networkProblems = [{ message: HELD, port: '8081/tcp' }]
    slow.send({ description: { ...description, networkProblems } })
    slow.acknowledge()
  })
  const other = { 'compose.yml': file('8081:80')['compose.yml'].replace('web', 'api') }
  const deployed = await cluster.deploy(other)
  t.match(deployed, { exit: 1, output: HELD })
  t.notMatch(deployed.output, 'is up')
})

t.test('a change of ports waits for the nodes, for a limited time', async t => {
  const cluster = await aCluster(t)
  await cluster.deploy(file('8080:80'))
  cluster.agent('n2').applies = false
  const unchanged = await timed(cluster, file('8080:80'))
  t.notMatch(unchanged.output, 'Warning')
  t.ok(unchanged.ms < 2_000, 'ports that a node already has are not awaited')
  const output = /Warning: node n2 has not applied the published ports after 30 s/
  t.match(await cluster.deploy(file('8080:80', '8081:80')), { exit: 0, output })
})

t.test('a deploy does not wait for a disconnected node', async t => {
  const cluster = await aCluster(t)
  cluster.agent('n2').cut()
  const deployed = await timed(cluster, file('8080:80'))
  t.match(deployed, { exit: 0, output: 'app is up' })
  t.notMatch(deployed.output, 'not applied')
  t.ok(deployed.ms < 20_000)
})

t.test('a task that listens on none of its published ports is reported', async t => {
  const cluster = await aCluster(t)
  cluster.agent('n1').details = () => ({
    container: { listeners: { ports: [3000] }, sockets: { names: [] } },
  })
  const text = 'nothing listens on port 80; the container listens on port 3000'
  t.match(await cluster.deploy(file('8080:80')), {
    exit: 0,
    output: `Warning: service app_web does not serve its published ports yet: ${text}`,
  })
  await cluster.run(20_000)
  t.match(await cluster.skein('status'), { exit: 9, output: text })

  t.notMatch((await cluster.deploy(file('8080:3000', '9229:9229'))).output, 'does not serve')
  await cluster.run(30_000)
  t.notMatch((await cluster.skein('status')).output, 'listens', 'one open port is enough')
})

t.test('a task that serves only its UDP port is not reported', async t => {
  const cluster = await aCluster(t)
  cluster.agent('n1').details = () => ({
    container: { listeners: { ports: [] }, sockets: { names: ['514/udp'] } },
  })
  t.notMatch((await cluster.deploy(file('514:514/udp', '601:601'))).output, 'does not serve')
  await cluster.run(30_000)
  t.notMatch((await cluster.skein('status')).output, 'listens')
})

t.test('a deploy does not wait for ports that no node has to open', async t => {
  const cluster = await aCluster(t)
  const services = {
    idle: { image: 'web:1', ports: ['8080:80'], deploy: { replicas: 0 } },
    host: { image: 'web:1', ports: [{ published: 8081, target: 80, mode: 'host' }] },
  }
  const deployed = await cluster.deploy({ 'compose.yml': JSON.stringify({ services }) })
  t.match(deployed, { exit: 0, output: 'app is up' })
  t.notMatch(deployed.output, 'not applied')
  await cluster.skein('stack', 'stop', 'app')
  const updated = await cluster.skein('service', 'update', '--publish-add', '8083:80', 'app_idle')
  t.notMatch(updated.output, 'not applied')
})
