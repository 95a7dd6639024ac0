// Response types shared by all HTTP servers, and the functions that write them.
import { once } from 'node:events'
import type { ServerResponse } from 'node:http'
import type { Writable } from 'node:stream'
import type { ConsoleErrorResponse } from '../../../proto/console.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { StatusError, httpStatus, toStatusError } from '../../../runtime/errors.ts'
import { JsonList, hasLongList, jsonInSlices } from './json-slices.ts'

/**
 * A route's response: JSON, plain text, content of another type, an empty body, or a byte stream.
 */
export type HttpResponse =
  | { readonly status: number; readonly json: unknown; readonly headers?: ResponseHeaders }
  | { readonly status: number; readonly text: string; readonly headers?: ResponseHeaders }
  | {
      readonly status: number
      readonly type: string
      readonly content: string | readonly Uint8Array[]
      readonly headers?: ResponseHeaders
    }
  | { readonly status: number; readonly headers?: ResponseHeaders }
  | {
      readonly status: number
      /** Content type of the stream. If omitted, `headers` must set it. */
      readonly type?: string
      readonly stream: AsyncIterable<Uint8Array>
      /** The stream that receives the client's data after a protocol upgrade (status 101). */
      readonly input?: Writable | undefined
      readonly headers?: ResponseHeaders
    }

export type ResponseHeaders = Readonly<Record<string, string>>

/** Creates a 200 response with a JSON value. Use okList() for lists. */
export const ok = <T>(json: T extends readonly unknown[] ? never : T): HttpResponse => ({
  status: 200,
  json,
})
export const created = (json: unknown): HttpResponse => ({ status: 201, json })
/** Creates a 200 response with a list. A long list is converted and written in chunks. */
export function okList<T>(
  items: readonly T[],
  convert: (item: T) => unknown = item => item,
): HttpResponse {
  return { status: 200, json: new JsonList(items, convert) }
}

/**
 * Creates a success response with an empty body. Docker uses 200 or 204, depending on the object
 * type.
 */
export const done = (status: 200 | 204 = 200): HttpResponse => ({ status })

/** Headers for user-specific responses, which must not be cached. */
export const UNCACHED = {
  'Cache-Control': 'no-store',
  'X-Content-Type-Options': 'nosniff',
} as const

/** Creates an error response in the format that the console expects. */
export function errorWithCode(thrown: unknown): HttpResponse {
  const { code, message, reason } = toStatusError(thrown)
  const isHandled =
    reason === 'needs-force' || reason === 'stale-plan' || reason === 'stale-version'
  const json = {
    code,
    message,
    ...(isHandled && { reason }),
  } satisfies ConsoleErrorResponse
  return { status: httpStatus(code), json, headers: UNCACHED }
}

/** Formats a raw HTTP error response for a connection that no HTTP server manages. */
export function rawRejection(status: number, message: string): string {
  const body = `${JSON.stringify({ message })}\n`
  const head = [
    `HTTP/1.1 ${status} `,
    'Content-Type: application/json',
    `Content-Length: ${Buffer.byteLength(body)}`,
    'Connection: close',
  ]
  return `${head.join('\r\n')}\r\n\r\n${body}`
}

/** HTTP status for an oversized body, which routes report as ResourceExhausted. */
const TOO_LARGE = 413

/**
 * Maximum error message length in characters. Messages can include names from the request, which
 * may be of any length.
 */
const MAX_MESSAGE = 1_500

/** Converts an error to a response in Docker's error format. */
export function dockerErrorResponse(thrown: unknown): HttpResponse {
  const error = toStatusError(thrown)
  const status = error.code === 'ResourceExhausted' ? TOO_LARGE : httpStatus(error.code)
  const { message } = error
  const bounded = message.length > MAX_MESSAGE ? `${message.slice(0, MAX_MESSAGE)}…` : message
  return { status, json: { message: bounded } }
}

/**
 * Docker returns 404, never 405, for both an unknown path and an unsupported method (moby
 * server.go).
 */
export function notFound(): StatusError {
  return new StatusError('NotFound', 'page not found')
}

