// The first step of an order: the checks that cost none of the authority's limits.
import { make } from '../../../proto/codec.ts'
import { CertificateIssuer, v1 } from '../../../proto/index.ts'
import { checkDns, dnsTarget } from '../dns-check.ts'
import type { AcmeStepContext, CertificateEdit } from './context.ts'
import { recentOrders, usesDns } from './decide.ts'
import { requireHook } from './dns-hook.ts'
import { AcmeFailure } from './failure.ts'
import { waitForProxy } from './http-challenge.ts'

/**
 * The number of attempts, about four minutes, after which a name is ordered although the leader
 * could not verify its address. Only the authority can tell whether the name works from outside.
 */
const UNVERIFIED_ATTEMPTS = 4

/** Checks that an order can succeed, and records the intent to place it. */
export async function begin(context: AcmeStepContext): Promise<CertificateEdit> {
  const { deps, client, settings, account, certificate, signal } = context
  if (usesDns(settings, certificate.id)) deps.store.view(tx => requireHook(tx, certificate.id))
  else {
    await waitForProxy(context)
    if (!settings.skipDnsCheck) await requireAddress(context)
  }
  const { profiles } = await client.directory(signal)
  if (settings.profile !== '' && !profiles.includes(settings.profile))
    throw new AcmeFailure(
      'transient',
      `the authority has no profile "${settings.profile}" (it offers ${profiles.join(', ') || 'none'}); change the profile with: skein certificate enable`,
    )
  await client.fetchNonce(signal)
  const nowMs = deps.clock.now()
  return stored => ({
    ...stored,
    error: stored.failures === 0 ? '' : stored.error,
    order: make(v1.AcmeOrder, { accountUrl: account.url, begunAtMs: nowMs }),
    acme: make(v1.AcmeHistory, {
      ...stored.acme,
      orderTimes: [...recentOrders(stored, nowMs), nowMs].map(ms => Math.ceil(ms / 1_000)),
    }),
  })
}

async function requireAddress({ deps, certificate }: AcmeStepContext): Promise<void> {
  const { id, issuer, failures } = certificate
  const { verdict, problem } = await checkDns(deps.internet, deps.store.view(dnsTarget), id)
  const isRenewal = issuer === CertificateIssuer.ISSUER_ACME
  if (verdict === 'here' || (verdict === 'unverified' && isRenewal)) return
  // The leader's view must never let a working site's certificate expire.
  const isWorthTrying = verdict === 'unverified' || isRenewal
  if (isWorthTrying && failures >= UNVERIFIED_ATTEMPTS) return
  const otherwise = isWorthTrying
    ? 'If the name works from outside, no change is needed: it is ordered in a few minutes'
    : 'If public DNS differs from what the managers see, run: skein certificate enable --skip-dns-check'
  throw new AcmeFailure('transient', `${problem}. ${otherwise}`)
}
