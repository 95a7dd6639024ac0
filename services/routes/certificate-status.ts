import { CertificateIssuer, type CertificateListing } from '../../proto/index.ts'

const EXPIRING_MS = 14 * 86_400_000
/** How long a renewal may take before it is considered overdue. */
const RENEWAL_MS = 3_600_000

export type SiteCertificateState =
  'unused' | 'pending' | 'failed' | 'expired' | 'renewal failed' | 'renewing' | 'valid'

export function certificateStatus(
  { certificate, wantedIssuer }: CertificateListing,
  nowMs: number,
): SiteCertificateState {
  if (wantedIssuer === CertificateIssuer.ISSUER_NONE) return 'unused'
  if (!certificate?.chainPem) return certificate?.error ? 'failed' : 'pending'
  if (certificate.notAfterMs <= nowMs) return 'expired'
  if (certificate.error !== '') return 'renewal failed'
  return certificate.order ? 'renewing' : 'valid'
}

/** Whether a certificate in use expires soon, and no renewal is on schedule. */
export function isExpiring(listing: CertificateListing, nowMs: number): boolean {
  const { notAfterMs = 0, renewAtMs = 0 } = listing.certificate ?? {}
  const isServed = ['valid', 'renewing'].includes(certificateStatus(listing, nowMs))
  return isServed && notAfterMs - nowMs < EXPIRING_MS && renewAtMs + RENEWAL_MS < nowMs
}

/** Returns the time of the next order or renewal, or 0 if none is scheduled. */
export function nextAttemptMs({ certificate, wantedIssuer }: CertificateListing): number {
  if (!certificate || wantedIssuer === CertificateIssuer.ISSUER_NONE) return 0
  return (
    certificate.nextAttemptMs || (certificate.issuer === wantedIssuer ? certificate.renewAtMs : 0)
  )
}
