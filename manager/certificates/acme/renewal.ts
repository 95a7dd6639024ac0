// Decides when a certificate is renewed: when the authority suggests it (ARI, RFC 9773), and
// otherwise after a share of its lifetime.
import 'reflect-metadata'
import * as x509 from '@peculiar/x509'
import { CertificateIssuer, type SiteCertificate } from '../../../proto/index.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { asObject, asString } from '../../../runtime/json.ts'
import type { AcmeStepContext, CertificateEdit } from './context.ts'

const HOUR_MS = 3_600_000
const SHORT_LIFETIME_MS = 10 * 24 * HOUR_MS
const CHECK_INTERVAL_MS = 12 * HOUR_MS
/** Keeps a wrong suggestion or a backdated certificate from causing a series of orders. */
const MIN_AGE_MS = 6 * HOUR_MS

type Validity = Pick<SiteCertificate, 'notBeforeMs' | 'notAfterMs'>

export interface RenewalWindow {
  readonly startMs: number
  readonly endMs: number
}

/** Returns the time at two thirds of the lifetime, or at half of a lifetime under ten days. */
export function defaultRenewalMs(validity: Validity, issuedAtMs: number): number {
  const lifetimeMs = validity.notAfterMs - validity.notBeforeMs
  const share = lifetimeMs < SHORT_LIFETIME_MS ? 1 / 2 : 2 / 3
  return withinBounds(validity.notBeforeMs + lifetimeMs * share, validity, issuedAtMs)
}

/**
 * Returns the renewal time for a suggested window. A time that is already in the window is kept.
 * @param share a random number in [0, 1)
 */
export function suggestedRenewalMs(
  certificate: SiteCertificate,
  { startMs, endMs }: RenewalWindow,
  share: number,
): number {
  const { renewAtMs, acme } = certificate
  if (renewAtMs >= startMs && renewAtMs <= endMs) return renewAtMs
  return withinBounds(startMs + (endMs - startMs) * share, certificate, acme?.issuedAtMs ?? 0)
}

/** Returns the ID by which the current authority knows the stored certificate, if it issued it. */
export function renewalIdOf({ certificate, settings }: AcmeStepContext): string | undefined {
  const { issuer, acme, chainPem } = certificate
  if (issuer !== CertificateIssuer.ISSUER_ACME || acme?.directoryUrl !== settings.directoryUrl)
    return undefined
  const leaf = new x509.X509Certificate(x509.PemConverter.decodeFirst(chainPem))
  const keyId = leaf.getExtension(x509.AuthorityKeyIdentifierExtension)?.keyId
  if (keyId === undefined) return undefined
  // The ID contains the serial number as DER encodes it, with a leading zero if the top bit is set.
  const serial = leaf.serialNumber.replace(/^(?=[89a-f])/i, '00')
  return [keyId, serial].map(hex => Buffer.from(hex, 'hex').toString('base64url')).join('.')
}

/** Asks the authority when to renew. If it does not say, the stored time remains in effect. */
export async function checkRenewal(context: AcmeStepContext): Promise<CertificateEdit> {
  const { clock, random, log } = context.deps
  const { certificate } = context
  const suggestion = await fetchSuggestion(context).catch((error: unknown) => {
    log.debug('failed to fetch renewal information', {
      name: certificate.id,
      error: messageOf(error),
    })
    return undefined
  })
  const renewAtMs = suggestion && suggestedRenewalMs(certificate, suggestion, random.next())
  const waitMs = Math.min(CHECK_INTERVAL_MS, Math.max(HOUR_MS, suggestion?.retryInMs ?? Infinity))
  const checkAtMs = clock.now() + waitMs
  return stored => ({
    ...stored,
    // An operator may have requested a renewal in the meantime.
    ...(renewAtMs !== undefined && stored.renewAtMs === certificate.renewAtMs && { renewAtMs }),
    acme: stored.acme && { ...stored.acme, checkAtMs },
  })
}

async function fetchSuggestion(
  context: AcmeStepContext,
): Promise<(RenewalWindow & { readonly retryInMs: number | undefined }) | undefined> {
  const { client, signal } = context
  const { renewalInfo } = await client.directory(signal)
  const id = renewalInfo === '' ? undefined : renewalIdOf(context)
  if (id === undefined) return undefined
  const { json, retryInMs } = await client.get(`${renewalInfo.replace(/\/$/, '')}/${id}`, signal)
  const window = asObject(json['suggestedWindow'])
  const startMs = Date.parse(asString(window['start']))
  const endMs = Date.parse(asString(window['end']))
  return startMs < endMs ? { startMs, endMs, retryInMs } : undefined
}

function withinBounds(atMs: number, { notAfterMs }: Validity, issuedAtMs: number): number {
  const usableMs = notAfterMs - issuedAtMs
  const earliestMs = issuedAtMs + Math.min(MIN_AGE_MS, usableMs / 3)
  return Math.round(Math.max(earliestMs, Math.min(atMs, notAfterMs - usableMs / 10)))
}
