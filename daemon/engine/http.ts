// Sends one request to the local Docker Engine and streams the response without parsing it.
import { Agent, request, type IncomingMessage } from 'node:http'
import type { Duplex, Readable, Writable } from 'node:stream'
import { abortAfter } from '../../runtime/deadline.ts'
import { onAbort } from '../../runtime/abort.ts'
import type { Clock } from '../../runtime/clock.ts'
import { StatusError, messageOf } from '../../runtime/errors.ts'
import { readBody } from '../../runtime/read-body.ts'
import type { EngineResponseHead } from '../../proto/frame-stream.ts'

/** Size limit for a response that is read into memory. */
const MAX_RESPONSE_BYTES = 64 * 1024 * 1024
const QUERY_LIMIT_MS = 10_000

export interface EngineHttpRequest {
  readonly method: string
  /** The request path and query string, without a host. */
  readonly path: string
  readonly headers: Readonly<Record<string, string>>
  /**
   * Requests a connection upgrade, after which raw bytes flow in both directions. The `upgrade`
   * header may specify a protocol.
   */
  readonly upgrade?: boolean
  /** The request body, for upgrade requests and small requests. */
  readonly body?: Uint8Array
}

/** A response from the engine: status, headers, and the body as a stream. */
export interface EngineHttpResponse extends EngineResponseHead {
  readonly output: Readable
  /**
   * Receives the client's bytes after an upgrade. Undefined if the engine did not upgrade the
   * connection.
   */
  readonly input?: Writable | undefined
}

/**
 * Headers that are not forwarded. These are the hop-by-hop headers and the credential headers,
 * which are dropped so that a user's token never reaches a node.
 */
const UNFORWARDED_HEADERS = new Set([
  'authorization',
  'connection',
  'cookie',
  'expect',
  'host',
  'keep-alive',
  'proxy-connection',
  'skein-session',
  'te',
  'trailer',
  'transfer-encoding',
  'upgrade',
])

/**
 * The header in which a build session lists its gRPC methods. It is repeated once per method.
 * Headers are transported as a map, so the values are joined in transit and split again before they
 * are sent to the engine.
 */
const SESSION_METHODS = 'x-docker-expose-session-grpc-method'

/** Returns the subset of an HTTP message's headers that should be forwarded. */
export function forwardedHeaders(headers: NodeJS.Dict<string | string[]>): Record<string, string> {
  const passed: Record<string, string> = {}
  for (const [name, value] of Object.entries(headers))
    if (value !== undefined && !UNFORWARDED_HEADERS.has(name))
      passed[name] = Array.isArray(value) ? value.join(', ') : value
  return passed
}

/**
 * Removes body-related headers from a request that is sent without a body. Otherwise the engine
 * would wait for the body.
 */
export function withoutBody(headers: Readonly<Record<string, string>>): Record<string, string> {
  return Object.fromEntries(
    Object.entries(headers).filter(([name]) => !/^content-(?:length|type|encoding)$/.test(name)),
  )
}

/**
 * Sends a request to the engine at `socketPath`.
 * @param body streamed to the engine; if omitted, the request's `body` field is sent
 * @throws StatusError Unavailable if the engine cannot be reached, Cancelled if `signal` is aborted
 */
export function requestEngine(
  socketPath: string,
  options: EngineHttpRequest,
  signal: AbortSignal,
  body?: Readable,
): Promise<EngineHttpResponse> {
  return new Promise((resolve, reject) => {
    const { method, path, headers } = options
    const methods = headers[SESSION_METHODS]
    const sent = request({
      socketPath,
      method,
      path,
      agent: options.upgrade ? new Agent() : false,
      headers: {
        ...(body || options.body ? headers : withoutBody(headers)),
        host: 'engine',
        // The engine responds as soon as it has received Content-Length bytes. Without keep-alive,
        // it would then close the connection. The final write that ends the request body would
        // fail, and the response would be lost.
        connection: 'keep-alive',
        ...(options.upgrade && { connection: 'Upgrade', upgrade: headers['upgrade'] ?? 'tcp' }),
        ...(methods && { [SESSION_METHODS]: methods.split(', ') }),
        ...(options.body && { 'content-length': String(options.body.length) }),
        ...(body && headers['content-length'] === undefined && { 'transfer-encoding': 'chunked' }),
      },
    })
    sent.once(
      'close',
      onAbort(signal, () => sent.destroy()),
    )
    sent.on('error', cause => {
      // Unpipe the body stream instead of destroying it, because the response or the error may be
      // sent over the same stream.
      body?.unpipe(sent)
      const message = signal.aborted
        ? 'the request was cancelled'
        : `Docker Engine on this node is not responding: ${messageOf(cause)}`
      reject(new StatusError(signal.aborted ? 'Cancelled' : 'Unavailable', message, { cause }))
    })
    sent.on('response', response => resolve({ ...headOf(response), output: response }))
    sent.on('upgrade', (response, socket: Duplex, head) => {
      if (head.length > 0) socket.unshift(head)
      socket.once(
        'close',
        onAbort(signal, () => socket.destroy()),
      )
      resolve({ ...headOf(response), output: socket, input: socket })
    })
    if (!body) {
      sent.end(options.body)
      return
    }
    body.on('error', () => sent.destroy())
    body.pipe(sent)
  })
}

/** Fetches a JSON resource from the engine. @throws Error if the engine does not respond in time */
export function queryEngine(
  socketPath: string,
  clock: Clock,
  path: string,
  limitMs = QUERY_LIMIT_MS,
): Promise<unknown> {
  return abortAfter(clock, limitMs, async limit => {
    const request = { method: 'GET', path, headers: {} }
    const { output } = await requestEngine(socketPath, request, limit)
    return JSON.parse(await readResponseText(output)) as unknown
  })
}

/** @throws StatusError ResourceExhausted for a response over the size limit */
export async function readResponseText(output: AsyncIterable<Uint8Array>): Promise<string> {
  return (await readBody(output, MAX_RESPONSE_BYTES, "the engine's response")).toString('utf8')
}

function headOf(response: IncomingMessage): EngineResponseHead {
  return { status: response.statusCode ?? 502, headers: forwardedHeaders(response.headers) }
}
