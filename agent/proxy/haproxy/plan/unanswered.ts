// If a task closes a connection without responding, HAProxy tells the client to resend the request
// (see "A request runs once" in docs/design/proxy.md). These rules respond with 502 instead.
import type { HaproxyHost } from '../types.ts'

export const IS_SAFE = '{ method GET HEAD OPTIONS }'
/** How often a request is sent to another task after the first attempt has failed. */
export const RETRIES = 3
/** A body of this size fits in the request's buffer, unless the headers are unusually large. */
const SMALL_BODY_BYTES = 20_000
/** Leaves it to the idle timeout to end a wait. */
const UNLIMITED = '20d'

/**
 * For the defaults of a backend that gets only safe methods. A repetition is harmless there, so the
 * rules merely turn the failure of the last attempt into an error page.
 */
export const SAFE_DEFAULTS = `  tcp-response inspect-delay ${UNLIMITED}
  tcp-response content set-var(txn.attempts) var(txn.attempts,0),add(1)
  tcp-response content accept if { var(txn.attempts) -m int le ${RETRIES} }
  tcp-response content set-var(txn.sent_ms,ifnotexists) date(0,ms)
`

/** For a backend that has the filter, or for its defaults. */
export const UNANSWERED_DEFAULTS = `  # A request that may have reached a task is repeated only if its method is safe.
  http-request disable-l7-retry unless ${IS_SAFE}
  tcp-response inspect-delay ${UNLIMITED}
  tcp-response content set-var(txn.sent_ms,ifnotexists) date(0,ms) unless ${IS_SAFE}
  tcp-response content lua.await_early_response if { var(txn.is_upload) -m found }
`

/** For the same backends. HAProxy warns if a tcp-response rule follows these. */
export const RESPONSE_RULES = `  http-response set-var(txn.has_response) int(1),lua.skip_filter
  http-after-response set-var(txn.has_response) int(1)
`

/** Responds if the task fails at a moment when no rule runs. Not allowed in a defaults section. */
export const FILTER = '  filter lua.ensure_response\n'

/**
 * Returns a rule that waits until a response arrives or the connection closes. Every backend must
 * repeat it, because HAProxy skips the rules of a defaults section after one of them has waited.
 */
export function unansweredRule(idleMs: number): string {
  const condition = '{ var(txn.sent_ms) -m found } !{ status gt 0 }'
  return `  tcp-response content lua.report_unanswered ${idleMs} if ${condition}\n`
}

/**
 * HAProxy 2.6 can lose a response that arrives before the client has sent the whole body, so small
 * bodies are received first. This must precede routing, which may change meanwhile.
 */
export function bodyRules({ version: [major] }: HaproxyHost): string {
  if (major >= 3) return ''
  const isSmall = `{ req.hdr_val(content-length) 1:${SMALL_BODY_BYTES} }`
  return `  http-request wait-for-body time ${UNLIMITED} if !${IS_SAFE} ${isSmall}
  acl is_upload req.hdr_val(content-length) gt ${SMALL_BODY_BYTES}
  acl is_upload req.hdr(transfer-encoding) -m found
  http-request set-var(txn.is_upload) bool(1) if !${IS_SAFE} is_upload
  http-request set-var(txn.is_upload) bool(1) if !${IS_SAFE} { fc_http_major 2 } !{ req.hdr(content-length) -m found }
`
}
