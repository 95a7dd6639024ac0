// Presents the console host's managed certificate to browsers and other web clients, and the
// manager's own certificate to all other clients.
//
// The server name alone cannot decide this, because the skein and docker CLIs pin the cluster's
// root and may connect by the same name. Unlike web clients, they do not offer HTTP/1.1 through
// ALPN. Node.js selects a certificate before it reports the protocols, so the first record is read
// here, and the connection is then passed to one of two TLS servers.
import type { Socket } from 'node:net'
import { type SecureContextOptions, type Server, type TlsOptions, createServer } from 'node:tls'
import type { Clock } from '../../../runtime/clock.ts'
import { type ClientHello, readClientHello } from './client-hello.ts'

const HELLO_TIMEOUT_MS = 10_000

export interface ConsoleCertificate {
  readonly host: string
  readonly material: SecureContextOptions
}

/**
 * Returns a function that sets or removes the console host's certificate on `server`.
 * @param options the TLS options of `server`
 */
export function serveConsoleHost(
  server: Server,
  options: TlsOptions,
  clock: Clock,
): (certificate: ConsoleCertificate | undefined) => void {
  let host: string | undefined
  const managed = createServer(options, socket => server.emit('secureConnection', socket))
  managed.on('tlsClientError', (error, socket) => server.emit('tlsClientError', error, socket))
  const [handshake] = server.listeners('connection')
  server.removeAllListeners('connection')
  server.on('connection', (socket: Socket) => {
    if (host === undefined) return handshake?.call(server, socket)
    peekHello(socket, clock, ({ serverName, protocols }) => {
      if (serverName === host && protocols.includes('http/1.1')) managed.emit('connection', socket)
      else handshake?.call(server, socket)
    })
  })
  return certificate => {
    if (certificate) managed.setSecureContext(certificate.material)
    host = certificate?.host
  }
}

/** Calls `accept` once the first record has arrived, and leaves the record unread on the socket. */
function peekHello(socket: Socket, clock: Clock, accept: (hello: ClientHello) => void): void {
  const destroy = (): void => void socket.destroy()
  const cancelTimeout = clock.after(HELLO_TIMEOUT_MS, destroy)
  let received = Buffer.alloc(0)
  const onData = (chunk: Buffer): void => {
    received = Buffer.concat([received, chunk])
    const hello = readClientHello(received)
    if (!hello) return
    cancelTimeout()
    socket.off('data', onData).off('end', destroy).pause().unshift(received)
    accept(hello)
  }
  socket.on('data', onData).on('end', destroy).on('error', destroy).on('close', cancelTimeout)
}
