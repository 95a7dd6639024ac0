// The limit on ACME orders, and the wait of a name that exceeds it.
import { type SiteCertificate, type Wait, WaitReason } from '../../proto/index.ts'
import { waitCause, waitOf } from '../wait/wait.ts'

/** Let's Encrypt allows an account 300 orders in three hours. The rest is a margin for delays. */
export const ORDER_LIMIT = { most: 280, periodMs: 3 * 3_600_000 } as const

function orderWait(subject: string): Wait {
  const detail = `the cluster places at most ${ORDER_LIMIT.most} orders in 3 hours, to stay within the authority's limits`
  return waitOf(WaitReason.WAIT_CERTIFICATE_ORDER, { subject, detail })
}

/** The wait is stored as the certificate's error, which every client shows. */
export function withOrderWait(certificate: SiteCertificate): SiteCertificate {
  return { ...certificate, error: waitCause(orderWait(certificate.id)) }
}

export function storedOrderWait(certificate: SiteCertificate | null): Wait | undefined {
  const wait = orderWait(certificate?.id ?? '')
  return certificate?.error === waitCause(wait) ? wait : undefined
}
