// Goal: a container counts as idle only if the kernel's tables rule out that it has a client.
// Method: read tables with one kind of socket each.
import t from 'tap'
import { acceptedIfIdle, hasRoutedRequest } from '../../../agent/executor/idle-sockets.ts'
import { aTask } from '../builders.ts'

const row = (local: string, state: string): string =>
  `   0: ${local} 0300000A:C000 ${state} 00000000:00000000 00:00000000\n`
const counters = (forwarded: number): string =>
  `Ip: 1 64 20 0 0 ${forwarded} 0 0\nTcp: ActiveOpens PassiveOpens\nTcp: 1 7\n`
const HTTP = '0200000A:0050'
const HIGH = '0200000A:C383'

for (const [name, isIdle, tables] of [
  ['a listener', true, { tcp: row(HTTP, '0A') }],
  ['a closed connection', true, { tcp: row(HTTP, '06') }],
  ['outgoing connections', true, { tcp: row(HIGH, '01'), udp: row(HIGH, '01') }],
  ['a health check', true, { tcp: row('0100007F:0050', '01') }],
  ["the engine's resolver", true, { udp: row('0B00007F:A000', '07') }],
  ['a client', false, { tcp: row(HTTP, '01') }],
  ['a handshake', false, { tcp: row(HTTP, '03') }],
  ['a response that is still being sent', false, { tcp: row(HTTP, '04') }],
  ['a client of a high port', false, { tcp: row('00000000:C383', '0A') + row(HIGH, '01') }],
  ['a client of an IPv6 socket', false, { tcp6: row(`0000000000000000FFFF0000${HTTP}`, '01') }],
  ['a UDP server', false, { udp: row('00000000:C383', '07') }],
  ['forwarded packets', false, { snmp: counters(10) }],
  ['a truncated table', false, { tcp: row(HTTP, '06').repeat(1_100) }],
  ['an unreadable table', false, { tcp: undefined }],
] as const) {
  const all: Record<string, string | undefined> = { tcp: '', udp: '', snmp: counters(0), ...tables }
  const read = (path: string): string | undefined => all[path.replace('/proc/5/net/', '')]
  t.equal(acceptedIfIdle({ read, link: () => undefined }, 5), isIdle ? 7 : undefined, name)
}

for (const [name, isRouted, local] of [
  ['a request from a proxy', true, HTTP],
  ['an outgoing connection', false, HIGH],
  ['a client on another network', false, '0201000A:0050'],
  ['a client of a published port', false, '0200000A:0051'],
] as const) {
  const task = aTask({
    routePorts: [80],
    endpoint: { spec: { ports: [{ target: 81 }] } },
    spec: { networks: [{ target: 'blue' }] },
    networks: [
      { networkId: 'blue', address: '10.0.1.2' },
      { networkId: 'ingress', address: '10.0.0.2' },
    ],
  })
  const read = (): string =>
    row('00000000:0050', '0A') + row('00000000:0051', '0A') + row(local, '01')
  t.equal(hasRoutedRequest({ read, link: () => undefined }, 5, task), isRouted, name)
}
