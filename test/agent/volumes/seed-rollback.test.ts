// Goal: a rollback puts back what deploys replaced or removed, and keeps what containers wrote.
// Method: deploy a stack with a seeded volume, with the client, the manager, its control loops and
// the agent in one process.
import { once } from 'node:events'
import * as fs from 'node:fs'
import { join } from 'node:path'
import { Registry } from 'prom-client'
import t, { type Test } from 'tap'
import { RollbackPriority } from '../../../agent/volumes/seed/priority.ts'
import { Exit, Failure } from '../../../cli/failure.ts'
import { withChangedFiles } from '../../../cli/stack/seed/report.ts'
import { waitForFiles } from '../../../cli/stack/seed/reverts.ts'
import { declaredSettings } from '../../../manager/workloads/stack/backup/declared-settings.ts'
import { isHeldForRollback } from '../../../manager/data/volumes/home.ts'
import { seedReverts } from '../../../manager/data/volumes/seed/revert-loop.ts'
import { loopDeps } from '../../../manager/controller/loop.ts'
import { deployOutcomes } from '../../../manager/workloads/stack/outcome/loop.ts'
import { make } from '../../../proto/codec.ts'
import { DeployState, MountType, NodeState, v1 } from '../../../proto/index.ts'
import { SimClock } from '../../../runtime/clock.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { silentLog } from '../../../runtime/log.ts'
import { seededRandom } from '../../../runtime/random.ts'
import { changesBetween } from '../../../services/spec/revision-changes.ts'
import { aSpec, caller } from '../../manager/api/fixture.ts'
import { VOLUME, readTree, remove, seedBench, writeTree } from './seed-fixture.ts'

async function withStack(t: Test, files: Readonly<Record<string, string>>) {
  const b = await seedBench(t)
  const { control, store, clock } = b.manager
  const outside = { random: seededRandom(1), log: silentLog, registry: new Registry() }
  const deps = loopDeps({ store, clock, ...outside, isReachable: async () => false })
  for (const loop of [
    seedReverts({ ...deps, openStream: b.openStream }),
    deployOutcomes(deps, declaredSettings),
  ]) {
    loop.start()
    t.teardown(() => loop.stop())
  }
  const settle = async (): Promise<void> => {
    for (let turns = 0; turns < 30; turns++) {
      clock.advance(10)
      await new Promise(resolve => setImmediate(resolve))
    }
  }
  const volumeLabels = { 'io.skein.path': './data' }
  const mounts = [{ type: MountType.VOLUME, source: VOLUME, target: '/data', volumeLabels }]
  const web = aSpec('shop_web', {
    task: { container: { image: 'shop:1', mounts } },
    replicated: { replicas: 0 },
  })
  const deploy = async (changed: typeof files, synced: readonly string[] = []) => {
    writeTree(b.source, changed)
    await b.push({ synced, requested: synced })
    const request = make(v1.DeployStackRequest, { name: 'shop', services: [web] })
    return (await control.deployStack(request, caller)).revision
  }
  const request = (revision: number, dryRun = false) =>
    control.rollBackStack({ name: 'shop', revision, dryRun, message: '' }, caller)
  const wait = async (): Promise<void> => {
    const ticker = setInterval(() => clock.advance(20), 5)
    const services = store.view(tx => tx.list('service'))
    await waitForFiles(b.context, b.api, 'shop', services, {}).finally(() => clearInterval(ticker))
  }
  const outcome = async () => {
    await settle()
    return (await control.listStackRevisions({ name: 'shop' }, caller)).revisions?.at(-1)?.outcome
      ?.state
  }
  const isHeld = () => store.view(tx => isHeldForRollback(tx.resolve('volume', VOLUME)))
  await deploy(files)
  const back = (revision: number) => request(revision).then(wait)
  return { ...b, store, deploy, request, wait, back, outcome, isHeld }
}

t.test('files alone make a revision, and a rollback can itself be rolled back', async t => {
  const first = { a: 'v1', 'old/x': 'v1', link: '->a', empty: '', kind: 'file', run: 'sh' }
  const { source, data, deploy, request, back, isHeld } = await withStack(t, first)
  remove(source, 'old', 'link', 'empty', 'kind')
  fs.chmodSync(join(source, 'run'), 0o755)
  t.equal(await deploy({ a: 'v2', 'new/x': 'v2', 'kind/x': 'v2' }), 2)
  t.equal(await deploy({ a: 'v3' }), 3)
  t.equal(await deploy({}), 0)
  const third = { a: 'v3', 'new/x': 'v2', 'kind/x': 'v2', run: 'sh' }
  t.match((await request(1, true)).steps?.at(-1), { kind: 'path', name: './data' })
  t.notOk(isHeld(), 'dry run')
  await back(1)
  t.same([readTree(data), fs.statSync(join(data, 'run')).mode & 0o111], [first, 0])
  await back(3)
  t.same(readTree(data), third)
  await back(1)
  t.same(readTree(data), first)
  await deploy({})
  t.same(readTree(data), third)
})

t.test("restores a container's file that sync replaced, and skips later writes", async t => {
  const { data, deploy, back, stderr, volumes } = await withStack(t, { a: 'v1', b: 'v1' })
  await deploy({ a: 'v2' })
  writeTree(data, { a: 'orders' })
  volumes.subpaths.add('a')
  const { ino } = fs.statSync(join(data, 'a'))
  await deploy({ b: 'v3', 'new/x': 'v3' }, [''])
  t.equal(readTree(data)['a'], 'v2')
  writeTree(data, { b: 'theirs', 'new/y': 'theirs' })
  await back(1)
  t.same(readTree(data), { a: 'orders', b: 'theirs', 'new/y': 'theirs' })
  t.equal(fs.statSync(join(data, 'a')).ino, ino)
  t.match(stderr.join(''), './data: the rollback skipped 1 file (b)')
  await deploy({ a: 'v4' })
  t.equal(readTree(data)['a'], 'orders', "the restored file is still the container's")
})

