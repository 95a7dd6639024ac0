// Goal: a request that is not idempotent runs once and gets 502 or 504 if its task does not
// respond, and every such failure is counted for that task.
// Method: real HAProxy between each client protocol and each task protocol, on reused connections.
import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import http from 'node:http'
import http2 from 'node:http2'
import https from 'node:https'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { finished } from 'node:stream/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { RouteLedger } from '../../../../../agent/proxy/haproxy/counters.ts'
import { parseStats } from '../../../../../agent/proxy/haproxy/socket/stats.ts'
import { RouteTls } from '../../../../../proto/index.ts'
import { SimClock } from '../../../../../runtime/clock.ts'
import { until } from '../../../../support/cluster.ts'
import { certificateEntry, endpointEntry, routeEntry } from '../../states.ts'
import { listen, type PlannedProxy, startProxy, testEachVersion } from './fixture.ts'

const PROTOCOLS = {
  h1: {},
  tls: { backendTls: true },
  h2c: { h2c: true },
  h2: { h2c: true, backendTls: true },
}
type Protocol = keyof typeof PROTOCOLS
const NAMES = Object.keys(PROTOCOLS) as Protocol[]
const certificate = await certificateEntry('*.once.test')

/** Returns the status, or the error that the client got instead. */
type Client = (app: string, method: string, path: string) => Promise<number | string>

function failingApp(t: Test, protocol: Protocol, runs: string[]): Promise<number> {
  const tls = { key: certificate.pem, cert: certificate.pem }
  const server = {
    h1: () => http.createServer(),
    tls: () => https.createServer(tls),
    h2c: () => http2.createServer(),
    h2: () => http2.createSecureServer(tls),
  }[protocol]()
  const sockets = new Map<number | undefined, Socket>()
  const fail = (request: http.IncomingMessage, response: http.ServerResponse): void => {
    const socket = sockets.get(request.socket.remotePort)
    runs.push(request.url ?? '')
    if (request.url === '/') response.end()
    if (request.url === '/close') setImmediate(() => socket?.destroy())
    if (request.url === '/reset') setImmediate(() => socket?.resetAndDestroy())
    if (request.url === '/continue') response.writeContinue()
    if (request.url === '/hints') response.writeEarlyHints({ link: '</a>; rel=preload' })
    if (request.url === '/continue' || request.url === '/hints')
      setTimeout(() => socket?.destroy(), 20)
    if (request.url !== '/invalid') return
    if (request.httpVersionMajor === 2) response.destroy(new Error('resets the stream'))
    else request.socket.end('garbage\r\n\r\n')
  }
  const events: NodeJS.EventEmitter = server
  events.on('connection', (socket: Socket) => sockets.set(socket.remotePort, socket))
  events.on('request', fail)
  return listen(t, server)
}

function http1Client(t: Test, proxy: PlannedProxy): Client {
  const agent = new https.Agent({ keepAlive: true })
  t.teardown(() => agent.destroy())
  return (app, method, path) =>
    proxy.reach(`https://${app}.once.test${path}`, { method, agent, body: 'x' }).catch(String)
}

function http2Session(t: Test, proxy: PlannedProxy): http2.ClientHttp2Session {
  // HAProxy cannot read a window update that is queued behind a blocked upload.
  const settings = { initialWindowSize: 2 ** 24 }
  const options = { servername: 'any.once.test', rejectUnauthorized: false, settings }
  const session = http2.connect(`https://127.0.0.1:${proxy.httpsPort}`, options)
  t.teardown(() => session.destroy())
  session.on('connect', () => session.setLocalWindowSize(settings.initialWindowSize))
  return session.on('error', () => {})
}

function statusOf(request: http2.ClientHttp2Stream): Promise<number | string> {
  return once(request, 'response').then(([got]) => Number(got[':status']), String)
}

/** Sends the body after the headers, so that a task could fail in between. */
function http2Client(t: Test, proxy: PlannedProxy): Client {
  const session = http2Session(t, proxy)
  return async (app, method, path) => {
    const headers = { ':authority': `${app}.once.test`, ':method': method, ':path': path }
    const hasBody = method !== 'GET'
    const request = session.request(hasBody ? { ...headers, 'content-length': 1 } : headers)
    const status = statusOf(request.on('error', () => {}).resume())
    if (hasBody) request.end(await sleep(5, 'x'))
    return status
  }
}

