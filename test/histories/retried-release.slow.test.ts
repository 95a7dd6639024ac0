// Goal: the history, status and progress of a crashing release say what is true.
// Method: deploy with the real CLI to simulated nodes, on which one image exits after a set time.
import t, { type Test } from 'tap'
import { TaskState } from '../../proto/index.ts'
import { isRunningAsDesired } from '../../services/task/task.ts'
import { SECOND } from '../manager/world.ts'
import { aCluster } from './cluster.ts'

const MIGRATED = { migrate: { condition: 'service_completed_successfully' } }

const file = (version: number, web: object = {}, workerVersion = version) => ({
  'compose.yml': JSON.stringify({
    services: {
      db: { image: 'store:1', restart: 'always', volumes: ['db:/data'] },
      migrate: { image: `migrate:${version}`, restart: 'no', depends_on: ['db'] },
      web: {
        image: `web:${version}`,
        restart: 'always',
        volumes: ['media:/media'],
        depends_on: MIGRATED,
        ...web,
      },
      worker: {
        image: `worker:${workerVersion}`,
        restart: 'always',
        depends_on: MIGRATED,
        deploy: { update_config: { order: 'stop-first' } },
      },
    },
    volumes: { db: {}, media: {} },
  }),
})

/** The first release has worked, and the tasks of `web:2` exit after `crash.afterMs`. */
async function aShop(t: Test, afterMs: number, web: object = {}) {
  const cluster = await aCluster(t)
  t.equal((await cluster.deploy(file(1, web))).exit, 0)
  await cluster.run(70 * SECOND)
  const crash = { afterMs, count: 0 }
  const started = new Set<string>()
  for (const node of cluster.nodes)
    node.onReport = (task, state) => {
      if (state !== TaskState.RUNNING || !task.spec?.container?.image.startsWith('web:2')) return
      if (started.has(task.id) || crash.afterMs === Infinity) return
      started.add(task.id)
      cluster.clock.after(crash.afterMs, () => {
        const latest = cluster.store.view(tx => tx.get('task', task.id))
        if (!latest || !isRunningAsDesired(latest)) return
        crash.count++
        node.report(task, TaskState.FAILED)
      })
    }
  /** Returns the revisions' results, newest first. */
  const results = async (kind: 'stack' | 'service'): Promise<readonly string[]> => {
    const name = kind === 'stack' ? 'app' : 'app_web'
    const { output } = await cluster.skein(kind, 'history', '--format', '{{.Result}}', name)
    return output.split('\n')
  }
  const until = async (isMet: () => boolean): Promise<void> => {
    for (let left = 200; !isMet(); left--) {
      if (left === 0) throw new Error('timed out')
      await cluster.run(SECOND)
    }
  }
  const isWebUp = (): boolean =>
    cluster.store
      .view(tx => tx.list('task'))
      .some(task => task.serviceName === 'app_web' && isRunningAsDesired(task))
  const deployed = (): number =>
    cluster.store.events.filter(({ action }) => action === 'deployed').length
  return { cluster, crash, results, until, isWebUp, deployed }
}

/** The second release has failed, and its next task has been running for a few seconds. */
async function aFailedShop(t: Test, web: object = {}) {
  const shop = await aShop(t, 15 * SECOND, web)
  await shop.cluster.deploy(file(2, web))
  await shop.until(() => shop.crash.count === 2)
  await shop.cluster.run(5 * SECOND)
  await shop.until(shop.isWebUp)
  await shop.cluster.run(6 * SECOND)
  t.match((await shop.results('stack'))[0], /^failed: app_web/)
  return shop
}

t.test('the history shows that a success is provisional', async t => {
  const { cluster, results } = await aShop(t, Infinity)
  await cluster.deploy(file(2))
  await cluster.run(SECOND)
  t.equal((await results('stack'))[0], 'succeeded, still being watched')
  await cluster.run(70 * SECOND)
  t.equal((await results('stack'))[0], 'succeeded')
})

for (const [title, web] of [
  ['stays on its data', {}],
  ['has fallen back', { volumes: [] }],
] as const)
  t.test(`a retry of a release that crashes late and ${title} never succeeds`, async t => {
    const { cluster, results, deployed } = await aFailedShop(t, web)
    const before = deployed()
    t.not((await cluster.deploy(file(2, web))).exit, 0)
    await cluster.run(60 * SECOND)
    t.match((await results('stack'))[0], /^failed: app_web/)
    t.equal(deployed(), before)
  })

t.test('a retry succeeds once the release has run for a minute', async t => {
  const { cluster, crash, results } = await aFailedShop(t, { volumes: [] })
  crash.afterMs = Infinity
  const startedAtMs = cluster.clock.now()
  t.equal((await cluster.deploy(file(2, { volumes: [] }))).exit, 0)
  t.ok(cluster.clock.now() - startedAtMs >= 60 * SECOND)
  t.match((await results('stack'))[0], /^succeeded/)
})

t.test('a retry during an outage of the database is not reported as healthy', async t => {
  const { cluster, crash, results, until, isWebUp } = await aFailedShop(t)
  await cluster.skein('stack', 'stop', 'app')
  await cluster.skein('stack', 'start', '--detach', 'app')
  await until(isWebUp)
  await cluster.run(6 * SECOND)
  const crashes = crash.count
  await cluster.deploy(file(2), '--detach')
  await cluster.run(SECOND)
  t.equal((await results('stack'))[0], 'in progress')
  for (const count of [1, 2]) {
    const db = cluster.store
      .view(tx => tx.list('task'))
      .find(task => task.serviceName === 'app_db' && isRunningAsDesired(task))
    if (db) cluster.agent(db.nodeId).report(db, TaskState.FAILED)
    await until(() => crash.count === crashes + count)
    await until(isWebUp)
  }
  await cluster.run(2 * SECOND)
  t.match((await cluster.skein('status')).output, /app_web +has failed 2 times in a row/)
  t.equal((await results('stack'))[0], 'in progress')
})

t.test('the history of a service keeps a late failure after a retry', async t => {
  const { cluster, results } = await aFailedShop(t)
  const failure = /^failed: 2 new tasks failed within a minute/
  t.match((await results('service'))[0], failure)
  await cluster.deploy(file(2), '--detach')
  t.match(await results('service'), [/^$/, failure, /^started/])
})

t.test('the history of a service shows a late failure that was rolled back', async t => {
  const web = { volumes: [], deploy: { update_config: { failure_action: 'rollback' } } }
  const { cluster, results } = await aFailedShop(t, web)
  await cluster.run(70 * SECOND)
  t.match(await results('service'), [/^$/, /^failed: 2 new tasks/, /^started/])
})

t.test('resuming an update withdraws its failure from the history', async t => {
  const { cluster, crash, results } = await aFailedShop(t, { volumes: [] })
  crash.afterMs = Infinity
  t.equal((await cluster.skein('service', 'resume', 'app_web')).exit, 0)
  t.notMatch((await results('service'))[0], /^failed/)
})

t.test('a retry names the service that excused the crash', async t => {
  const { cluster } = await aShop(t, 800)
  const { output } = await cluster.deploy(file(2), '--atomic')
  t.match(output, 'retrying, because app_worker was down or had just started')
  t.match(output, 'rolled back to revision 1')
})

t.test('a completed migration excuses no crash', async t => {
  const { cluster, crash } = await aShop(t, 800)
  const { output } = await cluster.deploy(file(2, {}, 1), '--atomic')
  t.notMatch(output, 'retrying')
  t.match(output, 'rolled back to revision 1')
  t.equal(crash.count, 1)
})
