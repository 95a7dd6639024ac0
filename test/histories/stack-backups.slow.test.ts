// Goal: one setting backs up all of a stack's data as one set, and one command restores it.
// Method: run the real CLI and leader against simulated nodes that share their repositories.
import t, { type Test } from 'tap'
import { TaskState } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { backupsOf } from '../../services/backup/destinations.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { stackSetSize } from '../../services/backup/stack-backup.ts'
import { isDesired, isServing } from '../../services/task/task.ts'
import { aCluster, STACK } from './cluster.ts'
import type { Repositories } from './node-backups.ts'
import { mountsOf } from './node.ts'
import { newId } from '../../runtime/random.ts'
import { composeText } from '../../services/compose/write/compose-text.ts'
import { readExportedStack } from '../../services/compose/write/stack-objects.ts'
import { addBackupSecret, BACKUP_SECRET } from '../support/backup-secret.ts'

const MINUTE = 60_000
const NAS = { to: '/mnt/nas', every: '10m' }
const BUCKET = { ...NAS, to: 's3://backups', secret: BACKUP_SECRET }
const all = (value: string) => [value, value, value]

interface ShopOptions {
  readonly backup?: object | undefined
  readonly db?: object
  readonly dbNode?: string
  readonly more?: object
}

function shopFile({ backup, db = {}, dbNode = '== n2', more }: ShopOptions) {
  const deploy = { placement: { constraints: [`node.hostname ${dbNode}`] } }
  const services = {
    db: { image: 'store:1', volumes: ['db:/db', '/wal'], deploy },
    web: { image: 'site:1', volumes: ['./uploads:/uploads'] },
    ...more,
  }
  const secrets = { [BACKUP_SECRET]: { external: true } }
  const file = { 'x-skein': { backup }, services, volumes: { db, cache: {} }, secrets }
  return { 'compose.yml': JSON.stringify(file) }
}

async function aShop(t: Test, options: ShopOptions, repositories: Repositories = new Map()) {
  const cluster = await aCluster(t)
  // All simulated clusters have the same seed, but a new one must not repeat the IDs of another.
  for (const snapshots of repositories.values()) snapshots.forEach(() => newId(cluster.random))
  for (const node of cluster.nodes) node.backups.repositories = repositories
  await addBackupSecret(cluster.store)
  const { output: plan } = await cluster.deploy(shopFile(options))
  await cluster.run(20_000)
  /** The disk and key of the data that the running tasks mount. */
  const places = () =>
    cluster.store
      .view(tx => tx.list('task'))
      .filter(task => isServing(task) && isDesired(task) && /_(db|web)$/.test(task.serviceName))
      .flatMap(task => {
        const anonymous = Object.values(task.status?.anonymousVolumes?.names ?? {})
        const keys = [...mountsOf(task).flatMap(({ source }) => source || []), ...anonymous]
        const node = cluster.nodes.find(({ id }) => id === task.nodeId)
        return keys.map(key => [node?.disk.contents, key] as const)
      })
  const stack = (verb: string, ...flags: string[]) => cluster.skein('stack', verb, STACK, ...flags)
  return {
    cluster,
    repositories,
    plan,
    stack,
    write: (value: string) => places().forEach(([contents, key]) => contents?.set(key, value)),
    read: () => places().map(([contents, key]) => contents?.get(key) ?? ''),
    sets: async (...flags: string[]) =>
      (await stack('backups', '-q', ...flags)).output.match(/^\w{8}$/gm) ?? [],
    backupOf: (name: string) => cluster.store.view(tx => backupsOf(tx.resolve('volume', name)))[0],
  }
}