testEachVersion(t, 'a request runs once', async (t, version) => {
  const runs: string[] = []
  const routes = NAMES.map(app => routeEntry(app, { host: `${app}.once.test`, ...PROTOCOLS[app] }))
  const endpoints = await Promise.all(
    NAMES.map(async app => endpointEntry(app, await failingApp(t, app, runs))),
  )
  const state = { routes, endpoints, certificates: [certificate] }
  const proxy = await startProxy(t, version, state)
  const ledger = new RouteLedger(new SimClock())
  ledger.assign(proxy.plan.backends)
  const sample = async (): Promise<boolean> => {
    const rows = parseStats((await proxy.command('show stat -1 6 -1')).trim())
    ledger.record(rows)
    return rows.every(({ inFlight }) => inFlight === 0)
  }
  const expectErrors = async (count: number, message: string): Promise<void> => {
    await until(sample, 30_000, () => proxy.output())
    for (const { id, ownerId } of routes) {
      const { total, tasks } = ledger.countersOf(id) ?? {}
      const errors = [total?.status_5xx, tasks?.[0]?.counters?.status_5xx]
      t.strictSame(errors, [count, count], `${ownerId}: ${message}`)
    }
  }
  const expectOneRun = async (failures: Record<string, string>): Promise<void> => {
    const clients = { 'HTTP/1.1': http1Client(t, proxy), 'HTTP/2': http2Client(t, proxy) }
    for (const [name, send] of Object.entries(clients))
      for (const app of NAMES)
        for (const [path, method] of Object.entries(failures)) {
          const statuses = [await send(app, method, '/'), await send(app, method, path)]
          t.strictSame(
            [...statuses, ...runs.splice(0)],
            [200, 502, '/', path],
            `${name} ${app}${path}`,
          )
        }
  }
  await expectOneRun({ '/close': 'POST', '/reset': 'PATCH', '/invalid': 'POST' })
  await expectErrors(6, 'counts each 502')

  const retried = await Promise.all(
    NAMES.map(async app => {
      const send = http2Client(t, proxy)
      return [await send(app, 'GET', '/'), await send(app, 'GET', '/close')].join()
    }),
  )
  t.equal(
    runs.splice(0).filter(path => path === '/close').length,
    4 * NAMES.length,
    'retries a GET',
  )
  t.strictSame(retried, Array(NAMES.length).fill('200,502'), 'responds after the last attempt')
  const log = await proxy.command('show events requests')
  t.equal(log.match(/\t502\t.*\tGET\t.*\/close$/gm)?.length, NAMES.length, 'logs that response')
  await expectErrors(7, 'counts a retried request once')

  const cancelled = new https.Agent()
  for (const app of NAMES)
    proxy.get(`https://${app}.once.test/hang`, { method: 'POST', agent: cancelled }).catch(() => {})
  await until(
    async () => runs.length === NAMES.length,
    30_000,
    () => proxy.output(),
  )
  cancelled.destroy()
  await expectErrors(7, 'does not count a cancelled request')

  for (const length of [1, 9e6])
    for (const scope of ['stream', 'connection']) {
      const session = http2Session(t, proxy)
      const abort = new AbortController()
      runs.length = 0
      for (const app of NAMES) {
        const target = { ':authority': `${app}.once.test`, ':method': 'POST', ':path': '/hang' }
        const request = session.request(
          { ...target, 'content-length': length },
          { signal: abort.signal },
        )
        request.on('error', () => {}).write('x')
        if (length === 1) request.end()
      }
      await until(
        async () => runs.length === NAMES.length,
        30_000,
        () => proxy.output(),
      )
      if (scope === 'stream') abort.abort()
      else session.destroy()
      await expectErrors(7, `does not count a cancelled ${scope} with a body of length ${length}`)
    }

  await proxy.reload({ ...state, frame: { idleTimeoutMs: 1500 } })
  ledger.workerChanged()
  const hanging = Promise.all(NAMES.map(app => http1Client(t, proxy)(app, 'POST', '/hang')))
  await until(
    async () => runs.length === 2 * NAMES.length,
    30_000,
    () => proxy.output(),
  )
  await expectErrors(8, 'counts a timeout that spans samples, after a reload')
  t.strictSame(await hanging, [504, 504, 504, 504])

  await proxy.reload(state)
  runs.length = 0
  await expectOneRun({ '/continue': 'PUT', '/hints': 'POST' })
  await until(sample, 30_000, () => 'a request is still in flight')
})

testEachVersion(t, 'an abandoned upload does not swallow the next request', async (t, version) => {
  const app = http.createServer((request, response) => {
    response.writeHead(request.method === 'POST' ? 413 : 200, { 'content-length': 0 }).end()
  })
  const proxy = await startProxy(t, version, {
    routes: [routeEntry('web', { host: 'web.once.test' })],
    endpoints: [endpointEntry('web', await listen(t, app))],
    certificates: [certificate],
    frame: { idleTimeoutMs: 3000 },
  })
  const body = join(t.testdir(), 'body')
  writeFileSync(body, Buffer.alloc(9e6))
  // After an early response, curl ends its stream without sending the announced length.
  const host = `web.once.test:${proxy.httpsPort}`
  const curl = ['-sk', '--http2', '-w%{http_code}', `--resolve`, `${host}:127.0.0.1`]
  const send = (...flags: string[]): Promise<string> =>
    new Promise(resolve =>
      execFile('curl', [...curl, ...flags, `https://${host}/`], (_, status) => resolve(status)),
    )
  const statuses: string[] = []
  for (let round = 0; round < 10; round++) statuses.push(await send('-XPOST', '-T', body))
  t.strictSame(statuses, Array(10).fill('413'))
})

