// Goal: a request that is not idempotent runs once and gets 502 or 504 if its task does not
// respond, and every such failure is counted for that task.
// Method: real HAProxy between each client protocol and each task protocol, on reused connections.
import { once } from 'node:events'
import http from 'node:http'
import http2 from 'node:http2'
import https from 'node:https'
import type { Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { RouteLedger } from '../../../../../agent/proxy/haproxy/counters.ts'
import { parseStats } from '../../../../../agent/proxy/haproxy/socket/stats.ts'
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
    if (request.url === '/upload') request.resume().socket.end()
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

/** Sends the body after the headers, so that a task could fail in between. */
function http2Client(t: Test, proxy: PlannedProxy): Client {
  const options = { servername: 'any.once.test', rejectUnauthorized: false }
  const session = http2.connect(`https://127.0.0.1:${proxy.httpsPort}`, options)
  t.teardown(() => session.destroy())
  session.on('error', () => {})
  return async (app, method, path) => {
    const headers = { ':authority': `${app}.once.test`, ':method': method, ':path': path }
    const body = Buffer.alloc(path === '/upload' ? 9e6 : 1)
    const hasBody = method !== 'GET'
    const request = session.request(
      hasBody ? { ...headers, 'content-length': body.length } : headers,
    )
    request.on('error', () => {}).resume()
    const status = once(request, 'response').then(([got]) => Number(got[':status']), String)
    if (hasBody) request.end(body.length > 1 ? body : await sleep(5, body))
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
  const clients = { 'HTTP/1.1': http1Client(t, proxy), 'HTTP/2': http2Client(t, proxy) }
  const failures = { '/close': 'POST', '/reset': 'PATCH', '/invalid': 'POST' }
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
  await expectErrors(6, 'counts each 502')

  await Promise.all(NAMES.map(app => clients['HTTP/2'](app, 'GET', '/close')))
  t.equal(runs.splice(0).length, 4 * NAMES.length, 'retries a GET')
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
  for (let n = 0; n < 3; n++)
    t.equal(await http2Client(t, proxy)('h1', 'POST', '/upload'), 502, 'a close during an upload')
})
