// Goal: the DNS server forwards external names to the right resolvers, and survives their faults.
// Method: use UDP and TCP on the loopback interface, with simulated upstream resolvers.
import t from 'tap'
import * as packet from 'dns-packet'
import { Registry } from 'prom-client'
import { Forwarder } from '../../../../agent/network/dns/forward.ts'
import type { DnsSockets } from '../../../../agent/network/dns/sockets.ts'
import { SimClock } from '../../../../runtime/clock.ts'
import { MemoryFs } from '../../../../runtime/fs.ts'
import { seededRandom } from '../../../../runtime/random.ts'
import { aTable, aTask } from '../builders.ts'
import { query, type Exchange, harness, overUdp, reply, failed } from './harness.ts'

t.test(
  'forwards external names with a new query ID, trying the resolver that last responded first',
  async t => {
    const { server, port, asked, counts } = harness(exchange =>
      exchange.server === '8.8.8.8' ? reply(exchange, '192.0.2.7') : undefined,
    )
    await server.listenOn(['127.0.0.1'])
    t.teardown(() => server.stop())
    const found = await overUdp(port, query('example.com'))
    t.match(found, { id: 7, answers: [{ data: '192.0.2.7' }] })
    t.notOk(asked.some(exchange => exchange.query.id === 7))
    await overUdp(port, query('example.org'))
    t.strictSame(
      asked.map(exchange => exchange.server),
      ['9.9.9.9', '8.8.8.8', '8.8.8.8'],
    )
    t.strictSame(counts, { forwarded: 2 })
  },
)

t.test('ignores an error from one resolver if another resolver responds', async t => {
  const { server, port, asked } = harness(exchange =>
    exchange.server === '9.9.9.9' ? failed(exchange, 2) : reply(exchange, '192.0.2.7'),
  )
  await server.listenOn(['127.0.0.1'])
  t.teardown(() => server.stop())
  t.match(await overUdp(port, query('example.com')), { answers: [{ data: '192.0.2.7' }] })
  t.equal(asked.length, 2)
})

t.test('a task with custom DNS servers uses only those servers', async t => {
  const { server, port, asked } = harness(exchange => reply(exchange, '192.0.2.7'))
  const nameservers = ['10.0.0.2', '2001:db8::53']
  const task = aTask('a', '127.0.0.1', 'h1', { nameservers })
  server.setTables('h1', [aTable(1, [], { subnet: '127.0.0.0/8', endpoints: [task] })])
  await server.listenOn(['127.0.0.1'])
  t.teardown(() => server.stop())
  t.match(await overUdp(port, query('example.com')), { answers: [{ data: '192.0.2.7' }] })
  t.match(await overUdp(port, query('printer')), { answers: [{ data: '192.0.2.7' }] })
  t.strictSame(
    asked.map(exchange => exchange.server),
    ['10.0.0.2', '10.0.0.2'],
  )
})

t.test('does not query a DNS server on a network that the task is not on', async t => {
  const { server, port, asked } = harness(exchange => reply(exchange, '192.0.2.7'))
  const nameservers = ['::ffff:10.2.0.5', 'fd00:2::5', '10.3.0.5']
  server.setTables('h1', [
    aTable(1, [], {
      subnet: '127.0.0.0/8',
      endpoints: [aTask('a', '127.0.0.1', 'h1', { nameservers })],
    }),
    aTable(2, [], { ipv6Subnet: 'fd00:2::/64', endpoints: [aTask('b', '10.2.0.5', 'h1')] }),
    aTable(3, [], { endpoints: [aTask('a', '10.3.0.2', 'h1')] }),
  ])
  await server.listenOn(['127.0.0.1'])
  t.teardown(() => server.stop())
  await overUdp(port, query('example.com'))
  t.strictSame(
    asked.map(exchange => exchange.server),
    ['10.3.0.5'],
  )
})

