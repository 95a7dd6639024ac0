// Goal: a move succeeds only if the tasks run again, keeps the old data until they work, and takes
// the checkpoints along.
// Method: run the real CLI against simulated nodes, on some of which the tasks fail.
import t, { type Test } from 'tap'
import { TaskState, v1 } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { isCopyName } from '../../services/data/checkpoint.ts'
import { isServing } from '../../services/task/task.ts'
import { SECOND } from '../manager/world.ts'
import { aShop } from './checkpoint-fixture.ts'
import { aCluster, STACK } from './cluster.ts'

t.setTimeout(180_000)

const MINUTE = 60 * SECOND

/** Deploys a database on n1, which stores "one". Only n2 can take it from there. */
async function aDatabase(t: Test, mount = 'data:/data', others: object = {}) {
  const cluster = await aCluster(t, { nodes: [{}, {}] })
  const [n1, n2] = cluster.nodes
  if (!n1 || !n2) throw new Error('the cluster needs two nodes')
  const services = { db: { image: 'store:1', volumes: [mount] }, ...others }
  await cluster.skein('node', 'update', '--availability', 'pause', 'n2')
  await cluster.deploy({ 'compose.yml': JSON.stringify({ services, volumes: { data: {} } }) })
  await cluster.skein('node', 'update', '--availability', 'active', 'n2')
  await cluster.run(2 * MINUTE)
  const slot = cluster.store.view(tx => tx.byName('service', 'app_db')[0]?.keptVolumes?.slots[0])
  const isPath = mount.startsWith('.')
  const volume = slot?.volumes['/data'] ?? (isPath ? 'app_path-data' : 'app_data')
  n1.disk.contents.set(isPath ? `${cluster.project}/data` : volume, 'one')
  const matching = (isWanted: (name: string) => boolean): string[] =>
    cluster.nodes.flatMap(({ id, disk }) =>
      [...disk.volumes.keys()].filter(isWanted).map(name => `${id} ${disk.contents.get(name)}`),
    )
  return {
    cluster,
    n1,
    n2,
    volume,
    move: (to: string, ...flags: string[]) =>
      cluster.skein('volume', 'move', volume, '--to', to, ...flags),
    rollBack: (...flags: string[]) =>
      cluster.skein('stack', 'rollback', '--with-data', '--yes', ...flags, STACK),
    setAside: () => matching(name => name.includes('-before-')),
    copies: () => matching(isCopyName),
    serving: () =>
      cluster.store.view(tx => tx.list('task').filter(isServing)).map(({ nodeId }) => nodeId),
    isListed: async () => (await cluster.skein('volume', 'ls')).output.includes('-before-'),
  }
}

for (const mount of ['data:/data', '/data'])
  t.test(`${mount}: the old copy is deleted once the task has worked`, async t => {
    const db = await aDatabase(t, mount)
    t.match(await db.cluster.skein('node', 'drain', '--move-data', 'n1'), { exit: 0 })
    t.strictSame([db.serving(), db.setAside(), await db.isListed()], [['n2'], ['n1 one'], true])
    await db.cluster.run(MINUTE)
    t.strictSame([db.setAside(), await db.isListed()], [[], false])
    t.equal(db.n2.disk.contents.get(db.volume), 'one')
  })

for (const [mount, ...command] of [
  ['data:/data', 'volume', 'move', 'app_data', '--to', 'n2'],
  ['data:/data', 'node', 'drain', '--move-data', 'n1'],
  ['/data', 'node', 'drain', 'n1'],
])
  t.test(`${command.join(' ')} fails, and keeps the old copy, if the task crashes`, async t => {
    const db = await aDatabase(t, mount)
    const { outcome } = db.n2
    db.n2.outcome = () => TaskState.FAILED
    const output = /has moved to n2, but app_db\.1 is not running.*skein volume move \w+ --to n1/s
    t.match(await db.cluster.skein(...command), { exit: 1, output })
    await db.cluster.run(20 * MINUTE)
    db.n2.outcome = outcome
    await db.cluster.run(10 * MINUTE)
    t.strictSame([db.serving(), db.setAside(), await db.isListed()], [['n2'], ['n1 one'], true])
  })

