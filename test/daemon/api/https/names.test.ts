// Goal: a name that is resolved after admission never leads to an object of an unexpected owner.
// Method: one role takes the names that another stack uses. The tests then read the route table and
// what the control loops resolve.
import assert from 'node:assert'
import { Registry } from 'prom-client'
import t from 'tap'
import { convertState } from '../../../../manager/upgrade/convert.ts'
import {
  joinedServiceFilter,
  joinedTaskOn,
} from '../../../../manager/scheduler/filters/joined-service.ts'
import { make } from '../../../../proto/codec.ts'
import { MountType, TaskState, v1 } from '../../../../proto/index.ts'
import { STACK_LABEL } from '../../../../services/project/compose-project.ts'
import { parseRoute } from '../../../../services/routes/syntax.ts'
import { aTask } from '../../../manager/api/fixture.ts'
import { type ServiceParts, startTeams } from './teams.ts'
import { ClusterView } from '../../../../manager/scheduler/cluster-view.ts'
import { rollouts } from '../../../../manager/workloads/rollout/loop.ts'
import { loopDeps } from '../../../../manager/controller/loop.ts'
import { systemClock } from '../../../../runtime/clock.ts'
import { seededRandom } from '../../../../runtime/random.ts'
import { silentLog } from '../../../../runtime/log.ts'
import { until } from '../../../support/cluster.ts'

const OPEN = /^$/
const routed = (text: string): ServiceParts => ({ routes: [parseRoute(text)] })
const guardedBy = (name: string): ServiceParts => routed(`blog.test,forward_auth=${name}`)
const staff = (range: string): ServiceParts => ({
  labels: { 'traefik.http.middlewares.staff.ipallowlist.sourcerange': range },
})
const using = (middleware: string, more = {}): ServiceParts => ({
  labels: {
    'traefik.http.routers.blog.rule': 'Host(`blog.test`)',
    'traefik.http.routers.blog.middlewares': middleware,
    ...more,
  },
})

t.test(
  "a team's middleware guards another stack only if the router specifies the team",
  async t => {
    const { admin, shop, entry } = await startTeams(t)
    await shop.save('shop', 'shop_web', staff('0.0.0.0/0'))
    await admin.save('blog', 'blog_web', using('staff'))
    t.match(entry('blog.test')?.route?.closed, 'staff@stack:STACK')
    await admin.save('edge', 'edge_rules', staff('10.0.0.0/8'))
    await admin.save('blog', 'blog_web', using('staff'))
    t.strictSame(entry('blog.test')?.route?.allow, ['10.0.0.0/8'])
    await admin.remove('edge_rules')
    await admin.save('blog', 'blog_web', using('staff'))
    t.match(entry('blog.test')?.route?.closed, 'not defined by stack edge')
    await admin.save('blog', 'blog_web', using('staff@stack:shop'))
    t.strictSame(entry('blog.test')?.route?.allow, ['0.0.0.0/0'])
  },
)

t.test('a recorded middleware keeps serving when its stack gets a role', async t => {
  const { admin, teamOf, entry } = await startTeams(t)
  await admin.save('edge', 'edge_rules', staff('10.0.0.0/8'))
  await admin.save('blog', 'blog_web', using('staff'))
  await teamOf('edge')
  const response = await admin.save('blog', 'blog_web', using('staff', { version: '2' }))
  t.match(entry('blog.test')?.route, { allow: ['10.0.0.0/8'], closed: OPEN })
  for (const shown of [response, await admin.call('listRoutes', {})])
    t.match(JSON.stringify(shown), 'middleware staff comes from stack edge')
})

t.test("a team's names do not block another team's deploy", async t => {
  const { shop, teamOf, entry, service } = await startTeams(t)
  const blog = await teamOf('blog')
  await shop.save('shop', 'sso', { ...staff('0.0.0.0/0'), ...routed('shop.test') })
  const login = { 'traefik.http.middlewares.login.forwardauth.address': 'http://sso:80' }
  await blog.save('blog', 'blog_web', using('staff,login', login))
  await blog.save('blog', 'blog_sso', { ...staff('10.0.0.0/8'), ...routed('sso.test') })
  t.has(entry('blog.test'), {
    authOwnerId: service('blog_sso').id,
    route: { allow: ['10.0.0.0/8'] },
  })
})

t.test('a team that takes the name first does not become the auth service', async t => {
  const { admin, shop, entry } = await startTeams(t)
  await shop.save('shop', 'sso', routed('shop.test'))
  await t.rejects(admin.save('blog', 'blog_web', guardedBy('sso')), /sso belongs to another stack/)
  await admin.save('blog', 'blog_web', { labels: { 'skein.route': 'blog.test,forward_auth=sso' } })
  t.match(entry('blog.test'), { authOwnerId: OPEN, route: { closed: /sso/ } })
})

for (const [stack, name] of [
  ['sso', 'sso'],
  ['edge', 'sso'],
  ['shop_a', 'shop_a_b'],
] as const)
  t.test(`the freed name ${name} of ${stack}`, async t => {
    const { admin, shop, entry } = await startTeams(t)
    await admin.save(stack, name, routed('sso.test'))
    await admin.save('blog', 'blog_web', guardedBy(name))
    t.match(entry('blog.test')?.route?.closed, OPEN)
    await admin.remove(name)
    await shop.save('shop', name, routed('shop.test'))
    await admin.save('blog', 'blog_web', { ...guardedBy(name), labels: { version: '2' } })
    t.match(entry('blog.test'), { authOwnerId: OPEN, route: { closed: /another stack/ } })
    await shop.remove(name)
    await admin.save(stack, name, routed('sso.test'))
    t.match(entry('blog.test')?.route?.closed, OPEN, 'the owner can create the service again')
  })

