// Goal: restores and `stack rm` keep the data that they take out of use, until a user removes it.
// Method: run the real CLI against simulated nodes, whose volumes each hold one value.
import t, { type Test } from 'tap'
import { make } from '../../proto/codec.ts'
import { CredentialKind, type Task, TaskState, v1 } from '../../proto/index.ts'
import { isCopyName } from '../../services/data/checkpoint.ts'
import { observedState } from '../../services/task/task.ts'
import { SECOND } from '../manager/world.ts'
import { addBadReleases } from '../manual/situations/releases.ts'
import { aCluster } from './cluster.ts'
import type { Repositories } from './node-backups.ts'

t.setTimeout(300_000)

const MINUTE = 60 * SECOND
const DAY = 24 * 60 * MINUTE
const BUCKET = '/mnt/nas'
const DB = { image: 'store:1', volumes: ['data:/data'] }
const CHECKPOINTS = { 'x-skein': { checkpoint: true } }

const file = (services: object, more: object = {}) => ({
  'compose.yml': JSON.stringify({ services, volumes: { data: {} }, ...more }),
})

interface Item {
  readonly Name: string
  readonly From: string
  readonly Nodes: string
  readonly Size: string
  readonly Reason: string
}

async function observed(t: Test) {
  const cluster = await aCluster(t)
  const repositories: Repositories = new Map()
  addBadReleases(cluster)
  for (const node of cluster.nodes) node.backups.repositories = repositories
  const taskOf = (service: string): Task | undefined =>
    cluster.store
      .view(tx => tx.list('task'))
      .filter(task => task.serviceName === service && observedState(task) === TaskState.RUNNING)
      .find(({ nodeId }) => !cluster.agent(nodeId).silent)
  const diskOf = (service: string) =>
    cluster.nodes.find(({ id }) => id === taskOf(service)?.nodeId)?.disk
  const skein = (line: string) => cluster.skein(...line.split(' '))
  return {
    cluster,
    taskOf,
    diskOf,
    skein,
    async succeed(line: string): Promise<string> {
      const { exit, output } = await skein(line)
      t.equal(exit, 0, line, { output })
      return output
    },
    write: (value: string, volume = 'app_data', service = 'app_db') =>
      diskOf(service)?.contents.set(volume, value),
    read: (volume = 'app_data', service = 'app_db') => diskOf(service)?.contents.get(volume),
    values: () =>
      cluster.nodes
        .flatMap(({ disk }) => [...disk.volumes.keys()].flatMap(it => disk.contents.get(it) ?? []))
        .toSorted(),
    async listed(): Promise<readonly Item[]> {
      await cluster.run(SECOND)
      const { output } = await skein('volume ls --set-aside --format json')
      return output.split('\n').flatMap(line => (line.startsWith('{') ? JSON.parse(line) : []))
    },
    async problems() {
      const { problems } = await cluster.during(cluster.api.control.listProblems({}))
      return problems.filter(({ code }) => code === 'set-aside-data')
    },
    /** Creates a token that may deploy one stack, and has the stack's name as its ID. */
    addUser: (id: string) =>
      cluster.store.update(tx => {
        const role = { annotations: { name: id }, rights: ['view', 'deploy'], stacks: [id] }
        const spec = { annotations: { name: id }, roles: [id], kind: CredentialKind.TOKEN }
        tx.create('role', make(v1.Role, { id, spec: role }))
        tx.create('credential', make(v1.Credential, { id, spec }))
      }),
    setPower(id: string, isOn: boolean): void {
      cluster.agent(id).silent = !isOn
      if (isOn) cluster.connect(id)
      else cluster.agent(id).cut()
    },
  }
}

/** The backup has "old", and the volume has "new". */
async function backedUp(t: Test, to = BUCKET) {
  const app = await observed(t)
  await app.cluster.deploy(file({ db: DB }))
  app.write('old')
  await app.succeed(`volume backup app_data --to ${to}`)
  app.write('new')
  return app
}

