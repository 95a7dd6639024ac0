// The rules that run for every request: they identify the client and select the route.
import { HEALTH_PATH } from '../../../../services/routes/settings.ts'
import type { AccessLogRules } from './access-log.ts'
import {
  ADMITTED_SUFFIX,
  CHALLENGES_MAP,
  CONDITIONS_ACL,
  PROXY_PROTOCOL_ACL,
  ROUTES_MAP,
  TRUSTED_PROXIES_ACL,
  WAITING_TABLE,
} from './names.ts'
import { pageReply } from './pages.ts'
import { TWIN_SUFFIX } from './pairs.ts'
import { COMPARED_PATH_BYTES } from './route-keys.ts'
import { IS_SAFE } from './unanswered.ts'

const CHALLENGE_PATH = '/.well-known/acme-challenge/'
/** The longest chain of trusted proxies through which the client's address is traced. */
const MAX_TRUSTED_HOPS = 4
/** Escapes of characters that never need one, and of "/". Applications disagree on their meaning. */
const NEEDLESS_ESCAPE = '%(2[d-f]|3[0-9]|[46][1-9a-f]|5[0-9af]|7[0-9a])'
const ENCODE_PATH = `bytes(0,${COMPARED_PATH_BYTES}),hex`
/** The backend of the request's route, or its twin (see pairs.ts). */
const BACKEND = 'var(txn.route),field(1,:),concat(,txn.twin_suffix)'
/** The request's host name, without a port or a trailing dot. */
export const HOST = 'req.fhdr(host),field(1,:),rtrim(.),lower'

/**
 * Sets these variables for the backend: txn.scheme, txn.route (the record) and txn.verdict (if the
 * script ran). X-Real-Ip always has the client's address afterwards.
 * @param first rules that may delay the request
 */
export function frontendRules(dir: string, log: AccessLogRules, first: string): string {
  return `  tcp-request connection expect-proxy layer4 if { src -m ip -f ${dir}/${PROXY_PROTOCOL_ACL} }
  # Formatting an address is slow, so it is done once for each connection.
  tcp-request session set-var-fmt(sess.peer) %[src]
${first}${log.frontend}  # A replaced worker leaves the request unchanged for its successor.
  http-request set-var-fmt(txn.handover) successor_%[so_name] if { stopping }
  http-request allow if { var(txn.handover) -m found }
${directHeaders(dir)}
${exactHostSelection(dir)}
  acl has_no_policy var(txn.route) -m end :-:-
  http-request set-var(txn.twin_suffix) str(${TWIN_SUFFIX}) unless ${IS_SAFE}
  acl has_server ${BACKEND},nbsrv gt 0
  # Most requests need no further rules, and each rule that is evaluated costs time.
  http-request allow if !is_proxied !is_unusual has_no_policy has_server
${ownResponses(dir, log)}
${proxiedHeaders(dir)}
${remainingSelection(dir)}
  http-request allow if has_no_policy has_server
  # A request cannot leave a backend, so it waits here, where it can follow its route to another.
  http-request set-var(req.client_hex) req.hdr_ip(x-real-ip),hex
  http-request set-var(req.backend) var(txn.route),field(1,:)
  http-request track-sc0 var(req.backend) table ${WAITING_TABLE}
  http-request lua.admit
  http-request track-sc1 var(req.backend),concat(${ADMITTED_SUFFIX}) table ${WAITING_TABLE}
  use_backend %[var(txn.handover)] if { var(txn.handover) -m found }
  use_backend %[${BACKEND}]
`
}

/** These paths contain "/.", so they count as unusual and always reach these rules. */
function ownResponses(dir: string, log: AccessLogRules): string {
  const text = 'content-type text/plain hdr cache-control no-store'
  const keyAuthorization = `path,bytes(${CHALLENGE_PATH.length}),map_str(${dir}/${CHALLENGES_MAP})`
  const isChallenge = `{ path_beg ${CHALLENGE_PATH} } { ${keyAuthorization} -m found }`
  return `  acl is_health path ${HEALTH_PATH}
${log.omit('is_health')}  http-request return status 503 ${text} string "draining\\n" if is_health { str(draining) -m str -f ${dir}/${CONDITIONS_ACL} }
  http-request return status 200 ${text} string "ok\\n" if is_health
${log.success(isChallenge)}  http-request return status 200 ${text} lf-string %[${keyAuthorization}] if ${isChallenge}`
}

function trustedProxies(dir: string): string {
  return `-m ip -f ${dir}/${TRUSTED_PROXIES_ACL}`
}

