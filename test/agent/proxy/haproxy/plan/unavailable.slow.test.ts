// Goal: a task's own 503 responses are counted separately, and reach the client unchanged.
// Method: send requests through real HAProxy, and give its counters to the ledger.
import { createServer } from 'node:http'
import t from 'tap'
import { RouteLedger } from '../../../../../agent/proxy/haproxy/counters.ts'
import { parseStats } from '../../../../../agent/proxy/haproxy/socket/stats.ts'
import { RouteTls } from '../../../../../proto/index.ts'
import { SimClock } from '../../../../../runtime/clock.ts'
import { until } from '../../../../support/cluster.ts'
import { endpointEntry, routeEntry } from '../../states.ts'
import { listen, startProxy, testEachVersion } from './fixture.ts'

testEachVersion(t, "counts a task's own 503 responses", async (t, version) => {
  const app = createServer(({ url = '', socket }, response) => {
    if (url === '/drop') socket.end()
    else response.writeHead(Number(url.slice(1))).end('own')
  })
  const route = routeEntry('web', { host: 'web.test', tls: RouteTls.TLS_OFF })
  const proxy = await startProxy(t, version, {
    routes: [route],
    endpoints: [endpointEntry('web', await listen(t, app))],
  })
  for (const status of [200, 500, 503, 503])
    t.has(await proxy.get(`http://web.test/${status}`), { status, body: 'own' })
  t.has(await proxy.get('http://web.test/drop'), { status: 502 })
  const idleRows = async () => {
    const rows = parseStats((await proxy.command('show stat route0 6 -1')).trim())
    return rows.every(row => row.inFlight === 0) && rows
  }
  const ledger = new RouteLedger(new SimClock())
  ledger.assign(proxy.plan.backends)
  ledger.record(await until(idleRows, 30_000, () => proxy.output()))
  t.has(ledger.countersOf(route.id)?.tasks, [{ unavailable: 2, counters: { status_5xx: 4 } }])
})
