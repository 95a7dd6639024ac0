// Verifies the TLS certificate of a manager's HTTPS API.
import { X509Certificate } from 'node:crypto'
import { isIP } from 'node:net'
import {
  type ConnectionOptions,
  type DetailedPeerCertificate,
  type PeerCertificate,
  checkServerIdentity,
  connect,
} from 'node:tls'
import { API_SERVER_UNIT } from '../proto/certificate.ts'
import { joinAddress, splitAddress } from '../runtime/address.ts'
import { Failure } from './failure.ts'

export const CONNECT_MS = 10_000

export interface ServerTrust {
  /**
   * `cluster`: the certificate must belong to any manager of the cluster whose root is `ca`. The
   * address is not checked, so it may be translated by NAT or a load balancer.
   * `hostname`: the certificate must be valid for the address, as in a browser.
   */
  readonly verify: 'cluster' | 'hostname'
  /** The trusted CA certificates (PEM). By default, the public CAs are trusted. */
  readonly ca?: string | undefined
  /** Whether `ca` is the server's own chain, which may lack a root and the address. */
  readonly isPinned?: boolean
}

export interface PresentedChain {
  /** The server's certificate, followed by its issuers. */
  readonly chain: readonly X509Certificate[]
  /** The reason why the certificate is not trusted, or undefined if it is trusted. */
  readonly rejection: string | undefined
  /** The `ip:port` that responded. A name can have several addresses. */
  readonly peer: string
}

/** Returns the TLS options that enforce `trust` on a connection to `address`. */
export function tlsOptions(
  address: string,
  { verify, ca, isPinned }: ServerTrust,
): {
  readonly ca?: string
  readonly allowPartialTrustChain?: boolean
  readonly checkServerIdentity: (name: string, certificate: PeerCertificate) => Error | undefined
} {
  return {
    ...(ca !== undefined && { ca }),
    ...(isPinned && { allowPartialTrustChain: true }),
    checkServerIdentity: (_name, certificate) => {
      if (isPinned) return undefined
      if (verify === 'hostname') return checkServerIdentity(splitAddress(address).host, certificate)
      return isManagerCertificate(certificate)
        ? undefined
        : new Error('the server certificate does not belong to a manager of this cluster')
    },
  }
}

export function isManagerCertificate({ subject }: PeerCertificate): boolean {
  return subject?.OU === API_SERVER_UNIT
}

/**
 * Performs a TLS handshake, and returns the server's certificates and whether `trust` accepts them.
 * @throws Failure if the server is unreachable
 */
export function presentedChain(
  address: string,
  trust: ServerTrust,
  signal: AbortSignal,
): Promise<PresentedChain> {
  const { host, port } = splitAddress(address)
  const { checkServerIdentity: check, ...roots } = tlsOptions(address, trust)
  const options: ConnectionOptions = {
    ...roots,
    host,
    port,
    ...(isIP(host) === 0 && { servername: host }),
    ALPNProtocols: ['h2'],
    // The handshake may complete with any server, because no data is sent on this connection.
    rejectUnauthorized: false,
    checkServerIdentity: () => undefined,
  }
  signal.throwIfAborted()
  return new Promise((resolve, reject) => {
    const socket = connect(options, () => {
      const leaf = socket.getPeerCertificate(true)
      const rejection = socket.authorized
        ? check(host, leaf)?.message
        : `certificate verification failed (${String(socket.authorizationError)})`
      const peer = joinAddress(socket.remoteAddress ?? host, port)
      resolve({ chain: chainOf(leaf), rejection, peer })
      socket.destroy()
    })
    const abort = (): void => void socket.destroy(signal.reason as Error)
    signal.addEventListener('abort', abort, { once: true })
    socket.once('close', () => signal.removeEventListener('abort', abort))
    socket.setTimeout(CONNECT_MS, () =>
      socket.destroy(new Error(`the connection timed out after ${CONNECT_MS / 1_000} s`)),
    )
    socket.on('error', error => reject(signal.aborted ? error : unreachable(address, error)))
  })
}

function unreachable(address: string, cause: NodeJS.ErrnoException): Failure {
  return new Failure(`cannot connect to a manager at ${address}`, {
    // If a name has several addresses, the error has a code but no message.
    why: [cause.message.trim() || String(cause.code)],
    next: ['check that the host is a manager, and that its firewall allows this port'],
    cause,
  })
}

function chainOf(leaf: DetailedPeerCertificate): readonly X509Certificate[] {
  const chain = new Map<string, X509Certificate>()
  for (let each = leaf; each?.raw && !chain.has(each.fingerprint256); each = each.issuerCertificate)
    chain.set(each.fingerprint256, new X509Certificate(each.raw))
  return [...chain.values()]
}
