// The metrics port serves both TLS, for scrapers with the token, and plain HTTP, for health checks.
import type { Server } from 'node:http'
import type { Socket } from 'node:net'
import { type Server as TlsServer, createServer } from 'node:tls'
import type { Identity } from '../../../agent/identity/identity.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { peek } from '../http/peek.ts'
import { HANDSHAKE_RECORD } from '../https/client-hello.ts'

const HANDSHAKE_TIMEOUT_MS = 10_000

export type NodeCertificate = Pick<Identity, 'certificatePem' | 'keyPem'>

/**
 * Makes `server` also accept TLS connections.
 * @param current is called for each connection, so a renewed certificate is used immediately.
 * Without a certificate, TLS connections are closed.
 */
export function acceptTls(
  server: Server,
  clock: Clock,
  current: () => NodeCertificate | undefined,
): void {
  const [listener] = server.listeners('connection')
  const serveHttp = (socket: Socket): void => listener?.call(server, socket)
  let latest: { readonly certificatePem: string; readonly tls: TlsServer } | undefined
  const tlsServerOf = ({ certificatePem, keyPem }: NodeCertificate): TlsServer => {
    if (latest?.certificatePem === certificatePem) return latest.tls
    const options = { cert: certificatePem, key: keyPem, handshakeTimeout: HANDSHAKE_TIMEOUT_MS }
    const tls = createServer(options, serveHttp)
    tls.on('tlsClientError', (_error, socket) => socket.destroy())
    latest = { certificatePem, tls }
    return tls
  }
  const route = (socket: Socket, firstByte: number): void => {
    if (firstByte !== HANDSHAKE_RECORD) {
      serveHttp(socket)
      socket.resume()
      return
    }
    const certificate = current()
    if (!certificate) return void socket.destroy()
    // The TLS socket inherits this, and nothing else would close it after a client's FIN.
    socket.allowHalfOpen = false
    tlsServerOf(certificate).emit('connection', socket)
  }
  server.removeAllListeners('connection')
  server.on('connection', (socket: Socket) =>
    peek(
      socket,
      clock,
      ([first]) => first,
      first => route(socket, first),
    ),
  )
}
