// Goal: a route that moves within a stack stays with its previous service until the new one works.
// Method: run the leader's loops with in-memory agents, and resolve routes as nodes do.
import t, { type Test } from 'tap'
import { make } from '../../../../proto/codec.ts'
import {
  DeployState,
  TaskState,
  UpdateFailureAction,
  v1,
  type WebRouteInit,
} from '../../../../proto/index.ts'
import { watchText } from '../../../../services/release/watch-text.ts'
import { pauseFinding } from '../../../../services/status/updates.ts'
import { problemsIn } from '../../../services/status/support.ts'
import { runProxies } from '../../../support/proxy-traffic.ts'
import { caller } from '../../api/fixture.ts'
import { SECOND } from '../../world.ts'
import { aSite, spec } from './site.ts'

const on = (port: number, more: WebRouteInit = {}) => ({
  routes: [{ host: 'a.test', port, ...more }],
})
const ROUTED = spec('api', 'v1', on(80))
const API = spec('api', 'v1')
const BAD = spec('front', 'bad', on(90))
const GOOD = spec('front', 'f1', on(90))
const OLD = { 'a.test': 'v1:80' }
const NEW = { 'a.test': 'f1:90' }

t.test('the route stays through further deploys, and moves once it can', async t => {
  const { deploy, served, service, w, control, run } = await aSite(t)
  const tasks = () => w.running(service('api').id)
  await deploy(ROUTED)
  const before = tasks()
  const { warnings } = await deploy(API, BAD)
  await run(70 * SECOND)
  t.same(served(), OLD)
  t.same(tasks(), before)
  t.match(warnings?.join(), /a.test: service api keeps serving it until front/)
  const { routes } = await control.listRoutes(make(v1.ListRoutesRequest, {}), caller)
  t.match(routes, [{ ownerName: 'api', port: 80, readyTasks: 1 }])
  t.match(JSON.stringify(routes), /skein why front/)
  await deploy(spec('api', 'v2'), spec('other', 'slow', on(90)))
  t.same(served(), { 'a.test': 'v2:80' }, 'new tasks serve it too')
  await run(70 * SECOND)
  await deploy(spec('api', 'v2'), GOOD)
  t.same(served(), NEW)
  await run(70 * SECOND)
  t.same([service('api').movingRoutes, tasks().map(task => task.routePorts)], [[], [[]]])
})

t.test('the access rules of both services apply', async t => {
  const { deploy, entries } = await aSite(t)
  const [allow, basicAuth] = [['10.0.0.0/8'], { users: [`ann:$2y$05$${'a'.repeat(53)}`] }]
  await deploy(spec('api', 'v1', on(80, { allow })))
  const rollout = { before: { command: ['migrate'] } }
  await deploy(API, spec('front', 'bad', { ...on(90, { basicAuth }), rollout }))
  t.match(entries(), [{ ownerName: 'api', route: { allow, basicAuth } }])
  await deploy(API, spec('front', 'bad'))
  t.same(entries(), [], 'a removed route closes')
})

for (const failureAction of [
  UpdateFailureAction.FAILURE_PAUSE,
  UpdateFailureAction.FAILURE_ROLLBACK,
])
  t.test(`an existing service fails to take over, with action ${failureAction}`, async t => {
    const { deploy, served, run } = await aSite(t)
    await deploy(ROUTED, spec('front', 'f0'))
    await deploy(API, spec('front', 'bad', { ...on(90), update: { failureAction } }))
    await run(70 * SECOND)
    t.same(served(), OLD)
    await deploy(API, GOOD)
    t.same(served(), NEW)
  })

t.test('the route returns if the new revision fails while it is watched', async t => {
  const { deploy, served, run, agent, w, service } = await aSite(t)
  await deploy(ROUTED, spec('front', 'f0'))
  await deploy(API, GOOD)
  t.same(served(), NEW)
  agent.outcome = task =>
    task.spec?.container?.image === 'f1' ? TaskState.FAILED : TaskState.RUNNING
  for (const task of w.running(service('front').id)) agent.report(task, TaskState.FAILED)
  await run(40 * SECOND)
  t.same(served(), OLD)
})

