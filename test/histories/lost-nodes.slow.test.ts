// Goal: nothing starts on an empty stand-in for an anonymous volume that a lost node has, and the
// volumes that a replaced task or container leaves there are set aside.
// Method: run the real CLI against simulated nodes, and cut off the node that has the volume.
import t, { type Test } from 'tap'
import { make } from '../../proto/codec.ts'
import { TaskState, v1 } from '../../proto/index.ts'
import { setAsideFrom } from '../../services/data/set-aside.ts'
import { isDesired, observedState } from '../../services/task/task.ts'
import { aDescription } from '../manager/fake-agent.ts'
import { aTaskSpec, SECOND } from '../manager/world.ts'
import { addBackupSecret, BACKUP_SECRET } from '../support/backup-secret.ts'
import { aCluster } from './cluster.ts'

const PGDATA = '/var/lib/postgresql/data'
const POSTGRES = { image: 'postgres:17' }
const BUCKET = ['--to', 's3://backups/app', '--secret', BACKUP_SECRET]
const CACHE = { image: 'site:1', volumes: ['/cache'] }

/** Starts the service, or else a standalone container, on the worker n2. */
async function onWorker(
  t: Test,
  db: object | undefined,
  { areEmpty = false, restartPolicy = 'always', binds = [] as string[], extension = {} } = {},
) {
  const cluster = await aCluster(t, { nodes: [{}, { isWorker: true }] })
  const disk = { areEmpty }
  for (const node of cluster.nodes) {
    node.imageVolumes.set('postgres:17', [PGDATA])
    const { details } = node
    node.details = (task, state) => {
      const inherited = node.id === 'n2' && task.storage?.inheritedVolumes['/data']
      const own = task.engine && { names: { '/data': inherited || `of-${task.id}` } }
      const volumes = own ?? details(task, state).anonymousVolumes
      return volumes ? { anonymousVolumes: { ...volumes, ...disk } } : {}
    }
  }
  await cluster.skein('node', 'update', '--availability', 'pause', 'n1')
  const repositories = new Map()
  for (const node of cluster.nodes) node.backups.repositories = repositories
  await addBackupSecret(cluster.store)
  const file = { services: { db }, volumes: { data: {} }, ...extension }
  if (db) await cluster.deploy({ 'compose.yml': JSON.stringify(file) })
  else {
    const spec = make(v1.StandaloneContainerSpec, {
      annotations: { name: 'box' },
      task: aTaskSpec({}),
      engineConfig: Buffer.from(
        JSON.stringify({ Image: 'box:1', Volumes: { '/data': {} }, HostConfig: { Binds: binds } }),
      ),
      restartPolicy,
    })
    await cluster.during(cluster.api.control.createContainer({ spec }))
    await cluster.run(2 * SECOND)
  }
  await cluster.skein('node', 'update', '--availability', 'active', 'n1')
  await cluster.run(5 * SECOND)
  const running = () =>
    cluster.store
      .view(tx => tx.list('task'))
      .filter(task => isDesired(task) && observedState(task) === TaskState.RUNNING)
      .filter(({ nodeId }) => !cluster.agent(nodeId).silent)
  const [first = make(v1.Task, {})] = running()
  t.equal(first.nodeId, 'n2')
  const [, worker] = cluster.nodes
  if (!worker) throw new Error('the cluster needs two nodes')
  return {
    cluster,
    worker,
    disk,
    first,
    volume: Object.values(first.status?.anonymousVolumes?.names ?? {})[0],
    nodes: () => running().map(({ nodeId }) => nodeId),
    volumes: () => running().flatMap(it => Object.values(it.status?.anonymousVolumes?.names ?? {})),
    setAside: () =>
      cluster.store
        .view(tx => tx.list('volume'))
        .filter(setAsideFrom)
        .map(it => `${it.id} ${setAsideFrom(it)} on ${it.copies[0]?.nodeId}`),
    setPower: async (isOn: boolean): Promise<void> => {
      cluster.agent('n2').silent = !isOn
      if (isOn) cluster.connect('n2')
      else cluster.agent('n2').cut()
      await cluster.run((isOn ? 20 : 60) * SECOND)
    },
  }
}