t.test('one key backs up a named volume, an anonymous one and a relative path', async t => {
  const shop = await aShop(t, { backup: NAS })
  t.match(shop.plan, /backup to \/mnt\/nas every 10m0s, pauses its containers/)
  t.match(shop.plan, 'covers app_db, app_db:/wal, ./uploads, all local data')
  t.match([...shop.repositories.keys()].toSorted(), [
    '/mnt/nas/app_db',
    /^\/mnt\/nas\/app_db\.1-wal-\w{6}$/,
    '/mnt/nas/app_path-uploads',
  ])
  shop.write('one')
  await shop.cluster.run(10 * MINUTE)
  const orders = shop.cluster.nodes.flatMap(({ backups }) => backups.orders.slice(-1))
  t.match(orders, [{ together: true }, { together: true, moveId: orders[0]?.moveId }])
  shop.write('two')
  await shop.cluster.run(MINUTE)
  t.match(await shop.stack('backup'), { exit: 0, output: /app_db: \w+ in .*verified/ })
  shop.write('damaged')
  t.match(await shop.stack('restore', '--yes'), { exit: 0 })
  t.same(shop.read(), all('two'))
  t.match(await shop.stack('restore', '--yes', '--at', '50s'), { exit: 0 })
  t.same(shop.read(), all('one'))
})

t.test('a set that a node did not finish is never restored', async t => {
  const shop = await aShop(t, {})
  shop.write('one')
  t.match(await shop.stack('backup'), { exit: 1, output: /has no backup destination/ })
  t.match(await shop.stack('backup', '--to', NAS.to, '--exclude', 'typo'), {
    exit: 1,
    output: /no data named typo.*app_db/,
  })
  t.match(await shop.stack('backup', '--to', NAS.to), { exit: 0 })
  const complete = await shop.sets()
  t.equal(complete.length, 1)
  shop.write('two')
  const failAt = (failing: string): void => {
    for (const { backups } of shop.cluster.nodes.slice(1, 2))
      backups.onStep = step => {
        if (step === failing) throw new StatusError('Internal', 'the disk is full')
      }
  }
  failAt('backup')
  t.match(await shop.stack('backup'), { exit: 1, output: /n2: the disk is full/ })
  t.equal(shop.repositories.get('/mnt/nas/app_path-uploads')?.length, 2)
  t.same(await shop.sets(), complete)

  failAt('swap')
  t.match(await shop.stack('restore', '--yes'), { exit: 1, output: /the disk is full/ })
  await shop.cluster.run(MINUTE)
  t.same(shop.read(), all('two'), 'a restore that fails on one node changes nothing')
  failAt('')
  t.equal((await shop.stack('stop')).exit, 0)
  t.match(await shop.stack('restore', '--yes'), { exit: 0 })
  t.equal((await shop.stack('start')).exit, 0)
  t.same(shop.read(), all('one'))
})

t.test('a new cluster restores the set, although its volumes are elsewhere', async t => {
  const lost = await aShop(t, { backup: NAS })
  lost.write('one')
  await lost.stack('backup')
  const [id = ''] = await lost.sets()
  const bare = await aShop(t, { dbNode: '== n3' }, lost.repositories)
  t.match(await bare.stack('restore', '--yes'), { exit: 1, output: /--from/ })
  t.match(await bare.stack('restore', '--yes', '--from', '/mnt/other'), {
    exit: 1,
    output: /no backup repo/,
  })
  t.match(await bare.stack('restore', '--yes', '--from', NAS.to), { exit: 0 })
  t.same(bare.read(), all('one'))

  const scheduled = await aShop(t, { backup: NAS, dbNode: '== n3' }, lost.repositories)
  const choice = `--snapshot ${id} (earlier data`
  t.match(
    await scheduled.stack('restore', '--yes'),
    { exit: 1, output: choice },
    'the newest set is empty',
  )
  t.match(await scheduled.stack('restore', '--yes', '--snapshot', id), { exit: 0 })
  t.same(scheduled.read(), all('one'))
})

