// Goal: an update outlasts a dependency that cannot be placed.
// Method: deploy with the real CLI to simulated nodes, with volumes on different nodes.
import t, { type Test } from 'tap'
import { TaskState } from '../../proto/index.ts'
import { isDesired } from '../../services/task/task.ts'
import { SECOND } from '../manager/world.ts'
import { aCluster } from './cluster.ts'

const MINUTE = 60 * SECOND
const on = (node: string): string =>
  `deploy: { placement: { constraints: [node.labels.${node} == yes] } }`
const file = (version: number, more = '') => ({
  'compose.yml': `services:
  files: { image: "files:1", volumes: ["files:/files"], ${version === 1 ? on('right') : ''} }
  db:
    { image: "store:${version}", healthcheck: { test: [CMD, check] }, ${version === 1 ? `volumes: ["db:/db"], ${on('left')}` : 'volumes: ["db:/db", "files:/files"]'} }
  api: { image: "api:${version}", depends_on: { db: { condition: service_healthy } }, ${more} }
  web: { image: "web:${version}", depends_on: [api] }
volumes: { db: {}, files: {} }`,
})

async function aBlockedStack(t: Test, more = '') {
  const nodes = [{ labels: { left: 'yes' } }, { labels: { right: 'yes' } }]
  const cluster = await aCluster(t, { nodes })
  await cluster.deploy(file(1))
  const { output } = await cluster.deploy(file(2, more))
  await cluster.run(11 * MINUTE)
  const images = (): readonly string[] =>
    cluster.store
      .view(tx => tx.list('task'))
      .filter(task => isDesired(task) && task.status?.state === TaskState.RUNNING)
      .map(task => task.spec?.container?.image.split('@')[0] ?? '')
      .toSorted()
  const move = /run: skein (volume move .*)/.exec(output)?.[1]?.split(' ') ?? []
  return { cluster, images, move }
}

t.test('the stack ends as the file says after the move that the plan gave', async t => {
  const { cluster, images, move } = await aBlockedStack(t)
  t.equal((await cluster.skein(...move)).exit, 0)
  await cluster.run(MINUTE)
  t.same(images(), ['api:2', 'files:1', 'store:2', 'web:2'])
})

t.test('the time limit begins once the dependency has a node', async t => {
  const { cluster, move } = await aBlockedStack(t)
  for (const node of cluster.nodes) {
    const { outcome } = node
    node.outcome = task => (task.serviceName === 'app_db' ? TaskState.FAILED : outcome(task))
  }
  await cluster.skein(...move)
  const why = async (): Promise<string> => (await cluster.skein('why', 'app_api')).output
  await cluster.run(9 * MINUTE)
  t.notMatch(await why(), /rolled back/)
  await cluster.run(2 * MINUTE)
  t.match(await why(), /rolled back: waited 10m0s/)
})

t.test('a declared time limit applies to a blocked dependency', async t => {
  const { cluster } = await aBlockedStack(t, 'x-skein: { wait_limit: 2m }')
  t.match((await cluster.skein('why', 'app_api')).output, /rolled back: waited 2m0s/)
})