/** The checkpoint has "orders", and the volume has "damaged". */
async function afterFailedRelease(t: Test) {
  const app = await observed(t)
  await app.cluster.deploy(file({ db: DB }, CHECKPOINTS))
  await app.cluster.run(2 * MINUTE)
  app.write('orders')
  const nodeId = app.taskOf('app_db')?.nodeId ?? ''
  await app.cluster.deploy(file({ db: { ...DB, image: 'store:crashes' } }, CHECKPOINTS))
  t.strictSame(app.values(), ['damaged', 'orders'])
  return { ...app, nodeId }
}

t.test('a restore keeps what it replaces, and the printed command brings it back', async t => {
  const app = await backedUp(t)
  const output = await app.succeed('volume restore app_data')
  await app.cluster.run(20 * MINUTE)
  t.strictSame(app.values(), ['new', 'old'])
  const reason = 'replaced by a restore'
  t.match(await app.listed(), { length: 1, 0: { From: 'app_data', Size: '1MB', Reason: reason } })
  await app.succeed(/skein (volume restore --set-aside \S+)/.exec(output)?.[1] ?? '')
  t.equal(app.read(), 'new')
  t.strictSame(app.values(), ['new', 'new', 'old'], 'that deleted nothing either')
  t.equal((await app.listed()).length, 2)
})

t.test(
  'a move does not wait for the data that a restore has replaced on its destination',
  async t => {
    const app = await backedUp(t)
    const home = app.taskOf('app_db')?.nodeId
    const other = app.cluster.nodes.find(({ id }) => id !== home)?.id
    await app.succeed('stack stop app')
    await app.succeed(`volume restore app_data --to ${other}`)
    await app.succeed(`volume move app_data --to ${home} --timeout 2m`)
    await app.succeed('stack start app')
    t.equal(app.taskOf('app_db')?.nodeId, home)
    t.equal(app.read(), 'old')
    t.ok(app.values().includes('new'), 'the replaced data is still set aside')
  },
)

t.test('a copy in the wrong direction can be undone, with the identity of the data', async t => {
  const app = await observed(t)
  const staging = { image: 'store:1', volumes: ['copy:/data'] }
  await app.cluster.deploy(file({ db: DB, staging }, { volumes: { data: {}, copy: {} } }))
  app.write('production')
  app.write('test', 'app_copy', 'app_staging')
  for (const name of ['app_data', 'app_copy'])
    await app.succeed(`volume backup ${name} --to ${BUCKET}`)
  await app.succeed('volume restore app_copy --into app_data')
  await app.cluster.run(2 * MINUTE)
  t.equal(app.read(), 'test')
  await app.succeed(`volume restore --set-aside ${(await app.listed())[0]?.Name}`)
  t.equal(app.read(), 'production')
  const volume = app.cluster.store.view(tx => tx.resolve('volume', 'app_data'))
  t.equal(volume.dataId, volume.id, 'its earlier backups are the default again')
})

t.test('--discard-replaced leaves nothing behind, however often it runs', async t => {
  const app = await backedUp(t)
  for (const _ of [1, 2, 3]) {
    await app.succeed('volume restore app_data --discard-replaced')
    await app.cluster.run(MINUTE)
  }
  t.strictSame(app.values(), ['old'])
  await app.succeed('stack stop app')
  await app.succeed('volume restore app_data --discard-replaced')
  await app.cluster.run(MINUTE)
  t.strictSame(app.values(), ['old'], 'even if no task is to run')
  t.strictSame(await app.listed(), [])
})

t.test("a stack's restore keeps or discards, and volumes return together", async t => {
  const app = await observed(t)
  const db = { ...DB, volumes: ['data:/data', 'wal:/wal'] }
  const more = {
    volumes: { data: {}, wal: {} },
    'x-skein': { backup: { to: BUCKET, every: '24h' } },
  }
  await app.cluster.deploy(file({ db }, more))
  const write = (value: string) => ['app_data', 'app_wal'].map(name => app.write(value, name))
  write('old')
  await app.succeed('stack backup app')
  write('discarded')
  t.match(await app.succeed('stack restore --yes --discard-replaced app'), /data is deleted/)
  await app.cluster.run(MINUTE)
  t.strictSame(app.values(), ['old', 'old'])
  t.notMatch(await app.succeed('stack checkpoints app'), /set aside/)
  write('new')
  await app.succeed('stack restore --yes app')
  await app.cluster.run(2 * MINUTE)
  const items = await app.listed()
  t.match(items, [{ From: 'app_data' }, { From: 'app_wal' }])
  await app.succeed(`volume restore --set-aside ${items[0]?.Name}`)
  t.strictSame([app.read(), app.read('app_wal')], ['new', 'new'])
})