t.test('a lost node fails the set, and its data is restored from other nodes', async t => {
  const shop = await aShop(t, { backup: { ...NAS, to: 'cluster' }, dbNode: '!= n1' })
  const { cluster } = shop
  shop.write('one')
  t.match(await shop.stack('backup'), { exit: 0 })
  shop.write('two')
  const homeId = cluster.store.view(tx => tx.resolve('volume', 'app_db').copies[0]?.nodeId) ?? ''
  const holders = ['app_db', 'app_path-uploads'].flatMap(name => shop.backupOf(name)?.holders ?? [])
  t.ok(
    holders.every(({ nodeId }) => ![homeId, 'n1'].includes(nodeId)),
    'the holder has no data',
  )
  cluster.agent(homeId).cut()
  await cluster.run(11 * MINUTE)
  t.match(shop.backupOf('app_path-uploads')?.error, `is on ${homeId}, which is down`)
  t.match(await shop.stack('restore', '--yes'), {
    exit: 1,
    output: /may still be writing.*--force/,
  })
  t.match(await shop.stack('restore', '--yes', '--force'), { exit: 0 })
  t.same(shop.read(), all('one'))
})

t.test("one volume is restored with its task's anonymous volumes, and names the rest", async t => {
  const shop = await aShop(t, { backup: { ...NAS, to: 'cluster' }, dbNode: '!= n1' })
  const { cluster } = shop
  shop.write('one')
  await shop.stack('backup')
  shop.write('two')
  t.match(await cluster.skein('volume', 'backup', 'app_db', '--every', '0s'), {
    exit: 1,
    output: 'skein stack backup app --to cluster --every 0s',
  })
  const homeId = cluster.store.view(tx => tx.resolve('volume', 'app_db').copies[0]?.nodeId) ?? ''
  cluster.agent(homeId).cut()
  await cluster.run(3 * MINUTE)
  const { output } = await cluster.skein('volume', 'restore', 'app_db', '--force')
  t.match(output, 'volume app_db.1:/wal is also being restored')
  t.match(output, /not restored.*: app_path-uploads.*skein stack restore app/)
  await cluster.run(MINUTE)
  t.same(shop.read().toSorted(), ['one', 'one', 'two'])
})

t.test("a volume's own schedule runs beside the stack's, also while a node is down", async t => {
  const db = { 'x-skein': { backup: { to: NAS.to, every: '1m', keep: 3, mode: 'live' } } }
  const shop = await aShop(t, { backup: { ...NAS, keep: 7 }, db })
  const [n1, n2] = shop.cluster.nodes
  const before = (await shop.sets()).length
  n2?.backups.orders.splice(0)
  await shop.cluster.run(10 * MINUTE)
  t.equal((await shop.sets()).length, before + 1)
  const runs = (n2?.backups.orders ?? []).map(({ together, backup, backupSet }) => {
    const order = backup ?? backupSet?.members.find(each => each.volume === 'app_db')?.order
    return `together ${together}, pause ${order?.backup?.pause}, keep ${order?.backup?.keep}`
  })
  t.same([...new Set(runs)].toSorted(), [
    'together false, pause false, keep 3',
    'together true, pause true, keep 7',
  ])
  const again = await shop.cluster.deploy(
    shopFile({ backup: { ...NAS, keep: 7 }, db }),
    '--dry-run',
  )
  t.notMatch(again.output, /backup to/)
  n1?.cut()
  await shop.cluster.run(15 * MINUTE)
  t.ok(shop.cluster.clock.now() - (shop.backupOf('app_db')?.succeededAtMs ?? 0) < 2 * MINUTE)
})

t.test("a volume's new destination suggests removing only what the volume can remove", async t => {
  const { cluster } = await aShop(t, { backup: BUCKET })
  const add = (to: string) =>
    cluster.skein('volume', 'backup', 'app_db', '--to', to, '--every', '5m')
  const first = await add('cluster')
  t.equal(first.exit, 0)
  t.notMatch(first.output, '--remove')
  const advice = [...(await add(NAS.to)).output.matchAll(/to remove it, run: skein (.+)/g)]
  t.equal(advice.length, 1)
  for (const [, line = ''] of advice) t.match(await cluster.skein(...line.split(' ')), { exit: 0 })
})

