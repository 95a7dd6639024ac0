// Goal: `stack clone --at` starts the revision of a backup's time on that backup's data, or says
// why it cannot, and only reads the source's repositories.
// Method: run the real CLI on a simulated cluster whose nodes share a bucket.
import t from 'tap'
import type { RestoreOrder } from '../../proto/index.ts'
import {
  aBackedUpShop,
  backedUpShopFile,
  clone,
  COPY,
  inventory,
  run,
  seenByCopy,
  shopData,
} from './clone-fixture.ts'
import { type SimulatedCluster, STACK } from './cluster.ts'

const OK = { exit: 0 }
const HOUR_MS = 3_600_000

const imageOfCopy = ({ store }: SimulatedCluster): string | undefined =>
  store.view(tx => tx.resolve('service', 'trial_web').spec?.task?.container?.image)

t.test('uses the data and the revision of that time', async t => {
  const shop = await aBackedUpShop(t)
  const { cluster } = shop
  await cluster.run(HOUR_MS / 6)
  t.match(await cluster.deploy(backedUpShopFile(2)), OK)
  await cluster.run(70_000)
  shop.write('two')
  t.match(await run(cluster, `stack backup ${STACK}`), OK)
  const restores: RestoreOrder[] = []
  for (const node of cluster.nodes) {
    const serve = node.onStream
    node.onStream = request => {
      if (request.volume?.restore) restores.push(request.volume.restore)
      serve(request)
    }
  }
  const repositories = (): string =>
    JSON.stringify([...(cluster.nodes[0]?.backups.repositories ?? [])])
  const [before, backups] = [inventory(cluster), repositories()]

  t.match(await clone(cluster, '--at 1d'), { exit: 1, output: /no backup that old; the oldest/ })
  const { exit, output } = await clone(cluster, '--at 5m')
  t.match({ exit, output }, { exit: 0, output: /revision 1\n[^]*data of backup \w{8} \(/ })
  t.notMatch(output, /paused/)
  t.same(seenByCopy(cluster), shopData('one'))
  t.match(imageOfCopy(cluster), 'site:1')
  t.same(
    restores.map(({ noLock }) => noLock),
    [true, true, true],
  )
  t.same(cluster.nodes.flatMap(({ checkpoints }) => checkpoints.steps).includes('TAKE'), false)
  t.match(await run(cluster, `stack rm ${COPY}`), OK)
  t.same([inventory(cluster), repositories()], [before, backups])

  t.match(await clone(cluster, '--at 1ms'), OK)
  t.same(seenByCopy(cluster), shopData('two'))
  t.match(imageOfCopy(cluster), 'site:2')
})

t.test('says why the revision of that time is not available', async t => {
  const { cluster } = await aBackedUpShop(t)
  await cluster.store.update(tx => {
    const { spec } = tx.cluster()
    tx.update('cluster', { ...tx.cluster(), spec: spec && { ...spec, revisionLimit: 2 } })
  })
  for (const version of [2, 3]) t.match(await cluster.deploy(backedUpShopFile(version)), OK)
  t.match(await clone(cluster, '--at 1ms'), {
    exit: 1,
    output: /revision 1, which ran at that time, is no longer in the history \(the oldest is 2\)/,
  })
  t.match(await run(cluster, 'service update --env-add KEY=other app_db'), OK)
  await cluster.run(70_000)
  t.match(await run(cluster, `stack backup ${STACK}`), OK)
  t.match(await clone(cluster, '--at 1ms'), { exit: 1, output: /changed outside of a deploy/ })
})

t.test('after a failed release, the revision is the one that kept running', async t => {
  const { cluster } = await aBackedUpShop(t)
  for (const node of cluster.nodes)
    node.pull = ({ spec }) => (spec?.container?.image.startsWith('site:2') ? 'missing' : 'done')
  t.not((await cluster.deploy(backedUpShopFile(2), '--timeout', '3m')).exit, 0)
  await cluster.run(70_000)
  t.match(await run(cluster, `stack backup ${STACK}`), OK)
  for (const flags of ['--at 1ms', ''])
    t.match((await clone(cluster, `${flags} --dry-run`)).output, /copy of app, revision 1\n/, flags)
})

t.test('a backup that may be inconsistent has to be selected by its ID', async t => {
  const { cluster } = await aBackedUpShop(t)
  for (const [newest] of cluster.nodes[0]?.backups.repositories?.values() ?? [])
    Object.assign(newest ?? {}, { torn: true })
  const { exit, output } = await clone(cluster, '--at 1ms --without db')
  const advised = /run: skein (stack clone .*)/.exec(output)?.[1] ?? ''
  t.match({ exit, advised }, { exit: 1, advised: /--snapshot \w{8} app trial --without db/ })
  t.match(await run(cluster, advised), { exit: 0, output: /may be inconsistent/ })
})

t.test('lists the data that the backup lacks, and restores that of a lost node', async t => {
  const { cluster } = await aBackedUpShop(t)
  const [text = ''] = Object.values(backedUpShopFile(1))
  const file = text.replace('every: 240h', 'every: 240h, exclude: [db]')
  t.match(await cluster.deploy({ 'compose.yml': file }), OK)
  await cluster.run(70_000)
  t.match(await run(cluster, `stack backup ${STACK}`), OK)
  cluster.nodes[0]?.cut()
  await cluster.run(120_000)
  t.match(await clone(cluster), { exit: 1, output: /is on node n1, which is not available/ })
  t.match(await clone(cluster, '--at 1ms'), {
    exit: 0,
    output: /starts empty: app_db \(no backup of it was found\)/,
  })
  t.same(seenByCopy(cluster), { ...shopData('one'), 'trial_db.1:/db': '' })
})

t.test('restores the volumes that the source has stopped using since', async t => {
  const { cluster } = await aBackedUpShop(t)
  const [text = ''] = Object.values(backedUpShopFile(1))
  const file = text
    .replace('"./uploads:/uploads", /index', '"./uploads:/uploads"')
    .replace('web:', 'www:')
    .replace('db:/db', 'db2:/db')
    .replace('{ db: {} }', '{ db2: {} }')
  t.match(await cluster.deploy({ 'compose.yml': file }, '--prune', '--force'), OK)
  await cluster.run(70_000)
  const { exit, output } = await clone(cluster, '--at 1m')
  t.equal(exit, 0, 'clones', { output })
  t.notMatch(output, /starts empty/)
  t.same(seenByCopy(cluster), shopData('one'))
})

t.test('warns of a volume that has been removed since', async t => {
  const { cluster } = await aBackedUpShop(t)
  const [text = ''] = Object.values(backedUpShopFile(1))
  const file = text.replace('db:/db', 'db2:/db').replace('{ db: {} }', '{ db2: {} }')
  t.match(await cluster.deploy({ 'compose.yml': file }, '--force'), OK)
  await cluster.run(70_000)
  await cluster.during(
    cluster.store.update(tx => tx.delete('volume', tx.resolve('volume', 'app_db').id)),
  )
  t.match(await clone(cluster, '--at 1m --dry-run'), {
    exit: 0,
    output: /the backup of 1 volume that stack app no longer has was not found/,
  })
})
