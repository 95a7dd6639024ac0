import { sign } from 'node:crypto'
import { oneOff } from '../../proto/one-off.ts'
import { clientCredentials } from '../../proto/tls.ts'
import { StatusError, hasCode } from '../../runtime/errors.ts'
import { createKey, identityFrom, trustOf, type Identity } from './identity.ts'
import { certificateRequest } from '../../proto/csr.ts'

/**
 * A certificate is renewed after 50% to 60% of its lifetime. The jitter spreads out the renewals of
 * nodes that joined at the same time.
 */
const HALF_LIFE = 0.5
const SPREAD = 0.1

export type RenewalPlan =
  | { readonly kind: 'wait'; readonly dueInMs: number }
  | { readonly kind: 'renew'; readonly reason: string }
  /**
   * The certificate is not valid yet, which means that this host's clock is wrong. A new
   * certificate would not help.
   */
  | { readonly kind: 'early'; readonly message: string }

/**
 * Decides whether to renew a certificate at `nowMs`.
 * @param jitter a value in [0, 1), chosen once per certificate
 * @param desiredRole the role in the node's spec; a certificate with a different role is renewed
 * immediately
 */
export function planRenewal(
  identity: Pick<Identity, 'notBeforeMs' | 'expiresAtMs' | 'role'>,
  nowMs: number,
  jitter: number,
  desiredRole: Identity['role'] = identity.role,
): RenewalPlan {
  if (nowMs < identity.notBeforeMs) {
    const [now, begin] = [nowMs, identity.notBeforeMs].map(ms => new Date(ms).toISOString())
    return {
      kind: 'early',
      message: `the node's certificate is not valid until ${begin}, but this host's clock shows ${now}; correct the system clock`,
    }
  }
  if (nowMs >= identity.expiresAtMs) {
    return {
      kind: 'renew',
      reason: `the certificate expired on ${new Date(identity.expiresAtMs).toISOString()}`,
    }
  }
  if (desiredRole !== identity.role) {
    return { kind: 'renew', reason: `the node's role is changing to ${desiredRole}` }
  }
  const lifetimeMs = identity.expiresAtMs - identity.notBeforeMs
  const dueMs = identity.notBeforeMs + lifetimeMs * (HALF_LIFE + SPREAD * jitter)
  if (nowMs >= dueMs)
    return { kind: 'renew', reason: "half of the certificate's lifetime has elapsed" }
  return { kind: 'wait', dueInMs: Math.ceil(dueMs - nowMs) }
}

/**
 * Requests a certificate for a new key, trying each manager in turn. The current certificate
 * authenticates the node. The new certificate has the role in the node's spec, so renewal also
 * applies promotions and demotions.
 * @throws StatusError like CA.IssueCertificate: the first rejection by a manager, otherwise the
 * last connection error; Unavailable if `addresses` is empty
 */
export async function renewIdentity(
  identity: Identity,
  addresses: readonly string[],
  nowMs: number,
  timeoutMs = 10_000,
): Promise<Identity> {
  const pending = requests.get(identity) ?? (await newRequest())
  requests.set(identity, pending)
  const { keyPem, csrPem } = pending
  const request = { csrPem, ...(nowMs >= identity.expiresAtMs && expiredProof(identity, csrPem)) }
  let failure = new StatusError(
    'Unavailable',
    'cannot renew the certificate: no manager address is known',
  )
  const credentials = clientCredentials(() => trustOf(identity))
  for (const address of addresses) {
    try {
      const response = await oneOff('CA', address, credentials, timeoutMs).issueCertificate(request)
      return identityFrom({
        keyPem,
        certificatePem: response.certificatePem,
        rootPems: response.rootPem,
      })
    } catch (thrown) {
      if (!(thrown instanceof StatusError)) throw thrown
      if (isUnreachable(failure)) failure = thrown
    }
  }
  throw failure
}

interface Request {
  readonly keyPem: string
  readonly csrPem: string
}

/**
 * Pending renewal requests, keyed by identity. If a response is lost, the same request is sent
 * again, because the managers would assume that a different request came from another host with a
 * copy of the identity.
 */
const requests = new WeakMap<Identity, Request>()

async function newRequest(): Promise<Request> {
  const keyPem = await createKey()
  return { keyPem, csrPem: certificateRequest(keyPem) }
}

/**
 * Proves the identity of a node whose certificate has expired. TLS does not pass an expired client
 * certificate on to the server.
 */
function expiredProof(
  { certificatePem, keyPem }: Identity,
  csrPem: string,
): { readonly expiredCertificatePem: string; readonly expiredSignature: Uint8Array } {
  const expiredSignature = sign('sha256', Buffer.from(csrPem, 'utf8'), keyPem)
  return { expiredCertificatePem: certificatePem, expiredSignature }
}

/**
 * Whether a call failed without a response from the cluster, so that another manager or a later
 * attempt may succeed.
 */
export function isUnreachable(error: unknown): boolean {
  return hasCode(error, 'Unavailable', 'DeadlineExceeded')
}