t.test('a task that crashes soon after it has started fails the move', async t => {
  const { cluster, n2, move, setAside } = await aDatabase(t)
  n2.onReport = (task, state) => {
    if (state === TaskState.RUNNING)
      cluster.clock.after(3 * SECOND, () => n2.report(task, TaskState.FAILED, '', 'cannot open'))
  }
  t.match(await move('n2'), { exit: 1, output: 'cannot open' })
  await cluster.run(20 * MINUTE)
  t.strictSame(setAside(), ['n1 one'])
})

t.test('the suggested move back works, and keeps the data from before the crashes', async t => {
  const db = await aDatabase(t)
  db.n2.outcome = () => TaskState.FAILED
  await db.move('n2')
  db.n2.disk.contents.set(db.volume, 'damaged')
  t.match(await db.move('n1'), { exit: 0 })
  await db.cluster.run(20 * MINUTE)
  t.strictSame([db.serving(), db.setAside()], [['n1'], ['n1 one']])
})

t.test('quick moves of working tasks leave nothing behind, unless --keep is given', async t => {
  const script = { image: 'chown:1', volumes: ['data:/data'], restart: 'no' }
  const depends_on = { script: { condition: 'service_completed_successfully' } }
  const db = await aDatabase(t, 'data:/data', { script, web: { image: 'site:1', depends_on } })
  for (const to of ['n2', 'n1']) t.match(await db.move(to), { exit: 0 })
  await db.cluster.run(2 * MINUTE)
  t.strictSame(db.setAside(), [])
  await db.move('n2', '--keep')
  await db.cluster.run(20 * MINUTE)
  t.strictSame(db.setAside(), ['n1 one'])
})

t.test('a full disk, on which nothing can be set aside, is freed once the task works', async t => {
  const db = await aDatabase(t)
  db.n1.onVolumeOrder = ({ remove }) =>
    remove?.kind === v1.VolumeLeftover.Kind.KEPT_SOURCE
      ? new StatusError('Internal', 'no space left on device')
      : undefined
  t.match(await db.move('n2'), { exit: 0 })
  t.ok(db.n1.disk.hasData(db.volume))
  await db.cluster.run(MINUTE)
  t.notOk(db.n1.disk.hasData(db.volume))
})

/** Starts to move a named and an anonymous volume to n2, and stops the old task slowly. */
async function aMoveOfTwo(t: Test) {
  const db = await aDatabase(t, 'data:/data', {
    db: { image: 'store:1', volumes: ['data:/data', '/wal'] },
  })
  db.n1.stopMs = () => 5 * SECOND
  await db.move('n2', '--detach')
  await db.cluster.run(SECOND)
  const volumes = () =>
    db.cluster.store
      .view(tx => tx.list('volume'))
      .map(({ move, lastMove }) => (move ? 'moving' : lastMove?.error))
  t.strictSame(volumes(), ['moving', 'moving'])
  return { ...db, volumes }
}

t.test('a cancellation ends the move of all volumes of a task', async t => {
  const db = await aMoveOfTwo(t)
  await db.cluster.skein('volume', 'move', '--cancel', db.volume)
  await db.cluster.run(MINUTE)
  t.strictSame([db.volumes(), db.serving()], [['cancelled', 'cancelled'], ['n1']])
  t.match(await db.move('n2'), { exit: 0 })
})

