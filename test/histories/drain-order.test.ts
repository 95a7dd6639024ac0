// Goal: a declared stop-first order applies to drains and moves, and a published service's
// default order does not.
// Method: run the real CLI against simulated nodes, and count the running tasks after every change.
import t, { type Test } from 'tap'
import { TaskState } from '../../proto/index.ts'
import { aCluster } from './cluster.ts'

const STOP_FIRST = 'update_config: { order: stop-first }'
const file = (deploy: string) => ({
  'compose.yml': `services: { worker: { image: "worker:1", ports: ["80:80"], deploy: { ${deploy} } } }`,
})

/** Deploys the worker on n1, and then makes n2 available. */
async function aWorker(t: Test, deploy: string) {
  const cluster = await aCluster(t, { nodes: [{}, {}] })
  await cluster.skein('node', 'update', '--availability', 'pause', 'n2')
  await cluster.deploy(file(deploy))
  await cluster.skein('node', 'update', '--availability', 'active', 'n2')
  const running = () =>
    cluster.store.view(tx => tx.list('task')).filter(it => it.status?.state === TaskState.RUNNING)
  /** Returns the command's output, and the fewest and the most tasks that ran meanwhile. */
  const run = async (line: string) => {
    const counts = [running().length]
    const stop = cluster.store.watch(() => counts.push(running().length))
    const { exit, output } = await cluster.skein(...line.split(' '))
    stop()
    t.equal(exit, 0, output)
    return { output, range: [Math.min(...counts), Math.max(...counts)] }
  }
  return { cluster, run, running }
}

t.test('a declared order stops the task first, as the dry run says', async t => {
  const { run, running } = await aWorker(t, STOP_FIRST)
  const { output } = await run('node drain --dry-run n1')
  t.match(output, 'stops first, then starts on n2: the update order is stop-first')
  t.same((await run('node drain n1')).range, [0, 1])
  t.equal(running().length, 1)
})

t.test('a default order overlaps, until the user sets it', async t => {
  const { run, running } = await aWorker(t, 'update_config: { delay: 1s }')
  const drained = await run('node drain n1')
  t.match(drained.output, 'it stops once its replacement is running')
  t.same(drained.range, [1, 2])
  await run('node update --availability active n1')
  const [task] = running()
  await run('service update --update-order stop-first app_worker')
  t.equal(running()[0]?.id, task?.id)
  t.same((await run('node drain n2')).range, [0, 1])
})

t.test('the task keeps running while its replacement has no node', async t => {
  const { run, running, cluster } = await aWorker(t, STOP_FIRST)
  await run('node update --availability pause n2')
  t.match(
    (await cluster.skein('node', 'drain', 'n1')).output,
    'keeps running here until it can move',
  )
  t.equal(running().length, 1)
})

t.test('replicas take turns in a drain and when they are rebalanced', async t => {
  const { run, running } = await aWorker(t, `replicas: 4, ${STOP_FIRST}`)
  t.same((await run('node drain n1')).range, [3, 4])
  await run('node update --availability active n1')
  t.same((await run('rebalance')).range, [3, 4])
  t.same([running().length, new Set(running().map(task => task.nodeId)).size], [4, 2])
})
