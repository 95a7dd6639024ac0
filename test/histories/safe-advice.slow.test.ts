// Goal: the advice after a failure never stops a database, removes a service or reverts other work.
// Method: provoke each failure with the real CLI on simulated nodes, and follow its advice.
import t, { type Test } from 'tap'
import { Exit } from '../../cli/failure.ts'
import { TaskState } from '../../proto/index.ts'
import { isServing } from '../../services/task/task.ts'
import { aShop, shopFile, WATCHED_MS } from './checkpoint-fixture.ts'
import { run } from './clone-fixture.ts'
import { aCluster } from './cluster.ts'

/** Deploys two services on n1. One has a named volume, and the other an anonymous one. */
async function aBusyNode(t: Test) {
  const cluster = await aCluster(t, { nodes: [{}, {}] })
  const services = {
    db: { image: 'store:1', volumes: ['data:/data'] },
    queue: { image: 'queue:1', volumes: ['/spool'] },
  }
  await run(cluster, 'node update --availability pause n2')
  await cluster.deploy({ 'compose.yml': JSON.stringify({ services, volumes: { data: {} } }) })
  await run(cluster, 'node update --availability active n2')
  await cluster.run(WATCHED_MS)
  const serving = () => cluster.store.view(tx => tx.list('task').filter(isServing))
  const follow = async (output: string): Promise<readonly string[]> => {
    const [, command = ''] = /skein (node drain [\w -]+)/.exec(output) ?? []
    t.match(await run(cluster, command), { exit: 0 }, command)
    return serving().map(({ nodeId }) => nodeId)
  }
  return { cluster, serving, follow }
}

t.test('a cancelled drain says so, and its advice moves the data', async t => {
  const { cluster, follow } = await aBusyNode(t)
  const { control } = cluster.api
  const drain = run(cluster, 'node drain --move-data n1')
  let isCancelled = false
  cluster.store.watch(() => {
    if (isCancelled || !cluster.store.view(tx => tx.get('node', 'n1')?.drain)) return
    isCancelled = true
    cluster.clock.after(0, () => void control.drainNode({ id: 'n1', cancel: true }))
  })
  const { exit, output } = await drain
  t.match([exit, output], [1, 'Error: the drain of n1 was cancelled'])
  t.strictSame(await follow(output), ['n2', 'n2'])
})

t.test("the advice for a task on a paused node keeps the node's database running", async t => {
  const { cluster, serving, follow } = await aBusyNode(t)
  await run(cluster, 'node update --availability pause n1')
  const queue = serving().find(({ serviceName }) => serviceName === 'app_queue')
  if (queue) cluster.nodes[0]?.report(queue, TaskState.FAILED)
  await cluster.run(20_000)
  t.strictSame(await follow((await run(cluster, 'why app_queue')).output), ['n2', 'n2'])
})

for (const isUpdated of [false, true])
  t.test(`a rollback with data on a drained node; updated earlier: ${isUpdated}`, async t => {
    const shop = await aShop(t)
    const { cluster } = shop
    const text = shopFile(1)['compose.yml']
    if (isUpdated) await cluster.deploy({ 'compose.yml': text.replace('store:1', 'store:2') })
    await cluster.run(WATCHED_MS)
    await shop.take()
    await run(cluster, 'node drain n2')
    const { exit, output } = await run(cluster, 'stack rollback --with-data --yes app')
    t.equal(exit, Exit.UNPLACEABLE)
    t.match(output, 'skein node update --availability active n2')
    t.notMatch(output, /service rm|to roll back:/)
  })

t.test('only the command that has created a service suggests removing it', async t => {
  const cluster = await aCluster(t)
  const create = 'service create --name db --constraint node.hostname==none store:1'
  t.match(await run(cluster, create), { exit: Exit.UNPLACEABLE, output: 'skein service rm db' })
  for (const command of ['service scale db=2', 'service update --env-add A=1 db']) {
    const { exit, output } = await run(cluster, command)
    t.equal(exit, Exit.UNPLACEABLE)
    t.notMatch(output, 'service rm')
  }
})
