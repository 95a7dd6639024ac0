// A bidirectional gRPC client for pre-encoded messages, built directly on Node's HTTP/2 module. It
// uses the standard wire format (https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md),
// so it works with any gRPC server. It exists because grpc-js copies each outgoing message twice
// and passes it through four promises, which accounts for most of the cost of a message between
// managers.
import type { ChannelCredentials } from '@grpc/grpc-js'
import * as http2 from 'node:http2'
import { type Socket, connect } from 'node:net'
import { splitAddress } from '../runtime/address.ts'
import type { Clock } from '../runtime/clock.ts'
import type { Duplex } from '../runtime/duplex.ts'
import { StatusError, codeFromGrpc, messageOf } from '../runtime/errors.ts'
import { type EndListener, EndSignal, Inbox } from '../runtime/listeners.ts'
import { handshake } from './grpc-internals/client-credentials.ts'
import { FrameReader, framed } from './raw-frame.ts'

/** The connect timeout, the ping interval and the ping timeout. */
const CONNECT_MS = 3_000
const PING_EVERY_MS = 2_000
const PING_TIMEOUT_MS = 2_000
/**
 * HTTP/2 session memory limit in MB. It is set high because the caller already uses `backlog` to
 * limit unsent data. The default limit would be reached before the caller's limit and would delay
 * pings.
 */
const MAX_SESSION_MEMORY = 1024
const CANCEL = http2.constants.NGHTTP2_CANCEL

export interface RawCall {
  /** Server address (host:port). */
  readonly address: string
  /** The method path, for example `/skein.v1.Raft/Messages`. */
  readonly path: string
  readonly credentials: ChannelCredentials
  readonly clock: Clock
  /** Called with the round-trip time of each ping in seconds. */
  readonly onPong?: ((seconds: number) => void) | undefined
}

type Bytes = readonly Uint8Array[]

/**
 * Opens the call on a new connection. Each item sent is one message, passed as a list of parts that
 * must not be modified afterwards.
 */
export function rawDuplex(call: RawCall): Duplex<Uint8Array, Bytes> {
  return new RawStream(call)
}

class RawStream implements Duplex<Uint8Array, Bytes> {
  readonly #call: RawCall
  readonly #reader = new FrameReader()
  /** Messages sent before the connection was established. */
  #waiting: Bytes[] = []
  #backlog = 0
  /** Number of messages that the connection has accepted. */
  #written = 0
  #socket: Socket | undefined
  #session: http2.ClientHttp2Session | undefined
  #stream: http2.ClientHttp2Stream | undefined
  #cancelTimer: (() => void) | undefined
  readonly #inbox = new Inbox<Uint8Array>()
  readonly #end = new EndSignal()
  #ended = false