t.test('a rollback waits for its node, and continues after an interruption', async t => {
  const { data, deploy, request, wait, outcome, isHeld, store, hooks, stderr } = await withStack(
    t,
    { a: 'v1' },
  )
  await deploy({ a: 'v2', b: 'v2' })
  const setState = (state: NodeState) =>
    store.update(tx =>
      tx.update('node', { ...tx.resolve('node', 'n2'), status: make(v1.NodeStatus, { state }) }),
    )
  await setState(NodeState.DOWN)
  await request(1)
  t.same([await outcome(), isHeld()], [DeployState.DEPLOY_IN_PROGRESS, true])
  let syncs = 0
  hooks.sync = () => ++syncs === 2 && Promise.reject(new StatusError('Unavailable', 'restarted'))
  await setState(NodeState.NODE_READY)
  await wait()
  t.match(stderr.join(''), 'waiting to restore the files: node h2 is down')
  t.same(
    [await outcome(), isHeld(), readTree(data)],
    [DeployState.DEPLOY_SUCCEEDED, false, { a: 'v1' }],
  )
})

t.test('a failed rollback is reported, releases the tasks and can be repeated', async t => {
  const { data, deploy, back, outcome, isHeld, hooks } = await withStack(t, { a: 'v1' })
  await deploy({ a: 'v2' })
  hooks.sync = () => Promise.reject(Object.assign(new Error('full'), { code: 'ENOSPC' }))
  await t.rejects(back(1), /could not restore the files: node h2: the disk is full/)
  t.same([await outcome(), isHeld()], [DeployState.DEPLOY_FAILED, false])
  hooks.sync = () => undefined
  await back(1)
  t.same(readTree(data), { a: 'v1' })
})

t.test('replaced files are kept as long as a revision needs them', async t => {
  const { data, deploy, back, store } = await withStack(t, { a: 'v1' })
  const spec = make(v1.ClusterSpec, { annotations: { name: 'default' }, revisionLimit: 2 })
  await store.update(tx => tx.update('cluster', { ...tx.cluster(), spec }))
  for (const a of ['v2', 'v3', 'v4', 'v5']) await deploy({ a })
  t.same(
    fs.readdirSync(join(data, '../.skein-seed/undo')).map(name => name[0]),
    ['3', '4'],
  )
  await back(4)
  t.same(readTree(data), { a: 'v4' })
})

t.test("a rollback interrupts its volume's backup, which can be retried afterwards", async t => {
  const clock = new SimClock(0)
  const priority = new RollbackPriority(clock)
  const abort = new AbortController()
  const running = priority.runBackup(['a', 'b'], abort, async () => {
    await once(abort.signal, 'abort')
    throw new Error('restic was killed')
  })
  const retry = () => priority.runBackup(['b'], new AbortController(), async () => undefined)
  priority.claim('other')
  t.notOk(abort.signal.aborted)
  priority.claim('b')
  await t.rejects(running, { code: 'Unavailable' })
  await t.rejects(retry(), /interrupted by a rollback/)
  priority.release('b')
  await t.resolves(retry())
  priority.claim('b')
  clock.advance(10_000)
  await t.resolves(retry(), 'an abandoned rollback does not block backups')
})

t.test('a synced database is restored only while it is stopped, and only as a whole', async t => {
  const { root, data, deploy, back, volumes, stderr } = await withStack(t, { conf: 'v1' })
  writeTree(root, { '.gitignore': '*.db' })
  const orders = { 'a.db': 'orders', 'b.db': 'orders' }
  const dev = { 'a.db': 'dev', 'b.db': 'dev' }
  writeTree(data, orders)
  await deploy({ ...dev, conf: 'v2' }, [''])
  volumes.users.add('db')
  await t.rejects(back(1), /may be using 2 files .*scale the services/)
  t.same(readTree(data), { ...dev, conf: 'v1' })
  volumes.users.clear()
  await back(1)
  t.same(readTree(data), { ...orders, conf: 'v1' })
  volumes.users.add('db')
  await t.rejects(back(2), /may be using 2 files/)
  volumes.users.clear()
  writeTree(data, { 'a.db': 'more' })
  await back(2)
  t.same(readTree(data), { ...orders, 'a.db': 'more', conf: 'v2' })
  t.match(stderr.join(''), 'the rollback skipped 2 files')
})

t.test('a failed deploy names the files that it changed, and how to restore them', async t => {
  const { deploy, changed } = await withStack(t, { 'app.ini': 'good', other: 'v1' })
  const failure = new Failure('web is down', { exit: Exit.ROLLBACK_FAILED })
  t.equal(withChangedFiles(failure, 'shop', changed), failure)
  await deploy({ 'app.ini': 'broken' })
  const { exit, why, next } = withChangedFiles(failure, 'shop', changed) as Failure
  t.same([exit, next], [Exit.ROLLBACK_FAILED, ['skein stack rollback shop']])
  t.match(why[0], '1 file (./data/app.ini), which a rollback of the stack restores')
})

t.test('the history names the volume whose files a revision changed', async t => {
  const { deploy, manager } = await withStack(t, { a: 'v1' })
  await deploy({ a: 'v2' })
  const { revisions } = await manager.control.listStackRevisions({ name: 'shop' }, caller)
  const all = (revisions ?? []).map(revision => make(v1.Revision, revision))
  t.same(
    all.map((revision, at) => changesBetween(all[at - 1], revision)),
    [[], ['files in volume shop_data']],
  )
})
