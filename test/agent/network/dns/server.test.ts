// Goal: the DNS server responds over real sockets, and ignores invalid messages.
// Method: use UDP and TCP on the loopback interface.
import t from 'tap'
import * as packet from 'dns-packet'
import { Registry } from 'prom-client'
import { Forwarder } from '../../../../agent/network/dns/forward.ts'
import { parseQuery } from '../../../../agent/network/dns/message.ts'
import { DnsServer } from '../../../../agent/network/dns/server.ts'
import type { DnsSockets, DnsHandler } from '../../../../agent/network/dns/sockets.ts'
import { SimClock } from '../../../../runtime/clock.ts'
import { MemoryFs } from '../../../../runtime/fs.ts'
import { silentLog } from '../../../../runtime/log.ts'
import { seededRandom } from '../../../../runtime/random.ts'
import { query, harness, overUdp, overTcp } from './harness.ts'

t.test('resolves cluster names without forwarding', async t => {
  const { server, port, counts } = harness(() => undefined)
  t.strictSame(await server.listenOn(['127.0.0.1']), [])
  t.teardown(() => server.stop())
  const found = await overUdp(port, query('Web'))
  t.match(found, {
    id: 7,
    rcode: 'NOERROR',
    flag_aa: true,
    flag_ra: true,
    flag_rd: true,
    flag_tc: false,
  })
  t.match(found.answers, [{ type: 'A', name: 'Web', ttl: 5, data: '127.0.0.1' }])
  t.match(await overUdp(port, query('nosuch')), { rcode: 'NXDOMAIN', answers: { length: 0 } })
  t.match(await overUdp(port, query('web', { questions: [{ name: 'web', type: 'AAAA' }] })), {
    rcode: 'NOERROR',
    answers: { length: 0 },
  })
  t.strictSame(counts, { internal: 2, nxdomain: 1 })
})

t.test(
  'truncates a response that is too long for a datagram, and sends it in full over TCP or with EDNS',
  async t => {
    const { server, port } = harness(() => undefined)
    await server.listenOn(['127.0.0.1'])
    t.teardown(() => server.stop())
    const cut = await overUdp(port, query('many'))
    t.equal(cut.flag_tc, true)
    t.equal(
      cut.answers?.length,
      Math.floor((512 - 12 - 10) / 16),
      'the response contains as many records as fit',
    )
    const opt: packet.Answer = {
      type: 'OPT',
      name: '.',
      udpPayloadSize: 1232,
      extendedRcode: 0,
      ednsVersion: 0,
      flags: 0,
      flag_do: false,
      options: [],
    }
    const edns = await overUdp(port, query('many', { additionals: [opt] }))
    t.equal(edns.flag_tc, false)
    t.equal(edns.answers?.length, 60)
    t.match(edns.answers?.[59], { name: 'many', type: 'A', ttl: 5 })
    t.match(edns.additionals, [{ type: 'OPT' }])
    const both = Buffer.concat([
      packet.streamEncode(packet.decode(query('many'))),
      packet.streamEncode(packet.decode(query('web'))),
    ])
    t.strictSame(
      (await overTcp(port, both)).map(found => found.answers?.length),
      [60, 1],
    )
  },
)

t.test('invalid messages are counted and not answered', async t => {
  const { server, port, counts } = harness(() => undefined)
  await server.listenOn(['127.0.0.1'])
  t.teardown(() => server.stop())
  const two = query('web', {
    questions: [
      { name: 'web', type: 'A' },
      { name: 'web', type: 'A' },
    ],
  })
  const update = Buffer.from(query('web'))
  update[2] = 0x28
  const rubbish = [
    Buffer.from('rubbish'),
    Buffer.alloc(0),
    query('web').subarray(0, 14),
    packet.encode({ type: 'response', id: 1 }),
    two,
    update,
  ]
  t.match(await overUdp(port, ...rubbish, query('web')), { id: 7, rcode: 'NOERROR' })
  t.strictSame(counts, { malformed: rubbish.length, internal: 1 })
  t.strictSame(await overTcp(port, Buffer.from([0, 3, 1, 2, 3])), [], 'the connection is closed')
  t.equal(
    parseQuery(Buffer.concat([query('web').subarray(0, 12), Buffer.from([0xc0, 12, 0, 1, 0, 1])])),
    undefined,
    'rejects a name whose compression pointer points to itself',
  )
})

t.test('reports a port in use as a problem until the port is free', async t => {
  const first = harness(() => undefined)
  const second = harness(() => undefined)
  t.teardown(() => Promise.all([first.server.stop(), second.server.stop()]))
  t.strictSame(await first.server.listenOn(['127.0.0.1', '127.0.0.2']), [])
  t.match(await second.server.listenOn(['127.0.0.1']), [
    /^DNS socket error on 127.0.0.1:\d+\/tcp: the port is in use by another process$/,
  ])
  t.strictSame(await first.server.listenOn(['127.0.0.2']), [])
  t.strictSame(await second.server.listenOn(['127.0.0.1']), [])
})

t.test('a closed socket is opened again', async t => {
  const dead: (() => void)[] = []
  const listened: string[] = []
  const sockets: DnsSockets = {
    listen: async (address: string, _port: number, _handler: DnsHandler, onDead: () => void) => {
      listened.push(address)
      dead.push(onDead)
      return { close: async () => undefined }
    },
    exchange: () => Promise.reject(new Error('not here')),
  }
  const clock = new SimClock()
  const random = seededRandom(1)
  const forwarder = new Forwarder({
    registry: new Registry(),
    clock,
    random,
    fs: new MemoryFs(),
    sockets,
    own: () => new Set(),
  })
  const metrics = { query: () => undefined, malformed: () => undefined }
  const server = new DnsServer({ clock, random, log: silentLog, sockets, forwarder, metrics })
  await server.listenOn(['10.0.0.1'])
  dead[0]?.()
  await server.listenOn(['10.0.0.1'])
  await server.listenOn(['10.0.0.1'])
  t.strictSame(listened, ['10.0.0.1', '10.0.0.1'])
})
