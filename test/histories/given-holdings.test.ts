// Goal: no automatic rollback makes the old holder of a volume a second writer.
// Method: deploy with the real CLI, let the old holder's update fail, and count the writers.
import t, { type Test } from 'tap'
import { TaskState } from '../../proto/index.ts'
import { SECOND } from '../manager/world.ts'
import { aCluster } from './cluster.ts'

const DATA = 'volumes: ["data:/data"]'
const file = (old: string, next: string) => ({
  'compose.yml': `services: { old: { ${old} }, next: { ${next} } }\nvolumes: { data: {} }`,
})

async function aStack(t: Test) {
  const cluster = await aCluster(t, { nodes: [{}] })
  const writers = (): readonly string[] =>
    cluster.store
      .view(tx => tx.list('task'))
      .filter(it => it.status?.state === TaskState.RUNNING && it.spec?.container?.mounts.length)
      .map(({ serviceName }) => serviceName)
  await cluster.deploy(file(`image: "old:1", ${DATA}`, 'image: "next:1"'))
  return { cluster, writers }
}

t.test('a service that was stopped for its successor is not rolled back', async t => {
  const { cluster, writers } = await aStack(t)
  for (const node of cluster.nodes) {
    const { outcome } = node
    node.outcome = task =>
      task.spec?.container?.image.startsWith('old:2') ? TaskState.FAILED : outcome(task)
  }
  const update = 'deploy: { update_config: { failure_action: rollback } }'
  const old = `image: "old:2", depends_on: [next], ${update}`
  await cluster.deploy(file(old, `image: "next:1", ${DATA}`), '--detach')
  await cluster.run(40 * SECOND)
  t.same(writers(), ['app_next'])
})

t.test('a service that is reverted before its successor is prepared keeps the volume', async t => {
  const { cluster, writers } = await aStack(t)
  for (const node of cluster.nodes)
    node.pull = task => (task.spec?.container?.image.startsWith('next:2') ? 'slow' : 'done')
  const old = 'image: "old:2", depends_on: [next]'
  await cluster.deploy(file(old, `image: "next:2", ${DATA}`), '--detach')
  await cluster.run(5 * SECOND)
  const id = cluster.store.view(tx => tx.resolve('service', 'app_old').id)
  await cluster.during(cluster.api.control.decideRollout({ id, promote: false }))
  for (const node of cluster.nodes) node.finishPulls()
  await cluster.run(20 * SECOND)
  t.same(writers(), ['app_old'])
})