for (const failing of ['named', 'anonymous'])
  t.test(`a new leader ends both moves if it cannot copy the ${failing} volume`, async t => {
    const db = await aMoveOfTwo(t)
    db.n2.onVolumeOrder = ({ volume, fetch }) =>
      fetch && (volume === db.volume) === (failing === 'named')
        ? new StatusError('ResourceExhausted', 'the disk is full')
        : undefined
    await db.cluster.during(db.cluster.stop())
    for (const loop of db.cluster.parts.loops) loop.start()
    await db.cluster.run(100)
    for (const node of db.cluster.nodes) node.connect()
    await db.cluster.run(MINUTE)
    t.match(db.volumes(), [/the disk is full/, /the disk is full/])
    t.strictSame(db.serving(), ['n1'])
  })

t.test('the old copy of a volume without tasks is kept until a task has worked', async t => {
  const db = await aDatabase(t)
  await db.cluster.skein('stack', 'stop', STACK)
  t.match(await db.move('n2'), { exit: 0 })
  await db.cluster.run(2 * MINUTE)
  t.strictSame([db.setAside(), await db.isListed()], [['n1 one'], true])
  await db.cluster.skein('stack', 'start', STACK)
  await db.cluster.run(MINUTE)
  t.strictSame([db.n1.disk.hasData(db.volume), db.setAside()], [false, []])
})

t.test('rebalance --move-data fails if a task crashes soon after its move', async t => {
  const cluster = await aCluster(t, { nodes: [{}, {}] })
  const member = (volume: string) => ({
    image: 'store:1',
    volumes: [`${volume}:/data`],
    'x-skein': { group: 'store' },
  })
  const file = { services: { a: member('a'), b: member('b') }, volumes: { a: {}, b: {} } }
  await cluster.skein('node', 'update', '--availability', 'pause', 'n2')
  await cluster.deploy({ 'compose.yml': JSON.stringify(file) })
  await cluster.skein('node', 'update', '--availability', 'active', 'n2')
  await cluster.run(2 * MINUTE)
  const [, n2] = cluster.nodes
  if (!n2) throw new Error('the cluster needs two nodes')
  n2.onReport = (task, state) => {
    if (state === TaskState.RUNNING)
      cluster.clock.after(3 * SECOND, () => n2.report(task, TaskState.FAILED, '', 'cannot open'))
  }
  const output = /cannot open.*skein volume move \w+ --to n1/s
  t.match(await cluster.skein('rebalance', '--move-data'), { exit: 1, output })
})

t.test('tasks that work with a checkpoint do not prove that the moved data is good', async t => {
  const db = await aDatabase(t)
  await db.cluster.skein('stack', 'checkpoint', STACK)
  db.n1.disk.contents.set(db.volume, 'two')
  const { outcome } = db.n2
  db.n2.outcome = () => TaskState.FAILED
  await db.move('n2')
  db.n2.outcome = outcome
  t.match(await db.rollBack(), { exit: 0 })
  await db.cluster.run(20 * MINUTE)
  t.strictSame(db.setAside(), ['n1 two', 'n2 two'])
})

for (const mount of ['data:/data', '/data', './data:/data'])
  t.test(`${mount}: a checkpoint is restored after a drain, without the old node`, async t => {
    const db = await aDatabase(t, mount)
    await db.cluster.skein('stack', 'checkpoint', STACK)
    t.match(await db.cluster.skein('node', 'drain', '--move-data', 'n1'), { exit: 0 })
    t.strictSame(db.copies(), ['n2 one'])
    db.n2.disk.contents.set(db.volume, 'two')
    db.n1.checkpoints.onStep = step => t.fail(`the old node was asked to ${step}`)
    t.match(await db.rollBack(), { exit: 0 })
    t.equal(db.n2.disk.contents.get(db.volume), 'one')
  })

t.test('a rollback can be undone after a move', async t => {
  const db = await aDatabase(t)
  await db.cluster.skein('stack', 'checkpoint', STACK)
  db.n1.disk.contents.set(db.volume, 'two')
  const id = /--checkpoint (\w+)/.exec((await db.rollBack()).output)?.[1] ?? ''
  t.match(await db.cluster.skein('node', 'drain', '--move-data', 'n1'), { exit: 0 })
  t.match(await db.rollBack('--checkpoint', id), { exit: 0 })
  t.strictSame([db.n2.disk.contents.get(db.volume), db.copies()], ['two', []])
})

