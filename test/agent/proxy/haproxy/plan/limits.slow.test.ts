// Goal: HAProxy's limits and connection handling suit real applications and clients.
// Method: start HAProxy 2.6 and 3.0 from the planned files, with real servers and clients.
import { once } from 'node:events'
import http from 'node:http'
import http2 from 'node:http2'
import type { Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { parseRoute } from '../../../../../services/routes/syntax.ts'
import type { HaproxyVersion } from '../../../../lab/haproxy.ts'
import { until } from '../../../../support/cluster.ts'
import { endpointEntry, routeEntry } from '../../states.ts'
import { echoApp, listen, type PlannedProxy, startProxy, testEachVersion } from './fixture.ts'

const SITE = { ':authority': 'a.test' }

function serve(
  t: Test,
  version: HaproxyVersion,
  port: number,
  options = '',
): Promise<PlannedProxy> {
  return startProxy(t, version, {
    routes: [routeEntry('web', parseRoute(`a.test,tls=off${options}`))],
    endpoints: [endpointEntry('web', port)],
  })
}

function openSession(t: Test, { httpPort }: PlannedProxy): http2.ClientHttp2Session {
  const session = http2.connect(`http://127.0.0.1:${httpPort}`, { maxHeaderListPairs: 1000 })
  t.teardown(() => session.destroy())
  return session.on('error', () => {})
}

testEachVersion(t, 'lets an HTTP/2 upload send 1 MiB in each round trip', async (t, version) => {
  const session = openSession(t, await serve(t, version, await echoApp(t, 'web')))
  const upload = session.request({ ...SITE, ':method': 'PUT' }).end(Buffer.alloc(5_000_000))
  t.has(JSON.parse(await text(upload)), { bytes: 5_000_000 })
  t.equal(session.remoteSettings.initialWindowSize, 1_048_576)
  t.ok((session.state.remoteWindowSize ?? 0) >= 1_048_576)
})

testEachVersion(t, 'closes a long poll that its client has abandoned', async (t, version) => {
  const app = http.createServer()
  const proxy = await serve(t, version, await listen(t, app))
  const clients = [
    () => http.get(`http://127.0.0.1:${proxy.httpPort}`, { headers: { host: 'a.test' } }),
    () => openSession(t, proxy).request(SITE),
  ]
  let polls = 0
  app.on('request', () => polls++)
  for (const open of clients) {
    const client = open()
    once(client, 'error').catch(() => {})
    const [{ socket }] = (await once(app, 'request')) as [http.IncomingMessage]
    client.destroy()
    await until(
      async () => socket.destroyed,
      10_000,
      () => 'the poll is still open',
    )
  }
  t.equal(polls, 2, 'an abandoned request is not retried')
})

testEachVersion(t, 'sends no POST on a connection that is timing out', async (t, version) => {
  // Gunicorn closes idle connections after 2 s. Here, that always coincides with the next request.
  const used = new Set<Socket>()
  const app = http.createServer(({ socket }, response) => {
    if (used.has(socket)) socket.destroy()
    else response.end()
    used.add(socket)
  })
  const proxy = await serve(t, version, await listen(t, app))
  const post = { method: 'POST', body: 'order', agent: new http.Agent({ keepAlive: true }) }
  t.teardown(() => post.agent.destroy())
  await proxy.get('http://a.test', post)
  // Counting responses keeps the wait long enough for a proxy that gets little CPU time.
  for (let step = 0; step < 20; step++) await Promise.all([sleep(100), proxy.command('show info')])
  t.equal(await proxy.reach('http://a.test', post), 200)
})

testEachVersion(t, 'a client that stops reading delays no other client', async (t, version) => {
  const app = http2.createServer(({ url }, response) =>
    response.end(url === '/large' ? Buffer.alloc(3_000_000) : 'ok'),
  )
  const proxy = await serve(t, version, await listen(t, app), ',h2c')
  const stalled = openSession(t, proxy).request({ ...SITE, ':path': '/large' })
  await once(
    stalled.on('error', () => {}),
    'response',
  )
  for (let count = 0; count < 8; count++) {
    const signal = AbortSignal.timeout(10_000)
    t.equal(await text(openSession(t, proxy).request(SITE, { signal })), 'ok')
  }
})

testEachVersion(t, 'passes many and large headers in both directions', async (t, version) => {
  const app = http.createServer({ maxHeaderSize: 65_536 }, ({ headers }, response) =>
    response.writeHead(200, headers).end(),
  )
  const proxy = await serve(t, version, await listen(t, app))
  const many = Object.fromEntries(Array.from({ length: 400 }, (_, index) => [`x-${index}`, '1']))
  t.equal((await proxy.get('http://a.test', { headers: many })).headers['x-399'], '1')
  for (const headers of [many, { 'x-399': 'x'.repeat(23_000) }]) {
    const request = openSession(t, proxy).request({ ...SITE, ...headers })
    const [received] = (await once(request, 'response')) as [http2.IncomingHttpHeaders]
    t.equal(received['x-399']?.length, headers['x-399']?.length)
  }
})

testEachVersion(t, 'never drops a header from forward auth', async (t, version) => {
  const auth = http.createServer({ maxHeaderSize: 65_536 }, ({ headers }, response) => {
    // The delay lets the upload fill the proxy's buffer.
    setTimeout(
      () => response.setHeader('x-token', 'x'.repeat(Number(headers['x-size']))).end(),
      100,
    )
  })
  const route = parseRoute('a.test,tls=off,forward_auth=auth,forward_auth_header=x-token')
  const requestHeaders = { 'x-extra': 'x'.repeat(10_000) }
  const proxy = await startProxy(t, version, {
    routes: [route, { ...route, host: 'full.test', requestHeaders }].map(each =>
      routeEntry('web', each, 'auth'),
    ),
    endpoints: [
      endpointEntry('web', await echoApp(t, 'web')),
      endpointEntry('auth', await listen(t, auth)),
    ],
  })
  const body = 'x'.repeat(1_000_000)
  for (const size of [10_000, 11_500]) {
    const headers = { 'x-size': size }
    const upload = openSession(t, proxy)
      .request({ ...SITE, ...headers, ':method': 'PUT' })
      .end(body)
    for (const echo of [
      JSON.parse(await text(upload)),
      await proxy.echo('http://a.test', { method: 'PUT', body, headers }),
    ])
      t.strictSame([echo.headers['x-token']?.length, echo.bytes], [size, 1_000_000])
  }
  const large = { 'x-size': 20_000 }
  t.equal(
    (await proxy.echo('http://a.test', { headers: large })).headers['x-token']?.length,
    20_000,
  )
  const headers = { 'x-size': 11_500, cookie: 'x'.repeat(20_000) }
  t.equal(await proxy.reach('http://full.test', { headers }), 431)
})

testEachVersion(t, 'forwards no request that is abandoned during auth', async (t, version) => {
  const received: unknown[] = []
  const app = http.createServer(({ url }, response) => response.end(`${received.push(url)}`))
  const auth = http.createServer(({ headers }, response) => headers.cookie && response.end())
  const proxy = await startProxy(t, version, {
    routes: [routeEntry('web', parseRoute('a.test,tls=off,forward_auth=auth'), 'auth')],
    endpoints: [
      endpointEntry('web', await listen(t, app)),
      endpointEntry('auth', await listen(t, auth)),
    ],
  })
  for (let count = 0; count < 10; count++) {
    const client = http.get(`http://127.0.0.1:${proxy.httpPort}`, { headers: { host: 'a.test' } })
    await once(auth, 'request')
    client.on('error', () => {}).destroy()
  }
  t.equal(await proxy.reach('http://a.test/last', { headers: { cookie: 'id=1' } }), 200)
  t.strictSame(received, ['/last'])
})