for (const [name, db] of Object.entries({ database: POSTGRES, container: undefined }))
  t.test(`a ${name} waits for the node that has its data`, async t => {
    const { setPower, nodes, volumes, volume, setAside } = await onWorker(t, db)
    await setPower(false)
    t.strictSame(nodes(), [])
    await setPower(true)
    t.strictSame([nodes(), volumes(), setAside()], [['n2'], [volume], []])
  })

t.test('a task waits for a dead engine', async t => {
  const { cluster, first, nodes } = await onWorker(t, POSTGRES)
  const problems = [{ part: 'engine', reason: 'connection refused' }]
  cluster.agent('n2').send({ description: { ...aDescription('n2'), problems } })
  cluster.agent('n2').report(first, TaskState.FAILED)
  await cluster.run(150 * SECOND)
  t.strictSame(nodes(), [])
})

for (const isRemoved of [false, true])
  t.test(`status names the way out of the wait; node removed: ${isRemoved}`, async t => {
    const { cluster, setPower, nodes, volumes, volume, setAside } = await onWorker(t, POSTGRES)
    await setPower(false)
    if (isRemoved) t.match(await cluster.skein('node', 'rm', 'n2'), { exit: 0 })
    await cluster.run(30 * SECOND)
    t.strictSame(nodes(), [])
    t.match((await cluster.skein('status')).output, isRemoved ? PGDATA : 'also affects: app_db')
    t.match((await cluster.skein('why', 'app_db')).output, 'skein service replace app_db.1')
    t.match(await cluster.skein('service', 'replace', '--yes', 'app_db.1'), { exit: 0 })
    await cluster.run(10 * SECOND)
    const replacement = volumes()
    if (!isRemoved) await setPower(true)
    t.strictSame(
      [nodes(), volumes(), setAside()],
      [['n1'], replacement, [`${volume} app_db.1:${PGDATA} on n2`]],
    )
  })

/** Restores a database's named volume on n1, while its anonymous one is on the lost node n2. */
async function restoredWithoutItsAnonymousVolume(t: Test) {
  const rig = await onWorker(t, { ...POSTGRES, volumes: ['data:/uploads'] })
  const { cluster, setPower, nodes } = rig
  t.match(await cluster.skein('volume', 'backup', 'app_data', ...BUCKET), { exit: 0 })
  await setPower(false)
  const { output } = await cluster.skein('volume', 'restore', 'app_data', '--force')
  t.match(output, `app_db.1 keeps waiting for its anonymous volume at ${PGDATA}`)
  await cluster.run(60 * SECOND)
  t.strictSame(nodes(), [])
  return rig
}

t.test('after a restore, an anonymous volume follows when its node returns', async t => {
  const { cluster, setPower, nodes, volumes, volume } = await restoredWithoutItsAnonymousVolume(t)
  await setPower(true)
  await cluster.run(60 * SECOND)
  t.strictSame([nodes(), volumes()], [['n1'], [volume]])
})

t.test('after a restore, only the user gives up an anonymous volume', async t => {
  const { cluster, nodes, volume, setAside } = await restoredWithoutItsAnonymousVolume(t)
  t.match((await cluster.skein('why', 'app_db')).output, 'skein service replace app_db.1')
  t.match(await cluster.skein('service', 'replace', '--yes', 'app_db.1'), { exit: 0 })
  await cluster.run(10 * SECOND)
  t.strictSame([nodes(), setAside()], [['n1'], [`${volume} app_db.1:${PGDATA} on n2`]])
  const [restored] = cluster.store.view(tx => tx.byName('volume', 'app_data'))
  t.match(restored, { dataRestored: true, copies: [{ nodeId: 'n1' }] })
})

t.test('the plan of a stack restore names the replicas that keep waiting', async t => {
  const backup = {
    to: 's3://backups',
    secret: BACKUP_SECRET,
    every: '1h',
    exclude: [`db:${PGDATA}`],
  }
  const extension = { 'x-skein': { backup }, secrets: { [BACKUP_SECRET]: { external: true } } }
  const db = { ...POSTGRES, volumes: ['data:/uploads'] }
  const { cluster, setPower, nodes } = await onWorker(t, db, { extension })
  t.match(await cluster.skein('stack', 'backup', 'app'), { exit: 0 })
  const restore = (flag: string) => cluster.skein('stack', 'restore', 'app', '--force', flag)
  t.notMatch((await restore('--dry-run')).output, 'keeps waiting')
  await setPower(false)
  const output = new RegExp(`app_db.1 keeps waiting .* at ${PGDATA}.*skein service replace`)
  t.match(await restore('--dry-run'), { exit: 0, output })
  t.strictSame(nodes(), [])
})

