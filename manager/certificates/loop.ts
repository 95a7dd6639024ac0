import {
  CertificateIssuer,
  type SiteAuthority,
  type SiteCertificate,
  v1,
} from '../../proto/index.ts'
import { make } from '../../proto/codec.ts'
import { StatusError, messageOf } from '../../runtime/errors.ts'
import { TimeSlicer } from '../../runtime/pace.ts'
import { FALLBACK_HOST } from '../../services/routes/identity.ts'
import type { LeaderLoop, LoopDeps } from '../controller/loop.ts'
import { Reconciler } from '../controller/reconciler.ts'
import type { LoopWriter } from '../controller/writer.ts'
import { parseCertificateBundle } from '../nodes/ca/site-bundle.ts'
import type { StoreChange, Tx } from '../state/store/types.ts'
import {
  type CertificateStep,
  certificateSteps,
  dueFallbackAddresses,
  isAuthorityDue,
} from './decide.ts'
import { createSiteAuthority, issueSiteCertificate, type SigningContext } from './site-authority.ts'
import { wantedCertificates } from './wanted.ts'
import { retainedSpecs } from '../../services/release/working-revision.ts'

/** Limits each pass, so that the first of many new names are served while the rest are signed. */
const MAX_WRITES = 100
const RENEWAL_SHARE = 2 / 3
const EMPTY = make(v1.SiteCertificate, {})

interface CertificateWrite {
  readonly host: string
  readonly before: SiteCertificate | undefined
  /** Undefined to delete the certificate. */
  readonly after: SiteCertificate | undefined
}

/**
 * Signs and renews the site authority's certificates, copies certificates from secrets, and deletes
 * unused certificates. Deadlines are days apart, so the periodic resync is enough to meet them.
 */
export function certificateKeeper(deps: LoopDeps): LeaderLoop {
  return new Reconciler(deps, {
    name: 'certificates',
    notice: affectsCertificates,
    pass: writer => pass(deps, writer),
  })
}

function affectsCertificates(change: StoreChange): boolean {
  const { kind, before, after } = change
  if (kind === 'certificate') return true
  if (kind === 'cluster') return before?.meta?.specVersion !== after?.meta?.specVersion
  if (kind !== 'service' && kind !== 'container') return false
  const specs = [before?.spec, after?.spec]
  if (kind === 'service')
    specs.push(...[before, after].flatMap(each => (each ? retainedSpecs(each) : [])))
  return specs.some(spec => spec && spec.routes.length > 0)
}

async function pass(deps: LoopDeps, writer: LoopWriter): Promise<undefined> {
  const { store, clock } = deps
  const wanted = store.view(wantedCertificates)
  const stored = new Map(store.view(tx => tx.list('certificate')).map(one => [one.id, one]))
  const steps = certificateSteps(wanted, stored, clock.now())
  const authority = await currentAuthority(deps, writer, steps, [...wanted.keys()])
  const writes: CertificateWrite[] = []
  const pace = new TimeSlicer(clock)
  for (const step of steps) {
    const { host } = step
    const before = stored.get(host)
    const after = await resultOf(deps, step, authority).catch((error: unknown) =>
      withError(before ?? { ...EMPTY, id: host }, messageOf(error)),
    )
    if (after !== before) writes.push({ host, before, after })
    // These writes trigger the next pass.
    if (writes.length === MAX_WRITES) break
    if (pace.isDue()) await pace.pause()
  }
  await writer.all(writes, {
    subject: ({ host }) => ({ kind: 'certificate', id: host }),
    change: applyWrite,
  })
  return undefined
}

/** Returns the site authority, after creating or renewing it and its fallback if that is due. */
async function currentAuthority(
  { store, clock, random }: LoopDeps,
  writer: LoopWriter,
  steps: readonly CertificateStep[],
  hosts: readonly string[],
): Promise<SiteAuthority | null> {
  const [cluster] = store.view(tx => tx.list('cluster'))
  if (!cluster) return null
  const { id, siteAuthority: current } = cluster
  const context = { nowMs: clock.now(), random }
  const isDue = isAuthorityDue(current, steps, context.nowMs)
  const fallbackAddresses = dueFallbackAddresses(current, hosts, context.nowMs)
  if (!isDue && !fallbackAddresses) return current
  let siteAuthority = current && !isDue ? current : await createSiteAuthority(id, current, context)
  if (fallbackAddresses) {
    const fallback = await sign(siteAuthority, FALLBACK_HOST, context, fallbackAddresses)
    siteAuthority = { ...siteAuthority, fallback, fallbackAddresses }
  }
  await writer.one({ kind: 'cluster', id }, tx => {
    if (tx.cluster().siteAuthority?.keyPem === current?.keyPem)
      tx.update('cluster', { ...tx.cluster(), siteAuthority })
  })
  return store.view(tx => tx.cluster().siteAuthority)
}

async function resultOf(
  { store, clock, random }: LoopDeps,
  step: CertificateStep,
  authority: SiteAuthority | null,
): Promise<SiteCertificate | undefined> {
  const { host: id } = step
  const nowMs = clock.now()
  if (step.action === 'delete') return undefined
  if (step.action === 'copy') {
    const secretIds = [...step.secretIds]
    const secrets = store.view(tx => secretIds.map(secretId => tx.resolve('secret', secretId)))
    const files = secrets.map(({ spec }) => spec?.data ?? new Uint8Array())
    const bundle = parseCertificateBundle(files, id, nowMs)
    return { ...EMPTY, ...bundle, id, issuer: CertificateIssuer.ISSUER_SECRET, secretIds }
  }
  if (!authority) throw new StatusError('Unavailable', 'the site authority could not be stored')
  return sign(authority, id, { nowMs, random })
}

async function sign(
  authority: SiteAuthority,
  id: string,
  context: SigningContext,
  otherHosts: readonly string[] = [],
): Promise<SiteCertificate> {
  const { nowMs } = context
  const bundle = await issueSiteCertificate(authority, id, context, otherHosts)
  const renewAtMs = nowMs + Math.round((bundle.notAfterMs - nowMs) * RENEWAL_SHARE)
  return { ...EMPTY, ...bundle, id, issuer: CertificateIssuer.ISSUER_CLUSTER, renewAtMs }
}

/** Keeps the previous chain in service. Every pass retries, so a repeated error is not stored. */
function withError(before: SiteCertificate, error: string): SiteCertificate {
  if (before.error === error) return before
  return { ...before, error, failures: before.failures + 1, nextAttemptMs: 0, order: null }
}

function applyWrite(tx: Tx, { host, before, after }: CertificateWrite): void {
  const current = tx.get('certificate', host)
  // The change that made this write obsolete has also triggered another pass.
  if (current?.meta?.version !== before?.meta?.version) return
  // The ACME loop's own state is kept, because it may still have a DNS record to remove.
  if (!after) tx.delete('certificate', host)
  else if (current) tx.update('certificate', { ...after, meta: current.meta, acme: current.acme })
  else tx.create('certificate', after)
}
