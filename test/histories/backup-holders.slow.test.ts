// Goal: the records of backups in the cluster stop changing, whichever volumes share their holders.
// Method: run the real CLI against simulated nodes, which cannot copy backups to each other.
import t from 'tap'
import { aCluster, STACK } from './cluster.ts'
import type { Repositories } from './node-backups.ts'

t.setTimeout(120_000)

t.test('a named and an anonymous volume of one task cause no endless writes', async t => {
  const cluster = await aCluster(t)
  const repositories: Repositories = new Map()
  for (const node of cluster.nodes) node.backups.repositories = repositories
  const services = { db: { image: 'store:1', volumes: ['data:/data', '/wal'] } }
  const backup = { to: 'cluster', every: '1h' }
  const file = { 'x-skein': { backup }, services, volumes: { data: {} } }
  await cluster.deploy({ 'compose.yml': JSON.stringify(file) })
  t.match(await cluster.skein('stack', 'backup', STACK), { exit: 0 })
  await cluster.run(5_000)
  // The anonymous volume's backups are on the other node, as after a change of holders.
  await cluster.during(
    cluster.store.update(tx => {
      for (const volume of tx.list('volume')) {
        const { backup: stored, copies, spec } = volume
        const [holder] = stored?.holders ?? []
        if (!stored || !holder || spec?.annotations?.name === 'app_data') continue
        const used = [holder.nodeId, copies[0]?.nodeId]
        const nodeId = cluster.nodes.find(({ id }) => !used.includes(id))?.id ?? ''
        const holders = [{ ...holder, nodeId, capturedAtMs: holder.capturedAtMs + 1 }]
        tx.update('volume', { ...volume, backup: { ...stored, holders } })
      }
    }),
  )
  await cluster.run(100)
  let writes = 0
  cluster.store.watch(
    ({ changes }) => (writes += changes.filter(it => it.kind === 'volume').length),
  )
  await cluster.run(50)
  t.equal(writes, 0)
})
