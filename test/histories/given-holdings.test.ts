// Goal: no automatic rollback makes the old holder of a volume a second writer.
// Method: deploy with the real CLI, let the old holder's update fail, and count the writers.
import t, { type Test } from 'tap'
import { type Task, TaskState } from '../../proto/index.ts'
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

t.test('a service whose own update has freed the volume is not rolled back', async t => {
  const { cluster, writers } = await aStack(t)
  const isBroken = (task: Task): boolean => task.spec?.container?.env[0] === 'BROKEN=1'
  for (const node of cluster.nodes) {
    const { outcome } = node
    node.pull = task => (task.spec?.container?.image.startsWith('next:2') ? 'slow' : 'done')
    node.outcome = task => (isBroken(task) ? TaskState.STARTING : outcome(task))
  }
  await cluster.run(70 * SECOND)
  const update = 'deploy: { update_config: { failure_action: rollback } }'
  const old = `image: "old:1", environment: [BROKEN=1], ${update}`
  await cluster.deploy(file(old, `image: "next:2", ${DATA}`), '--detach')
  for (let attempt = 0; attempt < 6; attempt++) {
    await cluster.run(10 * SECOND)
    for (const task of cluster.store.view(tx => tx.list('task')).filter(isBroken))
      if (task.status?.state === TaskState.STARTING)
        cluster.nodes[0]?.report(task, TaskState.FAILED)
  }
  for (const node of cluster.nodes) node.finishPulls()
  await cluster.run(10 * SECOND)
  t.same(writers(), ['app_next'])
})

const GIVEN = file('image: "old:2", depends_on: [next]', `image: "next:2", ${DATA}`)

async function aRevertedStack(t: Test) {
  const { cluster, writers } = await aStack(t)
  for (const node of cluster.nodes) {
    node.pull = task => (task.spec?.container?.image.startsWith('next:2') ? 'slow' : 'done')
    node.stopMs = () => 2 * SECOND
  }
  await cluster.deploy(GIVEN, '--detach')
  await cluster.run(5 * SECOND)
  const id = cluster.store.view(tx => tx.resolve('service', 'app_old').id)
  await cluster.during(cluster.api.control.decideRollout({ id, promote: false }))
  for (const node of cluster.nodes) node.finishPulls()
  await cluster.run(5 * SECOND)
  return { cluster, writers }
}

t.test('a reverted service keeps the volume across a restart, until the next deploy', async t => {
  const { cluster, writers } = await aRevertedStack(t)
  let most = 0
  t.teardown(cluster.store.watch(() => void (most = Math.max(most, writers().length))))
  const { id, spec, meta } = cluster.store.view(tx => tx.resolve('service', 'app_old'))
  const task = spec?.task && { ...spec.task, forceUpdate: 1 }
  await cluster.during(
    cluster.api.control.updateService({
      id,
      specVersion: meta?.specVersion,
      spec: { ...spec, task },
    }),
  )
  await cluster.run(20 * SECOND)
  t.same(writers(), ['app_old'])
  const { exit, output } = await cluster.deploy(GIVEN)
  t.equal(exit, 0, output)
  t.same([writers(), most], [['app_next'], 1])
})

t.test('a deploy after a revert waits for a task that has replaced a failed one', async t => {
  const { cluster, writers } = await aRevertedStack(t)
  const running = cluster.store
    .view(tx => tx.list('task'))
    .filter(it => it.serviceName === 'app_old' && it.status?.state === TaskState.RUNNING)
  for (const task of running) cluster.nodes[0]?.report(task, TaskState.FAILED)
  await cluster.run(20 * SECOND)
  t.same(writers(), ['app_old'])
  let most = 0
  t.teardown(cluster.store.watch(() => void (most = Math.max(most, writers().length))))
  const { exit, output } = await cluster.deploy(GIVEN)
  t.equal(exit, 0, output)
  t.same([writers(), most], [['app_next'], 1])
})

t.test('a file that gives the volume to both services ends the wait', async t => {
  const { cluster, writers } = await aRevertedStack(t)
  await cluster.deploy(file(`image: "old:1", ${DATA}`, `image: "next:2", ${DATA}`), '--force')
  t.same(writers().toSorted(), ['app_next', 'app_old'])
})
