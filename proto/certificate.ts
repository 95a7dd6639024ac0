// A node certificate's subject has CN = node ID, OU = role and O = cluster ID. Managers issue the
// certificate, and all components identify a node by its certificate, never by its address.
import type { X509Certificate } from 'node:crypto'

export type CertifiedRole = 'manager' | 'worker'

/**
 * The organizational unit (OU) in a node certificate, by role. The same value is also one of the
 * certificate's DNS names.
 */
export const ROLE_UNIT = { manager: 'skein-manager', worker: 'skein-worker' } as const

/**
 * Organizational unit (OU) names for user certificates and for the HTTPS API's server certificate.
 */
export const USER_UNIT = 'skein-person'
export const API_SERVER_UNIT = 'skein-portal'

/** The common name of the root certificates that Skein generates. */
export const ROOT_NAME = 'skein-ca'

/**
 * The TLS server name that all clients expect. One name is enough, because only managers act as
 * servers.
 */
export const MANAGER_NAME = ROLE_UNIT.manager

export interface CertificateIdentity {
  readonly nodeId: string
  readonly role: CertifiedRole
  readonly clusterId: string
  readonly notBeforeMs: number
  readonly expiresAtMs: number
}

/**
 * Reads the identity from a certificate's subject without verifying the certificate. Returns
 * undefined if it is not a node certificate.
 */
export function identityOf(certificate: X509Certificate): CertificateIdentity | undefined {
  const subject = certificate.toLegacyObject().subject as unknown as Record<string, unknown> | null
  const nodeId = subject?.['CN']
  const clusterId = subject?.['O']
  const role = roleOfUnit(subject?.['OU'])
  if (typeof nodeId !== 'string' || typeof clusterId !== 'string' || !role) return undefined
  return {
    nodeId,
    role,
    clusterId,
    notBeforeMs: Date.parse(certificate.validFrom),
    expiresAtMs: Date.parse(certificate.validTo),
  }
}

function roleOfUnit(unit: unknown): CertifiedRole | undefined {
  if (unit === ROLE_UNIT.manager) return 'manager'
  if (unit === ROLE_UNIT.worker) return 'worker'
  return undefined
}

export type CertificateVerdict =
  | { readonly ok: true; readonly identity: CertificateIdentity }
  | {
      readonly ok: false
      readonly reason: string
      /**
       * The identity in the certificate. Set only if the certificate was rejected solely because it
       * has expired.
       */
      readonly expired?: CertificateIdentity
    }

/**
 * Checks that one of `roots` issued `certificate` for a node in cluster `clusterId`, and that it is
 * valid at `nowMs`. If `clusterId` is undefined, any cluster is accepted.
 */
export function verifyNodeCertificate(
  certificate: X509Certificate,
  roots: readonly X509Certificate[],
  clusterId: string | undefined,
  nowMs: number,
): CertificateVerdict {
  const signed = roots.some(
    root => certificate.checkIssued(root) && certificate.verify(root.publicKey),
  )
  if (!signed) return { ok: false, reason: 'the certificate was not issued by this cluster' }
  const identity = identityOf(certificate)
  if (!identity || certificate.ca) {
    return { ok: false, reason: 'the certificate is not a node certificate' }
  }
  if (clusterId !== undefined && identity.clusterId !== clusterId) {
    return {
      ok: false,
      reason: `the certificate belongs to a different cluster (${identity.clusterId})`,
    }
  }
  if (nowMs < identity.notBeforeMs) {
    return { ok: false, reason: `the certificate is not valid before ${certificate.validFrom}` }
  }
  if (nowMs >= identity.expiresAtMs) {
    const reason = `the certificate expired on ${certificate.validTo}`
    return { ok: false, reason, expired: identity }
  }
  return { ok: true, identity }
}

/**
 * Label of a client certificate's credential, with the name or address at which its holder reaches
 * the managers. The managers add it to their HTTPS certificates, because Docker verifies it.
 */
export const API_NAME_LABEL = 'skein.api-name'
