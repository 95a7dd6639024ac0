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
import { peek } from '../http/peek.ts'
import { readClientHello } from './client-hello.ts'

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
    peek(socket, clock, readClientHello, ({ serverName, protocols }) => {
      if (serverName === host && protocols.includes('http/1.1')) managed.emit('connection', socket)
      else handshake?.call(server, socket)
    })
  })
  return certificate => {
    if (certificate) managed.setSecureContext(certificate.material)
    host = certificate?.host
  }
}
