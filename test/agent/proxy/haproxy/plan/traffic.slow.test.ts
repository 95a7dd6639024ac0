// Goal: every supported protocol passes through the proxy, and no request is lost or repeated when
// tasks fail or the proxy reloads.
// Method: start HAProxy 2.6 and 3.0 from the planned files, with real servers and clients.
import { once } from 'node:events'
import http from 'node:http'
import http2 from 'node:http2'
import https from 'node:https'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { WebSocket, WebSocketServer } from 'ws'
import { EndpointState, RouteTls } from '../../../../../proto/index.ts'
import { until } from '../../../../support/cluster.ts'
import { certificateEntry, endpointEntry, routeEntry } from '../../states.ts'
import {
  echoApp,
  type EchoedRequest,
  listen,
  type PlannedProxy,
  startProxy,
  testEachVersion,
} from './fixture.ts'

const PLAIN = { tls: RouteTls.TLS_OFF }

/** Echoes WebSocket messages, and responds to requests with one event of an endless stream. */
function streamingApp(t: Test): Promise<number> {
  const server = http.createServer((_, response) => {
    response.writeHead(200, { 'content-type': 'text/event-stream' }).write('data: first\n\n')
  })
  new WebSocketServer({ server }).on('connection', socket => {
    socket.on('error', () => {}).on('message', message => socket.send(message))
  })
  return listen(t, server)
}

async function openWebSocket(
  t: Test,
  { httpPort }: PlannedProxy,
  host: string,
): Promise<() => Promise<string>> {
  const socket = new WebSocket(`ws://127.0.0.1:${httpPort}/`, { headers: { host } })
  t.teardown(() => socket.terminate())
  await once(
    socket.on('error', () => {}),
    'open',
  )
  return async () => {
    socket.send('ping')
    return String((await once(socket, 'message'))[0])
  }
}

function openSession(t: Test, url: string): http2.ClientHttp2Session {
  const session = http2.connect(url, { servername: 'a.shop.test', rejectUnauthorized: false })
  t.teardown(() => session.destroy())
  return session.on('error', () => {})
}

testEachVersion(t, 'forwards HTTP/2, gRPC, WebSockets and event streams', async (t, version) => {
  const grpc = http2.createServer().on('stream', (stream: http2.ServerHttp2Stream) => {
    stream.respond({ 'content-type': 'application/grpc' }, { waitForTrailers: true })
    stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' })).pipe(stream)
  })
  const proxy = await startProxy(t, version, {
    routes: [
      routeEntry('web', { host: 'web.shop.test', allowHttp: true }),
      routeEntry('web', {
        host: 'web.shop.test',
        path: '/api',
        stripPath: true,
        requestHeaders: { host: 'inner' },
      }),
      routeEntry('grpc', { host: 'grpc.shop.test', h2c: true, allowHttp: true }),
      routeEntry('live', {
        host: 'live.shop.test',
        allowHttp: true,
        responseHeaders: { 'x-live': '1' },
      }),
      routeEntry('live', { host: 'mixed.shop.test', h2c: true, allowHttp: true }),
    ],
    certificates: [await certificateEntry('*.shop.test')],
    endpoints: [
      endpointEntry('web', await echoApp(t, 'web')),
      endpointEntry('grpc', await listen(t, grpc)),
      endpointEntry('live', await streamingApp(t)),
    ],
  })
  const secure = openSession(t, `https://127.0.0.1:${proxy.httpsPort}`)
  const echoed = await text(secure.request({ ':authority': 'web.shop.test', ':path': '/api/x?y' }))
  t.has(JSON.parse(echoed), { app: 'web', url: '/x?y', headers: { host: 'inner' } }, 'HTTP/2')

  for (const session of [secure, openSession(t, `http://127.0.0.1:${proxy.httpPort}`)]) {
    const call = session.request({
      ':authority': 'grpc.shop.test',
      ':method': 'POST',
      te: 'trailers',
    })
    call.write('message')
    t.equal(String(await once(call, 'data')), 'message', 'streams in both directions')
    t.has(await once(call.end(), 'trailers'), [{ 'grpc-status': '0' }])
  }

  const events = secure.request({ ':authority': 'live.shop.test' })
  t.equal(String(await once(events, 'data')), 'data: first\n\n', 'events are not buffered')
  for (const host of ['live.shop.test', 'mixed.shop.test'])
    t.equal(await (await openWebSocket(t, proxy, host))(), 'ping', host)
  // Browsers open WebSockets on an existing HTTP/2 connection (RFC 8441).
  const tunnel = secure.request({
    ':method': 'CONNECT',
    ':protocol': 'websocket',
    ':scheme': 'https',
    ':authority': 'live.shop.test',
    ':path': '/',
    'sec-websocket-version': '13',
  })
  t.has(await once(tunnel, 'response'), [{ ':status': 200 }])
  tunnel.write(Buffer.from('8281000000002a', 'hex'))
  t.strictSame(await once(tunnel, 'data'), [Buffer.from('82012a', 'hex')])

  const upgrade = { connection: 'Upgrade, HTTP2-Settings', upgrade: 'h2c', 'http2-settings': '' }
  t.has(await proxy.echo('http://web.shop.test', { headers: upgrade }), {
    app: 'web',
    headers: { upgrade: undefined },
  })
})