t.test('later data joins, and the settings are part of the history', async t => {
  const shop = await aShop(t, { backup: NAS })
  const { cluster } = shop
  const members = () =>
    cluster.store
      .view(tx => tx.list('volume'))
      .filter(each => backupsOf(each).some(({ stackSet, everyMs }) => stackSet && everyMs > 0))
      .map(each => nameOf(each).replace(/^[\da-f]{64}$/, 'anonymous'))
      .toSorted()
  const [first = ''] = await shop.sets()
  const more = { cache: { image: 'cache:1', volumes: ['cache:/cache', '/opt/host:/host'] } }
  const added = await cluster.deploy(shopFile({ backup: NAS, more }))
  t.match(added.output, 'its backups leave out /opt/host (an absolute path)')
  await cluster.run(MINUTE)
  t.same(members(), ['anonymous', 'app_cache', 'app_db', 'app_path-uploads'])
  t.match(await shop.stack('restore', '--yes', '--snapshot', first), {
    exit: 0,
    output: /Not in this backup: app_cache\./,
  })

  const backup = { ...NAS, exclude: ['cache', './uploads'] }
  t.match((await cluster.deploy(shopFile({ backup, more }))).output, /leaves out .*app_cache/)
  t.same(members(), ['anonymous', 'app_db'])
  const exported = await cluster.during(readExportedStack(cluster.api.control, STACK))
  t.match(
    composeText(STACK, exported.services, exported),
    /backup:\n +to: \/mnt\/nas\n +every: 10m(0s)?\n +exclude:/,
  )
  t.match((await cluster.deploy(shopFile({ more }))).output, 'no more backups to /mnt/nas')
  t.same(members(), [])
  t.equal((await shop.stack('rollback')).exit, 0)
  t.same(members(), ['anonymous', 'app_db'])
  t.match(await cluster.skein('volume', 'backup', 'app_db', '--remove', NAS.to), {
    exit: 1,
    output: /part of its stack/,
  })
  t.equal((await shop.stack('rm')).exit, 0)
  t.same(members(), [])
})

t.test('replicas with separate copies are left out, not rejected', async t => {
  const cache = { image: 'cache:1', volumes: ['cache:/cache'], deploy: { replicas: 3 } }
  const more = { cache: { ...cache, 'x-skein': { volumes: { cache: { shared: false } } } } }
  const shop = await aShop(t, { backup: NAS, more })
  t.match(shop.plan, 'leave out app_cache (it can have a different copy on each node)')
  t.match(await shop.stack('backup'), { exit: 0, output: 'leave out app_cache' })
})

t.test('a restore never falls back to a set of fewer volumes', async t => {
  const shop = await aShop(t, { backup: { ...NAS, exclude: ['./uploads'] } })
  await shop.cluster.deploy(shopFile({ backup: NAS }))
  await shop.cluster.run(MINUTE)
  shop.repositories.delete('/mnt/nas/app_path-uploads')
  const output = /does not include \.\/uploads.*no backup repository/s
  t.match(await shop.stack('restore', '--yes', '--force'), { exit: 1, output })
})

t.test('a stack that is removed and deployed again finds its anonymous volume', async t => {
  const options = { backup: { ...NAS, to: 'cluster' } }
  const shop = await aShop(t, options)
  shop.write('one')
  await shop.stack('backup')
  const [id = ''] = await shop.sets()
  await shop.stack('rm')
  await shop.cluster.run(MINUTE)
  await shop.cluster.deploy(shopFile(options))
  t.same(shop.read().toSorted(), ['', 'one', 'one'])
  t.match(await shop.stack('restore', '--yes', '--snapshot', id), { exit: 0 })
  t.same(shop.read(), all('one'))
})

