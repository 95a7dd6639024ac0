// Goal: a commit that would separate a service from its data or its clients needs a confirmation.
// Method: push one mistake at a time to a linked database, in virtual time.
import t, { type Test } from 'tap'
import { MountType, type ServiceSpecInit } from '../../../proto/index.ts'
import { STACK_LABEL } from '../../../services/project/compose-project.ts'
import { aSpec, caller } from '../api/fixture.ts'
import { SECOND } from '../world.ts'
import { aLinkedStack, SHOP } from './fixture.ts'

function db({ target = '/data', node = 'n1' } = {}, more: ServiceSpecInit = {}) {
  const volumeLabels = { [STACK_LABEL]: 'shop' }
  const mounts = target
    ? [{ type: MountType.VOLUME, source: 'shop_data', target, volumeLabels }]
    : []
  const placement = { constraints: node ? [`node.id==${node}`] : [] }
  return aSpec('shop_db', { task: { container: { image: 'v1', mounts }, placement }, ...more })
}

async function deployed(t: Test, ...specs: ReturnType<typeof db>[]) {
  const s = await aLinkedStack(t, {}, ['n1', 'n2'])
  await s.link()
  await s.push('c1', specs)
  t.equal(await s.attempt(), '1 c1 GIT_SUCCEEDED')
  return { ...s, message: async () => (await s.status()).link?.attempt?.message }
}

t.test('a mistyped mount target is rejected', async t => {
  const s = await deployed(t, db())
  await s.push('c2', [db({ target: '/date' })])
  t.match(await s.message(), /volume shop_data is mounted at \/date instead of \/data/)
  await s.push('c3', [db({ target: '/data/' })])
  t.equal(await s.attempt(), '3 c3 GIT_SUCCEEDED')
})

t.test("a database's new mount target shows all risks at once, and can be forced", async t => {
  const s = await deployed(t, db({ target: '/var/lib/postgresql/data' }))
  await s.push('c2', [db({ target: '/var/lib/postgresql' })])
  t.match(await s.message(), /may start without its data.*skein git sync shop --force/)
  t.match(await s.message(), /a program that still uses/)
  await s.control.syncGit({ ...SHOP, force: true }, caller)
  await s.run(20 * SECOND)
  t.equal(await s.attempt(), '3 c2 GIT_SUCCEEDED')
})

t.test("a constraint that excludes the data's node stops no task", async t => {
  const s = await deployed(t, db())
  await s.push('c2', [db({ node: 'n2' })])
  t.match(await s.message(), /exclude node n1, and no other node can run shop_db.1/)
  t.same(s.images('shop_db'), ['v1'])
})

t.test('a constraint moves a service without data', async t => {
  const s = await deployed(t, db({ target: '' }))
  await s.push('c2', [db({ target: '', node: 'n2' })])
  t.equal(await s.attempt(), '2 c2 GIT_SUCCEEDED')
})

t.test('a replica with an empty copy of the volume has to be forced', async t => {
  const s = await deployed(t, db())
  const task = { ...db().task, placement: { maxReplicasPerNode: 1 } }
  await s.push('c2', [db({}, { task, replicated: { replicas: 2 } })])
  t.match(await s.message(), /new replicas on other nodes start with an empty copy/)
  await s.control.syncGit({ ...SHOP, force: true }, caller)
  await s.run(20 * SECOND)
  t.equal(await s.attempt(), '3 c2 GIT_SUCCEEDED')
})

t.test("replicas that are constrained to the volume's node are accepted", async t => {
  const s = await deployed(t, db())
  await s.push('c2', [db({}, { replicated: { replicas: 2 } })])
  t.equal(await s.attempt(), '2 c2 GIT_SUCCEEDED')
})

t.test('a service loses its last route only to another service', async t => {
  const routes = [{ host: 'shop.test', port: 80 }]
  const s = await deployed(t, aSpec('shop_web', { routes }), aSpec('shop_app'))
  await s.push('c2', [aSpec('shop_web'), aSpec('shop_app')])
  t.match(await s.message(), /no routes left, so the stack stops serving shop.test/)
  await s.push('c3', [aSpec('shop_web'), aSpec('shop_app', { routes })])
  t.equal(await s.attempt(), '3 c3 GIT_SUCCEEDED')
})

t.test('a database or a dependency is removed only with force, and a worker at once', async t => {
  const web = aSpec('shop_web', { rollout: { dependsOn: [{ service: 'shop_cache' }] } })
  const cache = aSpec('shop_cache')
  const s = await deployed(t, db(), cache, web, aSpec('shop_worker'))
  await s.push('c2', [cache, web])
  t.match(await s.message(), /^service shop_db: it is removed, and no service mounts/)
  await s.push('c3', [db(), aSpec('shop_web')])
  t.match(await s.message(), /^service shop_cache: it is removed, but is a dependency of shop_web/)
  await s.push('c4', [db(), cache, web])
  t.equal(await s.attempt(), '4 c4 GIT_SUCCEEDED')
})

t.test('a lost mount is rejected even if another service still has the volume', async t => {
  const container = { ...db().task?.container, args: ['work'] }
  const worker = aSpec('shop_worker', { task: { ...db().task, container } })
  const s = await deployed(t, db(), worker)
  await s.push('c2', [db({ target: '' }), worker])
  t.match(await s.message(), /^service shop_db: volume shop_data is no longer mounted at \/data/)
})

t.test('the rejection names the data of a database that is renamed with its volume', async t => {
  const s = await deployed(t, db())
  const volumeLabels = { [STACK_LABEL]: 'shop' }
  const mounts = [{ type: MountType.VOLUME, source: 'shop_pgdata', target: '/data', volumeLabels }]
  await s.push('c2', [aSpec('shop_postgres', { task: { container: { image: 'v1', mounts } } })])
  t.match(await s.message(), /service shop_db: it is removed, and no service mounts shop_data at/)
})
