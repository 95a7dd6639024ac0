// A DNS server on the loopback interface with simulated upstream resolvers, and its clients.
import { createSocket } from 'node:dgram'
import { connect } from 'node:net'
import * as packet from 'dns-packet'
import { Registry } from 'prom-client'
import { Forwarder } from '../../../../agent/network/dns/forward.ts'
import { DnsServer, type DnsResult } from '../../../../agent/network/dns/server.ts'
import { systemDnsSockets, type DnsSockets } from '../../../../agent/network/dns/sockets.ts'
import { SimClock, systemClock } from '../../../../runtime/clock.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { MemoryFs } from '../../../../runtime/fs.ts'
import { MemoryLog } from '../../../../runtime/log.ts'
import { seededRandom } from '../../../../runtime/random.ts'
import { aTable, aTask } from '../builders.ts'

// The subnet is 127.0.0.0/8, and 127.0.0.1 is a task on it.
const many = Array.from({ length: 60 }, (_, i) =>
  aTask(`m${i}`, `127.0.1.${i + 1}`, 'h1', { serviceId: 'many' }),
)
const tables = [
  aTable(1, [], {
    subnet: '127.0.0.0/8',
    services: [
      { serviceId: 'many', name: 'many' },
      { serviceId: 'web', name: 'web' },
    ],
    endpoints: [aTask('a', '127.0.0.1', 'h1', { serviceId: 'web' }), ...many],
  }),
]

export function query(name: string, init: Partial<packet.Packet> = {}): Buffer {
  return packet.encode({
    type: 'query',
    id: 7,
    flags: packet.RECURSION_DESIRED,
    questions: [{ name, type: 'A', class: 'IN' }],
    ...init,
  })
}

export interface Exchange {
  readonly server: string
  readonly query: packet.DecodedPacket
  readonly transport: string
}

/** Creates a DNS server whose upstream resolvers are simulated by `upstream`. */
export function harness(
  upstream: (exchange: Exchange) => Uint8Array | undefined,
  resolvConf = 'nameserver 9.9.9.9\nnameserver 8.8.8.8\n',
) {
  const asked: Exchange[] = []
  const counts: Record<string, number> = {}
  const real = systemDnsSockets(systemClock, new Registry())
  const sockets: DnsSockets = {
    listen: (...args) => real.listen(...args),
    exchange: async (transport, server, bytes) => {
      const exchange = { server, query: packet.decode(Buffer.from(bytes)), transport }
      asked.push(exchange)
      const reply = upstream(exchange)
      if (reply === undefined) throw new StatusError('DeadlineExceeded', 'silent')
      return reply
    },
  }
  const fs = new MemoryFs()
  fs.files.set('/etc/resolv.conf', new TextEncoder().encode(resolvConf))
  const clock = new SimClock()
  const random = seededRandom(3)
  const forwarder = new Forwarder({
    registry: new Registry(),
    clock,
    random,
    fs,
    sockets,
    own: () => new Set(),
  })
  const port = 20_000 + (process.pid % 20_000)
  const count = (key: string): void => void (counts[key] = (counts[key] ?? 0) + 1)
  const server = new DnsServer({
    clock,
    random,
    log: new MemoryLog(),
    sockets,
    forwarder,
    port,
    metrics: {
      query: (_type, result: DnsResult) => count(result),
      malformed: () => count('malformed'),
    },
  })
  server.setTables('h1', tables)
  return { server, port, asked, counts }
}

export function overUdp(
  port: number,
  ...messages: readonly Buffer[]
): Promise<packet.DecodedPacket> {
  return new Promise(resolve => {
    const socket = createSocket('udp4')
    socket.on('message', message => {
      socket.close()
      resolve(packet.decode(message))
    })
    for (const message of messages) socket.send(message, port, '127.0.0.1')
  })
}

export function overTcp(port: number, bytes: Buffer): Promise<packet.DecodedPacket[]> {
  return new Promise(resolve => {
    const socket = connect(port, '127.0.0.1', () => socket.end(bytes))
    const chunks: Buffer[] = []
    socket.on('data', (chunk: Buffer) => chunks.push(chunk))
    socket.on('close', () => {
      const all = Buffer.concat(chunks)
      const found: packet.DecodedPacket[] = []
      for (let at = 0; at + 2 <= all.length; at += 2 + all.readUInt16BE(at))
        found.push(packet.decode(all.subarray(at + 2, at + 2 + all.readUInt16BE(at))))
      resolve(found)
    })
  })
}

export const reply = ({ query: asked }: Exchange, address: string): Uint8Array =>
  packet.encode({
    type: 'response',
    id: asked.id,
    questions: asked.questions,
    answers: [{ type: 'A', name: asked.questions?.[0]?.name ?? '', ttl: 60, data: address }],
  })

export const failed = ({ query: asked }: Exchange, code: number): Uint8Array =>
  packet.encode({ type: 'response', id: asked.id, flags: code, questions: asked.questions })
