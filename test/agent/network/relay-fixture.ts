// Publishes ports through a relay, with servers on loopback addresses as tasks.
import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net'
import type { Test } from 'tap'
import { Registry } from 'prom-client'
import type { MeshPort } from '../../../agent/network/plan/balance.ts'
import { systemPortSockets } from '../../../agent/network/ports/sockets.ts'
import { PortHolder } from '../../../agent/network/ports/hold.ts'
import { Relay, type RelayResult } from '../../../agent/network/ports/relay.ts'
import { ClientIp } from '../../../proto/index.ts'
import { systemClock } from '../../../runtime/clock.ts'

/** Starts a server on one loopback address to act as a task. */
export async function task(
  t: Test,
  address: string,
  port: number,
  serve: (socket: Socket) => void,
) {
  const server = createServer({ allowHalfOpen: true }, socket => {
    socket.on('error', () => undefined)
    t.teardown(() => socket.destroy())
    serve(socket)
  })
  server.listen({ host: address, port })
  await once(server, 'listening')
  t.teardown(() => server.close())
  return server
}

export const portOf = (server: Server): number => (server.address() as AddressInfo).port

export async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const port = portOf(server)
  server.close()
  return port
}

/**
 * Publishes a local port. Its backends are tasks that all listen on the same port, each on a
 * different address.
 */
export async function published(t: Test, target: number, most?: number, hostIp = '127.0.0.1') {
  const results: RelayResult[] = []
  const relayed = (result: RelayResult): void => void results.push(result)
  const relay = new Relay({
    sockets: systemPortSockets,
    registry: new Registry(),
    clock: systemClock,
    relayed,
    ...(most !== undefined && { most }),
  })
  const holder = new PortHolder(systemPortSockets, relay)
  const port = await freePort()
  const to = (...tasks: readonly string[]): Promise<unknown> => {
    const mesh: MeshPort = {
      protocol: 'tcp',
      published: port,
      hostIp,
      clientIp: ClientIp.PROXY_PROTOCOL,
      backends: tasks.map(address => ({ address, target })),
    }
    holder.serve([mesh])
    return holder.hold([mesh])
  }
  t.teardown(() => holder.stop())
  const ask = async (host = '127.0.0.1'): Promise<Socket> => {
    const client = connect({ host, port, allowHalfOpen: true })
    t.teardown(() => client.destroy())
    await once(client, 'connect')
    return client
  }
  return { ask, to, holder, port, results }
}

export const answered = async (asked: Promise<Socket>): Promise<string> => firstWord(await asked)
export const firstWord = async (client: Socket): Promise<string> =>
  String((await once(client, 'data'))[0])
