// If a task resets an unfinished upload, HAProxy 2.6 runs no rule and refuses the HTTP/2 stream, so
// the client resends it. Only a Lua filter can still respond. A filter cannot share a request with
// the main script, so uploads pass through the proxy twice (see docs/design/proxy.md).
import type { HaproxyHost } from '../types.ts'
import { FILTER_FILE } from './names.ts'
import { IS_SAFE, SMALL_BODY_BYTES, UNLIMITED } from './unanswered.ts'

/** Parts of the configuration. Each is empty or ends with a newline. */
interface UploadRelay {
  readonly global: string
  readonly frontend: string
  readonly backend: string
}

export function uploadRelay({ dir, version: [major, minor] }: HaproxyHost): UploadRelay {
  if (major * 100 + minor >= 208) return { global: '', frontend: '', backend: '' }
  // Without a declared length, a cancelled upload would look complete after the relay.
  const isLarge = `{ req.hdr_val(content-length) gt ${SMALL_BODY_BYTES} }`
  return {
    global: `  lua-load-per-thread ${dir}/${FILTER_FILE}\n`,
    // The second pass has no TLS, so it is not relayed again.
    frontend: `  http-request set-var(txn.handover) str(upload_relay) if !${IS_SAFE} ${isLarge} { ssl_fc_alpn -m str h2 }\n`,
    backend: `backend upload_relay from common
  # The second pass logs the request and applies the idle timeout.
  http-request set-log-level silent
  timeout server ${UNLIMITED}
  filter lua.ensure_response
  http-after-response set-var(txn.has_response) bool(1)
  # With HTTP/1.1, the close after an early response could overtake it.
  server current unix@${dir}/https.sock send-proxy-v2 proto h2 max-reuse 0 pool-max-conn 0
`,
  }
}
