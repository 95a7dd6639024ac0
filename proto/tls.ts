// TLS for cluster clients. The server must present a manager certificate for this cluster,
// regardless of its address. Certificates are read for each new connection, so a renewal does not
// require a new channel.
import { ChannelCredentials } from '@grpc/grpc-js'
import { getFips } from 'node:crypto'
import {
  type PeerCertificate,
  type SecureContext,
  type SecureContextOptions,
  createSecureContext,
} from 'node:tls'
import { equal } from '../runtime/equal.ts'
import { MANAGER_NAME, ROLE_UNIT } from './certificate.ts'
import { LiveCredentials } from './grpc-internals/client-credentials.ts'

/**
 * The key exchange groups that clients offer. X25519 comes first, as in OpenSSL's own defaults. It
 * is as strong as the P-256 keys that authenticate a connection, and twenty times as fast as P-384,
 * which some hosts prefer. A manager still accepts only the groups that its host allows. FIPS mode
 * keeps its own list, and so does OpenSSL 3.5, which starts with a post-quantum group.
 */
const KEY_EXCHANGE =
  getFips() === 0 && /^3\.[0-4]\./.test(process.versions.openssl)
    ? 'X25519:P-256:P-384:P-521'
    : 'auto'

/** A client's current certificate and trusted roots. */
export interface ClientTrust {
  /**
   * The cluster's root certificates in PEM format. There is normally one, and two during a
   * rotation.
   */
  readonly rootPems: readonly string[]
  /**
   * The client's certificate and key in PEM format. Without them, the server treats the caller as
   * unauthenticated.
   */
  readonly certificatePem?: string | undefined
  readonly keyPem?: string | undefined
  /** The cluster ID that the server's certificate must contain. If undefined, it is not checked. */
  readonly clusterId?: string | undefined
}

/**
 * Creates credentials for calls to managers. `trust` is called for each new connection. Connections
 * with the same certificates share a TLS context, because creating one takes about a millisecond.
 */
export function clientCredentials(trust: () => ClientTrust): ChannelCredentials {
  let latest: { readonly trust: ClientTrust; readonly credentials: ChannelCredentials } | undefined
  return new LiveCredentials(MANAGER_NAME, () => {
    const now = trust()
    if (!latest || !equal(latest.trust, now))
      latest = { trust: now, credentials: credentialsOf(now) }
    return latest.credentials
  })
}

/** Creates a TLS context for connections to managers. */
export function clientContext(options: SecureContextOptions): SecureContext {
  return createSecureContext({ ...options, minVersion: 'TLSv1.3', ecdhCurve: KEY_EXCHANGE })
}

function credentialsOf(trust: ClientTrust): ChannelCredentials {
  const context = clientContext({
    ca: [...trust.rootPems],
    cert: trust.certificatePem,
    key: trust.keyPem,
  })
  return ChannelCredentials.createFromSecureContext(context, {
    checkServerIdentity: (_name, certificate) => checkManager(certificate, trust.clusterId),
  })
}

function checkManager(
  certificate: PeerCertificate,
  clusterId: string | undefined,
): Error | undefined {
  const { OU: unit, O: organisation } = certificate.subject
  if (unit !== ROLE_UNIT.manager) {
    return new Error(
      `the server's certificate is not a manager certificate (organizational unit: ${String(unit ?? 'none')})`,
    )
  }
  if (clusterId !== undefined && organisation !== clusterId) {
    return new Error(
      `the server's certificate belongs to cluster ${String(organisation)}, expected ${clusterId}`,
    )
  }
  return undefined
}