  constructor(call: RawCall) {
    this.#call = call
    this.#cancelTimer = call.clock.after(CONNECT_MS, () =>
      this.#fail(`connection timed out after ${CONNECT_MS} ms`),
    )
    this.#connect().catch((error: unknown) => this.#fail(error))
  }

  get backlog(): number {
    return this.#backlog
  }

  send(message: Bytes): void {
    if (this.#ended) return
    this.#backlog++
    if (this.#stream === undefined) this.#waiting.push(message)
    else this.#write(this.#stream, message)
  }

  end(error?: StatusError): void {
    if (this.#ended) return
    if (error === undefined && this.#stream !== undefined) this.#stream.end()
    else this.#stream?.close(CANCEL)
    this.#settle(error)
  }

  onMessage(listener: (message: Uint8Array) => void): void {
    this.#inbox.listen(listener)
  }

  onEnd(listener: EndListener): void {
    this.#end.listen(listener)
  }

  async #connect(): Promise<void> {
    const { address, credentials } = this.#call
    const socket = connect(splitAddress(address))
    this.#socket = socket
    await new Promise<void>((resolve, reject) => {
      socket.once('connect', resolve)
      socket.once('error', reject)
      socket.once('close', () => reject(new Error('the connection was closed')))
    })
    const secured = await handshake(credentials, address, socket)
    if (this.#ended) return void socket.destroy()
    this.#open(secured.socket, secured.secure ? 'https' : 'http')
  }

  #open(socket: Socket, scheme: string): void {
    const { address, path } = this.#call
    const session = http2.connect(`${scheme}://${address}`, {
      createConnection: () => socket,
      maxSessionMemory: MAX_SESSION_MEMORY,
    })
    const lost = (error?: Error): void => this.#fail(error ?? 'the connection was lost')
    session.on('error', lost)
    session.on('goaway', () => lost())
    session.on('close', () => lost())
    const stream = session.request({
      ':method': 'POST',
      ':path': path,
      'content-type': 'application/grpc+proto',
      te: 'trailers',
    })
    this.#session = session
    this.#stream = stream
    stream.on('response', headers => {
      if (headers[':status'] !== 200) this.#fail(`unexpected HTTP status ${headers[':status']}`)
      else this.#statusOf(headers)
    })
    stream.on('trailers', headers => this.#statusOf(headers))
    stream.on('data', (chunk: Buffer) => this.#received(chunk))
    stream.on('error', lost)
    stream.on('close', () => lost())
    this.#cancelTimer?.()
    this.#ping(session)
    for (const message of this.#waiting.splice(0)) this.#write(stream, message)
  }

  #write(stream: http2.ClientHttp2Stream, message: Bytes): void {
    const pieces = framed(message)
    const last = pieces.length - 1
    stream.cork()
    for (const [i, piece] of pieces.entries())
      stream.write(piece, i < last ? undefined : this.#onWritten)
    stream.uncork()
  }

  readonly #onWritten = (): void => {
    this.#backlog--
    this.#written++
  }

  #received(chunk: Buffer): void {
    try {
      for (const message of this.#reader.push(chunk)) {
        if (this.#ended) return
        this.#inbox.push(message)
      }
    } catch (error) {
      this.#fail(error)
    }
  }

  /**
   * Reads the call's status, which arrives in the trailers, or in the headers if the response has
   * no other content.
   */
  #statusOf(headers: http2.IncomingHttpHeaders): void {
    const status = headers['grpc-status']
    if (status === undefined) return
    const code = Number(status)
    const text = unescaped(String(headers['grpc-message'] ?? ''))
    this.#settle(code === 0 ? undefined : new StatusError(codeFromGrpc(code), text))
  }

  /** Sends a ping, to detect a connection that was lost without reporting an error. */
  #ping(session: http2.ClientHttp2Session): void {
    this.#cancelTimer = this.#call.clock.after(PING_EVERY_MS, () => {
      this.#startPingTimeout()
      session.ping((error, durationMs) => {
        if (error !== null || this.#ended) return
        this.#cancelTimer?.()
        this.#call.onPong?.(durationMs / 1000)
        this.#ping(session)
      })
    })
  }

  /**
   * Starts the ping timeout. On a slow connection the ping may be queued behind megabytes of
   * outgoing data, so the timeout is extended as long as data is still being sent.
   */
  #startPingTimeout(): void {
    const taken = this.#written
    this.#cancelTimer = this.#call.clock.after(PING_TIMEOUT_MS, () => {
      if (this.#written > taken) this.#startPingTimeout()
      else this.#fail(`ping timed out after ${PING_TIMEOUT_MS} ms`)
    })
  }

  /**
   * Closes the session gracefully once the remaining data has been sent, or destroys it after a
   * timeout.
   */
  #close(session: http2.ClientHttp2Session): void {
    const cancel = this.#call.clock.after(CONNECT_MS, () => this.#destroy(session))
    session.once('close', cancel)
    session.close()
  }

  /**
   * Destroys the session and its socket. Otherwise, a session that is already closing would wait
   * for the peer to close the socket.
   */
  #destroy(session: http2.ClientHttp2Session): void {
    session.destroy()
    this.#socket?.destroy()
  }

  #fail(cause: unknown): void {
    if (this.#ended) return
    const { address } = this.#call
    const why = typeof cause === 'string' ? cause : messageOf(cause)
    const error =
      cause instanceof StatusError
        ? cause
        : new StatusError('Unavailable', `${address}: ${why}`, { cause })
    this.#stream?.close(CANCEL)
    this.#settle(error)
  }

  #settle(error: StatusError | undefined): void {
    if (this.#ended) return
    this.#ended = true
    this.#cancelTimer?.()
    this.#waiting = []
    if (this.#session === undefined) this.#socket?.destroy()
    else if (error === undefined) this.#close(this.#session)
    else this.#destroy(this.#session)
    this.#end.emit(error)
  }
}

/**
 * Decodes gRPC's percent-encoding of non-ASCII text. Invalid input is returned unchanged, as the
 * spec requires: "invalid values MUST NOT be thrown away".
 */
function unescaped(message: string): string {
  try {
    return decodeURIComponent(message)
  } catch {
    return message
  }
}