/** Replaces the forwarding headers, unless the request comes from a trusted proxy. */
function directHeaders(dir: string): string {
  return `  acl is_proxied var(req.hop0) -m found
  http-request set-var(req.hop0) src if { src ${trustedProxies(dir)} }
  http-request set-var(txn.scheme) so_name
  http-request del-header x-forwarded- -m beg unless is_proxied
  http-request del-header forwarded unless is_proxied
  # CGI-style frameworks treat "_" in a header's name as "-".
  http-request del-header '^x(_forwarded[-_]|-forwarded_|_real[-_]ip$|-real_ip$)' -m reg if { req.hdr_names -m sub _ }
  http-request set-header x-real-ip %[var(sess.peer)]
  http-request add-header x-forwarded-for %[var(sess.peer)] unless is_proxied
  http-request add-header x-forwarded-proto %[so_name] unless is_proxied
  http-request add-header x-forwarded-host %[req.fhdr(host)] unless is_proxied
  http-request add-header x-forwarded-port %[dst_port] unless is_proxied
  # After an upgrade to HTTP/2, further requests would bypass routing and access rules.
  http-request del-header upgrade if { req.hdr(upgrade) -i h2c h2 }`
}

/** The client is the last address in X-Forwarded-For that is not a trusted proxy. */
function proxiedHeaders(dir: string): string {
  const hops = Array.from({ length: MAX_TRUSTED_HOPS }, (_, index) => {
    const [nearer, hop] = [`req.hop${index}`, `req.hop${index + 1}`]
    return `  http-request set-var(${hop}) req.hdr(x-forwarded-for,-${index + 1}),ipmask(32,128) if { var(${nearer}) ${trustedProxies(dir)} }
  http-request set-header x-real-ip %[var(${hop})] if { var(${hop}) -m found }`
  })
  // Proxies either extend the header or add another line.
  const chain = hops.map(
    (_, index) => `%[req.fhdr(x-forwarded-for,${index - hops.length}),concat(', ')]`,
  )
  return `${hops.join('\n')}
  http-request set-var(txn.client) req.hdr_ip(x-real-ip) if is_proxied
  http-request set-var(txn.scheme) str(https) if is_proxied { req.hdr(x-forwarded-proto,1) -i https wss }
  http-request set-header x-forwarded-for "${chain.join('')}%[src]" if is_proxied
  http-request add-header x-forwarded-proto %[so_name] unless { req.fhdr(x-forwarded-proto) -m found }
  http-request add-header x-forwarded-host %[req.fhdr(host)] unless { req.fhdr(x-forwarded-host) -m found }`
}

/** Looks up the path as it is, for the host as it is. */
function exactHostSelection(dir: string): string {
  return String.raw`  acl is_unusual var(req.unusual) -m found
  acl has_host req.fhdr(host) -m found
  acl has_valid_host req.fhdr(host) -m reg -i '^([a-z0-9_.-]*|\[[0-9a-f:.]+\])(:[0-9]*)?$'
  http-request set-var(req.unusual) bool(1) if { path -m reg '[%;#\\]|/[/.]' } || !has_valid_host has_host
  http-request set-var(req.path) path,${ENCODE_PATH}
  http-request set-var(txn.key) ${HOST},concat(/,req.path,.)
  http-request set-var(txn.route) var(txn.key),map_beg(${dir}/${ROUTES_MAP}) unless is_unusual`
}

/**
 * Applications differ in how they decode and normalize a path. An unusual path is therefore looked
 * up both literally and fully normalized, and is rejected unless both select the same route. The
 * application receives the path unchanged.
 */
function remainingSelection(dir: string): string {
  const reject = `http-request return ${pageReply(dir, 'bad-request')}`
  const normalize = String.raw`regsub('\\\\',/,g),regsub(';[^/]*',,g),regsub(//+,/,g)`
  return String.raw`  ${reject} if !has_valid_host has_host || !{ path_beg / }
  http-request set-var(req.decoded) path,url_dec if is_unusual
  ${reject} if is_unusual !{ var(req.decoded) -m found }
  ${reject} if is_unusual { path -m sub %00 '#' }
  ${reject} if { var(req.decoded) -m reg '[/\\]\.\.?([/\\;]|$)' }
  http-request set-var(req.path) "var(req.decoded),${normalize},${ENCODE_PATH}" if is_unusual
${lookup(dir, 'txn.key', 'txn.route', 'req.path', '')}
  http-request set-var(req.literal) "path,regsub('${NEEDLESS_ESCAPE}',?,gi),url_dec,${ENCODE_PATH}" if is_unusual
${lookup(dir, 'req.literal_key', 'req.literal_route', 'req.literal', 'is_unusual ')}
  http-request return ${pageReply(dir, 'no-route')} unless { var(txn.route) -m found }
  ${reject} if is_unusual !{ var(req.literal_route),strcmp(txn.route) eq 0 }`
}

/** Looks up a path for the exact host, then for its wildcard, and then for any host. */
function lookup(dir: string, key: string, route: string, path: string, condition: string): string {
  const hosts = [HOST, `${HOST},regsub('^[^.]+',*)`, 'str(*)']
  const guard = `if ${condition}!{ var(${route}) -m found }`
  return hosts
    .map(
      host => `  http-request set-var(${key}) "${host},concat(/,${path},.)" ${guard}
  http-request set-var(${route}) var(${key}),map_beg(${dir}/${ROUTES_MAP}) ${guard}`,
    )
    .join('\n')
}
