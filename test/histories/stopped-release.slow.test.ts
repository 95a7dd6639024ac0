// Goal: the plan that starts a stopped stack predicts what a failure of a new image will do.
// Method: deploy a new image with the real CLI to a simulated node, and crash its tasks.
import t from 'tap'
import { TaskState } from '../../proto/index.ts'
import { SECOND } from '../manager/world.ts'
import { aCluster, STACK } from './cluster.ts'

const SERVICE = `${STACK}_db`
const STAYS = ['no automatic rollback once the new image has run on the data', 'store:2'] as const
const RETURNS = ['a failure rolls the failed tasks back', 'store:1'] as const

const file = (image: string, volumes: readonly string[]) => ({
  'compose.yml': JSON.stringify({ services: { db: { image, volumes } }, volumes: { data: {} } }),
})

for (const [title, volumes, [prediction, image]] of [
  ['a named volume', ['data:/data'], STAYS],
  ['an anonymous volume', ['/data'], STAYS],
  ['no data', [], RETURNS],
] as const)
  t.test(`a service with ${title}`, async t => {
    const cluster = await aCluster(t, { nodes: [{}] })
    const running = () =>
      cluster.running(cluster.store.view(tx => tx.resolve('service', SERVICE).id))
    await cluster.deploy(file('store:1', volumes))
    await cluster.run(70 * SECOND)
    t.match(await cluster.skein('stack', 'stop', STACK), { exit: 0 })
    await cluster.run(70 * SECOND)

    t.match(await cluster.deploy(file('store:2', volumes)), { exit: 0, output: prediction })
    for (let crashes = 0; crashes < 2; crashes++) {
      for (const task of running()) cluster.nodes[0]?.report(task, TaskState.FAILED)
      await cluster.run(10 * SECOND)
    }
    await cluster.run(60 * SECOND)
    t.strictSame(
      running().map(({ spec }) => spec?.container?.image),
      [image],
    )
  })