t.test('forwards nothing for a sealed network, even if the client is not listed yet', async t => {
  const { server, asked } = harness(exchange => reply(exchange, '192.0.2.7'))
  const endpoints = [aTask('a', '10.1.0.2', 'h1', { nameservers: ['192.0.2.53'] })]
  for (const sealed of [true, false]) {
    server.setTables('h1', [aTable(1, ['h1', 'h2'], { sealed, endpoints })])
    for (const source of ['10.1.0.2', '10.1.0.9', '10.1.0.253'])
      for (const name of ['example.com', 'printer']) await server.handle(query(name), source, 'udp')
    t.equal(asked.length, sealed ? 0 : 4)
  }
})

t.test('a task with only internal networks uses only the DNS servers on them', async t => {
  const { server, asked } = harness(exchange => reply(exchange, '192.0.2.7'))
  const endpoints = [
    aTask('a', '10.1.0.2', 'h1', { internal: true }),
    aTask('b', '10.1.0.3', 'h1', { internal: true, nameservers: ['192.0.2.53', '10.1.0.53'] }),
    aTask('c', '10.1.0.4', 'h1'),
  ]
  server.setTables('h1', [aTable(1, ['h1'], { internal: true, endpoints })])
  for (const last of [2, 3, 4]) await server.handle(query('example.com'), `10.1.0.${last}`, 'udp')
  t.strictSame(
    asked.map(exchange => exchange.server),
    ['10.1.0.53', '9.9.9.9'],
  )
})

t.test('forwards a single-label name and returns NXDOMAIN if no resolver has it', async t => {
  const { server, port, asked } = harness(
    exchange =>
      exchange.query.questions?.[0]?.name === 'printer'
        ? reply(exchange, '192.0.2.9')
        : failed(exchange, 3),
    'nameserver fe80::53%eth0\n',
  )
  await server.listenOn(['127.0.0.1'])
  t.teardown(() => server.stop())
  t.match(await overUdp(port, query('printer')), { answers: [{ data: '192.0.2.9' }] })
  t.match(await overUdp(port, query('nosuch')), { rcode: 'NXDOMAIN', authorities: { length: 0 } })
  t.equal(asked[0]?.server, 'fe80::53%eth0', 'works on a host that has only IPv6 DNS servers')
})

t.test('a missing resolver or a mismatched response results in SERVFAIL', async t => {
  const lies = (exchange: Exchange): Uint8Array => {
    const other = {
      ...exchange,
      query: { ...exchange.query, questions: [{ name: 'evil.example', type: 'A' as const }] },
    }
    return reply(other, '192.0.2.66')
  }
  const { server, port, counts } = harness(lies)
  await server.listenOn(['127.0.0.1'])
  t.teardown(() => server.stop())
  t.match(await overUdp(port, query('good.example')), {
    id: 7,
    rcode: 'SERVFAIL',
    answers: { length: 0 },
  })
  t.strictSame(counts, { servfail: 1 })
  const forwarder = new Forwarder({
    registry: new Registry(),
    clock: new SimClock(),
    random: seededRandom(1),
    fs: new MemoryFs(),
    sockets: {
      listen: () => Promise.reject(new Error('not here')),
      exchange: () => Promise.reject(new Error('not here')),
    },
    own: () => new Set(),
  })
  t.equal(
    await forwarder.forward(query('a.b'), 'udp'),
    undefined,
    'returns no response on a host without resolvers',
  )
})

t.test('limits pending upstream queries to 256', async t => {
  const fs = new MemoryFs()
  fs.files.set('/etc/resolv.conf', new TextEncoder().encode('nameserver 9.9.9.9'))
  let release: (() => void) | undefined
  const gate = new Promise<void>(resolve => (release = resolve))
  const sockets: DnsSockets = {
    listen: () => Promise.reject(new Error('not here')),
    exchange: async (_transport, _server, bytes) => {
      await gate
      return reply(
        { server: '', transport: '', query: packet.decode(Buffer.from(bytes)) },
        '192.0.2.1',
      )
    },
  }
  const forwarder = new Forwarder({
    registry: new Registry(),
    clock: new SimClock(),
    random: seededRandom(1),
    fs,
    sockets,
    own: () => new Set(),
  })
  const waiting = Array.from({ length: 256 }, () => forwarder.forward(query('a.b'), 'udp'))
  t.equal(await forwarder.forward(query('a.b'), 'udp'), undefined)
  release?.()
  t.equal((await Promise.all(waiting)).filter(found => found !== undefined).length, 256)
})
