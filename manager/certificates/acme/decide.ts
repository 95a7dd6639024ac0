// Decides the next step for every certificate that ACME is responsible for. Each step's result is
// stored before the next step is decided, so a new leader continues where the previous one stopped.
import {
  type AcmeAccount,
  type AcmeSettings,
  CertificateIssuer,
  type SiteCertificate,
} from '../../../proto/index.ts'
import { CLOCK_TOLERANCE_MS } from '../../controller/past-times.ts'
import { ORDER_LIMIT } from '../../../services/routes/order-limit.ts'

/** After this time, the checks that precede an order are repeated if it has not been placed. */
const INTENT_TTL_MS = 10 * 60_000

export interface AcmeState {
  /** Undefined if ACME is disabled. */
  readonly settings: AcmeSettings | undefined
  /** Changes whenever something is reconfigured that may have caused a failure. */
  readonly settingsDigest: string
  readonly account: AcmeAccount | undefined
  /** The names that need a certificate from the authority. */
  readonly wanted: ReadonlySet<string>
  /** The stored certificates, and an empty one for each wanted name that has none. */
  readonly certificates: readonly SiteCertificate[]
}

/** See docs/design/certificates.md for what each step does and stores. */
export type AcmeStepKind =
  | 'begin'
  | 'place'
  | 'challenge'
  | 'present'
  | 'validate'
  | 'finalize'
  | 'clean-up'
  | 'withdraw'
  | 'check-renewal'
  | 'hold'

export interface AcmeStep {
  readonly kind: AcmeStepKind
  readonly certificate: SiteCertificate
}

export interface AcmePlan {
  /** Set if orders are waiting for the account. */
  readonly account?: {
    readonly kind: 'create-key' | 'register'
    readonly waiting: readonly SiteCertificate[]
  }
  /** The most urgent step is first. */
  readonly steps: readonly AcmeStep[]
  /** The time at which another step becomes due. */
  readonly dueMs: number | undefined
}

const NEEDS_NO_ACCOUNT: readonly AcmeStepKind[] = ['clean-up', 'withdraw', 'check-renewal']

export function decide(state: AcmeState, nowMs: number): AcmePlan {
  const due: AcmeStep[] = []
  let dueMs = Infinity
  for (const certificate of state.certificates) {
    const next = nextStep(state, certificate, nowMs)
    if (typeof next === 'number') dueMs = Math.min(dueMs, next)
    else due.push({ kind: next, certificate })
  }
  due.sort(byUrgency)
  const waiting = due.filter(({ kind }) => !NEEDS_NO_ACCOUNT.includes(kind))
  const kind = waiting.length > 0 ? accountStep(state) : undefined
  if (kind)
    return {
      account: { kind, waiting: waiting.map(({ certificate }) => certificate) },
      steps: due.filter(step => NEEDS_NO_ACCOUNT.includes(step.kind)),
      dueMs: finite(dueMs),
    }
  const recent = state.certificates.flatMap(certificate => recentOrders(certificate, nowMs))
  const steps = withinLimit(oneForEachRecord(state, due), ORDER_LIMIT.most - recent.length)
  if (recent.length >= ORDER_LIMIT.most)
    dueMs = Math.min(dueMs, Math.min(...recent) + ORDER_LIMIT.periodMs)
  return { steps, dueMs: finite(dueMs) }
}

/** Whether the name is validated with DNS-01 instead of HTTP-01. */
export function usesDns({ dnsDomains }: AcmeSettings, name: string): boolean {
  return name.startsWith('*.') || dnsDomains.some(each => `.${name}`.endsWith(`.${each}`))
}

/** Returns the name without its wildcard label. */
export function domainOf(name: string): string {
  return name.replace(/^\*\./, '')
}

