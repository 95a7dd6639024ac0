// Interprets a receiver's response, and removes the channel's secrets from it.
import { retryAfterMs } from '../../runtime/retry-after.ts'
import { sanitizeLine } from '../../runtime/text.ts'
import type { ParsedDestination } from './destination.ts'
import { shorten } from './message.ts'
import { type DeliveryAdvice, DeliveryError } from './notification.ts'

export interface ChannelResponse {
  readonly status: number
  readonly headers: Readonly<Record<string, string>>
  readonly body: string
}

const RESPONSE_BYTES_MAX = 300
const RETRY_AFTER_MS_MAX = 3_600_000
/** A shorter secret is hidden only where it is a whole word, so that the rest stays readable. */
const DISTINCTIVE_LENGTH = 8

/**
 * Returns the status and body of a successful response.
 * @throws DeliveryError for any other. Its message may still contain secrets.
 */
export function acceptResponse({ status, headers, body }: ChannelResponse, nowMs: number): string {
  const text = `HTTP ${status} ${body}`
  if (status >= 200 && status < 300) return text
  if (status >= 300 && status < 400)
    throw new DeliveryError(`HTTP ${status}: redirects are not followed; use the final URL`, {
      permanent: true,
    })
  throw new DeliveryError(text, adviceOf({ status, headers, body }, nowMs))
}

/** Returns whether and when to repeat a request that has failed. */
export function adviceOf(
  { status, headers, body }: ChannelResponse,
  nowMs: number,
): DeliveryAdvice {
  const waitMs = requestedDelayMs(headers['retry-after'], body, nowMs)
  const isTransient = status >= 500 || status === 408 || status === 429 || waitMs !== undefined
  return { permanent: !isTransient, retryAfterMs: waitMs }
}

/** Returns a receiver's text as one short line, without any part of the channel's credentials. */
export function withoutSecrets(
  text: string,
  destination: ParsedDestination,
  signingSecret: string,
): string {
  const patterns = [...new Set([signingSecret, ...secretsOf(destination)].flatMap(encodings))]
    .filter(secret => secret !== '')
    .toSorted((a, b) => b.length - a.length)
    .map(secret => {
      const literal = RegExp.escape(secret)
      return secret.length < DISTINCTIVE_LENGTH
        ? `(?<![a-zA-Z\\d])${literal}(?![a-zA-Z\\d])`
        : literal
    })
  const hidden =
    patterns.length > 0 ? text.replace(new RegExp(patterns.join('|'), 'g'), '***') : text
  return shorten(sanitizeLine(hidden.replace(/\s+/g, ' ').trim()), RESPONSE_BYTES_MAX)
}

function secretsOf({ type, url, user, password }: ParsedDestination): readonly string[] {
  const login = [user, password, url.username, url.password]
  // These are the forms of HTTP's Basic scheme and of SMTP's PLAIN and LOGIN mechanisms.
  const encoded = [`${user}:${password}`, `\0${user}\0${password}`, user, password].map(each =>
    Buffer.from(each).toString('base64'),
  )
  const credentials = user + password === '' ? [] : [...login, ...encoded]
  if (type === 'email') return credentials
  const parts = url.pathname.split(/[/:]/)
  const values = url.search.split(/[?&]/).map(pair => pair.slice(pair.indexOf('=') + 1))
  const decoded = parts.map(part => new URLSearchParams(`part=${part}`).get('part') ?? '')
  return [...credentials, ...parts, ...decoded, ...values, ...url.searchParams.values()]
}

function encodings(secret: string): readonly string[] {
  return [secret, encodeURIComponent(secret), JSON.stringify(secret).slice(1, -1)]
}

/** The header has seconds or a date. Discord and Telegram put seconds in the body. */
function requestedDelayMs(
  header: string | undefined,
  body: string,
  nowMs: number,
): number | undefined {
  const waitMs = retryAfterMs(header ?? /"retry_after"\s*:\s*([\d.]+)/.exec(body)?.[1], nowMs) ?? 0
  return waitMs > 0 ? Math.min(Math.ceil(waitMs), RETRY_AFTER_MS_MAX) : undefined
}
