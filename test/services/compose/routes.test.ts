// Goal: `x-skein.routes` gives a service its routes, with default ports and stack-relative names.
// Method: parse small compose files. write.test.ts covers every key and the export.
import t from 'tap'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { parseComposeFiles } from '../../../services/compose/parse.ts'
import { withDefaults } from '../../../services/spec/defaults.ts'
import { withDerivedRoutes } from '../../../services/routes/derive.ts'
import { failFor } from '../../../services/spec/check.ts'

const routesOf = (web: string, ...overrides: readonly string[]) => specOf(web, ...overrides).routes

function specOf(web: string, ...overrides: readonly string[]) {
  const texts = [
    `name: shop\nservices:\n  web: { image: web, ${web} }\n  auth: { image: auth }\nsecrets: { tls: { environment: PEM } }`,
    ...overrides.map(text => `services:\n  web: { ${text} }`),
  ]
  const files = texts.map((text, i) => ({ fileName: `${i}.yaml`, text }))
  const { services } = parseComposeFiles(files, { fileName: '0.yaml', env: { PEM: 'pem' } })
  return withDefaults(services.get('web') ?? {})
}

t.test('the port defaults to the only declared one', async t => {
  const portOf = (keys: string, route = 'a.example') =>
    routesOf(`${keys}, x-skein: { routes: [${route}] }`)[0]?.port
  t.equal(portOf('init: true'), 0)
  t.equal(portOf('expose: [3000, 53/udp]'), 3000)
  t.equal(portOf('expose: ["3000"], ports: ["8080:3000"]'), 3000)
  t.equal(portOf('expose: [3000], ports: ["8080:80"]'), 0)
  t.equal(portOf('expose: [3000-3001]'), 0)
  t.equal(portOf('expose: [3000]', '"a.example:81"'), 81)
  t.equal(portOf('expose: [3000]', '{ host: a.example, port: 0 }'), 0)
})

t.test('names are relative to the stack', async t => {
  const routes = routesOf(`x-skein: { routes: [
    { host: 'https://A.example/x', certificate: tls, forward_auth: 'auth:9/check' },
    { host: b.example, forward_auth: { service: sso_gate } } ] }`)
  t.has(routes, [
    {
      host: 'a.example',
      path: '/x',
      certificate: [{ secretName: 'shop_tls' }],
      forwardAuth: { service: 'shop_auth', port: 9, path: '/check' },
    },
    { forwardAuth: { service: 'sso_gate', path: '/' } },
  ])
})

t.test('an override file replaces the route with the same host and path', async t => {
  const routes = routesOf(
    'x-skein: { routes: [a.example, "a.example/api:80"] }',
    'x-skein: { routes: [{ host: a.example, path: /api, port: 81 }, b.example] }',
  )
  t.same(
    routes.map(({ host, path, port }) => `${host}${path} ${port}`),
    ['a.example/ 0', 'a.example/api 81', 'b.example/ 0'],
  )
})

t.test('cors allows JSON requests by default, unless it comes from Traefik labels', async t => {
  const allowed = (keys: string) => {
    const spec = specOf(keys)
    const settings = make(v1.ProxySettings, { readLabels: true })
    const source = { labels: spec.annotations?.labels ?? {}, env: [], ports: [], settings }
    const cors = withDerivedRoutes(spec.routes, source, failFor('web'))[0]?.cors
    return `${cors?.methods.join()} ${cors?.headers.join()}`
  }
  const own = (route: string) => allowed(`x-skein: { routes: [${route}] }`)
  const defaults = 'GET,HEAD,POST,PUT,PATCH,DELETE Content-Type,Authorization'
  t.equal(own('{ host: a.example, cors: ["*"] }'), defaults)
  t.equal(own('"a.example,cors_origin=*"'), defaults)
  t.equal(own('"a.example,cors_origin=*,cors_method=GET,cors_header=X-A"'), 'GET X-A')
  const labels = `deploy: { labels: ["traefik.enable=true",
    "traefik.http.routers.a.rule=Host(\`a.example\`)", "traefik.http.routers.a.middlewares=m",
    "traefik.http.middlewares.m.headers.accesscontrolalloworiginlist=*"] }`
  t.equal(allowed(labels), ' ')
})

t.test('errors point at the route', async t => {
  const cases = [
    ['a.example, a_b', /0.yaml:3:\d+: services.web.x-skein.routes\[1\]: "a_b" is not a valid host/],
    ['{ path: /x }', /routes\[0\]: "host" is required/],
    ['{ host: a.example, strip: true }', /unknown key "strip"/],
    ['{ host: a.example, certificate: other }', /secret "other" is not declared/],
    ['"a.example,certificate=tls"', /as a mapping/],
    ['{ host: a.example, allow: "${UNSET:-}" }', /"allow" must not be empty/],
    ['{ host: a.example, basic_auth: "${UNSET:-}" }', /"basic_auth" must not be empty/],
    ['{ host: a.example, forward_auth: "${UNSET:-}" }', /"forward_auth" must not be empty/],
    ['{ host: a.example, allow: }', /"allow" must not be empty/],
    ['{ host: a.example, basic_auth: }', /"basic_auth" must not be empty/],
  ] as const
  for (const [routes, message] of cases)
    t.throws(() => routesOf(`x-skein: { routes: [${routes}] }`), message, routes)
})

t.test('routes from labels use expose, unless a published port may serve HTTP', async t => {
  const portOf = (keys: string) => {
    const { annotations, endpoint } = specOf(`${keys}, deploy: { labels: { skein.route: a.test } }`)
    const source = {
      labels: annotations?.labels ?? {},
      env: [],
      ports: endpoint?.ports ?? [],
      settings: null,
    }
    return withDerivedRoutes([], source, failFor('web'))[0]?.port
  }
  t.equal(portOf('expose: [3000]'), 3000)
  t.equal(portOf('expose: [3000], ports: ["2222:22"]'), 3000)
  t.equal(portOf('expose: [9090], ports: ["8080:80"]'), 80)
  t.equal(portOf('expose: [3000, 9090]'), 0)
  t.notOk(specOf('expose: [3000]').annotations?.labels['skein.expose'])
})
