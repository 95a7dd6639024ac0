// Sends a manager's requests to certificate authorities, name servers, routed host names and
// alert channels.
import { request as httpRequest, type ClientRequest, type IncomingMessage } from 'node:http'
import { Agent, request as httpsRequest } from 'node:https'
import type { InternetClient, InternetResponse } from '../../manager/certificates/internet.ts'
import { systemClock } from '../../runtime/clock.ts'
import { withTimeout } from '../../runtime/deadline.ts'
import { messageOf } from '../../runtime/errors.ts'
import { readBody } from '../../runtime/read-body.ts'
import { publishedAddresses } from './published-addresses.ts'
import { publishedText } from './published-text.ts'

const LOOKUP_TIMEOUT_MS = 5_000
const REQUEST_LIMITS = { timeoutMs: 30_000, maxBytes: 1024 * 1024 }
const PROBE_LIMITS = { timeoutMs: 3_000, maxBytes: 256 * 1024 }
/** RFC 8555 requires a user agent. */
const HEADERS = { 'user-agent': 'skein' }

export const internetClient: InternetClient = {
  resolveHost: name =>
    withTimeout(systemClock, LOOKUP_TIMEOUT_MS, 'the DNS lookup', publishedAddresses(name)),

  resolveText: name => publishedText(name),

  async request({ method, url, headers, body, rootPem, allowHttp, signal: cancelled }) {
    const { protocol } = new URL(url)
    const isPlain = protocol === 'http:' && allowHttp === true
    if (protocol !== 'https:' && !isPlain) throw new Error(`${url} is not an https:// URL`)
    // Plain HTTP is for private networks, and a proxy could read its credentials.
    const proxy = isPlain ? undefined : configuredProxy()
    return exchange(REQUEST_LIMITS, cancelled, signal => {
      const options = { method, headers: { ...HEADERS, ...headers }, signal }
      if (isPlain) return httpRequest(url, { ...options, agent: false }).end(body)
      const agent = proxy ? agentFor(proxy) : false
      return httpsRequest(url, { ...options, ...(rootPem && { ca: rootPem }), agent }).end(body)
    }).catch((cause: unknown) => {
      if (!proxy) throw cause
      const hint = `the daemon uses the proxy ${proxy.host}; check its HTTPS_PROXY and NO_PROXY`
      throw new Error(`${messageOf(cause)} (${hint})`, { cause })
    })
  },

  probe: ({ address, port, host, path }) =>
    exchange(PROBE_LIMITS, undefined, signal =>
      httpRequest({
        host: address,
        port,
        path,
        headers: { ...HEADERS, host },
        agent: false,
        signal,
      }).end(),
    ),
}

/** Returns the proxy that the environment selects. Errors omit its URL, which may have a password. */
function configuredProxy(): URL | undefined {
  const found = process.env['https_proxy'] || process.env['HTTPS_PROXY']
  if (!found) return undefined
  // Like curl and Docker, assume http:// if the value has no scheme.
  const proxy = found.includes('://') ? found : `http://${found}`
  if (/^https?:/i.test(proxy) && URL.canParse(proxy)) return new URL(proxy)
  throw new Error("the daemon's proxy is not valid; set HTTPS_PROXY to an http:// or https:// URL")
}

function agentFor(proxy: URL): Agent {
  const direct = process.env['no_proxy'] || process.env['NO_PROXY'] || ''
  const proxyEnv = { HTTPS_PROXY: proxy.href, NO_PROXY: direct.replaceAll(/\s+/g, ',') }
  // A signal does not close the connection to a proxy that has not answered yet.
  return new Agent({ proxyEnv, timeout: REQUEST_LIMITS.timeoutMs })
}

async function exchange(
  { timeoutMs, maxBytes }: typeof REQUEST_LIMITS,
  cancelled: AbortSignal | undefined,
  send: (signal: AbortSignal) => ClientRequest,
): Promise<InternetResponse> {
  const limit = AbortSignal.timeout(timeoutMs)
  const signal = cancelled ? AbortSignal.any([limit, cancelled]) : limit
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      signal.addEventListener('abort', () => reject(signal.reason))
      send(signal).on('response', resolve).on('error', reject)
    })
    const body = await readBody(response, maxBytes, 'the response')
    const headers = Object.entries(response.headers).map(([name, value]) => [name, String(value)])
    return {
      status: response.statusCode ?? 0,
      headers: Object.fromEntries(headers),
      body: body.toString('utf8'),
    }
  } catch (cause) {
    // If all addresses of a name fail, Node.js reports an AggregateError without a message.
    const reason = messageOf(cause instanceof AggregateError ? cause.errors[0] : cause)
    throw new Error(limit.aborted ? `no response within ${timeoutMs / 1_000} s` : reason, { cause })
  }
}
