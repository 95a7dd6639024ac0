// Goal: a path that is split off a route stays with that route until its new service works.
// Method: run the leader's loops with in-memory agents, and resolve routes as nodes do.
import t, { type Test } from 'tap'
import { make } from '../../../../proto/codec.ts'
import { type ServiceSpec, TaskState, v1, type WebRouteInit } from '../../../../proto/index.ts'
import { caller } from '../../api/fixture.ts'
import { SECOND } from '../../world.ts'
import { aSite, spec } from './site.ts'

const web = (more: WebRouteInit = {}) =>
  spec('web', 'v1', { routes: [{ host: 'a.test', port: 80, ...more }] })
const api = (image: string, more: WebRouteInit = {}) =>
  spec('api', image, { routes: [{ host: 'a.test', path: '/api', port: 90, ...more }] })
const OLD = { 'a.test': 'v1:80', 'a.test/api': 'v1:80' }
const NEW = { 'a.test': 'v1:80', 'a.test/api': 'a1:90' }

async function site(t: Test, first = web()) {
  const s = await aSite(t)
  await s.deploy(first)
  const settled = async <T>(call: Promise<T>): Promise<T> => {
    const response = await call
    await s.run(15 * SECOND)
    return response
  }
  return {
    ...s,
    create: (next: ServiceSpec) => settled(s.control.createService({ spec: next }, caller)),
    update: (next: ServiceSpec) => {
      const request = make(v1.UpdateServiceRequest, { id: 'api', spec: next })
      return settled(s.control.updateService(request, caller))
    },
    deployOther: (next: ServiceSpec) => {
      const request = make(v1.DeployStackRequest, { name: 'other', services: [next] })
      return settled(s.control.deployStack(request, caller))
    },
    split: () => s.entries().find(({ id }) => id === 'a.test/api'),
  }
}

for (const [first, then] of [
  ['create', 'update'],
  ['update', 'update'],
  ['deployOther', 'deployOther'],
] as const)
  t.test(`${first}: the path moves only to a service that works`, async t => {
    const s = await site(t)
    if (first === 'update') await s.create(spec('api', 'a0'))
    await s.run(70 * SECOND)
    const before = s.service('web')
    const { warnings } = await s[first](api('bad'))
    await s.run(70 * SECOND)
    t.same(s.served(), OLD)
    t.match(warnings?.join(), /a.test\/api: service web keeps serving it until api/)
    await s[then](api('a1'))
    t.same(s.served(), NEW)
    await s.run(70 * SECOND)
    t.same([s.served(), s.service('api').movingRoutes], [NEW, []])
    t.equal(s.service('web'), before, "does not write to the other stack's service")
  })

t.test('the path returns if its service fails in the first minute, but not later', async t => {
  for (const [seconds, backend] of [
    [0, 'v1:80'],
    [70, ''],
  ] as const) {
    const s = await site(t)
    await s.create(api('a1'))
    await s.update(api('a1', { stripPath: true }))
    await s.run(seconds * SECOND)
    t.same(s.served(), NEW)
    s.agent.outcome = task =>
      task.spec?.container?.image === 'a1' ? TaskState.FAILED : TaskState.RUNNING
    for (const task of s.w.running(s.service('api').id)) s.agent.report(task, TaskState.FAILED)
    await s.run(5 * SECOND)
    t.equal(s.served()['a.test/api'], backend)
  }
})

t.test("another stack cannot replace the route's access rules", async t => {
  const s = await site(t, web({ allow: ['10.0.0.0/8'] }))
  await s.create(api('bad', { allow: ['0.0.0.0/0'], allowHttp: true }))
  t.match(s.split(), { stack: 'shop', route: { allow: ['10.0.0.0/8'], allowHttp: false } })
})

t.test('the path follows changes to the route that still serves it', async t => {
  const s = await site(t)
  await s.create(api('bad'))
  await s.deploy(web({ port: 81, allow: ['10.0.0.0/8'] }))
  t.match(s.split(), { ownerName: 'web', route: { port: 81, allow: ['10.0.0.0/8'] } })
  await s.deploy(spec('web', 'v1'))
  await s.run(70 * SECOND)
  t.same(s.served(), { 'a.test/api': '' })
})

t.test('new access rules also cover a path that is split off within the stack', async t => {
  const s = await site(t)
  await s.deploy(web(), api('bad'))
  await s.deploy(web({ allow: ['10.0.0.0/8'] }), api('bad'))
  t.match(s.split(), { ownerName: 'web', route: { allow: ['10.0.0.0/8'] } })
})

t.test("a new host name is not served by another stack's wildcard", async t => {
  const s = await site(t, web({ host: '*' }))
  await s.create(api('bad'))
  t.equal(s.split()?.ownerName, 'api')
})
