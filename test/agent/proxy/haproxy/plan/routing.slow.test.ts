// Goal: requests reach the route that their host and path select, with trustworthy forwarding
// headers, and the proxy's own responses are correct.
// Method: start HAProxy 2.6 and 3.0 from the planned files, and send requests on loopback.
import { once } from 'node:events'
import { connect, type ConnectionOptions } from 'node:tls'
import t from 'tap'
import { PathMatch, RouteTls, type WebRoute } from '../../../../../proto/index.ts'
import { certificateEntry, endpointEntry, routeEntry } from '../../states.ts'
import { echoApp, type PlannedProxy, startProxy, testEachVersion } from './fixture.ts'

const PLAIN = { tls: RouteTls.TLS_OFF }
const HEALTH = '/.well-known/skein/health'
const CHALLENGE = '/.well-known/acme-challenge'

async function handshake({ httpsPort }: PlannedProxy, options: ConnectionOptions): Promise<string> {
  const socket = connect({
    host: '127.0.0.1',
    port: httpsPort,
    rejectUnauthorized: false,
    ...options,
  })
  try {
    await once(socket, 'secureConnect')
    return socket.getPeerCertificate().subject.CN?.toString() ?? ''
  } catch {
    return 'rejected'
  } finally {
    socket.destroy()
  }
}

testEachVersion(t, 'selects routes by host and path', async (t, version) => {
  const routes: Readonly<Record<string, Partial<WebRoute>>> = {
    root: { host: 'shop.test' },
    api: { host: 'shop.test', path: '/api' },
    v2: { host: 'shop.test', path: '/api/v2' },
    exact: { host: 'shop.test', path: '/api', match: PathMatch.MATCH_EXACT },
    characters: { host: 'shop.test', path: '/img', match: PathMatch.MATCH_CHARACTERS },
    accented: { host: 'shop.test', path: '/caf%C3%A9' },
    admin: { host: 'shop.test', path: '/admin', allow: ['192.0.2.0/24'] },
    open: { host: 'shop.test', path: '/admin/open' },
    wildcard: { host: '*.apps.test' },
    deep: { host: '*.apps.test', path: '/one/two' },
    named: { host: 'named.apps.test', path: '/one' },
    any: { host: '*', path: '/any' },
  }
  const apps = Object.entries(routes)
  const proxy = await startProxy(t, version, {
    routes: apps.map(([app, route]) => routeEntry(app, { ...PLAIN, ...route })),
    endpoints: await Promise.all(
      apps.map(async ([app]) => endpointEntry(app, await echoApp(t, app))),
    ),
  })
  const expected = {
    'shop.test/': 'root',
    'SHOP.Test.:8080/x': 'root',
    'shop.test/api': 'exact',
    'shop.test/api?x=/v2': 'exact',
    'shop.test/api/': 'api',
    'shop.test/apix': 'root',
    'shop.test/api/v2': 'v2',
    'shop.test/api/v22': 'api',
    'shop.test/api/group%2Fproject//x;y': 'api',
    'shop.test/api/.hidden/..x': 'api',
    [`shop.test/api/${'x'.repeat(20_000)}`]: 'api',
    'shop.test/imgs': 'characters',
    'shop.test/caf%c3%a9/x': 'accented',
    'a.apps.test/': 'wildcard',
    'a.apps.test/one/two': 'deep',
    'named.apps.test/one/two': 'named',
    'named.apps.test/other': 'wildcard',
    'a.b.apps.test/': 404,
    'apps.test/': 404,
    'other.test/any/x': 'any',
    '[::1]:80/any': 'any',
    'shop.test/any': 'root',
    'shop.test@other.test/': 400,
    'shop.test:x/': 400,
    'shop.test/admin': 403,
    'shop.test/admin/x%20y': 403,
    'shop.test/admin/open/x': 'open',
  }
  for (const [url, app] of Object.entries(expected))
    t.equal(await proxy.reach(`http://${url}`), app, url.slice(0, 60))
  const tricks = String.raw`//admin /./admin /x/../admin /x/%2e%2E/admin /x/..%2fadmin /%2fadmin /%61dmin
    /admin%2fx /admin;x /;x/admin /admin\x /\admin /admin%5cx /admin%00 /admin#x /x/..;/admin /%zz
    /admin/open/.. /admin/open/%2e%2e/x /admin//open /admin/%6fpen /admin/open%2f..%2fx`
  for (const path of [...tricks.split(/\s+/), `${'/'.repeat(5000)}admin`])
    t.equal(await proxy.reach(`http://shop.test${path}`), 400, path.slice(0, 60))
  t.equal((await proxy.echo('http://shop.test/a%2Fb//c?d=%2e')).url, '/a%2Fb//c?d=%2e')
  t.match(await proxy.get('http://unknown.test/'), { status: 404, body: /Site not found/ })
  t.equal(
    await handshake(proxy, { servername: 'shop.test' }),
    'rejected',
    'runs without certificates',
  )
})

