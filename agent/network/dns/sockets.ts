import { createSocket } from 'node:dgram'
import { connect, createServer, isIPv4, isIPv6, type Socket } from 'node:net'
import type { Registry } from 'prom-client'
import type { Clock } from '../../../runtime/clock.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { ResourcePool, limitConnections } from '../../../runtime/resources.ts'

// DNS transports: UDP datagrams, and TCP streams in which each message has a two-byte length prefix
// (RFC 1035 4.2).

const MAX_MESSAGE_BYTES = 65_535
const IDLE_MS = 10_000

/**
 * Handles one message from the IPv4 address `source`. Returns the response, or undefined to send
 * none. Never rejects.
 */
export type DnsHandler = (
  message: Uint8Array,
  source: string,
  transport: Transport,
) => Promise<Uint8Array | undefined>
export type Transport = 'udp' | 'tcp'

export interface Listener {
  close(): Promise<void>
}

export interface DnsSockets {
  /**
   * Listens on an address over UDP and TCP. `onDead` is called once if a socket fails later.
   * @throws StatusError Unavailable, with the address and the reason
   */
  listen(address: string, port: number, handler: DnsHandler, onDead: () => void): Promise<Listener>
  /** Sends one DNS query and returns the first response from `server`. @throws StatusError */
  exchange(
    transport: Transport,
    server: string,
    query: Uint8Array,
    timeoutMs: number,
  ): Promise<Uint8Array>
}

export function systemDnsSockets(clock: Clock, registry: Registry): DnsSockets {
  return {
    async listen(address, port, handler, onDead) {
      const udp = await listenUdp(address, port, handler, onDead)
      try {
        const pool = new ResourcePool(registry, 'dns_connections')
        const tcp = await listenTcp({ clock, pool }, address, port, handler, onDead)
        return {
          async close() {
            await Promise.all([udp.close(), tcp.close()])
          },
        }
      } catch (error) {
        await udp.close()
        throw error
      }
    },
    exchange: (transport, server, query, timeoutMs) =>
      transport === 'udp'
        ? exchangeUdp(clock, server, query, timeoutMs)
        : exchangeTcp(clock, server, query, timeoutMs),
  }
}

function unavailable(what: string, error: Error): StatusError {
  const { code } = error as NodeJS.ErrnoException
  const reason = code === 'EADDRINUSE' ? 'the port is in use by another process' : error.message
  return new StatusError('Unavailable', `DNS socket error on ${what}: ${reason}`, { cause: error })
}

/** The port can be shared, so that the daemon and its standby overlap. */
export function listenUdp(
  address: string,
  port: number,
  handler: DnsHandler,
  onDead: () => void,
): Promise<Listener> {
  return new Promise((resolve, reject) => {
    const socket = createSocket({ type: 'udp4', reuseAddr: true })
    let bound = false
    socket.on('error', error => {
      if (bound) {
        bound = false
        onDead()
      } else socket.close(() => reject(unavailable(`${address}:${port}/udp`, error)))
    })
    socket.on('message', (message, { address: source, port: sourcePort }) => {
      // A response cannot be sent to port 0. Only spoofed packets use it as their source port.
      if (sourcePort === 0) return
      // Ignore errors: a client that gets no response repeats its query.
      handler(message, source, 'udp')
        .then(reply => {
          if (reply !== undefined && bound) socket.send(reply, sourcePort, source, () => undefined)
        })
        .catch(() => undefined)
    })
    socket.bind({ address, port, exclusive: true }, () => {
      bound = true
      resolve({
        close: () =>
          new Promise(done => {
            bound = false
            socket.close(() => done())
          }),
      })
    })
  })
}

