// Goal: the records of backups in the cluster stop changing and report no false problem, whichever
// volumes share their holders.
// Method: run the real CLI against simulated nodes, which copy backups only after simulateCopies().
import t from 'tap'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import { errorFrame } from '../../proto/status.ts'
import { sleep } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import { aCluster, type SimulatedCluster, STACK } from './cluster.ts'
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

/** Lets the nodes copy backups. As on a real holder, a repository's new writer cancels the last. */
function simulateCopies({ nodes, clock }: SimulatedCluster): void {
  const writers = new Map<string, () => void>()
  for (const { id, backups } of nodes) {
    const serve = backups.serve.bind(backups)
    backups.serve = (request, stream) => {
      const { id: streamId, volume: order } = request
      if (order?.kind === 'serve' && order.serve.write) {
        const key = `${id} ${order.serve.volumeId}`
        const error = new StatusError('Aborted', 'a newer request is now writing to the repository')
        let isOpen = true
        stream.onEnd(() => (isOpen = false))
        writers.get(key)?.()
        writers.set(key, () => isOpen && stream.send(make(v1.StreamFrame, errorFrame(error))))
      }
      if (order?.kind !== 'copy') return serve(request, stream)
      void sleep(clock, 1_000).then(() => {
        const volume = { snapshot: order.copy.snapshot }
        stream.send(make(v1.StreamFrame, { streamId, volume }))
        stream.send(make(v1.StreamFrame, { streamId, end: true }))
      })
      return true
    }
  }
}

t.test('the backups of a task with an anonymous volume change holders without errors', async t => {
  const cluster = await aCluster(t)
  const repositories: Repositories = new Map()
  for (const node of cluster.nodes) node.backups.repositories = repositories
  simulateCopies(cluster)
  const errors = new Set<string>()
  cluster.store.watch(({ changes }) => {
    for (const { kind, after } of changes)
      if (kind === 'volume' && after?.backup?.copiesError) errors.add(after.backup.copiesError)
  })
  const services = { db: { image: 'store:1', volumes: ['data:/data', '/wal', '/a', '/b'] } }
  const backup = { to: 'cluster', every: '1h', copies: 2 }
  const file = { 'x-skein': { backup }, services, volumes: { data: {} } }
  await cluster.deploy({ 'compose.yml': JSON.stringify(file) })
  t.match(await cluster.skein('stack', 'backup', STACK), { exit: 0 })
  await cluster.run(120_000)
  const holders = (): readonly string[] =>
    cluster.store
      .view(tx => tx.list('volume'))
      .flatMap(
        it =>
          it.backup?.holders
            .map(({ nodeId }) => nodeId)
            .toSorted()
            .join() ?? [],
      )
  const [to = ''] = holders()[0]?.split(',') ?? []
  t.match(await cluster.skein('volume', 'move', 'app_data', '--to', to), { exit: 0 })
  await cluster.run(30_000)
  const others = cluster.nodes.map(({ id }) => id).filter(id => id !== to)
  t.strictSame(holders(), Array(4).fill(others.join()))
  t.strictSame(
    [...errors].filter(text => !/^\d of 2 copies: copying to/.test(text)),
    [],
  )
})
