// Goal: a stop keeps all data and settings, and a start brings back what ran, in dependency order.
// Method: run the leader's loops and the Control API with in-memory agents in virtual time.
import t from 'tap'
import { type Test } from 'tap'
import { volumeUses } from '../../../../manager/data/volumes/users.ts'
import { leaderLoops } from '../../../../manager/leader-loops.ts'
import { make } from '../../../../proto/codec.ts'
import {
  DeployState,
  RestartCondition,
  type ServiceSpec,
  type ServiceSpecInit,
  TaskState,
  v1,
} from '../../../../proto/index.ts'
import { problemsIn } from '../../../services/status/support.ts'
import { volumeCluster } from '../../data/anonymous/volume-cluster.ts'
import { SECOND } from '../../world.ts'
import { LOCAL, mounting } from '../drain/cluster.ts'
import { MINUTE, SHOP, ONCE, NEEDS_DB, spec, aShop, MIXED, ALL } from './lifecycle-fixture.ts'

t.test('a start brings back what ran, with the same settings and ports', async t => {
  const { stop, start, running, service, tasks, w } = await aShop(t, MIXED)
  t.same(running(), ALL)
  const before = service('web')
  await stop()
  t.strictSame([running(), await problemsIn(w)], [[], []])
  t.match(
    w.store.events.findLast(({ action }) => action === 'stop'),
    {
      cause: 'its stack was stopped',
    },
  )
  await stop()
  await start()
  await start()
  t.same(running(), ALL)
  const after = service('web')
  t.same([after.spec, after.endpoint], [before.spec, before.endpoint])
  t.equal(after.meta?.specVersion, before.meta?.specVersion)
  t.same([tasks('setup').length, tasks('migrate').length, tasks('web').length], [1, 1, 4])
})

t.test('a stack stays stopped under a new leader', async t => {
  const { stop, w, running, tasks } = await aShop(t, MIXED)
  await stop()
  await w.stop()
  const { loops } = leaderLoops(w.deps)
  for (const loop of loops) loop.start()
  await w.run(3 * MINUTE)
  t.same([running(), tasks('web').length], [[], 2])
  for (const loop of loops.toReversed()) await loop.stop()
})

t.test('stops do not use up restart attempts', async t => {
  const restart = { condition: RestartCondition.ON_FAILURE, maxAttempts: 1, delayMs: SECOND }
  const web = spec('web', { task: { container: { image: 'web:1' }, restart } })
  const { stop, start, up, w } = await aShop(t, [web])
  await stop()
  await start()
  for (const task of up('web')) w.agent(task.nodeId).report(task, TaskState.FAILED)
  await w.run(20 * SECOND)
  t.equal(up('web').length, 1)
})

t.test('services stop before their dependencies, and start after them', async t => {
  const web = spec('web', { rollout: { dependsOn: [NEEDS_DB] } })
  const { stop, start, w, running, up } = await aShop(t, [spec('db'), web])
  const webNode = w.agent(up('web')[0]?.nodeId ?? '')
  const [webTask] = up('web')
  const report = webNode.report.bind(webNode)
  webNode.report = (task, state) => (task.id === webTask?.id ? undefined : report(task, state))
  await stop()
  t.same(running(), ['shop_db.1', 'shop_web.1'], 'the database waits for a slow shutdown')
  await w.run(2 * MINUTE)
  t.same(running(), ['shop_web.1'], 'but not forever')
  if (webTask) report(webTask, TaskState.SHUTDOWN)
  for (const agent of w.agents.values())
    agent.outcome = task =>
      task.serviceName === 'shop_db' ? TaskState.STARTING : TaskState.RUNNING
  await start()
  t.strictSame(running(), [], 'the web service waits for a slow database')
  t.strictSame(await problemsIn(w), [])
  await w.run(2 * MINUTE)
  t.same(running(), ['shop_web.1'], 'but not forever')
})

/** A worker that needs the database through an API, and exits only when `finish` is called. */
async function aBusyShop(t: Test) {
  const worker = spec('worker', {
    task: { container: { image: 'worker:1', stopGraceMs: 10 * MINUTE } },
    rollout: { dependsOn: [{ ...NEEDS_DB, service: 'shop_api' }] },
  })
  const specs = [spec('db'), spec('api', { rollout: { dependsOn: [NEEDS_DB] } }), worker]
  const shop = await aShop(t, [...specs, spec('web')])
  const [busy] = shop.up('worker')
  const agent = shop.w.agent(busy?.nodeId ?? '')
  const report = agent.report.bind(agent)
  agent.report = (task, state) => (task.id === busy?.id ? undefined : report(task, state))
  return { ...shop, finish: () => shop.settled(busy && report(busy, TaskState.SHUTDOWN)) }
}

