// Goal: on real hosts, a node whose one task uses 3 GB is not preferred to two idle nodes.
// Method: fill a task's memory on h1, run two idle tasks on each other host, and create a service.
// The hosts share a kernel, so only the containers' cgroups tell them apart.
import t from 'tap'
import { totalmem } from 'node:os'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'

const SLEEP = ['skein/tools:1', 'sleep', '100000']
/** dd fills its buffer, and then blocks because nothing reads the pipe. */
const FILL = 'dd if=/dev/zero bs=1000M count=1 | sleep 100000'

const cluster = await clusterFor(t, 'placement', { managers: 1 })
const h1 = cluster.firstHost()
const create = (name: string, ...args: string[]): Promise<string> =>
  cluster.run(h1, 'service', 'create', '--name', name, ...args)

t.test('new tasks avoid the node with the large task', async t => {
  const fill = ['skein/tools:1', 'sh', '-c', `${FILL} & ${FILL} & ${FILL}`]
  await Promise.all([
    create('big', '--constraint', 'node.hostname==h1', ...fill),
    create('idle', '--constraint', 'node.hostname!=h1', '--replicas', '4', ...SLEEP),
  ])
  let why = ''
  await until(
    async () => {
      why = await cluster.run(h1, 'why', 'big')
      const percent = Number(/this task's memory ([\d.]+) %/.exec(why)?.[1])
      return (percent / 100) * totalmem() > 2.9e9
    },
    30_000,
    () => `the leader does not know the large task's usage:\n${why}`,
  )
  t.comment(why)
  await Promise.all(['first', 'second'].map(name => create(name, ...SLEEP)))
  for (const name of ['first', 'second'])
    t.match(await cluster.running(h1, name), [{ node: /^h[23]$/ }], `${name} avoids h1`)
  await create('everywhere', '--replicas', '3', ...SLEEP)
  const nodes = (await cluster.running(h1, 'everywhere')).map(({ node }) => node)
  t.same(nodes.toSorted(), ['h1', 'h2', 'h3'], 'spreading replicas comes first')
  t.match(await cluster.run(h1, 'why', 'everywhere'), /h1 .* other used memory [1-9]/)
})
