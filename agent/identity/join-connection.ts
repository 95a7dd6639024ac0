// A joining node fetches the cluster's root certificate over a connection that it cannot verify
// yet. Once it trusts the root, it verifies the certificate that the server presented in that
// connection's handshake, and so needs no second handshake to send the token's secret.
import type { X509Certificate } from 'node:crypto'
import type { Socket } from 'node:net'
import { TLSSocket } from 'node:tls'
import { ChannelCredentials, Client } from '@grpc/grpc-js'
import { MANAGER_NAME, verifyNodeCertificate } from '../../proto/certificate.ts'
import { LiveCredentials } from '../../proto/grpc-internals/client-credentials.ts'
import type { CallsOf } from '../../proto/handlers.ts'
import { oneOff, unaryCalls } from '../../proto/one-off.ts'
import { clientContext, clientCredentials } from '../../proto/tls.ts'
import { systemClock } from '../../runtime/clock.ts'

/** Limits what an unverified server can send. The largest response has four certificates. */
const MAX_RESPONSE_BYTES = 256 * 1024
/** The extended key usage of a TLS server. */
const SERVER_AUTH = '1.3.6.1.5.5.7.3.1'

/** A joining node's connection to one manager. */
export class JoinConnection {
  /** Calls that reach an unverified server, and therefore must not contain secrets. */
  readonly unverified: Pick<CallsOf<'CA'>, 'getRootCertificate'>
  readonly address: string
  readonly #timeoutMs: number
  readonly #client: Client
  #unverifiedHandshakes = 0
  #socket: Socket | undefined
  #verifying: ChannelCredentials | undefined

  constructor(address: string, timeoutMs: number) {
    this.address = address
    this.#timeoutMs = timeoutMs
    // Without the empty `ca` list, Node.js would parse and retain its 200 built-in root
    // certificates, which are not needed here.
    const unverified = ChannelCredentials.createFromSecureContext(clientContext({ ca: [] }), {
      rejectUnauthorized: false,
      checkServerIdentity: () => undefined,
    })
    const credentials = new LiveCredentials(
      MANAGER_NAME,
      () => {
        if (!this.#verifying) this.#unverifiedHandshakes += 1
        return this.#verifying ?? unverified
      },
      socket => (this.#socket = socket),
    )
    this.#client = new Client(address, credentials, {
      'grpc.use_local_subchannel_pool': 1,
      'grpc.max_receive_message_length': MAX_RESPONSE_BYTES,
    })
    this.unverified = unaryCalls('CA', this.#client, timeoutMs)
  }

  /**
   * Returns calls that can reach only a manager whose certificate chains to `root`. They use a new
   * connection if the open one is in any doubt, or if its certificate needs an intermediate.
   */
  verified(root: X509Certificate): CallsOf<'CA'> {
    // From here on, the client verifies the handshake of any replacement for a broken connection.
    this.#verifying = clientCredentials(() => ({ rootPems: [root.toString()] }))
    return this.#unverifiedHandshakes === 1 && isManager(this.#socket, root)
      ? unaryCalls('CA', this.#client, this.#timeoutMs)
      : oneOff('CA', this.address, this.#verifying, this.#timeoutMs)
  }

  close(): void {
    this.#client.close()
  }
}

/** The handshake has already proved that the server has the key of the certificate it presented. */
function isManager(socket: Socket | undefined, root: X509Certificate): boolean {
  const certificate = socket instanceof TLSSocket ? socket.getPeerX509Certificate() : undefined
  if (!certificate?.keyUsage?.includes(SERVER_AUTH)) return false
  const nowMs = systemClock.now()
  const isRootValid = Date.parse(root.validFrom) <= nowMs && nowMs < Date.parse(root.validTo)
  const verdict = verifyNodeCertificate(certificate, [root], undefined, nowMs)
  return isRootValid && verdict.ok && verdict.identity.role === 'manager'
}
