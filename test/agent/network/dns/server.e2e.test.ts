// Goal: queries reach an upstream resolver that has an IPv6 address.
// Method: run an echo server on port 53 of ::1, which requires root.
import { once } from 'node:events'
import t from 'tap'
import { createSocket } from 'node:dgram'
import * as packet from 'dns-packet'
import { Registry } from 'prom-client'
import { systemDnsSockets } from '../../../../agent/network/dns/sockets.ts'
import { systemClock } from '../../../../runtime/clock.ts'

t.test('a resolver with an IPv6 address is queried', async t => {
  const socket = createSocket('udp6')
  socket.on('message', (message, { port, address }) => socket.send(message, port, address))
  t.teardown(() => socket.close())
  await once(socket.bind({ port: 53, address: '::1' }), 'listening')
  const sent = packet.encode({ type: 'query', questions: [{ name: 'a.b', type: 'A' }] })
  t.same(
    await systemDnsSockets(systemClock, new Registry()).exchange('udp', '::1', sent, 5_000),
    sent,
  )
})
