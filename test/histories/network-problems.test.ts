// Goal: what a node could not apply appears in the deploy's output, in status and in why.
// Method: a simulated node reports problems in its description; run the real CLI.
import t, { type Test } from 'tap'
import { aCluster } from './cluster.ts'

const file = (port: number) => ({
  'compose.yml': JSON.stringify({
    services: { web: { image: 'web:1', ports: [`${port}:80`], deploy: { mode: 'global' } } },
  }),
})

async function reporting(t: Test, problem: { message: string; port?: string }) {
  const cluster = await aCluster(t)
  const { description } = cluster.store.view(tx => tx.resolve('node', 'n2'))
  cluster.agent('n2').send({ description: { ...description, networkProblems: [problem] } })
  await cluster.run(2_000)
  return cluster
}

t.test('a port that a host process holds fails the deploy', async t => {
  const message = 'published port 8080/tcp is unavailable on node n2'
  const cluster = await reporting(t, { message, port: '8080/tcp' })
  const deployed = await cluster.deploy(file(8080))
  t.match(deployed, { exit: 1, output: message })
  t.notMatch(deployed.output, 'is up')
  t.match(await cluster.skein('status'), { exit: 9, output: /app_web.*8080\/tcp on n2/ })
  t.match(await cluster.skein('why', 'app_web'), { output: message })
  t.match(await cluster.deploy(file(8081)), { exit: 0, output: 'app is up' })
  t.notMatch((await cluster.skein('status')).output, '8080')
  const created = await cluster.skein('service', 'create', '-p', '8080:80', 'web:1')
  t.match(created, { exit: 1, output: message })
})

t.test('another lasting problem of a node with tasks is reported', async t => {
  const output = 'nft: operation not permitted'
  const cluster = await reporting(t, { message: output })
  t.match(await cluster.deploy(file(8080)), { exit: 0, output })
  t.match(await cluster.skein('status'), { output })
  t.match(await cluster.skein('why', 'app_web'), { output })
})
