// Goal: a role can route only the names that it is entitled to, cannot grant more, and cannot read
// the password hashes and header values of routes.
// Method: make console calls with the tokens of several roles.
import t, { type Test } from 'tap'
import { make } from '../../../../proto/codec.ts'
import { type ServiceSpec, v1 } from '../../../../proto/index.ts'
import { parseRoute } from '../../../../services/routes/syntax.ts'
import { aSpec } from '../../../manager/api/fixture.ts'
import { ROOT, startHttpsApi } from './fixture.ts'

const DEPLOY = ['view', 'deploy']

async function aCluster(t: Test) {
  const api = await startHttpsApi(t)
  const tokenFor = async (
    name: string,
    stacks: string[],
    domains: string[] = [],
    rights = DEPLOY,
  ) => {
    const spec = make(v1.RoleSpec, { annotations: { name }, rights, stacks, domains })
    await api.access.createRole({ spec }, ROOT)
    return api.tokenOf(name, name)
  }
  /** Creates or updates a service. */
  const route = (token: string, name: string, ...texts: readonly string[]) => {
    const spec = aSpec(name, { routes: texts.map(text => parseRoute(text)) })
    return api.store.view(tx => tx.byName('service', name).length) === 0
      ? api.call(token, 'Control', 'createService', { spec })
      : api.call(token, 'Control', 'updateService', { id: name, spec })
  }
  return { ...api, tokenFor, route, admin: await api.tokenOf('root', 'admin') }
}

t.test("a role cannot use another stack's middleware", async t => {
  const { tokenFor, call, admin, store } = await aCluster(t)
  await store.update(tx => {
    const cluster = tx.cluster()
    const proxy = make(v1.ProxySettings, { readLabels: true })
    tx.update('cluster', { ...cluster, spec: cluster.spec && { ...cluster.spec, proxy } })
  })
  const create = (token: string, name: string, labels: Record<string, string>) =>
    call(token, 'Control', 'createService', {
      spec: { ...aSpec(name), annotations: { name, labels } },
    })
  await create(admin, 'billing', {
    'traefik.http.middlewares.key.headers.customrequestheaders.x-key': 'secret',
  })
  const labels = {
    'traefik.http.routers.shop.rule': 'Host(`shop.example`)',
    'traefik.http.routers.shop.middlewares': 'key',
  }
  await t.rejects(create(await tokenFor('shop', ['shop']), 'shop', labels), /permission denied/)
  await t.resolves(create(await tokenFor('both', ['shop', 'billing']), 'shop', labels))
})