testEachVersion(t, 'balances, retries and keeps clients on their task', async (t, version) => {
  const received: string[] = []
  const crashing = http.createServer(request => {
    received.push(request.method ?? '')
    request.resume().on('end', () => request.socket.end())
  })
  const [one, two] = [await echoApp(t, 'one'), await echoApp(t, 'two')]
  const proxy = await startProxy(t, version, {
    routes: [
      routeEntry('web', { host: 'sticky.test', stickyCookie: 'task', ...PLAIN }),
      ...['web', 'refusing', 'crashing', 'single'].map(app =>
        routeEntry(app, { host: `${app}.test`, ...PLAIN }),
      ),
    ],
    endpoints: [
      ...[one, two].map(port => endpointEntry('web', port)),
      endpointEntry('web', await echoApp(t, 'draining'), {
        state: EndpointState.ENDPOINT_DRAINING,
      }),
      endpointEntry('refusing', two, { address: '127.0.0.2' }),
      endpointEntry('refusing', one),
      ...[await listen(t, crashing), one].map(port => endpointEntry('crashing', port)),
      endpointEntry('single', one),
    ],
  })
  const reachSix = async (
    ...args: Parameters<PlannedProxy['reach']>
  ): Promise<readonly unknown[]> => {
    const results = []
    for (let count = 0; count < 6; count++) results.push(await proxy.reach(...args))
    return results
  }
  const post = { method: 'POST', body: 'order' }
  t.strictSame(new Set(await reachSix('http://web.test')), new Set(['one', 'two']))
  t.strictSame(new Set(await reachSix('http://refusing.test', post)), new Set(['one']))
  const failures = (await reachSix('http://crashing.test', post)).filter(result => result === 502)
  t.strictSame([failures.length, received], [3, ['POST', 'POST', 'POST']], 'a POST is not repeated')
  t.strictSame(
    new Set(await reachSix('http://crashing.test')),
    new Set(['one']),
    'a GET is repeated',
  )
  const peers = new Set<number>()
  const agent = new http.Agent({ keepAlive: true })
  t.teardown(() => agent.destroy())
  for (let count = 0; count < 20; count++)
    peers.add((await proxy.echo('http://single.test', { agent })).peerPort)
  t.ok(peers.size < 20, 'requests share connections to the task')

  const first = await proxy.get('http://sticky.test')
  const [setCookie = ''] = first.headers['set-cookie'] ?? []
  t.match(setCookie, /^task=s[\da-f]{24}; Path=\/; HttpOnly; SameSite=Lax$/)
  const server = setCookie.slice('task='.length, setCookie.indexOf(';'))
  const sticky = { headers: { cookie: `other=1; task=${server}` } }
  t.strictSame(
    new Set(await reachSix('http://sticky.test', sticky)),
    new Set([first.headers['x-app']]),
  )
  t.strictSame(
    new Set(await reachSix('http://sticky.test', { ...sticky, ...post })),
    new Set([first.headers['x-app']]),
    'the cookie applies to every method',
  )
  t.equal((await proxy.get('http://sticky.test', sticky)).headers['set-cookie'], undefined)
  await proxy.commandPair('route0', name => `set server ${name}/${server} state maint`)
  const moved = await proxy.get('http://sticky.test', sticky)
  t.strictSame(
    new Set([first, moved].map(({ headers }) => headers['x-app'])),
    new Set(['one', 'two']),
  )
  t.match(
    moved.headers['set-cookie']?.[0],
    /^task=s/,
    'a client of a drained task gets a new cookie',
  )
})

