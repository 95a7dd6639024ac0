// Goal: published ports also serve IPv6 clients.
// Method: use real sockets on ::1, an address that many containers lack.
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { buffer } from 'node:stream/consumers'
import t from 'tap'
import { aPool } from '../../support/resources.ts'
import { relayDatagrams } from '../../../agent/network/ports/datagrams.ts'
import { proxyHeader } from '../../../agent/network/ports/proxy-header.ts'
import { SimClock } from '../../../runtime/clock.ts'
import { task, portOf, published, answered } from './relay-fixture.ts'

t.test('a port published on all addresses also accepts IPv6 and sends an IPv6 header', async t => {
  const server = await task(t, '127.0.0.2', 0, socket => {
    socket.once('data', data => socket.end(data))
  })
  const { ask, to, port } = await published(t, portOf(server), undefined, '')
  t.same(await to('127.0.0.2'), new Map())
  const client = await ask('::1')
  const own = { address: '::1', port: client.localPort ?? 0 }
  t.same(await buffer(client), proxyHeader(own, { address: '::1', port }))
})

t.test('does not take over a port that another program has bound on IPv6 only', async t => {
  const { to, port, ask } = await published(t, 1, undefined, '')
  const other = createServer(socket => socket.end('another program'))
  other.listen({ host: '::', port, ipv6Only: true })
  await once(other, 'listening')
  t.teardown(() => other.close())
  t.same(await to(), new Map([[`[::]:${port}/tcp`, 'the port is in use by another process']]))
  t.equal(await answered(ask('::1')), 'another program')
})

t.test('relays IPv6 datagrams to the port’s IPv4 side and returns the replies', async t => {
  const [server, ipv6, client] = [createSocket('udp4'), createSocket('udp6'), createSocket('udp6')]
  t.teardown(() => [server, client].forEach(socket => socket.close()))
  const senders = new Set<number>()
  server.on('message', (data, { port, address }) => {
    senders.add(port)
    server.send(`${String(data)} back`, port, address)
  })
  server.bind(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address()
  ipv6.bind(port, '::1')
  await once(ipv6, 'listening')
  const clock = new SimClock()
  relayDatagrams(clock, ipv6, aPool('port_flows'))
  const asked = async (word: string): Promise<string> => {
    client.send(word, port, '::1')
    return String((await once(client, 'message'))[0])
  }
  t.equal(await asked('there'), 'there back')
  t.equal(await asked('again'), 'again back')
  t.equal(senders.size, 1, 'a client keeps its port')
  clock.advance(180_000)
  t.equal(clock.nextDueMs(), undefined, 'no timer remains for an idle client')
  t.equal(await asked('later'), 'later back')
  ipv6.close()
  await once(ipv6, 'close')
  t.equal(clock.nextDueMs(), undefined)
})