for (const method of ['stopStack', 'removeStack'] as const)
  t.test(`${method} keeps dependencies for the grace period of their dependents`, async t => {
    const { w, control, settled, running, finish } = await aBusyShop(t)
    await settled(control[method](SHOP, LOCAL), 3 * MINUTE)
    t.same(running(), ['shop_api.1', 'shop_db.1', 'shop_worker.1'])
    await finish()
    t.strictSame(running(), [])
    const left = w.store.view(tx => [tx.list('service').length, tx.list('stack').length])
    t.same(left, method === 'stopStack' ? [4, 1] : [0, 0])
  })

t.test('a stack that is being removed can be deployed again, but not started', async t => {
  const { control, settled, running, finish, start, deploy } = await aBusyShop(t)
  await settled(control.removeStack(SHOP, LOCAL))
  await t.rejects(start(), /is being removed/)
  await settled(deploy([spec('db')]))
  await finish()
  t.same(running(), ['shop_db.1'])
})

t.test('a schedule does not run during a stop, and does not catch up afterwards', async t => {
  const schedule = { cron: '* * * * *', catchUp: v1.CatchUp.CATCH_UP_LAST }
  const { stop, start, w, service, control } = await aShop(t, [spec('job', { ...ONCE, schedule })])
  const runs = (): number => service('job').runs?.ended.length ?? 0
  const before = runs()
  await stop(3 * MINUTE)
  await t.rejects(control.runJob({ id: 'shop_job' }, LOCAL), /job shop_job is stopped/)
  await start(SECOND)
  t.equal(runs(), before)
  await w.run(MINUTE)
  t.equal(runs(), before + 1)
})

t.test('an interrupted job runs again, with a new deadline', async t => {
  const schedule = { cron: '0 0 1 1 *', deadlineMs: MINUTE }
  const shop = await aShop(t, [spec('job', { ...ONCE, schedule })])
  for (const agent of shop.w.agents.values()) agent.outcome = () => TaskState.RUNNING
  await shop.settled(shop.control.runJob({ id: 'shop_job' }, LOCAL), SECOND)
  await shop.stop(3 * MINUTE)
  t.strictSame(shop.running(), [])
  await shop.start(5 * SECOND)
  t.same([shop.running(), shop.service('job').runs?.ended], [['shop_job.1'], []])
})

t.test(
  'a deploy or a stack rollback starts a stopped stack, and a service update does not',
  async t => {
    const db = spec('db')
    const web = (image: string, replicas = 1) =>
      spec('web', {
        task: { container: { image } },
        replicated: { replicas },
        rollout: { dependsOn: [NEEDS_DB] },
      })
    const { stop, start, deploy, settled, running, tasks, control, service } = await aShop(t, [
      db,
      web('web:1'),
    ])
    await stop()
    const plan = await settled(deploy([db, web('web:1')], { dryRun: true }))
    t.same(plan.steps?.at(-1)?.details, ['stopped → running'])
    t.strictSame(running(), [])
    await settled(deploy([db, web('web:2')]))
    t.same(running(), ['shop_db.1', 'shop_web.1'])
    const images = tasks('web').map(task => task.spec?.container?.image ?? '')
    t.same(images.toSorted(), ['web:1', 'web:2'], 'the old version does not start again')
    await stop()
    await settled(
      control.rollBackStack(make(v1.RollBackStackRequest, { ...SHOP, revision: 1 }), LOCAL),
    )
    t.same(running(), ['shop_db.1', 'shop_web.1'])
    await stop()
    const scaled = { ...service('web').spec, replicated: { replicas: 2 } } as ServiceSpec
    await settled(
      control.updateService(
        { id: 'shop_web', spec: scaled, specVersion: 0, rollback: false },
        LOCAL,
      ),
    )
    t.strictSame(running(), [])
    await start()
    t.same(running(), ['shop_db.1', 'shop_web.1', 'shop_web.2'])
  },
)

t.test('a stop during an atomic deploy neither fails nor reverts it', async t => {
  const rollout = { waitLimitMs: MINUTE, canary: { tasks: 1, bakeMs: MINUTE } }
  const web = (image: string) => spec('web', { task: { container: { image } }, rollout })
  const { stop, start, deploy, settled, running, up, w } = await aShop(t, [web('web:1')])
  await settled(deploy([web('web:2')], { atomic: true }), 10 * SECOND)
  await stop(3 * MINUTE)
  t.strictSame(running(), [])
  const outcomes = w.store.view(tx => tx.list('revision').flatMap(each => each.outcome ?? []))
  t.equal(outcomes.at(-1)?.state, DeployState.DEPLOY_SUPERSEDED)
  const images = () => up('web').map(task => task.spec?.container?.image ?? '')
  await start(30 * SECOND)
  t.same(images().toSorted(), ['web:1', 'web:2'], 'the canary bakes again')
  await w.run(2 * MINUTE)
  t.same(images(), ['web:2'])
})

