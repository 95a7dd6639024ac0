// Goal: a route whose tasks run and listen is still a problem if they fail every request.
// Method: run the leader's loops in virtual time, with agents that report their proxies' counters.
import t from 'tap'
import { listRoutes } from '../../../manager/api/route/list.ts'
import { make } from '../../../proto/codec.ts'
import { type ProxyQuestion, v1 } from '../../../proto/index.ts'
import { caller } from '../../manager/api/fixture.ts'
import { aNetwork, aService, aWorld } from '../../manager/world.ts'
import { runProxies } from '../../support/proxy-traffic.ts'
import { problemsIn } from './support.ts'

t.test('a route is listed while its latest responses are all errors', async t => {
  const world = await aWorld(t, ['n1', 'n2'])
  const spec = { annotations: { name: 'ingress' }, driver: 'overlay', ingress: true }
  await world.store.update(tx => tx.create('network', aNetwork('ingress', { spec })))
  const routes = [{ host: 'a.test', path: '/', port: 80 }]
  const web = await world.create(aService('web', { replicated: { replicas: 1 }, routes }))
  await world.run(5_000)
  const openStream = world.dispatcher.openStream.bind(world.dispatcher)
  const deps = { ...world.deps, nodeId: () => 'n1', openStream }
  const [route] = (await listRoutes(deps, make(v1.ListRoutesRequest, {}), caller)).routes
  const taskId = world.running(web.id)[0]?.id ?? ''
  const latest = new Map<string, { failureStreak: number; idleMs: number }>()
  const questions: ProxyQuestion[] = []
  await runProxies(world, (nodeId, question) => {
    questions.push(question)
    const seen = latest.get(nodeId)
    if (!seen || (question.failingOnly && seen.failureStreak === 0)) return []
    return [{ routeId: route?.id ?? '', tasks: [{ taskId, ...seen }] }]
  })
  const codes = async () => {
    const [problems] = await Promise.all([problemsIn(world, { openStream }), world.run(1_000)])
    return problems.map(({ code }) => code)
  }
  t.strictSame(await codes(), [])
  t.strictSame(
    questions.map(({ failingOnly }) => failingOnly),
    [true, true],
  )
  latest.set('n1', { failureStreak: 5, idleMs: 2_000 })
  t.strictSame(await codes(), ['route-failing'])
  const list = listRoutes(deps, make(v1.ListRoutesRequest, {}), caller)
  t.match((await Promise.all([list, world.run(1_000)]))[0].routes, [{ state: 'failing' }])
  latest.set('n2', { failureStreak: 0, idleMs: 1_000 })
  t.strictSame(await codes(), [], 'a later success on another node ends it')
})
