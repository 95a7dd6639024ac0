// Goal: a deploy says beforehand that a CPU limit will be lowered.
// Method: deploy with the real CLI to simulated nodes, which have 64 cores.
import t from 'tap'
import { aCluster } from './cluster.ts'

t.test('a limit above the cores of every node is reported, and accepted', async t => {
  const cluster = await aCluster(t)
  const deploy = (cpus: number) =>
    cluster.deploy({ 'compose.yml': `services: { web: { image: "web:1", cpus: ${cpus} } }` })
  t.notMatch((await deploy(64)).output, /lowered/)
  t.match(await deploy(80), { exit: 0, output: /limit of 80 CPUs is lowered .* at most 64/ })
})
