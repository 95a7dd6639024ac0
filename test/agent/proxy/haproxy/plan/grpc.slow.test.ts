// Goal: gRPC calls and streams work through a route on every version of HAProxy, which accepts the
// configuration without a warning.
// Method: a grpc-js client and server with their default settings, and real HAProxy between them.
import { status } from '@grpc/grpc-js'
import t, { type Test } from 'tap'
import { parseStats } from '../../../../../agent/proxy/haproxy/socket/stats.ts'
import { addServer } from '../../../../../agent/proxy/haproxy/socket/commands.ts'
import type { HaproxyVersion } from '../../../../lab/haproxy.ts'
import { EchoClient, resultsOf, startEchoServer } from '../../../../support/grpc-echo.ts'
import { openSlowLink } from '../../../../support/slow-link.ts'
import { certificateEntry, endpointEntry, routeEntry } from '../../states.ts'
import { type PlannedProxy, startProxy, testEachVersion } from './fixture.ts'

const HOST = 'grpc.test'
const certificate = await certificateEntry(HOST)

async function setUp(
  t: Test,
  version: HaproxyVersion,
  backendTls: boolean,
): Promise<{ readonly proxy: PlannedProxy; readonly connect: (port?: number) => EchoClient }> {
  const server = await startEchoServer(backendTls ? { pem: certificate.pem } : {})
  t.teardown(() => server.stop())
  const proxy = await startProxy(t, version, {
    routes: [routeEntry('api', { host: HOST, h2c: true, backendTls })],
    endpoints: [endpointEntry('api', server.port)],
    certificates: [certificate],
  })
  const connect = (port = proxy.httpsPort): EchoClient => {
    const client = new EchoClient(port, HOST, certificate.pem)
    t.teardown(() => client.close())
    return client
  }
  return { proxy, connect }
}

for (const [name, backendTls] of Object.entries({ h2c: false, TLS: true }))
  testEachVersion(t, `gRPC to a task with ${name}`, async (t, version) => {
    const { proxy, connect } = await setUp(t, version, backendTls)
    const link = await openSlowLink(proxy.httpsPort, 20)
    t.teardown(() => link.close())
    const expectCalls = async (server: string): Promise<void> => {
      const [client, distant] = [connect(), connect(link.port)]
      const replies = await resultsOf(5, 8, () => distant.call(10, 50_000))
      t.strictSame(replies, [50_000], `${server}: concurrent calls with large replies`)
      const large = await resultsOf(2, 8, () => client.call(1_000_000, 1_000_000))
      t.strictSame(large, [1_000_000], `${server}: concurrent calls that are large both ways`)
      const chats = await resultsOf(1, 4, () => client.converse(30, 1024))
      t.strictSame(chats, [30], `${server}: two-way streams`)
      await client.stopReading(4_000_000)
      const behind = await resultsOf(3, 4, () => client.call(10, 50_000))
      t.strictSame(behind, [50_000], `${server}: calls next to a stream that is not being read`)
      client.close()
      distant.close()
    }
    await expectCalls('configured server')
    t.notMatch(proxy.output(), /WARNING|ALERT/)

    // HAProxy gives a server that is added at runtime other defaults.
    for (const [id, server] of proxy.plan.backends.get('route0')?.servers ?? []) {
      t.match(await proxy.command(addServer('route0.unsafe/added', server).text), /registered/)
      await proxy.command('set server route0.unsafe/added state ready')
      await proxy.command(`set server route0.unsafe/${id} state maint`)
    }
    await expectCalls('added server')
  })

testEachVersion(t, 'forwards error statuses, and counts them as 2xx', async (t, version) => {
  const { proxy, connect } = await setUp(t, version, false)
  const client = connect()
  for (const code of [status.UNKNOWN, status.NOT_FOUND, status.INTERNAL, status.UNAVAILABLE])
    await t.rejects(client.call(10, 10, code), { code, details: 'as requested' })
  const [server] = parseStats((await proxy.command('show stat route0.unsafe 4 -1')).trim())
  t.has(server?.counts, { status_2xx: 4, status_5xx: 0 })
})
