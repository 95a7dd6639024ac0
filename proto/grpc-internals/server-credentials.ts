// Server credentials that make the client certificate optional, because the CA service must accept
// joining nodes, which have none yet. peer.ts and authorize.ts check each call. The server
// certificate can be replaced at runtime: open connections keep the old certificate and new
// connections use the new one.
import { ServerCredentials } from '@grpc/grpc-js'
import { constants } from 'node:crypto'
import { createSecureContext, type SecureContextOptions } from 'node:tls'

export interface ServerMaterial {
  readonly keyPem: string
  readonly certificatePem: string
  /** Root certificates used to verify client certificates. */
  readonly rootPems: readonly string[]
}

export class ReplaceableCredentials extends ServerCredentials {
  constructor(material: ServerMaterial) {
    super({ requestCert: true, rejectUnauthorized: false }, contextOf(material))
  }

  /**
   * Uses the TLS credentials in `material` for new connections.
   * @throws Error if they are invalid, in which case the old credentials stay in use
   */
  replace(material: ServerMaterial): void {
    const context = contextOf(material)
    createSecureContext(context)
    this.updateSecureContextOptions(context)
  }

  override _equals(other: ServerCredentials): boolean {
    return other === this
  }
}

function contextOf(material: ServerMaterial): SecureContextOptions {
  return {
    key: material.keyPem,
    cert: material.certificatePem,
    ca: [...material.rootPems],
    minVersion: 'TLSv1.3',
    // No client resumes a session, and each ticket would contain the client's certificate.
    secureOptions: constants.SSL_OP_NO_TICKET,
  }
}
