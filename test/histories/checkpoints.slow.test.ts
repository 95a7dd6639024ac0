// Goal: a checkpoint covers a stack's local data, and a rollback restores code and data together.
// Method: deploy with the real CLI to simulated nodes, and call the control API.
import t from 'tap'
import { expiredCheckpoints, SPARED_MS } from '../../manager/data/checkpoints/retention.ts'
import { make } from '../../proto/codec.ts'
import { TaskState, v1 } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { isSetAside } from '../../services/data/checkpoint.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { aShop, type Shop, shopFile, WATCHED_MS } from './checkpoint-fixture.ts'
import { aCluster, STACK } from './cluster.ts'

const { State, Cause } = v1.Checkpoint
const { Reason } = v1.UncoveredData
const all = (value: string) => [value, value, value]

function crashOn({ cluster }: Shop, ...images: string[]): void {
  for (const node of cluster.nodes)
    node.onReport = (task, state) => {
      const image = task.spec?.container?.image ?? ''
      if (state === TaskState.RUNNING && images.some(each => image.startsWith(each)))
        cluster.clock.after(500, () => node.report(task, TaskState.FAILED))
    }
}

async function release(shop: Shop, version: number, ...flags: string[]): Promise<number> {
  const { exit } = await shop.cluster.deploy(shopFile(version), ...flags)
  shop.write(`written by ${version}`)
  await shop.cluster.run(WATCHED_MS)
  return exit
}

function failStep({ cluster }: Shop, node: number, name: string, error: StatusError | undefined) {
  const { checkpoints } = cluster.nodes[node] ?? {}
  if (checkpoints)
    checkpoints.onStep = step => {
      if (step === name && error) throw error
    }
}

const heldVolumes = ({ cluster }: Shop) =>
  cluster.store.view(tx => tx.list('volume')).filter(each => each.restoringStack)

t.test('a rollback restores code and data, and can itself be undone', async t => {
  const shop = await aShop(t)
  const taken = await shop.take()
  t.same(taken.data.map(({ name, nodeName }) => `${name} ${nodeName}`).toSorted(), [
    './uploads n1',
    'app_db n2',
    'app_web:/index n1',
  ])
  crashOn(shop, 'site:2')
  t.not(await release(shop, 2), 0)

  const { checkpoint } = await shop.rollBack()
  t.same(shop.read(), all('one'))
  t.same(shop.images(), ['site:1', 'store:1'])
  t.same(shop.copies(), [])
  t.same(heldVolumes(shop), [])
  const [aside, other] = (await shop.list()).checkpoints
  t.match(aside, {
    id: checkpoint?.setAsideId,
    cause: Cause.SET_ASIDE,
    revision: 2,
    nextRevision: 3,
  })
  t.equal(other, undefined)
  const revision = shop.cluster.store.view(tx => tx.list('revision').findLast(each => each.stack))
  t.equal(revision?.restoredCheckpointId, taken.id)

  crashOn(shop)
  shop.write('after the rollback')
  await t.rejects(shop.rollBack(), /has no checkpoint of a revision that succeeded.*--checkpoint/s)
  await shop.rollBack({ checkpointId: aside?.id.slice(0, 8) ?? '' })
  t.same(shop.read(), all('written by 2'))
  t.same(shop.images(), ['site:2', 'store:1'])
  const names = shop.cluster.store.view(tx => tx.list('volume')).map(each => nameOf(each))
  t.equal(names.filter(name => name.includes('-before-')).length, 3)
})

t.test('restored code that fails does not fall back to the newer code', async t => {
  const shop = await aShop(t)
  await shop.take()
  await release(shop, 2)
  crashOn(shop, 'site:1')
  await shop.rollBack()
  await shop.cluster.run(WATCHED_MS)
  t.notOk(shop.images().includes('site:2'))
  t.same(shop.read(), all('one'))
})

t.test('failing releases never displace the last good checkpoint', async t => {
  for (const flags of [[], ['--atomic']]) {
    const shop = await aShop(t)
    const good = await shop.take()
    crashOn(shop, 'site:2', 'site:3', 'site:4', 'site:5')
    for (const version of [2, 3, 4, 5]) {
      await release(shop, version, ...flags)
      await shop.take()
    }
    const { checkpoints, defaultId } = await shop.list()
    t.equal(checkpoints.length, 3)
    t.equal(checkpoints[0]?.id, good.id)
    t.equal(shop.copies().length, 9)
    // After an atomic rollback, the stack has been working on the newer data.
    t.equal(defaultId, flags.length === 0 ? good.id : checkpoints[2]?.id)
    await shop.rollBack({ checkpointId: good.id })
    t.same(shop.read(), all('one'))
  }
})