t.test('a stop warns about an unfinished update, and is rejected while a hook runs', async t => {
  const web = (image: string, more: Pick<ServiceSpecInit, 'update' | 'rollout'>) =>
    spec('web', { task: { container: { image } }, replicated: { replicas: 2 }, ...more })
  const { stop, deploy, settled, w, control } = await aShop(t, [web('web:1', {})])
  await settled(deploy([web('web:2', { update: { parallelism: 1, delayMs: 10 * MINUTE } })]))
  await t.rejects(control.restartStack(SHOP, LOCAL), /shop_web has an unfinished update/)
  t.match((await stop()).warnings, [/all of its tasks will start with the new revision/])
  await t.rejects(control.restartStack(SHOP, LOCAL), /skein stack start shop$/)
  for (const agent of w.agents.values()) agent.outcome = () => TaskState.RUNNING
  await settled(deploy([web('web:3', { rollout: { before: { command: ['migrate'] } } })]))
  await t.rejects(stop(), /hook shop_web-before is running/)
  await t.rejects(control.stopStack({ name: 'nope' }, LOCAL), { code: 'NotFound' })
})

t.test('anonymous volumes are kept, and a start waits for their node', async t => {
  const { w, control, deploy, data, task, losses } = await volumeCluster(t)
  await deploy(spec('db'))
  const [original, home] = [data(), task().nodeId]
  const { details } = w.agent(home)
  await control.stopStack(SHOP, LOCAL)
  await w.run(20 * SECOND)
  w.agent(home).silent = true
  await w.run(40 * SECOND)
  await control.startStack(SHOP, LOCAL)
  await w.run(40 * SECOND)
  t.equal(data(), '')
  w.connect(home).details = details
  await w.run(20 * SECOND)
  t.same([data(), losses()], [original, []])
})

t.test('a stop keeps the anonymous volumes of a service that another client deployed', async t => {
  const { w, control, task, data } = await volumeCluster(t)
  const annotations = { name: 'shop_db', labels: { 'com.docker.stack.namespace': 'shop' } }
  await control.createService({ spec: spec('db', { annotations }) }, LOCAL)
  await w.run(MINUTE)
  const original = data()
  t.notOk(task().storage?.keepsVolumes)
  await control.stopStack(SHOP, LOCAL)
  await w.run(MINUTE)
  t.equal(data(), '')
  await control.startStack(SHOP, LOCAL)
  await w.run(MINUTE)
  t.equal(data(), original)
})

t.test('per-slot volumes stay in use, so that no prune removes them', async t => {
  const db = spec('db', { task: mounting('data-{{.Task.Slot}}'), replicated: { replicas: 2 } })
  const { stop, start, w, up } = await aShop(t, [db])
  const places = () => up('db').map(task => `${task.slot} ${task.nodeId}`)
  const before = places().toSorted()
  await stop()
  t.same([...w.store.view(volumeUses).keys()].toSorted(), ['data-1', 'data-2'])
  await start()
  t.same(places().toSorted(), before)
})

t.test('the volume of a stopped stack fails over only after a start', async t => {
  const shop = await aShop(t, [spec('db', { task: mounting('data') })])
  const home = shop.up('db')[0]?.nodeId ?? ''
  await shop.changeVolume('data', { failover: { afterMs: MINUTE, maxAgeMs: MINUTE } })
  await shop.stop()
  shop.w.agent(home).silent = true
  await shop.w.run(3 * MINUTE)
  t.equal(shop.volume('data').failoverObstacle, '')
  await shop.start()
  t.match(shop.volume('data').failoverObstacle, /no available node has a verified backup/)
})

t.test('a scheduled backup that needs a running container waits for the start', async t => {
  const shop = await aShop(t, [spec('db', { task: mounting('data') })])
  await shop.stop()
  const askedAtMs = shop.w.clock.now()
  const settings = { repository: '/backups', everyMs: MINUTE, before: 'dump', askedAtMs }
  await shop.changeVolume('data', { backup: make(v1.VolumeBackup, settings) })
  await shop.w.run(3 * MINUTE)
  t.has(shop.volume('data').backup, { askedAtMs, runId: '', error: '', late: false })
  await shop.start(5 * SECOND)
  t.not(shop.volume('data').backup?.askedAtMs, askedAtMs)
})
