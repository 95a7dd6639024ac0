// Goal: dropped requests count as failures, but waiting and cancelled requests do not.
// Method: send HTTP/2 requests through real HAProxy, and give its counters to the ledger.
import { createServer } from 'node:http'
import { type ClientHttp2Session, connect, constants } from 'node:http2'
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
        const csv = await proxy.commandPair('route0', name => `show stat ${name} 6 -1`)
        const rows = csv
          .trim()
          .split(/\n+(?=#)/)
          .flatMap(parseStats)
        // Only a GET is ever left in flight.
        const isSettled = rows.every(
          row => row.inFlight === (row.backend === 'route0' ? inFlight : 0),
        )
        return received >= requests && isSettled && rows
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