testEachVersion(t, 'an upload runs once', async (t, version) => {
  const runs: http.IncomingMessage[] = []
  const app = http.createServer({ maxHeaderSize: 65_536 }, (request, response) => {
    const { url, socket } = request
    runs.push(request)
    if (url === '/echo') return void request.pipe(response)
    request.resume()
    if (url === '/') response.end()
    if (url === '/close') socket.end()
    if (url === '/reset') socket.resetAndDestroy()
    if (url === '/hints') socket.write('HTTP/1.1 103 \r\n\r\n', () => socket.resetAndDestroy())
    if (url === '/invalid') socket.write('garbage\r\n\r\n', () => socket.resetAndDestroy())
    if (url === '/early')
      socket.end('HTTP/1.1 413 \r\nconnection: close\r\ncontent-length: 0\r\n\r\n')
  })
  const port = await listen(t, app)
  const state = {
    routes: [
      routeEntry('web', { host: 'web.once.test' }),
      routeEntry('plain', { host: 'plain.test', tls: RouteTls.TLS_OFF }),
    ],
    endpoints: [endpointEntry('web', port), endpointEntry('plain', port)],
    certificates: [certificate],
  }
  const proxy = await startProxy(t, version, state)
  const body = randomBytes(9e6)
  const upload = (path: string, headers = {}): http2.ClientHttp2Stream =>
    http2Session(t, proxy)
      .request({
        ':authority': 'web.once.test',
        ':method': 'POST',
        ':path': path,
        'content-length': body.length,
        ...headers,
      })
      .on('error', () => {})
  const statuses = { '/close': 502, '/reset': 502, '/invalid': 502, '/early': 413 }
  for (const [path, status] of Object.entries(statuses))
    t.strictSame([await statusOf(upload(path).end(body)), runs.splice(0).length], [status, 1], path)

  const agent = new http.Agent({ keepAlive: true })
  const cleartext = http2.connect(`http://127.0.0.1:${proxy.httpPort}`).on('error', () => {})
  t.teardown(() => cleartext.destroy())
  for (const length of [{ 'content-length': body.length }, {}]) {
    const headers = { host: 'plain.test', ...length }
    await proxy.get('http://plain.test/', { agent })
    const request = http.request(`http://127.0.0.1:${proxy.httpPort}/reset`, {
      method: 'POST',
      headers,
      agent,
    })
    request.on('error', () => {}).write('x')
    const status = await once(request, 'response').then(([got]) => got.statusCode, String)
    t.strictSame([status, request.reusedSocket], [502, true], 'resets an HTTP/1.1 upload')
    request.destroy()
    const stream = cleartext.request({
      ':authority': 'plain.test',
      ':method': 'POST',
      ':path': '/reset',
      ...length,
    })
    stream.on('error', () => {}).write('x')
    t.equal(await statusOf(stream), 502, 'resets a cleartext HTTP/2 upload')
  }

  for (const length of [body.length, undefined]) {
    const cancelled = upload('/hang', { 'content-length': length })
    cancelled.write(body.subarray(0, 100_000))
    const [request] = (await once(app, 'request')) as [http.IncomingMessage]
    cancelled.session?.destroy()
    await t.rejects(finished(request), `a cancelled upload of length ${length} is incomplete`)
  }

  for (let round = 0; round < 20; round++) await proxy.get('http://plain.test/hints').catch(String)
  await until(
    async () => !(await proxy.command('show sess')).includes('be=route1'),
    10_000,
    () => 'a request was not released',
  )

  const echoed = upload('/echo', { cookie: 'x'.repeat(20_000) })
  const received = buffer(echoed)
  echoed.write(body.subarray(0, 100_000))
  t.equal(await statusOf(echoed), 200, 'responds during the upload')
  t.hasStrict(runs.at(-1)?.headers, {
    host: 'web.once.test',
    'x-forwarded-for': '127.0.0.1',
    'x-forwarded-proto': 'https',
    'x-forwarded-port': String(proxy.httpsPort),
  })
  const log = await proxy.command('show events requests')
  t.equal(log.match(/\/early$/gm)?.length, 1, 'logs an upload once')
  t.equal(log.match(/\t502\t.*\/reset$/gm)?.length, 5, 'logs each 502')
  await proxy.reload({ ...state, frame: { idleTimeoutMs: 1500 } })
  echoed.end(body.subarray(100_000))
  t.ok(body.equals(await received), 'streams in both directions across a reload')
  const hanging = upload('/hang', { 'content-length': 50_000 }).end(body.subarray(0, 50_000))
  t.equal(await statusOf(hanging), 504)
})
