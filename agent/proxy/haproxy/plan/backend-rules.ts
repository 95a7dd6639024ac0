// The rules that apply a route's record (see routes.ts). They run in the route's backend, so that
// the responses which they generate are counted for the route.
import { HTTPS_PORT } from '../../../../services/routes/settings.ts'
import type { AccessLogRules } from './access-log.ts'
import { HOST } from './frontend-rules.ts'
import { LAST_RESORTS_MAP } from './names.ts'
import { pageReply } from './pages.ts'
import { PLANNED_NAME } from './pairs.ts'

/** `use-server` is not allowed in a defaults section, so every backend repeats this rule. */
export const STICKY_RULE = 'use-server %[var(txn.server)] if { var(txn.server) -m found }'

/**
 * Counts the 503 responses that a task sends itself. HAProxy counts only status classes, and failed
 * rewrites (`wrew`) are the only counter of a server that a rule can increase without affecting the
 * response. Adding a header always fails if its name exceeds 255 bytes. These rules must come last,
 * because they turn off strict mode.
 */
const COUNT_UNAVAILABLE = `  http-response allow unless { status 503 }
  http-response strict-mode off
  http-response add-header ${'x'.repeat(256)} 1
`

export function backendRules(dir: string, httpsPort: number, log: AccessLogRules): string {
  const field = (index: number): string => `var(txn.route),field(${index},:)`
  const port = httpsPort === HTTPS_PORT ? '' : `:${httpsPort}`
  const redirect = 'http-request redirect code 308 location'
  return `  acl is_plain var(txn.scheme) -m str http
  acl is_redirect ${field(3)} -m str redirect
  acl has_policy ${field(4)} -m len 2:
  acl has_no_server be_name,nbsrv eq 0
  http-request return ${pageReply(dir, 'no-task')} if { var(txn.verdict) -m str no-task }
  # Most requests need no further rules.
  acl is_served var(txn.route) -m end :serve:forward:-:-
  acl is_forwarded var(txn.route) -m end :forward:-:-
  http-request allow if !is_plain is_forwarded !has_no_server || is_served !has_no_server

  http-request return ${pageReply(dir, 'closed')} if { ${field(3)} -m str closed }
  http-request return ${pageReply(dir, 'no-certificate')} if is_plain { ${field(2)} -m str pending }
${log.success(`is_plain { ${field(2)} -m str upgrade }`)}  ${redirect} https://%[${field(5)}]${port}%[pathq] if is_plain is_redirect { ${field(2)} -m str upgrade }
  ${redirect} https://%[${HOST}]${port}%[pathq] if is_plain { ${field(2)} -m str upgrade }

  http-request return ${pageReply(dir, 'forbidden')} if { var(txn.verdict) -m str forbidden }
  http-request return ${pageReply(dir, 'no-auth')} if { var(txn.verdict) -m str no-auth }
  http-request return ${pageReply(dir, 'too-large')} if { var(txn.verdict) -m str too-large }
  http-request use-service lua.reply if { var(txn.verdict) -m str reply }
  # If the script fails, the verdict is not "pass" and the request is rejected.
  http-request return ${pageReply(dir, 'closed')} if has_policy !{ var(txn.verdict) -m str pass }
${log.success('is_redirect')}  ${redirect} "%[var(txn.scheme)]://%[${field(5)}]%[req.fhdr(host),regsub('^[^:]*',)]%[pathq]" if is_redirect

  http-request set-var(txn.server) ${PLANNED_NAME},map(${dir}/${LAST_RESORTS_MAP}) if has_no_server

  http-response lua.set_response_headers if { var(txn.has_response_headers) -m found }
  http-response set-var(res.server) srv_name if { var(txn.cookie) -m found }
  http-response add-header set-cookie "%[var(txn.cookie)]=%[srv_name]; %[var(txn.cookie_attributes)]" if { var(res.server) -m found } !{ var(txn.server),strcmp(res.server) eq 0 }
${COUNT_UNAVAILABLE}`
}