t.test('converting format 5 binds existing references, and changes no spec', async t => {
  const { admin, shop, teamOf, entry, setFormat, store, service } = await startTeams(t)
  await (await teamOf('shop_a')).save('shop_a', 'shop_a_b', routed('sso.test'))
  await admin.save('blog', 'blog_web', guardedBy('shop_a_b'))
  const before = service('blog_web')
  await store.update(tx => tx.update('service', { ...before, referenceOwners: {} }))
  await setFormat(5)
  await convertState(store, 'm1', 0)
  t.equal(service('blog_web').meta?.specVersion, before.meta?.specVersion)
  t.match(entry('blog.test')?.route?.closed, OPEN)
  await admin.remove('shop_a_b')
  await shop.save('shop', 'shop_a_b', routed('shop.test'))
  t.match(entry('blog.test')?.route?.closed, /another stack/)
})

t.test('a team cannot keep a reference for whoever takes the name next', async t => {
  const { admin, shop, entry } = await startTeams(t)
  await shop.save('shop', 'billing', routed('shop.test'))
  await shop.save('shop', 'shop_web', guardedBy('billing'))
  await shop.remove('billing')
  await admin.save('billing', 'billing', routed('billing.test'))
  t.match(entry('blog.test'), { authOwnerId: OPEN, route: { closed: /another stack/ } })
})

t.test("a task does not join the namespaces of the name's next owner", async t => {
  const { admin, shop, store, service } = await startTeams(t)
  await admin.save('vpn', 'vpn')
  const task = { container: { image: 'web:1', networkMode: 'service:vpn' } }
  await admin.save('blog', 'blog_web', { task })
  const joined = async (id: string) => {
    const status = make(v1.TaskStatus, { state: TaskState.RUNNING })
    const running = { nodeId: 'm1', slot: 1, desiredState: TaskState.RUNNING, status }
    await store.update(tx =>
      tx.create('task', aTask(id, { ...running, serviceId: service('vpn').id })),
    )
    const { id: serviceId, spec } = service('blog_web')
    const joining = aTask('joining', {
      serviceId,
      serviceName: 'blog_web',
      slot: 1,
      spec: spec?.task ?? null,
    })
    return store.view(tx => {
      const view = ClusterView.of(tx)
      const reason = joinedServiceFilter(joining, view)?.check(view.nodes.get('m1')!)
      return joinedTaskOn(tx, joining, 'm1') ?? reason
    })
  }
  t.equal(await joined('first'), 'first')
  await admin.remove('vpn')
  await shop.save('shop', 'vpn')
  t.match(await joined('second'), 'vpn, which now belongs to another stack')
})

t.test("a rollout does not depend on the name's next owner", async t => {
  const { admin, shop, store, service } = await startTeams(t)
  await admin.save('db', 'db')
  await admin.save('blog', 'blog_web', { rollout: { dependsOn: [{ service: 'db' }] } })
  await admin.remove('db')
  await shop.save('shop', 'db')
  const deps = {
    store,
    clock: systemClock,
    random: seededRandom(1),
    log: silentLog,
    registry: new Registry(),
  }
  const loop = rollouts({
    ...loopDeps({ ...deps, isReachable: async () => true }),
    openStream: () => assert.fail(),
  })
  loop.start()
  t.teardown(() => loop.stop())
  const message = () => service('blog_web').rollout?.message ?? ''
  await until(async () => message().includes('db'), 20_000, message)
  t.match(message(), 'another stack has taken its name')
})

t.test('a mount cannot wait for a volume that a stack with a longer name creates', async t => {
  const mounting = (source: string, stack: string): ServiceParts => {
    const volumeLabels = { [STACK_LABEL]: stack }
    const mounts = [{ type: MountType.VOLUME, source, target: '/data', volumeLabels }]
    return { task: { container: { image: 'web:1', mounts } } }
  }
  for (const source of ['shop_a_data', 'shop_{{.Service.Labels.volume}}']) {
    const { admin, shop } = await startTeams(t)
    await shop.save('shop', 'shop_web', mounting(source, 'shop'))
    const deploy = () => admin.save('shop_a', 'shop_a_db', mounting('shop_a_data', 'shop_a'))
    const spec = { annotations: { name: 'shop_a_data', labels: { [STACK_LABEL]: 'shop_a' } } }
    await t.rejects(deploy(), /stack shop already mounts/)
    await t.rejects(admin.call('createVolume', { spec }), /stack shop already mounts/)
    await shop.remove('shop_web')
    await t.resolves(deploy())
  }
})

t.test("a secret's name is reserved while the cluster's settings refer to it", async t => {
  const { admin, shop, store } = await startTeams(t)
  await store.update(tx => {
    const { spec, ...cluster } = tx.cluster()
    const proxy = make(v1.ProxySettings, { acme: { eabSecret: 'eab' } })
    const backup = make(v1.VolumeBackup, { repository: '/b', secret: 'state' })
    tx.update('cluster', { ...cluster, backup, spec: spec && { ...spec, proxy } })
  })
  for (const name of ['EAB', 'state']) {
    await t.rejects(shop.addSecret(name, 'x', 'shop'), /"cluster" permission/)
    await t.resolves(admin.addSecret(name, 'x'))
  }
})

t.test("using a team's secret under a neutral name causes a warning", async t => {
  const { admin, shop } = await startTeams(t)
  await shop.addSecret('key', 'x', 'shop')
  const task = {
    container: { image: 'web:1', secrets: [{ secretName: 'key', file: { name: 'k' } }] },
  }
  const warning = 'secret key belongs to stack shop'
  t.match(JSON.stringify(await admin.save('blog', 'blog_web', { task })), warning)
  t.notMatch(JSON.stringify(await admin.save('shop', 'shop_web', { task })), warning)
})