t.test('a checkpoint that does not fit fails the command, and follows once it does', async t => {
  const db = await aDatabase(t)
  await db.cluster.skein('stack', 'checkpoint', STACK)
  db.n2.onVolumeOrder = ({ volume: name }) =>
    isCopyName(name) ? new StatusError('ResourceExhausted', 'the disk is full') : undefined
  const output = /checkpoint \w+ has not followed it.*node n2: the disk is full/s
  t.match(await db.move('n2'), { exit: 1, output })
  t.match(await db.rollBack(), { exit: 1, output: /the disk is full.*move app_data --to n1/ })
  t.strictSame([db.serving(), db.copies()], [['n2'], ['n1 one']])
  db.n2.onVolumeOrder = () => undefined
  await db.cluster.run(2 * MINUTE)
  t.strictSame(db.copies(), ['n2 one'])
})

t.test('a checkpoint that has not followed is usable when the volume returns', async t => {
  const db = await aDatabase(t)
  await db.cluster.skein('stack', 'checkpoint', STACK)
  db.n2.onVolumeOrder = ({ volume: name }) => {
    if (!isCopyName(name)) return undefined
    db.n2.disk.volume(name)
    return new StatusError('Unavailable', 'the connection was lost')
  }
  t.match(await db.move('n2'), { exit: 1, output: 'the connection was lost' })
  t.match(await db.move('n1'), { exit: 0 })
  t.strictSame(db.copies(), ['n1 one'], 'the partial copy is deleted')
  t.match(await db.rollBack(), { exit: 0 })
})

t.test("each replica's checkpoint follows its own data", async t => {
  const cluster = await aCluster(t)
  const deploy = { replicas: 2, placement: { max_replicas_per_node: 1 } }
  const services = { db: { image: 'store:1', volumes: ['data:/data'], deploy } }
  await cluster.deploy({ 'compose.yml': JSON.stringify({ services, volumes: { data: {} } }) })
  await cluster.run(2 * MINUTE)
  const [first, second] = cluster.nodes.filter(({ disk }) => disk.hasData('app_data'))
  const free = cluster.nodes.find(node => node !== first && node !== second)
  if (!first || !second || !free) throw new Error('the replicas are not on two nodes')
  for (const { id, disk } of [first, second]) disk.contents.set('app_data', `of ${id}`)
  await cluster.skein('stack', 'checkpoint', STACK)
  const move = ['volume', 'move', 'app_data', '--from', second.id, '--to', free.id]
  t.match(await cluster.skein(...move), { exit: 0 })
  for (const { disk } of [first, free]) disk.contents.set('app_data', 'later')
  t.match(await cluster.skein('stack', 'rollback', '--with-data', '--yes', STACK), { exit: 0 })
  t.strictSame(
    [first, free].map(({ disk }) => disk.contents.get('app_data')),
    [`of ${first.id}`, `of ${second.id}`],
  )
})

t.test('a move lists the volumes that moved with it, and the directory that it left', async t => {
  const { cluster } = await aShop(t)
  const services = {
    web: { image: 'site:1', volumes: ['./uploads:/uploads', 'media:/m', '/index'] },
  }
  const file = JSON.stringify({ services, volumes: { media: {} } })
  t.match(await cluster.deploy({ 'compose.yml': file }), { exit: 0 })
  await cluster.run(2 * MINUTE)
  const move = (to: string) => cluster.skein('volume', 'move', 'app_media', '--to', to)
  const { exit, output } = await move('n3')
  t.equal(exit, 0)
  for (const name of ['app_path-uploads', 'app_web.1:/index'])
    t.match(output, `\n${name} moved with it`)
  t.match(output, '/uploads remains on n1 and is no longer used by containers')
  const again = (await move('n2')).output
  t.equal(again.match(/moved with it/g)?.length, 2)
  t.notMatch(again, 'no longer used')
})