t.test('a stack keeps two checkpoints, and none after its removal', async t => {
  const shop = await aShop(t)
  const ids = [await shop.take(), await shop.take(), await shop.take()].map(({ id }) => id)
  t.same(
    (await shop.list()).checkpoints.map(({ id }) => id),
    ids.slice(1),
  )
  await shop.rollBack()
  await shop.cluster.skein('stack', 'rm', STACK)
  await shop.cluster.run(10_000)
  t.same(shop.copies(), [])
  t.match((await shop.cluster.skein('volume', 'ls')).output, /app_db-before-/)
})

t.test('the checkpoint has the code that ran, even if no deploy recorded it', async t => {
  const shop = await aShop(t)
  await shop.cluster.skein('service', 'update', '--image', 'site:7', 'app_web')
  await shop.cluster.run(WATCHED_MS)
  await shop.take()
  await release(shop, 2)
  await shop.rollBack()
  t.same(shop.images(), ['site:7', 'store:1'])
})

t.test('a stopped stack is restored and started', async t => {
  const shop = await aShop(t)
  await shop.take()
  await release(shop, 2)
  await shop.cluster.skein('stack', 'stop', STACK)
  await shop.rollBack()
  t.same([shop.read(), shop.images()], [all('one'), ['site:1', 'store:1']])
})

