// Connects to a daemon's local sockets through SSH.
import { request } from 'node:http'
import type { ClientHttp2Session } from 'node:http2'
import { createServer } from 'node:net'
import { Duplex, pipeline } from 'node:stream'
import { callbackify } from 'node:util'
import * as grpc from '@grpc/grpc-js'
import type { Clock } from '../../runtime/clock.ts'
import { socketPath, sshAddress } from '../contexts/address.ts'
import { type SendRequest, dockerSocket } from '../docker-api.ts'
import { withDockerProxy } from '../docker-proxy.ts'
import { DEFAULT_HOST } from '../host.ts'
import { listenPrivately } from '../private-socket.ts'
import type { DaemonEndpoint } from '../remote.ts'
import type { TunnelSocket } from './protocol.ts'
import { openSession } from './session.ts'

/**
 * Logs in to a host and returns the settings for connecting to its daemon.
 * @param host an address such as `ssh://ann@manager`
 * @throws Failure if the address is invalid, the login fails or the daemon is unreachable
 */
export async function sshDaemon(
  host: string,
  clock: Clock,
  interrupt: AbortSignal,
): Promise<DaemonEndpoint> {
  const address = sshAddress(host)
  const closing = new AbortController()
  const signal = AbortSignal.any([interrupt, closing.signal])
  let current: Promise<ClientHttp2Session> | undefined
  // If the SSH connection is lost, the next connection to the daemon logs in again.
  const session = (): Promise<ClientHttp2Session> =>
    (current ??= openSession(address, clock, signal).then(
      opened => opened.once('close', () => (current = undefined)),
      (error: unknown) => {
        current = undefined
        throw error
      },
    ))
  const dial = async (socket: TunnelSocket): Promise<Duplex> =>
    (await session()).request({ ':method': 'CONNECT', ':authority': socket })
  // grpc-js can only connect to an address, so it needs a local socket.
  const control = await listenPrivately(
    createServer(socket => {
      socket.on('error', () => undefined)
      dial('control').then(
        stream => pipeline(socket, stream, socket, () => stream.destroy()),
        () => socket.destroy(),
      )
    }),
  )
  const close = (): void => {
    control.close()
    closing.abort()
  }
  await session().catch((error: unknown) => {
    close()
    throw error
  })
  const send: SendRequest = ({ agent: _agent, ...options }) =>
    request({
      ...options,
      createConnection: (_options, done) => {
        callbackify(async () => asSocket(await dial('docker')))(done)
        return undefined
      },
    })
  const origin = host.replace(/^(ssh:\/\/[^/]+).*/, '$1')
  return {
    target: `unix:${control.path}`,
    credentials: grpc.credentials.createInsecure(),
    send,
    dockerHost: `${origin}${dockerSocket(address.socket ?? socketPath(DEFAULT_HOST))}`,
    withDockerHost: work => withDockerProxy(send, work),
    close,
  }
}

/**
 * Adapts a stream for the HTTP client, which expects a socket. It also drops empty chunks: if a
 * batch of writes to an HTTP/2 stream ends with one, Node.js frees the batch before sending it.
 */
function asSocket(stream: Duplex): Duplex {
  const socket = new Duplex({
    read: () => stream.resume(),
    write: (chunk: Buffer, _encoding, done) =>
      chunk.length === 0 ? done() : stream.write(chunk, done),
    final: done => stream.end(done),
    destroy(error, done) {
      stream.destroy()
      done(error)
    },
  })
  stream.on('data', chunk => socket.push(chunk) || stream.pause())
  stream.once('end', () => socket.push(null))
  stream.on('error', error => socket.destroy(error))
  stream.once('close', () => stream.readableEnded || socket.destroy(new Error('connection lost')))
  // SSH manages the TCP connection, including its timeouts.
  const ignore = (): Duplex => socket
  return Object.assign(socket, { setNoDelay: ignore, setKeepAlive: ignore, setTimeout: ignore })
}