/** Returns a shop whose backup has "one" and whose data has "two", after the loss of db's node. */
async function aShopWithLostNode(t: Test, options: ShopOptions) {
  const shop = await aShop(t, { dbNode: '!= n1', ...options })
  shop.write('one')
  await shop.stack('backup')
  shop.write('two')
  const { cluster } = shop
  const homeId = cluster.store.view(tx => tx.resolve('volume', 'app_db').copies[0]?.nodeId) ?? ''
  cluster.agent(homeId).cut()
  await cluster.run(2 * MINUTE)
  return { ...shop, homeId }
}

t.test("a failover restores only the lost node's volume", async t => {
  const backup = BUCKET
  const shop = await aShopWithLostNode(t, { backup, db: { 'x-skein': { backup, failover: {} } } })
  t.match(await shop.cluster.skein('volume', 'failover', 'app_db', '--force'), { exit: 0 })
  await shop.cluster.run(MINUTE)
  t.same(shop.read().toSorted(), ['', 'one', 'two'])
})

t.test('the volumes of a removed node are restored', async t => {
  const shop = await aShopWithLostNode(t, { backup: BUCKET })
  await shop.cluster.store.update(tx => tx.delete('node', shop.homeId))
  await shop.cluster.run(MINUTE)
  t.match(await shop.stack('restore', '--yes'), { exit: 0 })
  t.same(shop.read(), all('one'))
})

t.test('a backup and a restore can be cancelled, and a destination removed', async t => {
  const shop = await aShop(t, { backup: NAS })
  shop.write('one')
  const [, n2] = shop.cluster.nodes
  if (n2)
    n2.backups.onStep = () => {
      throw new StatusError('Unavailable', 'try again')
    }
  for (const verb of ['backup', 'restore']) {
    t.match(await shop.stack(verb, '--detach', ...(verb === 'restore' ? ['--yes'] : [])), {
      exit: 0,
    })
    t.match(await shop.stack(verb, '--cancel'), { exit: 0 })
    t.match(await shop.stack(verb, '--cancel'), { exit: 1, output: /no running|not being/ })
  }
  t.same(shop.read(), all('one'))
  t.match(await shop.stack('backup', '--remove', NAS.to), { exit: 0, output: /next deploy adds/ })
  t.equal(shop.backupOf('app_db')?.everyMs, 0)
})

/** Deploys a database, and a service that depends on it and takes a minute to start. */
async function aSlowStack(t: Test, web: object, { to = NAS.to, db = {} } = {}) {
  const cluster = await aCluster(t)
  const repositories: Repositories = new Map()
  for (const node of cluster.nodes) {
    const { outcome } = node
    node.backups.repositories = repositories
    node.imageVolumes.set('declares:1', ['/data'])
    node.outcome = task => {
      if (task.serviceName !== 'app_web') return outcome(task)
      cluster.clock.after(MINUTE, () => node.report(task, outcome(task) ?? TaskState.RUNNING))
      return TaskState.PREPARING
    }
  }
  const services = {
    db: { image: 'store:1', volumes: ['db:/db'], deploy: on('n2') },
    web: { image: 'site:1', depends_on: ['db'], deploy: on('n1'), ...web },
  }
  const backup = { to, every: '10m' }
  const file = { 'x-skein': { backup }, services, volumes: { db, repos: {} } }
  await cluster.deploy({ 'compose.yml': JSON.stringify(file) }, '--detach')
  const setSizes = () => [...repositories.values()].flat().map(({ setId }) => stackSetSize(setId))
  return { cluster, setSizes }
}

const on = (node: string) => ({ placement: { constraints: [`node.hostname == ${node}`] } })