/** A container with a named volume that has a backup, and an anonymous one. */
async function aBackedUpContainer(t: Test, areEmpty = false) {
  const rig = await onWorker(t, undefined, { areEmpty, binds: ['files:/files'] })
  rig.worker.disk.contents.set('files', 'one')
  rig.worker.disk.volume('files').isWritten = true
  t.match(await rig.cluster.skein('volume', 'backup', 'files', ...BUCKET), { exit: 0 })
  const restore = async (...flags: string[]) => {
    const result = await rig.cluster.skein(
      'volume',
      'restore',
      'files',
      '--timeout',
      '20s',
      ...flags,
    )
    await rig.cluster.run(30 * SECOND)
    return result
  }
  return { ...rig, restore, ofBox: () => rig.setAside().filter(line => line.includes('box:')) }
}

for (const flags of [[], ['--force']])
  t.test(`a restore [${flags.join()}] gives a container its anonymous volume back`, async t => {
    const { cluster, first, restore, volumes, volume, ofBox } = await aBackedUpContainer(t)
    t.match(await restore(...flags, '--to', 'n1'), { exit: 1, output: 'would remain on n2' })
    t.match(await restore(...flags), { exit: 0 })
    t.not(
      cluster.store.view(tx => tx.resolve('container', 'box').taskId),
      first.id,
    )
    t.strictSame([volumes(), ofBox()], [[volume], []])
  })

t.test('after a restore off its lost node, a container waits for its anonymous volume', async t => {
  const { cluster, restore, setPower, nodes, volumes, volume, ofBox } = await aBackedUpContainer(t)
  await setPower(false)
  const command = 'skein volume move files --to n2'
  t.match((await restore('--force')).output, new RegExp(`box keeps waiting .*${command}`))
  t.strictSame([nodes(), ofBox()], [[], [`${volume} box:/data on n2`]])
  await setPower(true)
  t.strictSame(nodes(), [])
  t.match((await cluster.skein('status')).output, /box.* is waiting for its anonymous volumes/)
  t.match((await cluster.skein('why', 'box')).output, command)
  t.match(await cluster.skein(...command.split(' ').slice(1)), { exit: 0 })
  await cluster.run(30 * SECOND)
  t.strictSame([nodes(), volumes(), ofBox()], [['n2'], [volume], []])
})

t.test('a container stops waiting when the user removes its anonymous volume', async t => {
  const { cluster, restore, setPower, nodes, volume = '' } = await aBackedUpContainer(t)
  await setPower(false)
  t.match(await cluster.skein('node', 'rm', 'n2'), { exit: 0 })
  await cluster.run(5 * SECOND)
  t.match((await restore()).output, 'box keeps waiting')
  t.strictSame(nodes(), [])
  await cluster.during(cluster.api.control.removeVolume({ id: volume, force: true }))
  await cluster.run(5 * SECOND)
  t.strictSame(nodes(), ['n1'])
})

t.test('a container does not wait for an anonymous volume that was empty', async t => {
  const { restore, setPower, nodes } = await aBackedUpContainer(t, true)
  await setPower(false)
  t.notMatch((await restore('--force')).output, 'keeps waiting')
  t.strictSame(nodes(), ['n1'])
})

t.test('a preferred volume is given up, and set aside', async t => {
  const db = { ...CACHE, 'x-skein': { volumes: { '/cache': { locality: 'preferred' } } } }
  const { setPower, nodes, volume, setAside } = await onWorker(t, db)
  await setPower(false)
  t.strictSame([nodes(), setAside()], [['n1'], [`${volume} app_db.1:/cache on n2`]])
})

for (const [from, db] of Object.entries({ 'app_db.1:/cache': CACHE, 'box:/data': undefined }))
  for (const isWritten of [false, true])
    t.test(`${from} is left if it was empty; written while cut off: ${isWritten}`, async t => {
      const { setPower, disk, nodes, volume, setAside } = await onWorker(t, db, { areEmpty: true })
      const listed = [`${volume} ${from} on n2`]
      await setPower(false)
      t.strictSame([nodes(), setAside()], [['n1'], listed])
      disk.areEmpty = !isWritten
      await setPower(true)
      t.strictSame([nodes(), setAside()], [['n1'], isWritten ? listed : []])
    })