testEachVersion(t, 'uses an unreplaced task only if no other appears', async (t, version) => {
  const [old, next] = [await echoApp(t, 'old'), await echoApp(t, 'new')]
  const apps = ['replaced', 'stalled']
  const proxy = await startProxy(t, version, {
    routes: apps.map(app => routeEntry(app, { host: `${app}.test`, ...PLAIN })),
    endpoints: apps.map(app =>
      endpointEntry(app, old, { state: EndpointState.ENDPOINT_UNREPLACED }),
    ),
  })
  const responses = Promise.all(apps.map(app => proxy.reach(`http://${app}.test`)))
  const posted = proxy.reach('http://stalled.test', { method: 'POST', body: 'x' })
  await until(
    async () => (await proxy.command('show table waiting')).includes(' key=route0 '),
    5000,
    () => 'no request is held',
  )
  await proxy.command(`add server route0/new 127.0.0.1:${next}; set server route0/new state ready`)
  t.strictSame(await responses, ['new', 'old'])
  t.equal(await posted, 'old')
})

testEachVersion(t, 'holds requests briefly and limits only idle time', async (t, version) => {
  const port = await echoApp(t, 'web')
  const proxy = await startProxy(t, version, {
    frame: { idleTimeoutMs: 4000 },
    routes: ['late', 'moved', 'none', 'web', 'stuck'].map(app =>
      routeEntry(app, { host: `${app}.test`, ...PLAIN }),
    ),
    endpoints: [
      endpointEntry('web', port),
      endpointEntry('stuck', await listen(t, http.createServer())),
    ],
  })
  const [none, stuck] = [proxy.get('http://none.test'), proxy.get('http://stuck.test')]
  const [late, moved] = [
    proxy.reach('http://late.test', { method: 'POST', body: 'x' }),
    proxy.reach('http://moved.test'),
  ]
  await until(
    async () => (await proxy.command('show table waiting')).match(/ key=route[01] /g)?.length === 2,
    5000,
    () => 'no request is held',
  )
  await proxy.command(`del map ${proxy.dir}/routes.map moved.test/2F`)
  for (const backend of ['route0', 'route1'])
    await proxy.commandPair(
      backend,
      name => `add server ${name}/new 127.0.0.1:${port}; set server ${name}/new state ready`,
    )
  t.equal(await late, 'web')
  t.equal(await moved, 503, 'a held request does not reach the next user of its backend')

  const upload = http.request({
    host: '127.0.0.1',
    port: proxy.httpPort,
    method: 'PUT',
    headers: { host: 'web.test' },
    agent: false,
  })
  const responded = once(upload, 'response')
  for (let part = 0; part < 25; part++) {
    upload.write(Buffer.alloc(100_000))
    await sleep(200)
  }
  upload.end()
  const [response] = (await responded) as [http.IncomingMessage]
  t.equal(
    (JSON.parse(await text(response)) as EchoedRequest).bytes,
    2_500_000,
    'an upload outlasts the idle timeout',
  )
  t.match(await none, { status: 503, body: /No task of this site is ready/ })
  t.match(await stuck, { status: 504, body: /did not respond in time/ })
})

testEachVersion(t, 'keeps connections working through a reload', async (t, version) => {
  const parts = {
    routes: ['web', 'live'].map(app =>
      routeEntry(app, { host: `${app}.shop.test`, allowHttp: true }),
    ),
    certificates: [await certificateEntry('*.shop.test')],
  }
  const live = endpointEntry('live', await streamingApp(t))
  const proxy = await startProxy(t, version, {
    ...parts,
    endpoints: [live, endpointEntry('web', await echoApp(t, 'old'))],
  })
  const ping = await openWebSocket(t, proxy, 'live.shop.test')
  const agents = {
    http: new http.Agent({ keepAlive: true }),
    https: new https.Agent({ keepAlive: true }),
  }
  for (const [scheme, agent] of Object.entries(agents)) {
    t.teardown(() => agent.destroy())
    t.equal(await proxy.reach(`${scheme}://web.shop.test`, { agent, from: '127.0.0.7' }), 'old')
  }
  await proxy.reload({ ...parts, endpoints: [live, endpointEntry('web', await echoApp(t, 'new'))] })
  await until(
    async () => /Proxy web stopped/.test(proxy.output()),
    10_000,
    () => proxy.output(),
  )
  for (const [scheme, agent] of Object.entries(agents)) {
    const { headers, body } = await proxy.get(`${scheme}://web.shop.test`, {
      agent,
      from: '127.0.0.7',
      method: 'POST',
      body: 'x',
    })
    t.equal(headers.connection, 'close', 'the previous worker received the request')
    t.has(JSON.parse(body), {
      app: 'new',
      headers: { 'x-forwarded-for': '127.0.0.7', 'x-forwarded-proto': scheme },
    })
  }
  t.equal(await ping(), 'ping')
})
