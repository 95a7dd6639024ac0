// Goal: under disk pressure a copy yields, and costs its source no checkpoint while the source can
// still write.
// Method: run the real CLI against simulated nodes, and change what a node reports about its disk.
import t, { type Test } from 'tap'
import { make } from '../../../proto/codec.ts'
import { type NodeDescription, TaskState, v1 } from '../../../proto/index.ts'
import { isServing } from '../../../services/task/task.ts'
import { aShop } from '../checkpoint-fixture.ts'
import { clone, COPY, run, seenByCopy, shopData } from '../clone-fixture.ts'
import { succeeds } from './fixture.ts'

const FULL = { diskPressure: '/var/lib/docker is nearly full' }

/** The source has two checkpoints, of which disk pressure spares only the newer one. */
async function aCopiedShop(t: Test) {
  const shop = await aShop(t)
  const { cluster } = shop
  await cluster.run(70_000)
  await shop.take()
  await shop.take()
  await succeeds(t, clone(cluster))
  return {
    cluster,
    checkpoints: async () => (await shop.list()).checkpoints.length,
    serving: () =>
      cluster.store
        .view(tx => tx.list('task'))
        .flatMap(task => (isServing(task) ? task.serviceName : []))
        .toSorted(),
    report: async (id: string, disk: Partial<NodeDescription>, waitMs = 130_000) => {
      await cluster.during(
        cluster.store.update(tx => {
          const node = tx.resolve('node', id)
          const description = make(v1.NodeDescription, { ...node.description, ...disk })
          tx.update('node', { ...node, description })
        }),
      )
      await cluster.run(waitMs)
    },
  }
}

t.test('a copy stops, says why, and starts again on its data once there is room', async t => {
  const { cluster, checkpoints, serving, report } = await aCopiedShop(t)
  for (const node of cluster.nodes) node.outcome = () => TaskState.RUNNING
  await succeeds(t, run(cluster, `run --detach ${COPY}_db import`))
  await report('n3', FULL)
  t.equal(serving().length, 5, 'a node without the copy')
  await report('n2', FULL)
  t.strictSame([serving(), await checkpoints()], [['app_db', 'app_web'], 2])
  const reason = /sealed copy and node n2 is low on disk space.*stack start trial.*stack rm trial/s
  t.match((await run(cluster, `why ${COPY}_web`)).output, reason)
  const [own, ofCopies] = (await run(cluster, 'status')).output.split('In sealed copies')
  t.match(own, /free up disk space on n2; .*skein stack rm trial/)
  t.match(ofCopies, reason)
  for (const line of [`stack start ${COPY}`, `run --detach ${COPY}_db import`])
    t.match(await run(cluster, line), { output: /cannot start, because node n2 is low on disk/ })

  await report('n2', { diskPressure: '' })
  t.match((await run(cluster, 'status')).output, reason, 'it does not start by itself')
  await succeeds(t, run(cluster, `stack start ${COPY}`))
  t.strictSame(seenByCopy(cluster), shopData('one'))
  t.notMatch((await run(cluster, 'status')).output, 'was stopped')
})

t.test('checkpoints expire if the disk goes on filling', async t => {
  const { checkpoints, report } = await aCopiedShop(t)
  await report('n2', FULL)
  await report('n2', { diskExhausted: true }, 2_000)
  t.equal(await checkpoints(), 1)
})

t.test('checkpoints expire only if the pressure outlasts the removal of the copy', async t => {
  const { cluster, checkpoints, report } = await aCopiedShop(t)
  await report('n2', FULL)
  await succeeds(t, run(cluster, `stack rm ${COPY}`))
  await cluster.run(20_000)
  t.equal(await checkpoints(), 2)
  await cluster.run(130_000)
  t.equal(await checkpoints(), 1)
})
