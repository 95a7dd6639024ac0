// Sends a manager's requests to certificate authorities, name servers, routed host names and
// alert channels.
import { request as httpRequest, type ClientRequest, type IncomingMessage } from 'node:http'
import { request as httpsRequest } from 'node:https'
import { checkServerIdentity } from 'node:tls'
import { HttpsProxyAgent } from 'https-proxy-agent'
import { getProxyForUrl } from 'proxy-from-env'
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
    const proxy = isPlain ? undefined : proxyFor(url)
    return exchange(REQUEST_LIMITS, limit => {
      const signal = cancelled ? AbortSignal.any([limit, cancelled]) : limit
      const options = { method, headers: { ...HEADERS, ...headers }, signal }
      if (isPlain) return httpRequest(url, { ...options, agent: false }).end(body)
      const request: ClientRequest = httpsRequest(url, {
        ...options,
        ...(rootPem === '' ? {} : { ca: rootPem }),
        agent: proxy ? new HttpsProxyAgent(proxy, { signal }) : false,
        // The agent omits the host, so an IP address would be verified as "localhost".
        checkServerIdentity: (_, peer) => checkServerIdentity(request.host, peer),
      })
      // The agent would otherwise present the proxy's response as the server's.
      request.on('proxyConnect', ({ statusCode }: { statusCode: number }) => {
        if (statusCode !== 200)
          request.destroy(new Error(`CONNECT failed with status ${statusCode}`))
      })
      return request.end(body)
    }).catch((cause: unknown) => {
      if (!proxy) throw cause
      const hint = `through the proxy ${proxy.host}; check the daemon's HTTPS_PROXY and NO_PROXY`
      throw new Error(`${messageOf(cause)} (${hint})`, { cause })
    })
  },

  probe: ({ address, port, host, path }) =>
    exchange(PROBE_LIMITS, signal =>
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
function proxyFor(url: string): URL | undefined {
  const found = getProxyForUrl(url)
  if (found === '') return undefined
  // The library adds https:// to a value without a scheme, whereas curl and Docker assume http://.
  const proxy = Object.values(process.env).includes(found) ? found : found.replace('https', 'http')
  if (/^https?:/i.test(proxy) && URL.canParse(proxy)) return new URL(proxy)
  throw new Error("the daemon's proxy is not valid; set HTTPS_PROXY to an http:// or https:// URL")
}

async function exchange(
  { timeoutMs, maxBytes }: typeof REQUEST_LIMITS,
  send: (limit: AbortSignal) => ClientRequest,
): Promise<InternetResponse> {
  const limit = AbortSignal.timeout(timeoutMs)
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      send(limit).on('response', resolve).on('error', reject)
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
