// Goal: the options that common sites need work: the PROXY protocol, HTTPS backends, renewed
// cookies, applications below a path, and the Traefik labels for Nextcloud and CORS.
// Method: start HAProxy 2.6 and 3.0 from the planned files, with real servers and clients.
import http from 'node:http'
import https from 'node:https'
import { connect, type Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import tls from 'node:tls'
import t from 'tap'
import { addServer } from '../../../../../agent/proxy/haproxy/socket/commands.ts'
import { traefikRoutes } from '../../../../../services/routes/labels/traefik.ts'
import { parseRoute } from '../../../../../services/routes/syntax.ts'
import { certificateEntry, endpointEntry, routeEntry } from '../../states.ts'
import { echoApp, listen, startProxy, testEachVersion } from './fixture.ts'

function labelled(host: string, middlewares: Readonly<Record<string, string>>) {
  const names = new Set(Object.keys(middlewares).map(key => key.split('.')[0]))
  return traefikRoutes({
    'traefik.http.routers.a.rule': `Host(\`${host}\`)`,
    'traefik.http.routers.a.middlewares': [...names].join(),
    ...Object.fromEntries(
      Object.entries(middlewares).map(([key, value]) => [`traefik.http.middlewares.${key}`, value]),
    ),
  }).routes.map(route => routeEntry('web', route))
}

testEachVersion(t, 'accepts the PROXY protocol only from its sources', async (t, version) => {
  const proxy = await startProxy(t, version, {
    frame: { proxyProtocolSources: ['127.0.0.7/32'] },
    routes: [routeEntry('web', parseRoute('a.test,allow_http,allow=192.0.2.1'))],
    certificates: [await certificateEntry('a.test')],
    endpoints: [endpointEntry('web', await echoApp(t, 'web'))],
  })
  const open = (port: number, localAddress: string, header: string | Buffer): Promise<Socket> =>
    new Promise(resolve => {
      const socket = connect({ host: '127.0.0.1', port, localAddress })
      socket.write(header, () => resolve(socket))
    })
  const request = 'GET / HTTP/1.0\r\nhost: a.test\r\nx-forwarded-for: 192.0.2.9\r\n\r\n'
  const v1 = `PROXY TCP4 192.0.2.1 192.0.2.2 1000 80\r\n${request}`
  const v2 = Buffer.from('0d0a0d0a000d0a515549540a2111000cc0000201c000020203e801bb', 'hex')
  t.match(await text(await open(proxy.httpPort, '127.0.0.7', v1)), '"x-forwarded-for":"192.0.2.1"')
  t.match(await text(await open(proxy.httpPort, '127.0.0.8', v1)), /^HTTP\/1.. 400/)
  t.equal(await proxy.reach('http://a.test'), 403, 'other clients connect directly')
  const socket = await open(proxy.httpsPort, '127.0.0.7', v2)
  const secure = tls.connect({ socket, servername: 'a.test', rejectUnauthorized: false })
  secure.write(request)
  t.match(await text(secure), /"x-forwarded-for":"192.0.2.1".*"x-forwarded-port":"443"/)
})

testEachVersion(t, 'connects to tasks with TLS', async (t, version) => {
  const { pem } = await certificateEntry('self-signed.test')
  const app = https.createServer({ key: pem, cert: pem }, ({ socket }, response) =>
    response.end(String((socket as tls.TLSSocket).servername)),
  )
  const proxy = await startProxy(t, version, {
    routes: ['a', 'b'].map(name =>
      routeEntry(name, parseRoute(`${name}.test,tls=off,backend_tls`)),
    ),
    endpoints: [endpointEntry('a', await listen(t, app))],
  })
  t.has(await proxy.get('http://a.test:80'), { status: 200, body: 'a.test' })
  const [server] = proxy.plan.backends.get('route0')!.servers.values()
  await proxy.command(`${addServer('route1/new', server!).text}; set server route1/new state ready`)
  t.has(await proxy.get('http://b.test'), { status: 200, body: 'b.test' }, 'an added server')
})

testEachVersion(t, 'renews cookies, and redirects browsers to /app/', async (t, version) => {
  const setting = (...cookies: string[]) =>
    listen(
      t,
      http.createServer((_, response) => response.setHeader('set-cookie', cookies).end()),
    )
  const routes = [
    'a.test/app,forward_auth=auth,forward_auth_cookie=id,forward_auth_cookie=part_*',
    'a.test/one,exact',
  ]
  const proxy = await startProxy(t, version, {
    routes: routes.map(route =>
      routeEntry('web', parseRoute(`${route},tls=off,strip_path`), 'auth'),
    ),
    endpoints: [
      endpointEntry('web', await setting('cart=1')),
      endpointEntry('auth', await setting('id=2; Path=/', 'idle=3', 'part_0=4')),
    ],
  })
  const browser = { headers: { accept: 'application/xhtml+xml,text/html,*/*;q=0.8' } }
  const page = await proxy.get('http://a.test/app/', browser)
  t.strictSame(page.headers['set-cookie'], ['cart=1', 'id=2; Path=/', 'part_0=4'])
  t.has(await proxy.get('http://a.test/app?x=1', browser), {
    status: 302,
    headers: { location: 'http://a.test/app/?x=1', 'set-cookie': ['id=2; Path=/', 'part_0=4'] },
  })
  t.equal(await proxy.reach('http://a.test/app'), 200, 'an API client')
  t.equal(await proxy.reach('http://a.test/app', { ...browser, method: 'POST' }), 200)
  t.equal(await proxy.reach('http://a.test/one', browser), 200)
})

testEachVersion(t, 'applies the Traefik labels for Nextcloud and CORS', async (t, version) => {
  const cors = {
    'c.headers.accessControlAllowOriginList': 'https://a.test,https://b.test',
    'c.headers.accessControlAllowMethods': 'GET,PUT',
    'c.headers.accessControlAllowHeaders': 'Authorization',
    'c.headers.accessControlExposeHeaders': 'ETag',
    'c.headers.accessControlAllowCredentials': 'true',
    'c.headers.accessControlMaxAge': '100',
    'c.headers.addVaryHeader': 'true',
  }
  const proxy = await startProxy(t, version, {
    routes: [
      ...labelled('cloud.a.test', {
        'r.redirectregex.permanent': 'true',
        'r.redirectregex.regex': 'https://(.*)/.well-known/(?:card|cal)dav',
        'r.redirectregex.replacement': 'https://${1}/remote.php/dav',
      }),
      ...labelled('dav.a.test', {
        'r.replacepathregex.regex': '^/.well-known/ca(l|rd)dav',
        'r.replacepathregex.replacement': '/remote.php/dav/',
      }),
      ...labelled('api.a.test', cors),
      ...labelled('any.a.test', { 'c.headers.accesscontrolalloworiginlist': '*' }),
      ...labelled('private.a.test', {
        ...cors,
        'b.basicauth.users': `ada:{SHA}${'a'.repeat(27)}=`,
      }),
    ],
    certificates: [await certificateEntry('*.a.test')],
    endpoints: [endpointEntry('web', await echoApp(t, 'web'))],
  })
  const discovery = 'https://cloud.a.test/.well-known/caldav'
  t.has(await proxy.get(`${discovery}?x`), {
    status: 301,
    headers: { location: 'https://cloud.a.test/remote.php/dav?x' },
  })
  t.equal(await proxy.reach(discovery, { method: 'PROPFIND' }), 308)
  t.equal(await proxy.reach('https://cloud.a.test/login'), 'web')
  t.has(await proxy.echo('https://dav.a.test/.well-known/carddav?x'), { url: '/remote.php/dav/?x' })

  const [origin, allowed] = ['https://b.test', 'access-control-allow-origin']
  const preflight = {
    method: 'OPTIONS',
    headers: { origin, 'access-control-request-method': 'PUT' },
  }
  t.has(await proxy.get('https://private.a.test', preflight), {
    status: 200,
    headers: {
      [allowed]: origin,
      'access-control-allow-methods': 'GET,PUT',
      'access-control-allow-headers': 'Authorization',
      'access-control-allow-credentials': 'true',
      'access-control-max-age': '100',
      'x-app': undefined,
    },
  })
  const from = (host: string, origin: string) =>
    proxy.get(`https://${host}.a.test`, { method: 'OPTIONS', headers: { origin } })
  t.has(await from('private', origin), { status: 401, headers: { [allowed]: origin } })
  t.has((await from('api', origin)).headers, {
    [allowed]: origin,
    'access-control-expose-headers': 'ETag',
    vary: 'Origin',
    'x-app': 'web',
  })
  t.equal((await from('api', 'https://c.test')).headers[allowed], undefined)
  t.equal((await from('any', origin)).headers[allowed], '*')
  t.notMatch(proxy.output(), /Lua/)
})
