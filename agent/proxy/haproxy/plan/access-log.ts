// Makes HAProxy log requests to a ring buffer in the worker's memory, and parses those lines.
import type { RouteEntry } from '../../../../proto/index.ts'
import { memoized } from '../../../../runtime/collections.ts'
import { type LoggedRequest, SLOW_REQUEST_MS } from '../../../../services/routes/requests.ts'
import type { AccessLogMode } from '../../../../services/routes/settings.ts'
import type { RequestOrigin } from '../../request-log.ts'
import { hexOf, ORIGINS_MAP } from './names.ts'
import { PLANNED_NAME } from './pairs.ts'

export const RING_NAME = 'requests'
/** Holds about 20,000 requests while the agent is not reading. */
export const RING_BYTES = 4 * 1024 * 1024
/** Fits the longest origin, host and path. HAProxy keeps 1,024 bytes of the request line. */
export const MAX_LINE_BYTES = 12_288

/** The fields of a line, separated by tabs. HAProxy escapes the bytes that the client chose. */
const FIELDS = [
  '%[date(0,us)]',
  '%[var(txn.origin)]',
  '%s',
  '%ST',
  '%B',
  '%Ta',
  '%[var(txn.client)]',
  '%ci',
  '%HM',
  '%[capture.req.hdr(0),json(ascii)]',
  '%HPO',
]

/** Returns "STACK:ROUTE:CREATION" in hexadecimal, which is logged because backends are reused. */
export const originOf = memoized(({ stack, id, stackCreatedAtMs }: RouteEntry) =>
  [stack, id, ...(stackCreatedAtMs ? [String(stackCreatedAtMs)] : [])]
    .map(each => hexOf(each))
    .join(':'),
)

export function parseOrigin(origin: string): RequestOrigin {
  const [stack = '', routeId = '', created] = origin
    .split(':')
    .map(hex => Buffer.from(hex, 'hex').toString())
  return { stack, routeId, ...(created && { stackCreatedAtMs: Number(created) }) }
}

export interface RingRequest extends Omit<LoggedRequest, 'taskId' | 'routeId'> {
  /** When the response ended, in microseconds. */
  readonly timeUs: number
  readonly origin: string
  readonly server: string
}

const text = (field = ''): string => (field === '-' || field === '<BADREQ>' ? '' : field)
const count = (field = ''): number => Math.max(0, Number(field) || 0)

/** Returns undefined for HAProxy's other messages, such as failed TLS handshakes. */
export function parseRingLine(line: string): RingRequest | undefined {
  const fields = line.split('\t')
  const timeUs = Number(fields[0])
  if (fields.length !== FIELDS.length || !(timeUs > 0)) return undefined
  return {
    timeUs,
    origin: text(fields[1]),
    server: text(fields[2]),
    status: count(fields[3]),
    bytes: count(fields[4]),
    durationMs: count(fields[5]),
    client: text(fields[6]) || text(fields[7]),
    method: text(fields[8]),
    host: text(fields[9])
      .replace(/\.?:\d*$|\.$/, '')
      .toLowerCase(),
    // HAProxy writes an escaped byte as #XX.
    path: text(fields[10]).replaceAll('#', '%'),
  }
}

/** The ring exists in every mode, so that the agent can read it from any worker. */
export const RING_SECTION = `ring ${RING_NAME}
  format raw
  maxlen ${MAX_LINE_BYTES}
  size ${RING_BYTES}
`

/**
 * A request is slow if its response begins late, so a download or a stream that merely stays open
 * is not. The rules read the clock, because HAProxy 2.6 has no sample for its own timers.
 */
const FAILED_OR_SLOW = `  http-request set-var(txn.start_ms) date(0,ms)
  acl is_prompt date(0,ms),sub(txn.start_ms) -m int le ${SLOW_REQUEST_MS}
  acl is_stream status 101
  acl is_stream res.hdr(content-type) -m beg -i text/event-stream
  http-response set-log-level silent if { status lt 400 } is_prompt || { status lt 400 } is_stream
`

/** The parts of the configuration that depend on the mode. Each is empty or ends with a newline. */
export interface AccessLogRules {
  readonly frontend: string
  readonly backend: string
  /** Returns a rule that omits requests in every mode. */
  omit(condition: string): string
  /** Returns a rule that omits the proxy's own successful responses, unless all are logged. */
  success(condition: string): string
}

export function accessLogRules(mode: AccessLogMode, dir: string): AccessLogRules {
  const origin = `${PLANNED_NAME},map(${dir}/${ORIGINS_MAP})`
  if (mode === 'off') return { frontend: '', backend: '', omit: () => '', success: () => '' }
  const onlyErrors = (rule: string): string => (mode === 'errors' ? `  ${rule}\n` : '')
  return {
    frontend: `  log ring@${RING_NAME} len ${MAX_LINE_BYTES} format raw local0
  log-format "${FIELDS.join(String.raw`\t`)}"
  option dontlognull
  capture request header host len 255
${mode === 'errors' ? FAILED_OR_SLOW : ''}`,
    backend: `  http-request set-var(txn.origin,ifnotexists) ${origin}\n`,
    omit: condition => `  http-request set-log-level silent if ${condition}\n`,
    // Before HAProxy 2.8, no rule can change the log level after the proxy itself has responded.
    success: condition => onlyErrors(`http-request set-log-level silent if ${condition}`),
  }
}
