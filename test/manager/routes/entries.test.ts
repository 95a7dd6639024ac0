// Goal: routes are resolved to their owners, and closed if something they depend on is missing.
// Method: resolve the routes of workloads in an in-memory store.
import t from 'tap'
import { resolveRoutes } from '../../../manager/routes/entries.ts'
import { make } from '../../../proto/codec.ts'
import { type RouteEntry, TaskState, v1 } from '../../../proto/index.ts'
import { aService, World } from '../world.ts'

const entries = ({ store }: World): readonly RouteEntry[] =>
  store.view(resolveRoutes).map(({ entry }) => entry)

t.test('a route is closed until its authentication service is reachable', async t => {
  const w = new World()
  const route = { host: 'shop.test', path: '/', forwardAuth: { service: 'auth', path: '/' } }
  await w.store.update(tx => {
    tx.create('service', aService('shop', { routes: [route] }))
    tx.create('service', aService('auth'))
  })
  t.match(entries(w)[0], { authOwnerId: /^$/, route: { closed: /service auth .* has no route/ } })
  const { spec } = aService('auth', { routes: [{ host: 'auth.test', path: '/' }] })
  await w.store.update(tx => tx.update('service', { ...tx.resolve('service', 'auth'), spec }))
  const shop = entries(w).find(({ id }) => id === 'shop.test')
  t.match(shop, { authOwnerId: 'service-auth', route: { closed: /^$/ } })
})

t.test('an unknown middleware closes the route, and secrets are not named', async t => {
  const w = new World()
  const route = {
    host: 'a.test',
    path: '/',
    middlewares: ['sso'],
    certificate: [{ secretId: 's' }],
  }
  await w.store.update(tx => tx.create('service', aService('shop', { routes: [route] })))
  t.match(entries(w)[0]?.route, { closed: /middleware sso/, certificate: { length: 0 } })
})

t.test('containers of one owner share a route, with the settings of a running one', async t => {
  const w = new World()
  const create = async (id: string, owner: string, port: number, state: string): Promise<void> => {
    const spec = { annotations: { name: id }, routes: [{ host: 'app.test', path: '/', port }] }
    const status = { state: TaskState.RUNNING, container: { state } }
    await w.store.update(tx => {
      tx.create('container', make(v1.StandaloneContainer, { id, owner, spec, taskId: id }))
      tx.create('task', make(v1.Task, { id, containerWorkloadId: id, status }))
    })
    await w.run(10)
  }
  await create('old', 'shop', 80, 'running')
  await create('new', 'shop', 81, 'created')
  await create('foreign', 'crm', 82, 'exited')
  t.match(entries(w), [{ ownerId: 'old', route: { port: 80 } }])
  t.same(
    entries(w).map(({ peerIds }) => peerIds),
    [['new']],
  )
  await create('newest', 'shop', 83, 'running')
  t.match(entries(w), [{ ownerId: 'newest', peerIds: ['new', 'old'], route: { port: 83 } }])
})