/** Maximum time that a client may take to read a complete response. */
const READ_TIMEOUT_MS = 60_000
/**
 * How long to wait for a client that has stopped reading a stream while data is pending. The
 * timeout is long so that users can view the output in a pager.
 */
const STALL_LIMIT_MS = 3_600_000

/** Returns a signal that is aborted when the response is complete or the client disconnects. */
export function closeSignal(response: ServerResponse): AbortSignal {
  const closed = new AbortController()
  response.once('close', () => closed.abort())
  response.req.on('error', () => closed.abort())
  return closed.signal
}

/**
 * Writes the result of `handle`, or an error response if it throws.
 * @param handle returns nothing if it has written the response directly
 */
export function respond(
  response: ServerResponse,
  clock: Clock,
  handle: (signal: AbortSignal) => Promise<HttpResponse | void>,
  onError: (thrown: unknown) => HttpResponse,
): void {
  const signal = closeSignal(response)
  handle(signal)
    .then(result => result && send(response, result, signal, clock))
    .catch((thrown: unknown) => {
      if (signal.aborted) throw thrown
      const result = onError(thrown)
      if (response.headersSent) throw thrown
      return send(response, result, signal, clock)
    })
    .catch(() => response.destroy())
}

/**
 * Writes a response, and closes the connection if the client does not read it in time. Clients
 * recognize errors by the content type, which must be exactly application/json.
 */
export async function send(
  response: ServerResponse,
  result: HttpResponse,
  signal: AbortSignal,
  clock: Clock,
): Promise<void> {
  for (const [name, value] of Object.entries(result.headers ?? {})) response.setHeader(name, value)
  if ('stream' in result) {
    response.writeHead(result.status, result.type ? { 'Content-Type': result.type } : {})
    response.flushHeaders()
    await pipe(result.stream, response, signal, clock)
    return
  }
  if ('json' in result && hasLongList(result.json)) {
    response.writeHead(result.status, { 'Content-Type': 'application/json' })
    await pipe(jsonInSlices(result.json, clock), response, signal, clock)
    return
  }
  const { type, content } = contentOf(result)
  const parts = typeof content === 'string' ? [content] : content
  const length = parts.reduce((sum, part) => sum + Buffer.byteLength(part), 0)
  if (type !== undefined) response.setHeader('Content-Type', type)
  if (result.status !== 204) response.setHeader('Content-Length', length)
  response.writeHead(result.status)
  // Do not start the timer if the client has already disconnected, because no further event would
  // arrive to cancel it.
  if (signal.aborted) return void response.destroy()
  const cancel = clock.after(READ_TIMEOUT_MS, () => response.destroy())
  response.once('close', cancel).once('finish', cancel)
  const written = response.req.method === 'HEAD' ? [] : parts
  for (const part of written.slice(0, -1)) response.write(part)
  response.end(written.at(-1))
}

function contentOf(result: HttpResponse): {
  type?: string
  content: string | readonly Uint8Array[]
} {
  if ('json' in result)
    return { type: 'application/json', content: `${JSON.stringify(result.json)}\n` }
  if ('text' in result) return { type: 'text/plain; charset=utf-8', content: result.text }
  return 'content' in result ? result : { content: '' }
}

/** Writes the stream as fast as the client reads it. */
async function pipe(
  stream: AsyncIterable<Uint8Array>,
  response: ServerResponse,
  signal: AbortSignal,
  clock: Clock,
): Promise<void> {
  for await (const chunk of stream) {
    if (signal.aborted) return
    if (!response.write(chunk)) await drained(response, signal, { clock, ms: STALL_LIMIT_MS })
  }
  response.end()
}

/**
 * Waits until the client has read the buffered output or has disconnected.
 * @param limit closes the connection after this timeout
 */
export async function drained(
  output: Writable,
  signal: AbortSignal,
  limit?: { readonly clock: Clock; readonly ms: number },
): Promise<void> {
  const cancel = limit?.clock.after(limit.ms, () => output.destroy())
  await once(output, 'drain', { signal }).catch(() => undefined)
  cancel?.()
}
