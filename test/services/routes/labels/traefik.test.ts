// Goal: Traefik labels give routes that expose no more than Traefik would.
// Method: translate label sets, and compare the routes' fields with literals.
import t from 'tap'
import { RouteTls } from '../../../../proto/index.ts'
import { traefikRoutes } from '../../../../services/routes/labels/traefik.ts'

const HOST = 'routers.a.rule=Host(`a.test`)'
const USER = 'ada:$apr1$12345678$abcdefghijklmnopqrstuv'

function read(...lines: string[]) {
  const entries = lines.map(line => /^(.*?)=(.*)$/.exec(line)?.slice(1) ?? [])
  const prefixed = (key = ''): string => (key.startsWith('traefik') ? key : `traefik.http.${key}`)
  return traefikRoutes(
    Object.fromEntries(entries.map(([key, value = '']) => [prefixed(key), value])),
  )
}
const only = (...lines: string[]) => {
  const { routes } = read(...lines)
  if (routes.length !== 1) throw new Error(`expected one route, got ${routes.length}`)
  return routes[0]!
}
const withMiddleware = (...options: string[]) =>
  only(HOST, 'routers.a.middlewares=M@docker', ...options.map(each => `middlewares.m.${each}`))

t.test('reads the rule and the service', async t => {
  const service = 'services.s.loadBalancer'
  t.has(
    only(
      HOST,
      `${service}.server.port=8080`,
      `${service}.server.scheme=h2c`,
      `${service}.sticky.cookie.name=id`,
    ),
    { host: 'a.test', path: '/', port: 8080, h2c: true, stickyCookie: 'id', closed: '' },
  )
  t.has(only(HOST, `${service}.server.scheme=https`), { backendTls: true, closed: '' })
  t.strictSame(read(HOST, 'traefik.enable=False').routes, [])
  t.strictSame(read(HOST, 'routers.a.service=api@internal').routes, [])
  t.throws(() => read('traefik.frontend.rule=Host:a.test'), /Traefik 1 is not supported/)
  t.throws(() => read('routers.a.rule=HostRegexp(`.*`)'), /routers\.a\.rule: HostRegexp/)
})

t.test('serves plain HTTP only if it cannot bypass the settings of HTTPS', async t => {
  const pair = [
    HOST,
    'routers.a.entrypoints=web',
    'routers.b.rule=Host(`a.test`)',
    'routers.b.tls=true',
  ]
  const auth = ['routers.b.middlewares=m', `middlewares.m.basicauth.users=${USER}`]
  const redirect = ['routers.a.middlewares=r', 'middlewares.r.redirectscheme.scheme=https']
  const secure = { tls: RouteTls.TLS_AUTO, allowHttp: false }
  t.has(only(HOST), secure)
  t.has(only(HOST, 'routers.a.entrypoints=http'), { tls: RouteTls.TLS_OFF })
  t.has(only(HOST, 'routers.a.entrypoints=http, https'), { ...secure, allowHttp: true })
  t.has(only(...pair), { ...secure, allowHttp: true })
  t.has(only(...pair, 'routers.a.middlewares=shared-redirect'), {
    ...secure,
    middlewares: { length: 0 },
  })
  t.has(only(...pair, ...auth), { ...secure, basicAuth: { users: [USER] } })
  t.has(only(...pair, ...auth, ...redirect), { ...secure, basicAuth: { users: [USER] } })
})

t.test('an explicit priority overrides a longer path', async t => {
  const api = 'routers.b.rule=Host(`a.test`) && PathPrefix(`/api`)'
  t.equal(read(HOST, api).routes.length, 2)
  t.equal(only(HOST, api, 'routers.a.priority=100').path, '/')
})