/** Returns the times of the certificate's orders that count against the limit. */
export function recentOrders({ acme }: SiteCertificate, nowMs: number): readonly number[] {
  const counts = (atMs: number): boolean =>
    atMs > nowMs - ORDER_LIMIT.periodMs && atMs <= nowMs + CLOCK_TOLERANCE_MS
  return acme?.orderTimes.map(seconds => seconds * 1_000).filter(counts) ?? []
}

/** Returns the step that is due, or the time at which to decide again. */
function nextStep(
  { settings, settingsDigest, account, wanted }: AcmeState,
  certificate: SiteCertificate,
  nowMs: number,
): AcmeStepKind | number {
  const { id, order, acme, issuer, renewAtMs } = certificate
  if (acme?.dnsRecord && !order?.challengeUrl) return 'clean-up'
  if (!settings || !wanted.has(id)) return order ? 'withdraw' : Infinity
  // An account that is being registered again may turn out to be the order's.
  if (order && account?.url !== '' && order.accountUrl !== account?.url) return 'withdraw'
  const isCurrent =
    issuer === CertificateIssuer.ISSUER_ACME && acme?.directoryUrl === settings.directoryUrl
  if (!order && isCurrent && nowMs < renewAtMs) {
    if (certificate.error !== '') return 'withdraw'
    return nowMs >= acme.checkAtMs ? 'check-renewal' : Math.min(renewAtMs, acme.checkAtMs)
  }
  if (nowMs < certificate.nextAttemptMs && acme?.failedSettings === settingsDigest)
    return certificate.nextAttemptMs
  if (!order) return 'begin'
  if (order.url === '') return nowMs < order.begunAtMs + INTENT_TTL_MS ? 'place' : 'begin'
  if (order.keyPem !== '') return 'finalize'
  if (order.challengeUrl === '') return 'challenge'
  return acme?.dnsRecord?.presented === false ? 'present' : 'validate'
}

function accountStep({ settings, account }: AcmeState): 'create-key' | 'register' | undefined {
  if (!account || account.directoryUrl !== settings?.directoryUrl) return 'create-key'
  return account.url === '' || account.email !== settings.email ? 'register' : undefined
}

/**
 * Orders in progress come first. Renewals precede new names, so that many new names cannot make a
 * working site's certificate expire.
 */
function byUrgency(a: AcmeStep, b: AcmeStep): number {
  const rank = ({ kind, certificate }: AcmeStep): number => {
    if (kind !== 'begin') return kind === 'check-renewal' ? 3 : 0
    return certificate.issuer === CertificateIssuer.ISSUER_ACME ? 1 : 2
  }
  const [first, second] = [a.certificate, b.certificate]
  return (
    rank(a) - rank(b) ||
    first.failures - second.failures ||
    first.notAfterMs - second.notAfterMs ||
    (first.id < second.id ? -1 : 1)
  )
}

/**
 * A domain and its wildcard are validated with the same TXT record, and many hooks replace or
 * delete the whole record. The second name therefore waits for the first.
 */
function oneForEachRecord(state: AcmeState, steps: readonly AcmeStep[]): readonly AcmeStep[] {
  const holders = new Map<string, string>()
  for (const { id, acme } of state.certificates) if (acme?.dnsRecord) holders.set(domainOf(id), id)
  return steps.filter(({ kind, certificate: { id } }) => {
    if (kind !== 'challenge' || !state.settings || !usesDns(state.settings, id)) return true
    const holder = holders.getOrInsert(domainOf(id), id)
    return holder === id
  })
}

/** Keeps `left` new orders. Once none is left, the other names report why they are waiting. */
function withinLimit(steps: readonly AcmeStep[], left: number): readonly AcmeStep[] {
  let begun = 0
  return steps.flatMap((step): readonly AcmeStep[] => {
    if (step.kind !== 'begin' || begun++ < left) return [step]
    return left > 0 || step.certificate.error !== '' ? [] : [{ ...step, kind: 'hold' }]
  })
}

function finite(atMs: number): number | undefined {
  return atMs < Infinity ? atMs : undefined
}