testEachVersion(t, 'serves TLS, redirects, challenges and its health', async (t, version) => {
  const proxy = await startProxy(t, version, {
    frame: { challenges: [{ token: 'to-ken_1', keyAuthorization: 'to-ken_1.thumb' }] },
    routes: [
      routeEntry('web', { host: 'shop.test' }),
      routeEntry('web', { host: 'a.apps.test' }),
      routeEntry('web', { host: 'both.apps.test', allowHttp: true }),
      routeEntry('web', { host: 'www.apps.test', redirectHost: 'shop.test' }),
      routeEntry('web', { host: 'old.test', redirectHost: 'new.test', ...PLAIN }),
      routeEntry('web', { host: 'waiting.test' }),
      routeEntry('web', { host: 'shop.test', path: '/closed', closed: 'unknown middleware' }),
      routeEntry('web', { host: 'private.test', allow: ['192.0.2.1/32'], ...PLAIN }),
    ],
    certificates: [
      await certificateEntry('shop.test', ['waiting.test']),
      await certificateEntry('*.apps.test'),
      await certificateEntry('fallback.skein.invalid'),
    ],
    endpoints: [endpointEntry('web', await echoApp(t, 'web'))],
  })
  t.equal(await handshake(proxy, { servername: 'SHOP.test' }), 'shop.test')
  t.equal(
    await handshake(proxy, { servername: 'a.apps.test', maxVersion: 'TLSv1.2' }),
    '*.apps.test',
  )
  t.equal(
    await handshake(proxy, { servername: 'waiting.test' }),
    'fallback.skein.invalid',
    'serves only its own name',
  )
  t.equal(await handshake(proxy, {}), 'fallback.skein.invalid', 'without SNI')
  t.equal(await proxy.reach('https://waiting.test'), 'web')
  t.has(await proxy.get(`https://waiting.test${CHALLENGE}/to-ken_1`), { body: 'to-ken_1.thumb' })
  const tls11 = { minVersion: 'TLSv1', maxVersion: 'TLSv1.1', ciphers: 'ALL:@SECLEVEL=0' } as const
  t.equal(await handshake(proxy, { servername: 'shop.test', ...tls11 }), 'rejected')

  for (const url of ['https://shop.test', 'https://both.apps.test', 'http://both.apps.test'])
    t.equal(await proxy.reach(url), 'web', url)
  const redirects = {
    'http://shop.test:81/a?b=c': `https://shop.test:${proxy.httpsPort}/a?b=c`,
    'http://a.apps.test//b': `https://a.apps.test:${proxy.httpsPort}//b`,
    'http://www.apps.test/a?b': `https://shop.test:${proxy.httpsPort}/a?b`,
    'https://www.apps.test/a?b': 'https://shop.test/a?b',
    'https://www.apps.test:8443/': 'https://shop.test:8443/',
    'http://old.test/a': 'http://new.test/a',
  }
  for (const [url, location] of Object.entries(redirects))
    t.has(await proxy.get(url), { status: 308, headers: { location } }, url)
  t.match(await proxy.get('http://waiting.test'), {
    status: 503,
    body: /Waiting for a certificate/,
  })
  t.match(await proxy.get('https://shop.test/closed/x'), { status: 503, body: /Route closed/ })
  const [closed] =
    [...proxy.plan.backends].find(([, it]) => it.routeId === 'shop.test/closed') ?? []
  t.match(
    await proxy.command(`show stat ${closed} 2 -1 typed`),
    /\.hrsp_5xx\.1:\w+:u64:1\n/,
    'counted for the route',
  )

  for (const host of ['shop.test', 'waiting.test', 'private.test', 'unknown.test'])
    t.has(
      await proxy.get(`http://${host}${CHALLENGE}/to-ken_1`),
      { status: 200, body: 'to-ken_1.thumb' },
      host,
    )
  t.equal(await proxy.reach(`http://both.apps.test${CHALLENGE}/other`), 'web')
  t.has(await proxy.get(`http://10.0.0.1${HEALTH}`), { status: 200, body: 'ok\n' })
  const headers = { host: 'both.apps.test:invalid' }
  t.equal(await proxy.reach(`http://10.0.0.1${HEALTH}`, { headers }), 200, 'with any host')
  t.equal(await proxy.reach('http://10.0.0.1/', { headers }), 400, 'unlike other paths')
  await proxy.command(`add acl ${proxy.dir}/conditions.acl draining`)
  t.has(await proxy.get(`https://shop.test${HEALTH}`), { status: 503, body: 'draining\n' })
  t.equal(await proxy.reach('https://shop.test'), 'web', 'a draining node keeps serving')
  t.notMatch(proxy.output(), /WARNING|ALERT/)
})

