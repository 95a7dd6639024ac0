// Classifies the failures of an order, and decides when the next attempt is made.
import { make } from '../../../proto/codec.ts'
import { type SiteCertificate, v1 } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { asList, asObject, type JsonObject } from '../../../runtime/json.ts'
import { sanitizeLine } from '../../../runtime/text.ts'

const MINUTE_MS = 60_000
const DAY_MS = 24 * 60 * MINUTE_MS
/** Let's Encrypt allows five failed validations of a name in an hour. This causes at most three. */
const REJECTED_DELAYS_MS = [MINUTE_MS, 10 * MINUTE_MS, 100 * MINUTE_MS]
const TRANSIENT_FIRST_MS = 15_000
const TRANSIENT_MAX_MS = 15 * MINUTE_MS
/** The longest period of any of Let's Encrypt's limits. */
const RETRY_AFTER_MAX_MS = 7 * DAY_MS
const ERROR_MAX_CHARACTERS = 1_500

/**
 * - `transient`: no limit of the authority was used up. The order continues soon.
 * - `limited`: the authority enforced a rate limit. The order continues after the back-off.
 * - `rejected`: the order cannot succeed. A new one is placed after the back-off.
 */
export type AcmeFailureKind = 'transient' | 'limited' | 'rejected'

export class AcmeFailure extends StatusError {
  readonly kind: AcmeFailureKind
  /** The type of the authority's problem document without its prefix, such as `badNonce`. */
  readonly problemType: string

  constructor(
    kind: AcmeFailureKind,
    message: string,
    { problemType = '', retryInMs }: { problemType?: string; retryInMs?: number | undefined } = {},
  ) {
    super(kind === 'transient' ? 'Unavailable' : 'FailedPrecondition', message, { retryInMs })
    this.kind = kind
    this.problemType = problemType
  }
}

export function isProblem(error: unknown, ...types: readonly string[]): boolean {
  return error instanceof AcmeFailure && types.includes(error.problemType)
}

export function isRejection(error: unknown): boolean {
  return error instanceof AcmeFailure && error.kind === 'rejected'
}

export function problemTypeOf({ type }: JsonObject): string {
  return typeof type === 'string' ? type.replace(/^urn:ietf:params:acme:error:/, '') : ''
}

/** Returns a problem document (RFC 8555, section 6.7) in the authority's own words. */
export function problemText(problem: JsonObject): string {
  const details = [problem, ...asList(problem['subproblems'])]
    .map(each => asObject(each)['detail'])
    .filter(detail => typeof detail === 'string')
  const type = problemTypeOf(problem)
  return [details.join('; '), type && `(${type})`].filter(Boolean).join(' ')
}

/**
 * Records a failed attempt. The certificate that is being served is not changed.
 * @param settingsDigest identifies the settings with which the attempt was made
 */
export function afterFailure(
  certificate: SiteCertificate,
  error: StatusError,
  { nowMs, settingsDigest }: { readonly nowMs: number; readonly settingsDigest: string },
): SiteCertificate {
  const kind = error instanceof AcmeFailure ? error.kind : 'transient'
  const acme = certificate.acme ?? make(v1.AcmeHistory, {})
  const isSameSettings = acme.failedSettings === settingsDigest
  const [failures, rejections] = isSameSettings ? [certificate.failures, acme.rejections] : [0, 0]
  const delayMs =
    kind === 'transient'
      ? Math.min(TRANSIENT_MAX_MS, TRANSIENT_FIRST_MS * 2 ** failures)
      : (REJECTED_DELAYS_MS[rejections] ?? DAY_MS)
  return {
    ...certificate,
    error: sanitizeLine(error.message).slice(0, ERROR_MAX_CHARACTERS),
    failures: failures + 1,
    nextAttemptMs: nowMs + Math.max(delayMs, Math.min(error.retryInMs ?? 0, RETRY_AFTER_MAX_MS)),
    order: kind === 'rejected' ? null : certificate.order,
    acme: {
      ...acme,
      rejections: kind === 'transient' ? rejections : rejections + 1,
      failedSettings: settingsDigest,
    },
  }
}
