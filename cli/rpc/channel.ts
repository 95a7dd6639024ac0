// The CLI's gRPC client (https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md). It is the
// same for the local socket, HTTPS and SSH, which differ only in how they dial.
import type { GrpcMethod } from '../../proto/grpc.ts'
import { FrameReader, framed } from '../../proto/raw-frame.ts'
import { errorOfTrailers } from '../../proto/status.ts'
import { onAbort } from '../../runtime/abort.ts'
import type { Clock } from '../../runtime/clock.ts'
import { type Code, StatusError, messageOf } from '../../runtime/errors.ts'
import { Exchange } from './exchange.ts'
import type { HeaderFields } from './hpack.ts'
import { type DaemonSocket, Http2Connection } from './http2.ts'

/** After a failed attempt to connect, which may be an SSH login, calls fail for this long. */
const REDIAL_MS = 1_000

/** gRPC's status for a response that has none, such as a proxy's. Other responses are Unknown. */
const HTTP_CODES: Readonly<Record<string, Code>> = {
  200: 'Internal',
  400: 'Internal',
  401: 'Unauthenticated',
  403: 'PermissionDenied',
  404: 'Unimplemented',
  429: 'Unavailable',
  502: 'Unavailable',
  503: 'Unavailable',
  504: 'Unavailable',
}

export interface RpcTarget {
  /** Resolves with a connection that may be trusted with `headers`. The signal abandons it. */
  readonly dial: (signal: AbortSignal) => Promise<DaemonSocket>
  /** Headers for every call. They replace the defaults, which suit a Unix socket. */
  readonly headers?: Readonly<Record<string, string>>
}

export interface RpcCallOptions {
  /** Ends the call with Cancelled. */
  readonly signal: AbortSignal
  /** Ends the call with DeadlineExceeded. By default, there is no timeout. */
  readonly timeoutMs?: number
}

export interface RpcCall {
  /** Sends a request. `onSent` is called when the server has made room for all of it. */
  send(request: unknown, onSent?: () => void): void
  /** Throws StatusError if the call fails. It must be read, and leaving it cancels the call. */
  readonly responses: AsyncGenerator<unknown, void, undefined>
}

/** Connects on the first call, and again on the first call after the connection was lost. */
export class RpcChannel {
  readonly #target: RpcTarget
  readonly #clock: Clock
  readonly #closing = new AbortController()
  #connection: Http2Connection | undefined
  #failedDial: { readonly error: unknown; readonly untilMs: number } | undefined

  constructor(target: RpcTarget, clock: Clock) {
    this.#target = target
    this.#clock = clock
  }

  /** @throws StatusError */
  async unary(method: GrpcMethod, request: unknown, options: RpcCallOptions): Promise<unknown> {
    let response: unknown
    for await (response of this.stream(method, request, options));
    if (response === undefined) throw new StatusError('Unimplemented', 'the response is empty')
    return response
  }

  /** Sends one request, and returns the responses. */
  stream(method: GrpcMethod, request: unknown, options: RpcCallOptions): RpcCall['responses'] {
    const body = bodyOf(method, request)
    const { connection, exchange, responses } = this.#start(method, options)
    connection.send(exchange, body, true)
    return responses
  }

  /** Starts a call that streams requests until the server ends it. */
  open(method: GrpcMethod, options: RpcCallOptions): RpcCall {
    const { connection, exchange, responses } = this.#start(method, options)
    return {
      send: (request, onSent) => connection.send(exchange, bodyOf(method, request), false, onSent),
      responses,
    }
  }

  /** Disconnects. Calls that are still open fail with Cancelled. */
  close(): void {
    this.#connection?.close(cancelled())
    this.#closing.abort()
  }

  #start(
    method: GrpcMethod,
    { signal, timeoutMs }: RpcCallOptions,
  ): { connection: Http2Connection; exchange: Exchange; responses: RpcCall['responses'] } {
    if (signal.aborted || this.#closing.signal.aborted) throw cancelled()
    if (this.#connection?.isClosing !== false) this.#connection = new Http2Connection(this.#dial())
    const connection = this.#connection
    const exchange = new Exchange({
      ':method': 'POST',
      ':path': method.path,
      ':scheme': 'http',
      ':authority': 'localhost',
      'content-type': 'application/grpc',
      te: 'trailers',
      ...(timeoutMs !== undefined && { 'grpc-timeout': `${Math.ceil(timeoutMs)}m` }),
      ...this.#target.headers,
    })
    connection.start(exchange)
    const expire = (): void =>
      connection.cancel(exchange, new StatusError('DeadlineExceeded', 'the call timed out'))
    const cancelTimer = timeoutMs === undefined ? undefined : this.#clock.after(timeoutMs, expire)
    const ignoreAbort = onAbort(signal, () => connection.cancel(exchange, cancelled()))

    async function* responses(): RpcCall['responses'] {
      const reader = new FrameReader(Infinity)
      try {
        for (let chunks; (chunks = await connection.read(exchange)).length > 0;) {
          if (exchange.headers.get(':status') !== '200') break
          for (const message of chunks.flatMap(chunk => reader.push(chunk))) {
            if (signal.aborted) throw cancelled()
            yield responseOf(method, message)
          }
        }
        requireSuccess(exchange.headers)
        if (reader.hasPartialMessage) throw new StatusError('Internal', 'the response is truncated')
      } finally {
        cancelTimer?.()
        ignoreAbort()
        if (!exchange.hasEnded) connection.cancel(exchange, cancelled())
      }
    }
    return { connection, exchange, responses: responses() }
  }

  async #dial(): Promise<DaemonSocket> {
    const failed = this.#failedDial
    if (failed && this.#clock.monotonic() < failed.untilMs) throw failed.error
    try {
      return await this.#target.dial(this.#closing.signal)
    } catch (error) {
      this.#failedDial = { error, untilMs: this.#clock.monotonic() + REDIAL_MS }
      throw error
    }
  }
}

function cancelled(): StatusError {
  return new StatusError('Cancelled', 'the call was cancelled')
}

function bodyOf(method: GrpcMethod, request: unknown): Buffer {
  return Buffer.concat(framed([method.requestSerialize(request)]))
}

function responseOf(method: GrpcMethod, bytes: Buffer): unknown {
  try {
    return method.responseDeserialize(bytes)
  } catch (cause) {
    const message = `cannot decode the response of ${method.path}: ${messageOf(cause)}`
    throw new StatusError('Internal', message, { cause })
  }
}

function requireSuccess(headers: HeaderFields): void {
  if (headers.get('grpc-status') === '0') return
  if (headers.has('grpc-status')) throw errorOfTrailers(name => headers.get(name))
  const status = headers.get(':status') ?? ''
  const message = `the server responded with HTTP status ${status} and no gRPC status`
  throw new StatusError(HTTP_CODES[status] ?? 'Unknown', message)
}