testEachVersion(t, 'sets headers and strips prefixes', async (t, version) => {
  const proxy = await startProxy(t, version, {
    frame: { trustedProxies: ['127.0.0.8/30', '2001:db8:1::/48'] },
    routes: [
      routeEntry('web', { host: 'shop.test' }),
      routeEntry('web', { host: 'shop.test', path: '/api', stripPath: true }),
      routeEntry('web', { host: 'shop.test', path: '/caf%C3%A9', stripPath: true }),
      routeEntry('web', {
        host: 'shop.test',
        path: '/headers',
        requestHeaders: { 'x-set': '%[src] "a"; b\\', 'x-removed': '', host: 'inner' },
        responseHeaders: { 'x-frame-options': 'DENY', server: '', 'x-app': 'replaced' },
      }),
    ],
    certificates: [await certificateEntry('shop.test')],
    endpoints: [endpointEntry('web', await echoApp(t, 'web'))],
  })
  const headers = {
    'x-forwarded-for': ['198.51.100.1, 203.0.113.7', '2001:db8:1::5'],
    'x-forwarded-proto': 'https',
    'x-forwarded-host': 'outer.test',
    'x-forwarded-prefix': '/outer',
    x_forwarded_for: '192.0.2.1',
    'x-real-ip': '192.0.2.1',
    forwarded: 'for=192.0.2.1',
  }
  t.strictSame((await proxy.echo('https://shop.test', { headers })).headers, {
    host: 'shop.test',
    'x-forwarded-for': '127.0.0.1',
    'x-real-ip': '127.0.0.1',
    'x-forwarded-proto': 'https',
    'x-forwarded-host': 'shop.test',
    'x-forwarded-port': `${proxy.httpsPort}`,
  })
  t.equal(await proxy.reach('http://shop.test', { headers }), 308)
  t.has((await proxy.echo('http://shop.test', { headers, from: '127.0.0.9' })).headers, {
    'x-forwarded-for': '198.51.100.1, 203.0.113.7, 2001:db8:1::5, 127.0.0.9',
    'x-real-ip': '203.0.113.7',
    'x-forwarded-proto': 'https',
    'x-forwarded-host': 'outer.test',
  })
  const garbled = { headers: { 'x-forwarded-for': '192.0.2.1, unknown' }, from: '127.0.0.9' }
  t.has((await proxy.echo('https://shop.test', garbled)).headers, { 'x-real-ip': '127.0.0.9' })

  const stripped = [
    ['/api/a%2Fb?c=/api', '/a%2Fb?c=/api', '/api'],
    ['/api?c', '/?c', '/api'],
    ['/api/', '/', '/api'],
    ['/caf%c3%a9/x', '/x', '/caf%c3%a9'],
  ] as const
  for (const [path, url, prefix] of stripped)
    t.has(
      await proxy.echo(`https://shop.test${path}`, { headers }),
      { url, headers: { 'x-forwarded-prefix': prefix } },
      path,
    )

  const response = await proxy.get('https://shop.test/headers', {
    headers: { 'x-set': ['a', 'b'], 'x-removed': 'c' },
  })
  t.has(response.headers, { 'x-frame-options': 'DENY', server: undefined, 'x-app': 'replaced' })
  t.has(JSON.parse(response.body), {
    headers: { 'x-set': '%[src] "a"; b\\', 'x-removed': undefined, host: 'inner' },
  })
})