t.test('the first write makes a task wait', async t => {
  const { cluster, disk, setPower, nodes } = await onWorker(t, CACHE, { areEmpty: true })
  disk.areEmpty = false
  cluster.agent('n2').repeatReports()
  await cluster.run(SECOND)
  await setPower(false)
  t.strictSame(nodes(), [])
})

t.test('the old copy of a preferred named volume is set aside when its node returns', async t => {
  const volumes = { data: { locality: 'preferred' } }
  const db = { image: 'site:1', volumes: ['data:/cache'], 'x-skein': { volumes } }
  const { cluster, worker, setPower, nodes } = await onWorker(t, db)
  const { disk } = worker
  disk.contents.set('app_data', 'one')
  await setPower(false)
  await setPower(true)
  const { output } = await cluster.skein('volume', 'ls', '--set-aside')
  const [, name = ''] = /^(\S+) +app_data +n2 /m.exec(output) ?? []
  t.strictSame([nodes(), disk.contents.get(name), disk.hasData('app_data')], [['n1'], 'one', false])
})

for (const areEmpty of [false, true])
  t.test(`a pruned service's volume is set aside unless it is empty: ${areEmpty}`, async t => {
    const { cluster, volume, setAside } = await onWorker(t, CACHE, { areEmpty })
    const file = { services: { web: { image: 'other:1' } } }
    t.match(await cluster.deploy({ 'compose.yml': JSON.stringify(file) }, '--prune'), { exit: 0 })
    await cluster.run(60 * SECOND)
    t.strictSame(setAside(), areEmpty ? [] : [`${volume} app_db.1:/cache on n2`])
  })

t.test('the volume of a service that a rollback removes is set aside', async t => {
  const { cluster, setAside } = await onWorker(t, { image: 'other:1' })
  const services = { db: { image: 'other:1' }, added: CACHE }
  await cluster.deploy({ 'compose.yml': JSON.stringify({ services }) })
  await cluster.run(5 * SECOND)
  t.match(await cluster.skein('stack', 'rollback', 'app'), { exit: 0 })
  await cluster.run(60 * SECOND)
  t.match(setAside().join(), /^\S+ app_added\.1:\/cache on n\d$/)
})

/** The engine's entry for the task's container once the node has set it aside. */
function setAsideEntry(taskId: string, volume = '') {
  const [Id, name] = ['c'.repeat(64), 'box.set-aside-cccccccccccc']
  const Labels = { 'io.skein.task.id': taskId }
  return { name, entry: { Id, Names: [`/${name}`], Labels, Mounts: [{ Name: volume }] } }
}

t.test('a container that is set aside is listed for as long as it exists', async t => {
  const {
    cluster,
    worker,
    disk,
    first,
    volume = '',
    setPower,
  } = await onWorker(t, undefined, { areEmpty: true })
  const { name, entry } = setAsideEntry(first.id, volume)
  const list = async () => (await cluster.skein('volume', 'ls', '--set-aside')).output
  worker.setAsideContainers = [entry]
  t.notMatch(await list(), name, 'its task is about to reinstate it')
  await setPower(false)
  disk.areEmpty = false
  await setPower(true)
  t.match(await list(), /^box\.set-aside-c{12} +box +n2 +2(\.0+)? ?MB .* container/m)
  const restored = await cluster.skein('volume', 'restore', '--set-aside', name)
  t.match(restored, { exit: 1, output: `docker export ${name}` })
  const remove = (id: string) =>
    cluster.during(cluster.api.control.removeVolume({ id, force: true }))
  await t.rejects(remove(volume), new RegExp(`skein volume rm ${name}`))
  worker.setAsideContainers = []
  t.notMatch(await list(), name)
  await t.resolves(remove(volume))
})

t.test('the volume of a fenced container without a restart policy is set aside', async t => {
  const { cluster, first, volume, setAside } = await onWorker(t, undefined, { restartPolicy: 'no' })
  cluster.agent('n2').report(first, TaskState.SHUTDOWN, '', 'the node lost contact')
  await cluster.run(5 * SECOND)
  t.strictSame(setAside(), [`${volume} box:/data on n2`])
})
