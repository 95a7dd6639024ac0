// Goal: dropped requests and gRPC server errors count as failures, but waiting and cancelled
// requests do not.
// Method: send HTTP/2 requests through real HAProxy, and give its counters to the ledger.
import { once } from 'node:events'
import { createServer } from 'node:http'
import {
  type ClientHttp2Session,
  connect,
  constants,
  createServer as createH2Server,
} from 'node:http2'
import t from 'tap'
import { RouteLedger } from '../../../../../agent/proxy/haproxy/counters.ts'
import { parseStats } from '../../../../../agent/proxy/haproxy/socket/stats.ts'
import { SimClock } from '../../../../../runtime/clock.ts'
import { until } from '../../../../support/cluster.ts'
import { certificateEntry, endpointEntry, routeEntry } from '../../states.ts'
import { listen, startProxy, testEachVersion } from './fixture.ts'

testEachVersion(t, 'counts requests that get no response', async (t, version) => {
  let received = 0
  const app = createServer(({ url, socket }) => {
    received++
    if (url === '/drop') socket.end()
  })
  const route = routeEntry('web', { host: 'web.test' })
  const proxy = await startProxy(t, version, {
    routes: [route],
    certificates: [await certificateEntry('web.test')],
    endpoints: [endpointEntry('web', await listen(t, app))],
  })
  const ledger = new RouteLedger(new SimClock())
  ledger.assign(proxy.plan.backends)
  const streakAt = async (requests: number, inFlight: number): Promise<number> => {
    const rows = await until(
      async () => {
        const rows = parseStats((await proxy.command('show stat route0 6 -1')).trim())
        return received >= requests && rows.every(row => row.inFlight === inFlight) && rows
      },
      30_000,
      () => proxy.output(),
    )
    ledger.record(rows)
    return ledger.countersOf(route.id)?.tasks[0]?.failureStreak ?? 0
  }
  const open = (): ClientHttp2Session => {
    const options = { servername: 'web.test', rejectUnauthorized: false }
    const session = connect(`https://127.0.0.1:${proxy.httpsPort}`, options)
    t.teardown(() => session.destroy())
    return session.on('error', () => {})
  }
  const send = (session: ClientHttp2Session, method: string, path: string) =>
    session
      .request({ ':authority': 'web.test', ':method': method, ':path': path })
      .on('error', () => {})
      .resume()
  const [session, leaving] = [open(), open()]
  const cancelled = ['GET', 'POST'].map(method => send(session, method, '/'))
  for (const method of ['GET', 'POST']) send(leaving, method, '/')
  await until(
    async () => received === 4,
    30_000,
    () => proxy.output(),
  )
  for (const request of cancelled) request.close(constants.NGHTTP2_CANCEL)
  leaving.destroy()
  // HAProxy 3.0 occasionally blames the server for a cancelled request.
  const blamed = await streakAt(4, 0)
  t.ok(blamed < 3, 'cancelled requests')
  const poll = send(session, 'GET', '/')
  t.equal(await streakAt(5, 1), blamed, 'a long poll')
  poll.close(constants.NGHTTP2_CANCEL)
  const before = await streakAt(5, 0)
  for (const method of ['GET', 'POST', 'POST'])
    await new Promise(resolve => send(session, method, '/drop').end().on('close', resolve))
  t.equal(await streakAt(8, 0), before + 3, 'dropped requests')
})

testEachVersion(t, 'counts gRPC server errors in trailers', async (t, version) => {
  const app = createH2Server().on('stream', (stream, headers) => {
    stream.respond({ 'content-type': 'application/grpc' }, { waitForTrailers: true })
    const trailers = { a: 'b', 'grpc-status': headers[':path']?.slice(1), 'grpc-message': 'why' }
    stream.on('wantTrailers', () => stream.sendTrailers(trailers)).pipe(stream)
  })
  const proxy = await startProxy(t, version, {
    routes: [routeEntry('web', { host: 'web.test', h2c: true })],
    certificates: [await certificateEntry('web.test')],
    endpoints: [endpointEntry('web', await listen(t, app))],
  })
  const options = { servername: 'web.test', rejectUnauthorized: false }
  const session = connect(`https://127.0.0.1:${proxy.httpsPort}`, options).on('error', () => {})
  t.teardown(() => session.destroy())
  const sizes = [0, 1, 30_000, 100_000]
  for (const code of ['5', '2', '13', '14', '0'])
    for (const size of sizes) {
      const call = session.request({
        ':authority': 'web.test',
        ':method': 'POST',
        ':path': `/${code}`,
      })
      let bytes = 0
      call.on('data', (data: Buffer) => (bytes += data.length))
      const ended = Promise.all([once(call, 'end'), once(call, 'trailers')])
      // A message is echoed while both directions are still open.
      if (size > 0) call.write(Buffer.alloc(size))
      if (size > 0) await once(call, 'data')
      call.end()
      const [, [trailers]] = await ended
      t.same([bytes, trailers['grpc-status']], [size, code])
    }
  const [server] = parseStats((await proxy.command('show stat route0 4 -1')).trim())
  t.equal(server?.counts.status_5xx, 3 * sizes.length, proxy.output())
  const streams = (): Promise<string> => proxy.command('show sess')
  await until(async () => !(await streams()).includes('be=route0'), 10_000, streams)
})

testEachVersion(t, 'counts gRPC server errors, and forwards them unchanged', async (t, version) => {
  const app = createH2Server().on('stream', (stream, headers) => {
    const response = { 'grpc-status': headers[':path']?.slice(1), date: 'today' }
    stream.resume().on('end', () => stream.respond(response, { endStream: true }))
  })
  const route = routeEntry('web', { host: 'web.test', h2c: true })
  const proxy = await startProxy(t, version, {
    routes: [route],
    certificates: [await certificateEntry('web.test')],
    endpoints: [endpointEntry('web', await listen(t, app))],
  })
  const options = { servername: 'web.test', rejectUnauthorized: false }
  const session = connect(`https://127.0.0.1:${proxy.httpsPort}`, options).on('error', () => {})
  t.teardown(() => session.destroy())
  const call = async (code: string): Promise<object> => {
    const request = { ':authority': 'web.test', ':method': 'POST', ':path': `/${code}` }
    const [headers, flags] = await once(session.request(request).end('x').resume(), 'response')
    return { ...headers, flags }
  }
  const success = await call('0')
  for (const code of ['5', '12', '16', '2', '13', '14'])
    t.same(await call(code), { ...success, 'grpc-status': code })
  const ledger = new RouteLedger(new SimClock())
  ledger.assign(proxy.plan.backends)
  const idleRows = async () => {
    const rows = parseStats((await proxy.command('show stat route0 6 -1')).trim())
    return rows.every(row => row.inFlight === 0) && rows
  }
  ledger.record(await until(idleRows, 30_000, () => proxy.output()))
  const counters = { requests: 7, status_2xx: 4, status_5xx: 3 }
  t.has(ledger.countersOf(route.id), { total: counters, tasks: [{ counters }] })
})
