// Goal: routes from Traefik labels get the middlewares that other workloads define, follow changes
// to them, and stay closed while one is missing. No other stack can supply a definition later.
// Method: create workloads with the CLI against the control API, and read the route table.
import t, { type Test } from 'tap'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { resolveRoutes } from '../../../manager/routes/entries.ts'
import { routedCluster } from '../workloads/admission/routed-cluster.ts'

const router = (name: string, middlewares: string): Record<string, string> => ({
  [`traefik.http.routers.${name}.rule`]: `Host(\`${name}.test\`)`,
  [`traefik.http.routers.${name}.middlewares`]: middlewares,
})
const allowing = (range: string): string =>
  `traefik.http.middlewares.lan.ipallowlist.sourcerange=${range}`
const flags = (labels: object): string =>
  Object.entries(labels)
    .map(([key, value]) => `--label ${key}=${value}`)
    .join(' ')

async function readingLabels(t: Test, readLabels = true) {
  const cluster = await routedCluster(t)
  const { store } = cluster
  await store.update(tx => {
    const { spec, ...rest } = tx.cluster()
    const proxy = make(v1.ProxySettings, { readLabels })
    tx.update('cluster', { ...rest, spec: spec && { ...spec, proxy } })
  })
  const entry = (id: string) => store.view(resolveRoutes).find(each => each.entry.id === id)?.entry
  return { ...cluster, entry }
}

t.test('labels are read only if the setting is on', async t => {
  for (const isOn of [false, true]) {
    const { create, routesOf } = await readingLabels(t, isOn)
    t.equal(await create('a', `${flags(router('a', ''))}`), '')
    t.equal(await create('b', '--env VIRTUAL_HOST=B.test'), '')
    t.strictSame([...routesOf('a'), ...routesOf('b')], isOn ? ['a.test', 'b.test'] : [])
    const error = await create('c', '--label traefik.http.routers.c.rule=Host(`c;test`)')
    t.match(error, isOn ? /route c;test from labels/ : /^$/)
  }
})

t.test('a middleware of another stack', async t => {
  const { create, update, errorOf, entry } = await readingLabels(t)
  await create('early', flags(router('early', 'lan@docker')))
  await create('shared', `--label ${allowing('10.0.0.0/8')}`)
  await create('app', flags(router('app', 'lan@docker')))
  t.match(entry('early.test')?.route?.closed, 'middleware lan is not defined')
  t.has(entry('app.test')?.route, { allow: ['10.0.0.0/8'], closed: '' })

  await create('other', `--label ${allowing('0.0.0.0/0')}`)
  await update('shared', `--label-add ${allowing('10.1.1.1')}`)
  t.strictSame(entry('app.test')?.route?.allow, ['10.1.1.1/32'])
  t.equal(await update('app', '--replicas 2'), '')
  t.strictSame(entry('app.test')?.route?.allow, ['10.1.1.1/32'], 'an update keeps the source')
  await update('shared', `--label-add ${allowing('10.1;x')}`)
  t.match(entry('app.test')?.route?.closed, /middleware lan: .*allow/)
  await errorOf('service rm shared')
  t.match(entry('app.test')?.route?.closed, 'middleware lan is not defined')
})

t.test('forward auth refers to a service of the stack that defines the middleware', async t => {
  const { create, deploy, entry, store } = await readingLabels(t)
  const address = { 'traefik.http.middlewares.login.forwardauth.address': 'http://sso:9091/verify' }
  await create('sso', '--route impostor.test')
  const services = {
    web: { labels: router('web', 'login') },
    sso: { deploy: { labels: { ...router('sso', ''), ...address } } },
  }
  t.equal(await deploy(services), '')
  await create('wiki', flags(router('wiki', 'login')))
  const { id } = store.view(tx => tx.resolve('service', 'shop_sso'))
  for (const host of ['web.test', 'wiki.test'])
    t.has(entry(host), { authOwnerId: id, route: { closed: '' } }, host)
})
