// The HTTP/2 settings. HAProxy stops reading a connection when one stream's buffers are full, which
// blocks all of its streams (see docs/decisions/0016-haproxy-as-the-proxy.md).
import type { HaproxyHost } from '../types.ts'

/** An upload can send this much in each round trip. */
const UPLOAD_WINDOW_BYTES = 1_048_576

/** The parts of the configuration that depend on the version. Each is empty or ends with a newline. */
export interface Http2Settings {
  readonly global: string
  /** For the defaults of the routes' backends. */
  readonly backend: string
}

/**
 * Each concurrent request gets its own connection to the task. That also avoids
 * https://github.com/haproxy/haproxy/issues/2388, which closes a connection if another stream's
 * data fills the buffer behind a response's trailers.
 */
export function http2Settings({ version: [major, minor] }: HaproxyHost): Http2Settings {
  // "add server" rejects max-reuse and ignores default-server, but 2.6.12 leaves the value at 0
  // (_srv_parse_init). The option has no effect on HTTP/1.1.
  if (major * 100 + minor < 208)
    return {
      global: `  tune.h2.initial-window-size ${UPLOAD_WINDOW_BYTES}\n`,
      backend: '  default-server max-reuse 0\n',
    }
  return {
    global: `  tune.h2.fe.initial-window-size ${UPLOAD_WINDOW_BYTES}
  tune.h2.be.max-concurrent-streams 1
`,
    backend: '',
  }
}

/**
 * After an early response, a client can end its stream without sending the announced length, as
 * curl does. HAProxy 2.6 and 3.0 then reuse the task's connection, and the task reads the next
 * request as the rest of the body. These rules for the backends' defaults close that connection
 * instead. The task is not told, because it would close first, which can destroy its response.
 */
export function unfinishedUploadRules({ version: [major, minor] }: HaproxyHost): string {
  if (major * 100 + minor >= 304) return ''
  return `  option http-pretend-keepalive
  http-request set-var(txn.body_bytes) req.body_len if { fc_http_major 2 } { req.hdr_val(content-length) gt 0 }
  http-request set-header connection close if { var(txn.body_bytes) -m found } { req.hdr_val(content-length),sub(txn.body_bytes) gt 0 }
`
}