t.test('applies middlewares', async t => {
  t.has(withMiddleware(`basicAuth.users=${USER}`, 'basicauth.removeHeader=true'), {
    basicAuth: { users: [USER] },
    requestHeaders: { authorization: '' },
  })
  t.strictSame(
    withMiddleware(
      'forwardauth.address=http://sso:9091/v?rd=x',
      'forwardauth.authResponseHeaders=Remote-User',
      'forwardauth.addAuthCookiesToResponse=Session',
    ).forwardAuth,
    {
      service: 'sso',
      port: 9091,
      path: '/v?rd=x',
      responseHeaders: ['remote-user'],
      inStack: true,
      cookies: ['Session'],
    },
  )
  t.strictSame(withMiddleware('ipwhitelist.sourcerange=10.0.0.0/8, ::1/128').allow, [
    '10.0.0.0/8',
    '::1/128',
  ])
  const headers = [
    'STSSeconds=60',
    'stsPreload=true',
    'frameDeny=true',
    'customResponseHeaders.Server=',
  ]
  t.strictSame(withMiddleware(...headers.map(each => `headers.${each}`)).responseHeaders, {
    'strict-transport-security': 'max-age=60; preload',
    'x-frame-options': 'DENY',
    server: '',
  })
  const api = ['routers.a.rule=PathPrefix(`/api`)', 'routers.a.middlewares=c']
  const strip = [
    'middlewares.c.chain.middlewares=s,shared',
    'middlewares.s.stripprefix.prefixes=/x,/api/',
  ]
  t.has(only(...api, ...strip), { stripPath: true, middlewares: ['shared'], closed: '' })
  t.strictSame(read(HOST, 'routers.a.middlewares=m', 'middlewares.m.compress=true').warnings, [
    'the compress middleware is ignored',
  ])
})

t.test('closes a route whose settings it cannot honor', async t => {
  t.equal(
    withMiddleware('digestauth.users=x').closed,
    'middleware m: the type digestauth is not supported',
  )
  t.match(withMiddleware('basicauth.usersfile=/users').closed, 'basicauth.usersfile')
  t.match(withMiddleware('basicauth.users=').closed, 'users is empty')
  t.match(withMiddleware('ipallowlist.sourcerange=').closed, 'list is empty')
  t.match(withMiddleware('headers.allowedhosts=a').closed, 'headers.allowedhosts')
  t.match(withMiddleware('forwardauth.address=https://sso.test/').closed, 'http://SERVICE')
  t.match(withMiddleware('stripprefix.prefixes=/x').closed, 'stripping /x')
  t.match(withMiddleware('chain.middlewares=m,m').closed, 'at most 100 middlewares')
  t.match(only(HOST, 'routers.a.entrypoints=vpn').closed, 'entry point vpn')
  t.match(only(HOST, 'routers.a.tls.options=mtls@file').closed, 'client certificates')
  t.match(only(HOST, 'services.s.loadbalancer.server.scheme=ftp').closed, 'scheme=ftp')
  t.match(
    withMiddleware('headers.accesscontrolalloworiginlist=a.test').closed,
    'not a valid origin',
  )
  t.match(only(HOST, 'routers.a.service=s@file').closed, 'service s@file')
})

t.test('expands expressions for paths in /.well-known', async t => {
  const redirect = (regex: string, replacement: string) =>
    withMiddleware(`redirectregex.regex=${regex}`, `redirectregex.replacement=${replacement}`)
  const cases = [
    [
      '^https://(.*)/.well-known/(card|cal)dav',
      'https://$1/dav/',
      '/carddav* /dav/*,/caldav* /dav/*',
    ],
    [
      'https?://([^/]*)(/.well-known[^#]*)',
      'https://${1}/index.php${2}',
      '* /index.php/.well-known*',
    ],
    ['^https://a\\.test/\\.well-known/(x)$', 'https://b.test/$1', '/x https://b.test/x*'],
    ['/.well-known/x.*', '/y', '/x* /y'],
  ] as const
  for (const [regex, replacement, expected] of cases) {
    const found = redirect(regex, replacement).rewrites.map(
      ({ prefix, exact, target, keepsRest }) =>
        `${prefix.replace('/.well-known', '')}${exact ? '' : '*'} ${target}${keepsRest ? '*' : ''}`,
    )
    t.equal(found.join(), expected, regex)
  }
  for (const regex of [
    'https://(.*)/admin',
    '/.well-known/(a+)+',
    '/.well-known/(a',
    '/.well-known/\\d',
    '',
  ])
    t.match(redirect(regex, '/x').closed, 'only expressions that list paths', regex)
  t.match(redirect(`/.well-known/${'(a|b)'.repeat(40)}`, '/x').closed, 'at most 32')
})
