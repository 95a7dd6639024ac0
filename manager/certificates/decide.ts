// Decides which certificates the cluster signs, copies from secrets or deletes. Certificates that
// are wanted from an ACME authority are left to the loop in acme/.
import { isIP } from 'node:net'
import { CertificateIssuer, type SiteAuthority, type SiteCertificate } from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'
import type { WantedCertificate } from './wanted.ts'

const { ISSUER_ACME, ISSUER_CLUSTER, ISSUER_SECRET } = CertificateIssuer
const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
/** The time that users have to install the renewed root before the previous one expires. */
const AUTHORITY_OVERLAP_MS = 365 * DAY_MS
/** Keeps the fallback certificate well below the size that the proxy accepts. */
const MAX_FALLBACK_ADDRESSES = 1_000

export type CertificateStep =
  | { readonly action: 'sign'; readonly host: string }
  | { readonly action: 'copy'; readonly host: string; readonly secretIds: readonly string[] }
  | { readonly action: 'delete'; readonly host: string }

export function certificateSteps(
  wanted: ReadonlyMap<string, WantedCertificate>,
  stored: ReadonlyMap<string, SiteCertificate>,
  nowMs: number,
): readonly CertificateStep[] {
  const steps: CertificateStep[] = []
  for (const [host, certificate] of stored)
    if (!wanted.has(host) && keptUntilMs(certificate) <= nowMs)
      steps.push({ action: 'delete', host })
  for (const [host, { issuer, secretIds, isExplicit = false }] of wanted) {
    if (issuer === ISSUER_SECRET && !isCopyOf(stored.get(host), secretIds))
      steps.push({ action: 'copy', host, secretIds })
    if (issuer === ISSUER_CLUSTER && needsSigning(stored.get(host), isExplicit, nowMs))
      steps.push({ action: 'sign', host })
  }
  return steps
}

/** Whether the site authority must be created or renewed. */
export function isAuthorityDue(
  authority: SiteAuthority | null,
  steps: readonly CertificateStep[],
  nowMs: number,
): boolean {
  if (!authority) return steps.some(({ action }) => action === 'sign')
  return nowMs < authority.notBeforeMs || nowMs >= authority.notAfterMs - AUTHORITY_OVERLAP_MS
}

/**
 * Returns the addresses for a new fallback certificate, or undefined if none is due. Clients send
 * no name when they connect to an IP address, so the fallback must cover the routed addresses. It
 * lists no host names, which would reveal them to anyone who connects.
 */
export function dueFallbackAddresses(
  authority: SiteAuthority | null,
  hosts: readonly string[],
  nowMs: number,
): readonly string[] | undefined {
  const addresses = hosts
    .filter(host => isIP(host) !== 0)
    .sort()
    .slice(0, MAX_FALLBACK_ADDRESSES)
  const isDue = authority?.fallback
    ? needsSigning(authority.fallback, true, nowMs) ||
      !equal(authority.fallbackAddresses, addresses)
    : hosts.length > 0
  return isDue ? addresses : undefined
}

/**
 * An unused certificate is kept with its back-off and its open order, so that a route that returns
 * does not use up the ACME authority's rate limits. A copy of a secret is not kept, because
 * removing the secret must remove the key.
 */
function keptUntilMs(certificate: SiteCertificate): number {
  const { issuer, notAfterMs, nextAttemptMs, order, acme, meta } = certificate
  if (issuer === ISSUER_SECRET) return 0
  const isOrdering = Boolean(order ?? acme?.dnsRecord)
  return Math.max(notAfterMs, nextAttemptMs, isOrdering ? (meta?.updatedAtMs ?? 0) + HOUR_MS : 0)
}

function isCopyOf(stored: SiteCertificate | undefined, secretIds: readonly string[]): boolean {
  return stored?.issuer === ISSUER_SECRET && isSettled(stored) && equal(stored.secretIds, secretIds)
}

function needsSigning(
  stored: SiteCertificate | undefined,
  isExplicit: boolean,
  nowMs: number,
): boolean {
  // ACME has been disabled. Clients trust this certificate, so it is served until its last day.
  if (stored?.issuer === ISSUER_ACME && !isExplicit) return nowMs >= stored.notAfterMs - DAY_MS
  if (stored?.issuer !== ISSUER_CLUSTER || !isSettled(stored)) return true
  // A certificate is not valid yet if it was signed while the leader's clock was ahead.
  return nowMs >= stored.renewAtMs || nowMs < stored.notBeforeMs
}

/** Whether nothing is left from an attempt to replace the certificate. */
function isSettled({ error, order }: SiteCertificate): boolean {
  return error === '' && order === null
}