t.test('anonymous volumes return after they were renewed, or their service removed', async t => {
  const withoutWeb = {
    'compose.yml': shopFile(1)['compose.yml'].replace(/ {2}web:[^]*(?=volumes: {)/, ''),
  }
  for (const [files, flag] of [
    [shopFile(2), '--renew-anon-volumes'],
    [withoutWeb, '--prune'],
  ] as const) {
    const shop = await aShop(t)
    await shop.take()
    t.equal((await shop.cluster.deploy(files, flag)).exit, 0)
    await shop.cluster.run(WATCHED_MS)
    await shop.rollBack()
    t.same([shop.read(), shop.images()], [all('one'), ['site:1', 'store:1']], flag)
    const { output } = await shop.cluster.skein('volume', 'ls', '--set-aside', '-q')
    const live = shop.cluster.store
      .view(tx => tx.list('service'))
      .flatMap(({ keptVolumes }) => keptVolumes?.slots ?? [])
      .flatMap(({ volumes }) => Object.values(volumes))
    const listed = output.split('\n')
    t.strictSame(
      live.map(name => listed.includes(name)),
      [false],
      'live data is not listed',
    )
  }
})

t.test('a node that cannot copy fails the checkpoint, and no copy is left', async t => {
  const shop = await aShop(t)
  failStep(shop, 1, 'TAKE', new StatusError('ResourceExhausted', 'the disk is full'))
  t.match(await shop.take(), { state: State.FAILED, error: 'node n2: the disk is full' })
  t.same(shop.copies(), [])
})

t.test('a missing copy is noticed before the stack stops', async t => {
  const shop = await aShop(t)
  const { data } = await shop.take()
  shop.cluster.nodes[1]?.disk.volumes.delete(data.find(each => each.nodeId === 'n2')?.copy ?? '')
  await t.rejects(shop.beginRollback(), /node n2: the copy .* is missing/)
  t.same(shop.images(), ['site:1', 'store:1'])
})

t.test('a rollback that a node cannot finish waits, and can be cancelled', async t => {
  const shop = await aShop(t)
  const { cluster } = shop
  await shop.take()
  await release(shop, 2)
  failStep(shop, 1, 'EXCHANGE', new StatusError('FailedPrecondition', 'the volume is in use'))
  await shop.beginRollback()
  await cluster.run(30_000)
  t.equal((await shop.list()).checkpoints[0]?.restore?.problem, 'node n2: the volume is in use')
  t.same(shop.images(), [])
  for (const command of ['start', 'rm', 'rollback', 'checkpoint'])
    t.not((await cluster.skein('stack', command, STACK)).exit, 0, command)
  t.match(
    (await cluster.deploy(shopFile(3))).output,
    /is being rolled back with its data \(node n2/,
  )

  await cluster.during(cluster.api.control.cancelRollback({ name: STACK }))
  await shop.settle()
  t.same([shop.read(), shop.images()], [all('written by 2'), ['site:2', 'store:1']])
  t.same(heldVolumes(shop), [])
  failStep(shop, 1, 'EXCHANGE', undefined)
  await shop.rollBack()
  t.same(shop.read(), all('one'))
})

t.test('a rollback that is stopping waits for an absent node, but not for a lost one', async t => {
  for (const isLost of [false, true]) {
    const shop = await aShop(t)
    const { cluster } = shop
    await shop.take()
    await release(shop, 2)
    await shop.beginRollback()
    cluster.agent('n2').cut()
    await cluster.run(isLost ? WATCHED_MS : 2_000)
    cluster.connect('n2')
    await shop.settle()
    t.same(shop.read(), all(isLost ? 'written by 2' : 'one'))
    t.match((await shop.list()).checkpoints[0]?.error, isLost ? /n2, which is not available/ : /^$/)
    if (!isLost) continue
    const list = async (...flags: string[]) =>
      (await cluster.skein('stack', 'checkpoints', ...flags, STACK)).output
    t.equal((await list('--format', '{{.State}}:{{.Problem}}')).trim(), 'ready:')
    t.match(await list(), /last rollback .* did not finish.* at that time: app_db is on node n2/)
  }
})

t.test('a rollback shows the problem of one node at a time, while it lasts', async t => {
  const shop = await aShop(t)
  const { cluster } = shop
  await shop.take()
  for (const node of [0, 1]) failStep(shop, node, 'EXCHANGE', new StatusError('Internal', 'EIO'))
  await shop.beginRollback()
  await cluster.run(30_000)
  const stack = () => cluster.store.view(tx => tx.list('stack')[0])
  const before = stack()
  await cluster.run(30_000)
  t.equal(stack()?.meta?.version, before?.meta?.version, 'the retries write nothing')
  const isFirst = before?.checkpoints[0]?.restore?.problem === 'node n1: EIO'
  failStep(shop, isFirst ? 0 : 1, 'EXCHANGE', undefined)
  await cluster.run(5_000)
  t.equal(stack()?.checkpoints[0]?.restore?.problem, `node ${isFirst ? 'n2' : 'n1'}: EIO`)
})

t.test('if the code can no longer be deployed, the data is not restored either', async t => {
  const shop = await aShop(t)
  const { cluster } = shop
  const text = shopFile(1)['compose.yml'].replace('depends_on', 'ports: ["80:80"]\n    depends_on')
  await cluster.deploy({ 'compose.yml': text })
  await cluster.run(WATCHED_MS)
  await shop.take()
  await release(shop, 2)
  failStep(shop, 1, 'EXCHANGE', new StatusError('Unavailable', 'not yet'))
  await shop.beginRollback()
  await cluster.skein('service', 'create', '--name', 'other', '-p', '80:80', 'other:1')
  failStep(shop, 1, 'EXCHANGE', undefined)
  await shop.settle()
  t.match((await shop.list()).checkpoints[0], { restore: null, error: /80/ })
  t.same([shop.read(), shop.images()], [all('written by 2'), ['other:1', 'site:2', 'store:1']])
})

t.test('what a checkpoint leaves out is listed with the reason', async t => {
  const cluster = await aCluster(t)
  const { exit, output } = await cluster.deploy({
    'compose.yml': `services:
  app:
    image: "site:1"
    volumes: ["share:/share", "/opt/files:/files", "common:/common", "fixed:/fixed:ro"]
  members:
    image: "store:1"
    volumes: ["member:/data", "own:/own"]
    deploy: { replicas: 2 }
    x-skein: { volumes: { member: { per_slot: true }, own: { shared: false } } }
  shipper:
    image: "shipper:1"
    volumes: ["positions:/positions"]
    deploy: { mode: global }
volumes:
  share: { driver_opts: { type: nfs, o: addr=nas, device: ":/share" } }
  member:
  own:
  common:
  fixed:
  positions:`,
  })
  t.equal(exit, 0, output)
  await cluster.skein(
    'service',
    'create',
    '--name',
    'other',
    '--mount',
    'src=app_common,dst=/c',
    'other:1',
  )
  const { checkpoint, uncovered } = await cluster.during(
    cluster.api.control.checkpointStack({ name: STACK }),
  )
  t.same(checkpoint?.data.map(({ name }) => name).toSorted(), [
    'app_member-1',
    'app_member-2',
    'app_own',
    'app_own',
    ...all('app_positions'),
  ])
  t.same(Object.fromEntries(uncovered.map(({ name, reason }) => [name, reason])), {
    app_share: Reason.REMOTE,
    '/opt/files': Reason.ABSOLUTE_PATH,
    app_common: Reason.OTHER_STACK,
  })
})

async function describeNode({ cluster }: Shop, id: string, changes: object): Promise<void> {
  await cluster.store.update(tx => {
    const node = tx.resolve('node', id)
    if (node.description)
      tx.update('node', { ...node, description: { ...node.description, ...changes } })
  })
  await cluster.run(2_000)
}

t.test('disk pressure deletes checkpoints, but spares a recent default one', async t => {
  const shop = await aShop(t)
  await shop.take()
  const { id } = await shop.take()
  await describeNode(shop, 'n2', { diskPressure: 'the disk is 96% full' })
  t.same(
    (await shop.list()).checkpoints.map(each => each.id),
    [id],
  )
  const { store, clock } = shop.cluster
  const expired = store.view(tx =>
    expiredCheckpoints(tx, tx.resolve('stack', STACK), clock.now() + SPARED_MS),
  )
  t.same(
    expired.map(each => each.id),
    [id],
  )
})

t.test('disk pressure and retention keep the data that a rollback replaced', async t => {
  const shop = await aShop(t)
  await shop.take()
  shop.write('two')
  await shop.rollBack()
  const { id: checkpointId = '' } = (await shop.list()).checkpoints.find(isSetAside) ?? {}
  for (let count = 0; count < 3; count++) await shop.take()
  for (const id of ['n1', 'n2']) await describeNode(shop, id, { diskPressure: '96% full' })
  const { store, clock } = shop.cluster
  const expired = store.view(tx =>
    expiredCheckpoints(tx, tx.resolve('stack', STACK), clock.now() + 30 * SPARED_MS),
  )
  t.same(expired.filter(isSetAside), [])
  await shop.rollBack({ checkpointId })
  t.same(shop.read(), ['two', 'two', 'two'])
})

t.test("disk pressure keeps a removed stack's checkpoint", async t => {
  const shop = await aShop(t)
  await shop.take()
  const { cluster } = shop
  await cluster.skein('stack', 'rm', STACK)
  await describeNode(shop, 'n2', { diskPressure: '96% full' })
  await cluster.run(600_000)
  const disk = cluster.nodes[1]?.disk
  const kept = [...(disk?.volumes.keys() ?? [])].filter(name => name.startsWith('app_db-before-'))
  t.same(
    kept.map(name => disk?.contents.get(name)),
    ['one'],
  )
})

t.test('no checkpoint expires while the data that it has is missing', async t => {
  const shop = await aShop(t)
  const ids = [(await shop.take()).id, (await shop.take()).id]
  const { store, clock } = shop.cluster
  await store.update(tx => {
    const volume = tx.resolve('volume', 'app_db')
    const marks = [make(v1.DataMark, { nodeId: 'n2', mark: 'gone', missing: 'it does not exist' })]
    tx.update('volume', { ...volume, marks })
  })
  shop.cluster.nodes[1]?.disk.volumes.delete('app_db')
  await describeNode(shop, 'n2', { diskPressure: '96% full' })
  t.same((await shop.list()).checkpoints.map(({ id }) => id).toSorted(), ids.toSorted())
  t.same(
    store.view(tx => expiredCheckpoints(tx, tx.resolve('stack', STACK), clock.now() + SPARED_MS)),
    [],
  )
})

t.test('a node that returns deletes the copies that have expired meanwhile', async t => {
  const shop = await aShop(t)
  const { cluster } = shop
  const { id } = await shop.take()
  cluster.agent('n2').cut()
  await cluster.run(WATCHED_MS)
  await t.rejects(shop.take(), /app_db is on node n2, which is not available/)
  await cluster.during(cluster.api.control.removeCheckpoint({ name: STACK, id }))
  await cluster.run(WATCHED_MS)
  t.equal(shop.copies().length, 1)
  cluster.connect('n2')
  await cluster.run(10_000)
  t.same(shop.copies(), [])
})

t.test('undoing a rollback restores the code that was serving after a fallback', async t => {
  const shop = await aShop(t)
  const { cluster } = shop
  const withApi = (version: number) => ({
    'compose.yml': shopFile(1)['compose.yml'].replace(
      '  web:',
      `  api: { image: "api:${version}" }\n  web:`,
    ),
  })
  await cluster.deploy(withApi(1))
  await cluster.run(WATCHED_MS)
  await shop.take()
  crashOn(shop, 'api:2')
  t.not((await cluster.deploy(withApi(2))).exit, 0)
  shop.write('later')
  const { checkpoint } = await shop.rollBack()
  await shop.rollBack({ checkpointId: checkpoint?.setAsideId ?? '' })
  await cluster.run(WATCHED_MS)
  t.same([shop.read(), shop.images()], [all('later'), ['api:1', 'site:1', 'store:1']])
})