t.test("a restore of set-aside data lists the stack's data that it leaves out", async t => {
  const app = await observed(t)
  const web = { image: 'site:1', volumes: ['media:/media'] }
  await app.cluster.deploy(file({ db: DB, web }, { volumes: { data: {}, media: {} } }))
  await app.cluster.run(2 * MINUTE)
  await app.succeed('stack checkpoint app')
  const [, taken] = /^(\w{8}) /m.exec(await app.succeed('stack checkpoints app')) ?? []
  const rolledBack = await app.succeed(`stack rollback --yes --checkpoint ${taken} app`)
  const [, id] = /set aside as checkpoint (\w+)/.exec(rolledBack) ?? []
  await app.cluster.run(2 * MINUTE)
  const warning = 'are not restored, and may not match the restored data: app_data'
  const first = await app.succeed(`volume restore --set-aside app_media-before-${id}`)
  t.match(first, new RegExp(`${warning}; .*skein stack rollback --checkpoint ${id} app`))
  await app.cluster.run(2 * MINUTE)
  const [undo = ''] = /volume restore --set-aside \S+/.exec(first) ?? []
  t.match(await app.succeed(undo), `${warning}\n`)
})

t.test('the directory that a restore leaves is listed, and can be restored', async t => {
  const app = await observed(t)
  await app.cluster.deploy(file({ db: { ...DB, volumes: ['./data:/data'] } }))
  await app.cluster.run(MINUTE)
  const volume = app.cluster.store.view(tx => tx.list('volume').find(each => each.directory))
  const [name = '', path = ''] = [volume?.spec?.annotations?.name, volume?.directory?.path]
  app.write('old', path)
  await app.succeed(`volume backup ${name} --to ${BUCKET}`)
  app.write('new', path)
  await app.succeed(`volume restore ${name}`)
  const [item] = await app.listed()
  t.match(item, { From: name, Size: '1MB', Reason: /files are in .*app\/data$/ })
  const mount = await app.skein(`service create -d --mount src=${item?.Name},dst=/old busybox`)
  t.match(mount, { exit: 1, output: /host path .*app\/data/ }, 'a mount would be empty')
  await app.succeed(`volume restore --set-aside ${item?.Name}`)
  t.equal(app.read(name), 'new')
})

t.test('the writes that a lost node returns with are listed, and can be restored', async t => {
  const app = await backedUp(t, 'cluster')
  const home = app.taskOf('app_db')?.nodeId ?? ''
  app.setPower(home, false)
  await app.cluster.run(MINUTE)
  await app.succeed('volume restore app_data --force --discard-replaced')
  app.write('later')
  app.setPower(home, true)
  await app.cluster.run(2 * MINUTE)
  const [item] = await app.listed()
  t.match(item, { From: 'app_data', Nodes: home, Size: '1MB' })
  await app.succeed(`volume restore --set-aside ${item?.Name}`)
  await app.cluster.run(2 * MINUTE)
  t.strictSame([app.taskOf('app_db')?.nodeId, app.read()], [home, 'new'])
  t.strictSame(app.values(), ['later', 'new', 'new'])
})