t.test('a role with domains', async t => {
  const { tokenFor, route, admin, store } = await aCluster(t)
  const shop = await tokenFor('shop', ['shop'], ['Shop.Example.'])
  await route(admin, 'blog', 'shop.example/blog')
  await t.resolves(route(shop, 'shop', 'shop.example', 'a.b.shop.example', '*.shop.example'))
  for (const host of ['myshop.example', 'example', '*.example', '*'])
    await t.rejects(route(shop, 'shop', host), /outside the domains.*\(shop.example\)/, host)
  await route(admin, 'shop', 'given.example')
  await t.resolves(route(shop, 'shop', 'given.example:81'), "an administrator's route is kept")
  await t.rejects(route(shop, 'shop', 'given.example/x'), /outside the domains/)
  await t.rejects(route(shop, 'shop', 'given.example,tls=cluster'), /outside the domains/)

  await store.update(tx => {
    const cluster = tx.cluster()
    const proxy = make(v1.ProxySettings, { consoleHost: 'console.shop.example' })
    tx.update('cluster', { ...cluster, spec: cluster.spec && { ...cluster.spec, proxy } })
  })
  for (const host of ['console.shop.example', '*.shop.example'])
    await t.rejects(route(shop, 'shop', host), /console's host name/, host)
  await t.resolves(route(admin, 'shop', 'console.shop.example'))
})

t.test('a role without domains', async t => {
  const { tokenFor, route, admin, call } = await aCluster(t)
  const shop = await tokenFor('shop', ['shop*'])
  await route(admin, 'blog', 'blog.example', '*.blog.example')
  await route(shop, 'shop', 'shop.example')
  await t.resolves(route(shop, 'shop2', 'shop.example/two'))
  for (const address of ['blog.example', 'blog.example/login', 'new.blog.example'])
    await t.rejects(
      route(shop, 'shop', address),
      /example: another stack already serves this name/,
      address,
    )
  await t.rejects(route(shop, 'shop', '*.free.example'), /a wildcard/)
  const spec = make(v1.StandaloneContainerSpec, {
    annotations: { name: 'shop-box', labels: { 'skein.route': 'blog.example/login' } },
    task: { container: { image: 'web:1' } },
  })
  await t.rejects(call(shop, 'Control', 'createContainer', { spec }), /another stack/)
  await route(admin, 'fallback', '*')
  await t.rejects(route(shop, 'shop', 'free.example'), /another stack/)
})

t.test('a user cannot grant more domains', async t => {
  const { tokenFor, call, admin } = await aCluster(t)
  const lead = await tokenFor('lead', ['*'], ['shop.example'], [...DEPLOY, 'people'])
  const createRole = (token: string, domains: string[], rights = DEPLOY) =>
    call(token, 'Access', 'createRole', {
      spec: { annotations: { name: 'new' }, rights, stacks: ['shop'], domains },
    })
  await t.rejects(createRole(lead, []), /can route any domain/)
  await t.rejects(createRole(lead, ['example']), /can route domain example/)
  const spec = { annotations: { name: 'ci' }, roles: ['deployer'] }
  await t.rejects(
    call(lead, 'Access', 'createCredential', { spec }),
    /PermissionDenied|permission denied/,
  )
  await t.rejects(createRole(admin, ['*.example']), /already includes its subdomains/)
  await t.rejects(createRole(admin, ['example'], ['view']), /require the "deploy" permission/)
  await t.resolves(createRole(lead, ['eu.shop.example']))
})

t.test('hashes and header values are hidden, and survive an update', async t => {
  const { tokenFor, route, admin, call, store } = await aCluster(t)
  const shop = await tokenFor('shop', ['shop'])
  const options = `basic_auth=ada:{SHA}private${'a'.repeat(20)}=,request_header=X-Key:private`
  await route(admin, 'shop', 'first.example', `shop.example,${options}`)
  const stored = () => store.view(tx => tx.resolve('service', 'shop').spec?.routes.at(-1))
  const before = stored()
  const { service } = (await call(shop, 'Control', 'getService', { id: 'shop' })) as {
    service: { spec: ServiceSpec }
  }
  t.notMatch(JSON.stringify(service), /private/)
  const routes = service.spec.routes.slice(1)
  await call(shop, 'Control', 'updateService', { id: 'shop', spec: { ...service.spec, routes } })
  t.same(stored(), before)
  t.notMatch(
    JSON.stringify(await call(shop, 'Control', 'listRevisions', { id: 'shop' })),
    /private/,
  )
  const moved = routes.map(each => ({ ...each, host: 'other.example' }))
  await t.rejects(
    call(shop, 'Control', 'updateService', {
      id: 'shop',
      spec: { ...service.spec, routes: moved },
    }),
    /no stored value/,
  )
})

t.test("a role cannot read the usage of another stack's service", async t => {
  const { tokenFor, call, route, admin } = await aCluster(t)
  for (const name of ['shop', 'bank']) await route(admin, name)
  const token = await tokenFor('shop', ['shop'])
  await t.resolves(call(token, 'Control', 'getUsage', { service: 'shop' }))
  await t.rejects(call(token, 'Control', 'getUsage', { service: 'bank' }), /not found/)
})

t.test(
  'a role update applies immediately, and cannot grant or revoke more than the caller has',
  async t => {
    const { tokenFor, call, route, admin } = await aCluster(t)
    const update = (token: string, id: string, spec: object, specVersion = 0) =>
      call(token, 'Access', 'updateRole', { id, specVersion, spec })
    const shop = await tokenFor('shop', ['shop'])
    await t.rejects(route(shop, 'blog'), /permission denied/)
    await update(admin, 'shop', {
      annotations: { name: 'admin' },
      rights: DEPLOY,
      stacks: ['blog'],
    })
    await t.resolves(route(shop, 'blog'))

    const lead = await tokenFor('lead', ['*'], [], ['view', 'people'])
    const viewing = { rights: ['view'], stacks: ['*'] }
    await t.rejects(update(lead, 'lead', { ...viewing, rights: ['host'] }), /"host" permission/)
    await t.rejects(update(lead, 'shop', viewing), /"deploy" permission/)
    await t.rejects(update(admin, 'viewer', viewing), /built in/)
    await t.rejects(update(admin, 'shop', { ...viewing, rights: [] }), /at least one permission/)
    await t.rejects(update(admin, 'shop', viewing, 99_999), /modified concurrently/)
  },
)