for (const [what, web, options] of [
  ['a named volume', { volumes: ['repos:/data'] }, { to: 'cluster' }],
  ['an anonymous volume', { volumes: ['/data'] }, {}],
  ["an image's volume", { image: 'declares:1' }, {}],
  ['a relative path', { volumes: ['./repos:/data'] }, {}],
] as const)
  t.test(`the first backup waits for a service with ${what}`, async t => {
    const { cluster, setSizes } = await aSlowStack(t, web, options)
    await cluster.run(3 * MINUTE)
    t.same(setSizes(), [2, 2])
  })

t.test("a volume's own backups do not wait for the stack's other services", async t => {
  const db = { 'x-skein': { backup: { to: NAS.to, every: '10m' } } }
  const { cluster, setSizes } = await aSlowStack(t, { volumes: ['/data'] }, { db })
  await cluster.run(MINUTE / 2)
  t.same(setSizes(), [0])
  await cluster.run(3 * MINUTE)
  t.same(
    setSizes().toSorted((a, b) => a - b),
    [0, 2, 2],
  )
})

t.test('a service that never starts delays the backup by ten minutes, and is reported', async t => {
  const { cluster, setSizes } = await aSlowStack(t, { volumes: ['repos:/data'], deploy: on('n9') })
  const problem = /do not contain the data of service app_web, which has not started/
  await cluster.run(9 * MINUTE)
  t.same(setSizes(), [])
  t.notMatch((await cluster.skein('status')).output, problem)
  await cluster.run(3 * MINUTE)
  t.same(setSizes(), [1])
  t.match((await cluster.skein('status')).output, problem)
})

t.test('a restore shows its plan and what the backup lacks, and needs confirmation', async t => {
  const shop = await aShop(t, { backup: { ...NAS, exclude: ['./uploads'] } })
  const [id = ''] = await shop.sets()
  await shop.cluster.deploy(shopFile({ backup: NAS, more: { cache: { image: 'cache:1' } } }))
  await shop.cluster.run(MINUTE)
  shop.write('one')
  const { output: list } = await shop.stack('backups')
  t.match(list, new RegExp(`LACKS\\n.* ago *\\n${id} .* \\./uploads\\n`))
  const plan = await shop.stack('restore', '--snapshot', id, '--dry-run')
  t.equal(plan.exit, 0)
  for (const text of [
    `This restores the data of backup ${id}.`,
    /discards everything written since .* to:\n {2}app_db on n2\n {2}app_db:\/wal on n2\n/,
    'Not in this backup: ./uploads.',
    'stop while the data is restored: app_db.',
    /keep running, with whatever they have cached: (app_(web|cache)(, )?){2}\./,
  ])
    t.match(plan.output, text)
  t.match(await shop.stack('restore', '--snapshot', id, '--from', NAS.to), {
    exit: 1,
    output: `skein stack restore --snapshot ${id} --from /mnt/nas app --yes`,
  })
  await shop.cluster.run(MINUTE)
  t.same(shop.read(), all('one'))
})

t.test('the replaced data stays until the user brings it back', async t => {
  const shop = await aShop(t, { backup: { ...NAS, every: '1m' } })
  const { cluster } = shop
  const restore = async () => {
    shop.write('one')
    await shop.stack('backup')
    shop.write('two')
    const { output } = await shop.stack('restore', '--yes')
    const sets = await shop.sets()
    await cluster.run(20 * MINUTE)
    t.same(shop.read(), all('one'))
    t.not((await shop.sets())[0], sets[0], 'the schedule has resumed')
    return (label: string) =>
      new RegExp(`${label}.*: +skein (.*)`).exec(output)?.[1]?.split(' ') ?? []
  }
  const first = await restore()
  t.match(await cluster.skein(...first('To undo'), '--yes'), {
    exit: 0,
    output: 'To undo this rollback',
  })
  t.same(shop.read(), all('two'))
  const second = await restore()
  t.match(await cluster.skein(...second('To delete')), { output: /deletes .*app_db-before-/s })
})