t.test("the undo of a stack's restore includes the data of a lost node", async t => {
  const app = await observed(t)
  const on = (operator: string) => ({ constraints: [`node.id ${operator} n1`] })
  const web = { ...DB, volumes: ['files:/data'], deploy: { placement: on('==') } }
  const db = { ...DB, deploy: { placement: on('!=') } }
  const backup = { to: 'cluster', every: '24h' }
  await app.cluster.deploy(
    file({ db, web }, { volumes: { data: {}, files: {} }, 'x-skein': { backup } }),
  )
  const write = (value: string) => [app.write(value), app.write(value, 'app_files', 'app_web')]
  const read = () => [app.read(), app.read('app_files', 'app_web')]
  write('old')
  await app.succeed('stack backup app')
  write('new')
  const home = app.taskOf('app_db')?.nodeId ?? ''
  app.setPower(home, false)
  await app.cluster.run(MINUTE)
  const output = await app.succeed('stack restore --yes --force app')
  const undo = `${/To undo this restore: skein (.*)/.exec(output)?.[1]} --yes`
  await app.cluster.run(2 * MINUTE)
  t.match(await app.skein(undo), {
    exit: 1,
    output: /app_data is on node .* skein volume restore --set-aside app_files-before-/,
  })
  t.strictSame(read(), ['old', 'old'])
  app.setPower(home, true)
  await app.cluster.run(3 * MINUTE)
  await app.succeed(undo)
  t.strictSame(read(), ['new', 'new'])
})

t.test('stack rm keeps the checkpoints, and a new stack can get their data', async t => {
  const app = await afterFailedRelease(t)
  t.match(await app.succeed('stack rm app'), /skein volume ls --set-aside/)
  await app.cluster.run(2 * MINUTE)
  t.strictSame(app.values(), ['damaged', 'orders'])
  const items = await app.listed()
  t.match(items, { length: 1, 0: { From: 'app_data', Size: '1MB', Reason: /of stack app/ } })
  const stored = app.cluster.store.view(tx => tx.resolve('volume', items[0]?.Name ?? ''))
  t.equal(stored.owner, 'app', "it is the stack's users who can see it")
  t.notOk(app.cluster.nodes.some(({ disk }) => disk.volumes.keys().some(isCopyName)))
  await app.succeed(`volume restore --set-aside ${items[0]?.Name}`)
  await app.cluster.deploy(file({ db: DB }))
  t.equal(app.read(), 'orders')
})

for (const removal of ['stack rm app', 'service rm app_db'])
  t.test(`${removal} sets a live anonymous volume aside`, async t => {
    const app = await observed(t)
    const web = { image: 'site:1', depends_on: ['db'] }
    const files = file({ db: { ...DB, volumes: ['/data'] }, web })
    const anonymous = () => app.taskOf('app_db')?.status?.anonymousVolumes?.names['/data'] ?? ''
    await app.cluster.deploy(files)
    const name = anonymous()
    app.write('orders', name)
    await app.succeed(removal)
    t.match(await app.listed(), { length: 1, 0: { Name: name, From: 'app_db.1:/data' } })
    await app.cluster.deploy(files)
    await app.succeed(`volume restore --set-aside ${name}`)
    t.equal(app.read(anonymous()), 'orders')
  })

t.test('a checkpoint on a node that is down survives stack rm', async t => {
  const app = await afterFailedRelease(t)
  app.setPower(app.nodeId, false)
  await app.cluster.run(MINUTE)
  await app.succeed('stack rm --detach app')
  const [item] = await app.listed()
  t.match(await app.skein(`volume restore --set-aside ${item?.Name}`), { exit: 1 })
  app.cluster.agent(app.nodeId).silent = false
  const node = app.cluster.nodes.find(({ id }) => id === app.nodeId)
  let failures = 1
  if (node)
    node.checkpoints.onStep = step => {
      if (step === 'SET_ASIDE' && failures-- > 0) throw new Error('the engine is busy')
    }
  app.setPower(app.nodeId, true)
  await app.cluster.run(2 * MINUTE)
  t.equal(node?.disk.contents.get(item?.Name ?? ''), 'orders')
})

t.test("a checkpoint of an anonymous volume returns to the new stack's slot", async t => {
  const app = await observed(t)
  const files = file({ db: { ...DB, volumes: ['/data'] } }, CHECKPOINTS)
  const anonymous = () => app.taskOf('app_db')?.status?.anonymousVolumes?.names['/data'] ?? ''
  await app.cluster.deploy(files)
  app.write('orders', anonymous())
  await app.succeed('stack checkpoint app')
  await app.addUser('app')
  await app.addUser('other')
  app.cluster.credentialId = 'app'
  await app.succeed('stack rm --detach app')
  await app.cluster.run(MINUTE)
  const item = (await app.listed()).find(({ Reason }) => Reason.includes('checkpoint'))
  t.match(item, { From: 'app_db.1:/data' })
  const restore = `volume restore --set-aside ${item?.Name}`
  t.match(await app.skein(restore), { exit: 1, output: /does not exist.*--as/ })
  await app.succeed(`${restore} --as app_saved`)
  app.cluster.credentialId = 'other'
  t.strictSame(await app.listed(), [], "another stack's user cannot see it")
  t.match(await app.skein(`${restore} --as other_data`), { exit: 1, output: /not found/ })
  app.cluster.credentialId = ''
  await app.cluster.deploy(files)
  app.cluster.credentialId = 'app'
  await app.succeed(restore)
  t.equal(app.read(anonymous()), 'orders')
})