export function listenTcp(
  { clock, pool }: { readonly clock: Clock; readonly pool: ResourcePool },
  address: string,
  port: number,
  handler: DnsHandler,
  onDead: () => void,
): Promise<Listener> {
  return new Promise((resolve, reject) => {
    const sockets = new Set<Socket>()
    const server = createServer(socket => {
      sockets.add(socket)
      socket.on('close', () => sockets.delete(socket))
      serveConnection(clock, socket, handler).catch(() => socket.destroy())
    })
    limitConnections(server, pool)
    let bound = false
    server.on('error', error => {
      if (bound) {
        bound = false
        onDead()
      } else reject(unavailable(`${address}:${port}/tcp`, error))
    })
    server.listen({ host: address, port, exclusive: true }, () => {
      bound = true
      resolve({
        close: () =>
          new Promise(done => {
            server.close(() => done())
            for (const socket of sockets) socket.destroy()
          }),
      })
    })
  })
}

/**
 * Handles the messages of a TCP connection in order. Closes the connection if the client is idle or
 * sends a malformed message.
 */
async function serveConnection(clock: Clock, socket: Socket, handler: DnsHandler): Promise<void> {
  let cancel = clock.after(IDLE_MS, () => socket.destroy())
  socket.on('error', () => undefined)
  const source = isIPv4(socket.remoteAddress ?? '') ? String(socket.remoteAddress) : ''
  try {
    for await (const message of messagesOf(socket)) {
      cancel()
      cancel = clock.after(IDLE_MS, () => socket.destroy())
      const reply = await handler(message, source, 'tcp')
      if (reply === undefined) break
      socket.write(framed(reply))
    }
  } catch {
    // The client closed the connection in the middle of a message.
  } finally {
    cancel()
    socket.end()
  }
}

async function* messagesOf(socket: AsyncIterable<Buffer>): AsyncIterable<Buffer> {
  let rest: Buffer = Buffer.alloc(0)
  for await (const chunk of socket) {
    rest = Buffer.concat([rest, chunk])
    while (rest.length >= 2 && rest.length >= 2 + rest.readUInt16BE(0)) {
      const end = 2 + rest.readUInt16BE(0)
      yield rest.subarray(2, end)
      rest = rest.subarray(end)
    }
  }
}

function framed(message: Uint8Array): Buffer {
  const length = Buffer.alloc(2)
  length.writeUInt16BE(Math.min(message.length, MAX_MESSAGE_BYTES))
  return Buffer.concat([length, message])
}

/**
 * Uses a new socket for each query, so that the source port is unpredictable and the kernel drops
 * packets from any host other than the server.
 */
function exchangeUdp(
  clock: Clock,
  server: string,
  query: Uint8Array,
  timeoutMs: number,
): Promise<Uint8Array> {
  return new Promise((resolve, reject) => {
    const socket = createSocket(isIPv6(server) ? 'udp6' : 'udp4')
    let open = true
    const finish = (settle: () => void): void => {
      if (!open) return
      open = false
      cancel()
      socket.close()
      settle()
    }
    const cancel = clock.after(timeoutMs, () =>
      finish(() =>
        reject(new StatusError('DeadlineExceeded', `query to DNS server ${server} timed out`)),
      ),
    )
    socket.on('error', error => finish(() => reject(unavailable(`server ${server}`, error))))
    socket.on('message', message => {
      // Ignore messages with a different query ID, because they are spoofed.
      if (message[0] === query[0] && message[1] === query[1]) finish(() => resolve(message))
    })
    // Listen for the 'connect' event instead of passing a callback to connect(), because on failure
    // the callback would be called instead of the 'error' handler.
    socket.on('connect', () => {
      if (open) socket.send(query, error => error && socket.emit('error', error))
    })
    socket.connect(53, server)
  })
}

function exchangeTcp(
  clock: Clock,
  server: string,
  query: Uint8Array,
  timeoutMs: number,
): Promise<Uint8Array> {
  const socket = connect({ host: server, port: 53 })
  const cancel = clock.after(timeoutMs, () =>
    socket.destroy(new StatusError('DeadlineExceeded', `query to DNS server ${server} timed out`)),
  )
  const first = async (): Promise<Uint8Array> => {
    socket.write(framed(query))
    for await (const message of messagesOf(socket)) return message
    throw new StatusError('Unavailable', `DNS server ${server} closed the connection`)
  }
  return first().finally(() => {
    cancel()
    socket.destroy()
  })
}