for (const deploys of [1, 2])
  t.test(`the route returns from a new service that fails after ${deploys} deploys`, async t => {
    const { deploy, served, run, agent, w, service } = await aSite(t)
    await deploy(ROUTED)
    const before = w.running(service('api').id)
    for (let count = 0; count < deploys; count++) await deploy(API, GOOD)
    t.same(served(), NEW)
    t.match(watchText(service('front'), w.clock.now()), /its routes return/)
    agent.outcome = task =>
      task.spec?.container?.image === 'f1' ? TaskState.FAILED : TaskState.RUNNING
    for (const task of w.running(service('front').id)) agent.report(task, TaskState.FAILED)
    await run(2 * SECOND)
    t.same(served(), OLD, 'as soon as it has no task')
    await run(90 * SECOND)
    t.same([served(), w.running(service('api').id)], [OLD, before])
    t.match(pauseFinding(service('front'), [])?.remedy, /skein service resume front$/)
    const states = w.store.view(tx => tx.list('revision')).flatMap(it => it.outcome?.state ?? [])
    t.ok(states.includes(DeployState.DEPLOY_FAILED))
    await deploy(API, spec('front', 'f2', on(90)))
    await run(90 * SECOND)
    t.same([served(), service('api').movingRoutes], [{ 'a.test': 'f2:90' }, []])
  })

t.test('a rename without pruning is rejected with a remedy that fails no request', async t => {
  const { deploy, control } = await aSite(t)
  await deploy(ROUTED)
  const request = make(v1.DeployStackRequest, { name: 'shop', services: [GOOD] })
  await t.rejects(control.deployStack(request, caller), /in use by service api; .*--prune/)
})

t.test('swapped routes move independently', async t => {
  const { deploy, served } = await aSite(t)
  const b = { host: 'b.test' }
  await deploy(ROUTED, spec('front', 'f0', on(90, b)))
  await deploy(spec('api', 'v2', on(80, b)), BAD)
  t.same(served(), { 'a.test': 'v2:80', 'b.test': 'v2:80' })
  await deploy(spec('api', 'v2', on(80, b)), GOOD)
  t.same(served(), { ...NEW, 'b.test': 'v2:80' })
})

t.test('a move between running services completes, there and back', async t => {
  const { deploy, served, run, w } = await aSite(t)
  const b = { host: 'b.test' }
  const first = [ROUTED, spec('front', 'f1', on(80, b))]
  await deploy(...first)
  await deploy(spec('api', 'v1', on(80, b)), spec('front', 'f1', on(80)))
  t.same(served(), { 'a.test': 'f1:80', 'b.test': 'v1:80' })
  await deploy(...first)
  t.same(served(), { ...OLD, 'b.test': 'f1:80' })
  await deploy(API, GOOD)
  await run(140 * SECOND)
  t.same(served(), NEW)
  for (const { watch, movingRoutes } of w.store.view(tx => tx.list('service')))
    t.same([watch, movingRoutes], [null, []])
  const states = w.store.view(tx => tx.list('revision')).flatMap(it => it.outcome?.state ?? [])
  t.same([...new Set(states)], [DeployState.DEPLOY_SUCCEEDED])
})

t.test(
  'a new revision of the previous service waits for the old port only until the move',
  async t => {
    const { deploy, served, agent, images, run } = await aSite(t)
    await deploy(ROUTED)
    const usual = agent.outcome
    agent.outcome = task => (task.routePorts.length > 1 ? TaskState.STARTING : usual(task))
    agent.details = task =>
      task.routePorts.includes(81) ? { container: { listeners: { ports: [81] } } } : {}
    const api = spec('api', 'v2', on(81, { host: 'b.test' }))
    await deploy(api, BAD)
    t.match(served(), OLD)
    await deploy(api, GOOD)
    await run(15 * SECOND)
    t.same([served(), images('api')], [{ ...NEW, 'b.test': 'v2:81' }, ['v2']])
  },
)