t.test('what a rollback set aside of an anonymous volume returns to the new slot', async t => {
  const app = await observed(t)
  const files = file({ db: { ...DB, volumes: ['/data'] } }, CHECKPOINTS)
  const anonymous = () => app.taskOf('app_db')?.status?.anonymousVolumes?.names['/data'] ?? ''
  await app.cluster.deploy(files)
  app.write('old', anonymous())
  await app.succeed('stack checkpoint app')
  app.write('orders', anonymous())
  await app.succeed('stack rollback --with-data --yes app')
  await app.succeed('stack rm app')
  const item = (await app.listed()).find(({ Reason }) => Reason.includes('rollback'))
  const restore = `volume restore --set-aside ${item?.Name}`
  t.match(await app.skein(restore), { exit: 1, output: /deploy its service first/ })
  await app.cluster.deploy(files)
  await app.succeed(restore)
  t.equal(app.read(anonymous()), 'orders')
})

t.test('the undo of a rollback that brought a service back sets its volume aside', async t => {
  const app = await observed(t)
  await app.cluster.deploy(file({ db: DB, queue: { ...DB, volumes: ['/data'] } }))
  const name = app.taskOf('app_queue')?.status?.anonymousVolumes?.names['/data'] ?? ''
  await app.succeed('stack checkpoint app')
  app.write('orders', name)
  await app.succeed('service rm app_queue')
  const [checkpoint] = (await app.skein('stack checkpoints -q app')).output.split('\n')
  const { output } = await app.skein(`stack rollback --checkpoint ${checkpoint} --yes app`)
  const [undo] = /(?<=To undo this rollback: skein ).*/.exec(output) ?? []
  await app.succeed(`${undo} --yes`)
  t.equal(app.read(name), 'orders')
  t.ok((await app.listed()).some(({ Name }) => Name === name))
})

t.test('status reports set-aside data once it is old or large', async t => {
  const app = await backedUp(t)
  await app.succeed('volume restore app_data')
  const name = (await app.listed())[0]?.Name ?? ''
  t.strictSame(await app.problems(), [])
  const change = (fields: object) =>
    app.cluster.during(
      app.cluster.store.update(tx => {
        const volume = tx.resolve('volume', name)
        tx.update('volume', { ...volume, setAside: { ...volume.setAside!, ...fields } })
      }),
    )
  await change({ bytes: 11e9 })
  t.match(await app.problems(), [{ name, message: /11GB/, remedy: `skein volume rm ${name}` }])
  await change({ bytes: 1, atMs: app.cluster.clock.now() - 31 * DAY })
  t.match(await app.problems(), [{ name, severity: 'warning' }])
})

t.test('wrong uses are rejected', async t => {
  const app = await backedUp(t)
  await app.succeed('volume restore app_data')
  const name = (await app.listed())[0]?.Name ?? ''
  const rejected = {
    'volume restore --set-aside app_data': /is not set aside/,
    [`volume restore --set-aside ${name} --into ${name}`]: /into itself/,
    [`volume restore --set-aside ${name} --as app_data`]: /already exists/,
    [`volume restore --set-aside ${name} --snapshot abcd`]: /--snapshot/,
    'volume restore app_data --as other --discard-replaced': /replaces nothing/,
  }
  for (const [line, output] of Object.entries(rejected)) {
    const result = await app.skein(line)
    t.match({ failed: result.exit !== 0, output: result.output }, { failed: true, output }, line)
  }
  t.strictSame(app.values(), ['new', 'old'])
})