t.test('a longer or shorter path waits too', async t => {
  const { deploy, served, entries } = await aSite(t)
  const api = spec('api', 'v1', on(80, { path: '/v1', stripPath: true }))
  await deploy(api)
  await deploy(api, spec('front', 'bad', on(90, { path: '/v1/x' })))
  t.same(served(), { 'a.test/v1': 'v1:80', 'a.test/v1/x': 'v1:80' })
  t.match(entries()[1]?.route, { stripPath: false, rewrites: [{ prefix: '/v1/x', target: '/x' }] })
  await deploy(API, BAD)
  t.match(served(), { 'a.test/v1': 'v1:80' })
  await deploy(API, GOOD)
  t.same(served(), NEW)
})

t.test('a rollback keeps the tasks, and pruning waits for the move', async t => {
  const { deploy, served, service, control, run, w } = await aSite(t)
  await deploy(ROUTED)
  const tasks = w.running(service('api').id)
  await deploy(API, BAD)
  await control.rollBackStack({ name: 'shop', revision: 1, dryRun: false, message: '' }, caller)
  await run(15 * SECOND)
  t.same([served(), w.running(service('api').id)], [OLD, tasks])
  await deploy(API, BAD)
  await deploy(BAD)
  t.same(served(), OLD)
  await deploy(GOOD)
  t.same([served(), service('api')], [NEW, undefined])
})

t.test('a route from Traefik labels waits too', async t => {
  const { deploy, served, w } = await aSite(t)
  await w.store.update(tx => {
    const [old] = tx.list('cluster')
    const spec = make(v1.ClusterSpec, { ...old?.spec, proxy: { readLabels: true } })
    if (old) tx.update('cluster', { ...old, spec })
    else tx.create('cluster', make(v1.Cluster, { id: 'cluster', spec }))
  })
  const labels = {
    'traefik.enable': 'true',
    'traefik.http.routers.a.rule': 'Host(`a.test`)',
    'traefik.http.services.a.loadbalancer.server.port': '80',
  }
  await deploy(spec('api', 'v1', { annotations: { labels } }))
  t.same(served(), OLD)
  await deploy(API, spec('front', 'bad', { annotations: { labels } }))
  t.same(served(), OLD)
})

/** The successor listens on another port than its route's, and the previous service changes too. */
async function afterMistypedPort(t: Test) {
  const site = await aSite(t)
  site.agent.details = () => ({ container: { listeners: { ports: [80] } } })
  await site.deploy(ROUTED)
  await site.deploy(spec('api', 'v2'), GOOD)
  await site.run(70 * SECOND)
  t.same(site.served(), { 'a.test': 'v2:80' })
  return site
}

t.test('status reports a successor that does not listen on the port of its route', async t => {
  const { w, deploy } = await afterMistypedPort(t)
  await runProxies(w, () => [])
  const messages = async () =>
    (await problemsIn(w)).filter(({ kind }) => kind === 'route').map(({ message }) => message)
  t.match(await messages(), [/cannot move from api to front: .*nothing listens on port 90/])
  await deploy(spec('api', 'v2'), spec('front', 'f1', on(80)))
  t.notMatch((await messages()).join(), /cannot move/)
})

t.test('a pruned successor does not get the route that it has not been serving', async t => {
  const { agent, control, served, run, w } = await afterMistypedPort(t)
  agent.outcome = () => TaskState.STARTING
  const request = make(v1.DeployStackRequest, { name: 'shop', services: [ROUTED], prune: true })
  const { warnings } = await control.deployStack(request, caller)
  await run(5 * SECOND)
  t.same(served(), { 'a.test': 'v2:80' })
  t.notMatch(warnings?.join(), /front/)
  t.same(
    w.store.view(tx => tx.byName('service', 'front')),
    [],
  )
})
