// The client side of an HTTP/2 connection (RFC 9113), as far as gRPC needs it. Loading node:http2
// would cost a short command more than all of its other work: see docs/decisions/0017.
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { type Code, StatusError, messageOf } from '../../runtime/errors.ts'
import type { Exchange } from './exchange.ts'
import {
  FrameFlag,
  FrameType,
  type Http2Frame,
  MAX_PAYLOAD_BYTES,
  Setting,
  decodeSettings,
  encodeSettings,
  frameContent,
  frameHeader,
  readFrames,
  uint31At,
  uint32Bytes,
} from './frames.ts'
import { decodeHeaders, encodeHeaders } from './hpack.ts'

const PREFACE = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'
const DEFAULT_WINDOW_BYTES = 65_535
/** The most unread data of one response. A slow reader does not delay other responses. */
export const RECEIVE_WINDOW_BYTES = 4 * 1024 * 1024
/** The limit until the server's settings arrive. Servers are advised to allow at least as many. */
const ASSUMED_MAX_STREAMS = 100
const MAX_HEADER_BYTES = 1024 * 1024
const EMPTY = Buffer.alloc(0)
const GOAWAY_WITHOUT_ERROR = Buffer.alloc(8)

const CANCEL = 8
/** gRPC's status for the error codes of RST_STREAM. The other codes are Internal. */
const RESET_CODES: Readonly<Record<number, Code>> = {
  7: 'Unavailable',
  [CANCEL]: 'Cancelled',
  11: 'ResourceExhausted',
  12: 'PermissionDenied',
}

export type DaemonSocket = Duplex & Partial<Pick<Socket, 'ref' | 'unref'>>

export class Http2Connection {
  #socket: DaemonSocket | undefined
  /** Requests that wait for the socket, or for the server to allow another stream. */
  readonly #waiting = new Set<Exchange>()
  readonly #open = new Map<number, Exchange>()
  readonly #sending = new Set<Exchange>()
  #nextId = 1
  #maxStreams: number | undefined
  #initialWindow = DEFAULT_WINDOW_BYTES
  #sendWindow = DEFAULT_WINDOW_BYTES
  #receivedBytes = 0
  #output: Buffer[] = [Buffer.from(PREFACE)]
  #isFlushDue = false
  #input: Buffer = EMPTY
  /** A HEADERS frame that CONTINUATION frames have yet to complete. */
  #headers: Http2Frame | undefined
  #isClosing = false

  /** @param dialing if it rejects, all requests fail with Unavailable */
  constructor(dialing: Promise<DaemonSocket>) {
    const settings = encodeSettings([
      [Setting.HEADER_TABLE_SIZE, 0],
      [Setting.ENABLE_PUSH, 0],
      [Setting.INITIAL_WINDOW_SIZE, RECEIVE_WINDOW_BYTES],
    ])
    this.#write(FrameType.SETTINGS, 0, 0, settings)
    this.#widen(0, RECEIVE_WINDOW_BYTES)
    dialing.then(
      socket => this.#attach(socket),
      (cause: unknown) => {
        const message = `cannot connect to the daemon: ${messageOf(cause)}`
        this.close(new StatusError('Unavailable', message, { cause }))
      },
    )
  }

  /** Whether new requests need another connection. */
  get isClosing(): boolean {
    return this.#isClosing
  }

  start(exchange: Exchange): void {
    this.#waiting.add(exchange)
    this.#flushSoon()
  }

  /** Appends to a request's body. `onSent` is not called if the exchange ends first. */
  send(exchange: Exchange, bytes: Buffer, isLast: boolean, onSent?: () => void): void {
    if (exchange.hasEnded) return
    exchange.unsent.push({ bytes, isLast, onSent })
    if (exchange.id !== 0) this.#sending.add(exchange)
    this.#flushSoon()
  }

  /** Like Exchange.take(), and lets the server send as much again. */
  async read(exchange: Exchange): Promise<readonly Buffer[]> {
    const chunks = await exchange.take()
    for (const { length } of chunks) this.#release(exchange, length)
    return chunks
  }

  /** Ends an exchange with `error`, unless its response is complete. */
  cancel(exchange: Exchange, error: StatusError): void {
    if (this.#open.has(exchange.id)) this.#reset(exchange)
    this.#finish(exchange, error)
  }

  /** Disconnects, and ends all exchanges with `error`. */
  close(error: StatusError): void {
    this.#isClosing = true
    for (const exchange of [...this.#waiting, ...this.#open.values()]) this.cancel(exchange, error)
    this.#flush()
  }

  #attach(socket: DaemonSocket): void {
    const drop = (cause?: unknown): void => this.close(connectionLost(cause))
    socket.on('error', drop).on('end', drop).on('close', drop)
    if (this.#isClosing) return void socket.destroy()
    this.#socket = socket.on('data', (chunk: Buffer) => {
      try {
        const bytes = this.#input.length === 0 ? chunk : Buffer.concat([this.#input, chunk])
        this.#input = readFrames(bytes, frame => this.#receive(frame))
      } catch (cause) {
        drop(cause)
      }
    })
    this.#flush()
  }

  #receive(frame: Http2Frame): void {
    const { type, flags, id, payload } = frame
    if ((type === FrameType.CONTINUATION) !== (this.#headers !== undefined))
      throw new Error('the frames of a header block are out of order')
    // Frames may still arrive for a stream that has been cancelled.
    const exchange = this.#open.get(id)
    switch (type) {
      case FrameType.DATA:
        return this.#receiveData(frame, exchange)
      case FrameType.HEADERS:
        return this.#receiveHeaders({ ...frame, payload: frameContent(frame) })
      case FrameType.CONTINUATION: {
        const first = this.#headers ?? frame
        const block = Buffer.concat([first.payload, payload])
        return this.#receiveHeaders({ ...first, flags: first.flags | flags, payload: block })
      }
      case FrameType.RST_STREAM:
        return exchange && this.#finish(exchange, this.#resetError(payload.readUInt32BE(0)))
      case FrameType.SETTINGS:
        return flags & FrameFlag.ACK ? undefined : this.#applySettings(decodeSettings(payload))
      case FrameType.PING:
        return flags & FrameFlag.ACK ? undefined : this.#write(type, FrameFlag.ACK, 0, payload)
      case FrameType.GOAWAY:
        return this.#goAway(uint31At(payload, 0))
      case FrameType.WINDOW_UPDATE:
        if (id === 0) this.#sendWindow += uint31At(payload, 0)
        else if (exchange) exchange.credit += uint31At(payload, 0)
        return this.#flushSoon()
      default:
        return undefined
    }
  }

  #receiveData(frame: Http2Frame, exchange: Exchange | undefined): void {
    this.#receivedBytes += frame.payload.length
    if (this.#receivedBytes >= RECEIVE_WINDOW_BYTES / 2) {
      this.#widen(0, this.#receivedBytes)
      this.#receivedBytes = 0
    }
    if (!exchange) return
    const content = frameContent(frame)
    exchange.push(content)
    this.#release(exchange, frame.payload.length - content.length)
    if (frame.flags & FrameFlag.END_STREAM) this.#complete(exchange)
  }

  #receiveHeaders(frame: Http2Frame): void {
    if (frame.payload.length > MAX_HEADER_BYTES) throw new Error('the headers are too large')
    this.#headers = frame.flags & FrameFlag.END_HEADERS ? undefined : frame
    const exchange = this.#open.get(frame.id)
    if (this.#headers || !exchange) return
    for (const [name, value] of decodeHeaders(frame.payload)) exchange.headers.set(name, value)
    if (frame.flags & FrameFlag.END_STREAM) this.#complete(exchange)
  }

  #applySettings(settings: ReadonlyMap<number, number>): void {
    this.#maxStreams = settings.get(Setting.MAX_CONCURRENT_STREAMS) ?? this.#maxStreams ?? Infinity
    this.#initialWindow = settings.get(Setting.INITIAL_WINDOW_SIZE) ?? this.#initialWindow
    this.#write(FrameType.SETTINGS, FrameFlag.ACK, 0, EMPTY)
  }

  /** The server will finish the streams up to `lastId`, and has not processed the others. */
  #goAway(lastId: number): void {
    this.#isClosing = true
    const unprocessed = this.#open.values().filter(({ id }) => id > lastId)
    for (const each of [...this.#waiting, ...unprocessed]) this.#finish(each, connectionLost())
    this.#flushSoon()
  }

  #resetError(code: number): StatusError {
    // A server that shuts down cancels its streams, which the caller must not take for Ctrl-C.
    if (this.#isClosing) return connectionLost()
    const message = `the daemon reset the call with HTTP/2 error code ${code}`
    return new StatusError(RESET_CODES[code] ?? 'Internal', message)
  }

  #complete(exchange: Exchange): void {
    // The server may respond before it has read the whole request.
    if (!exchange.isRequestSent) this.#reset(exchange)
    this.#finish(exchange)
  }

  #finish(exchange: Exchange, error?: StatusError): void {
    this.#waiting.delete(exchange)
    this.#open.delete(exchange.id)
    this.#sending.delete(exchange)
    exchange.end(error)
    this.#flushSoon()
  }

  #reset({ id }: Exchange): void {
    this.#write(FrameType.RST_STREAM, 0, id, uint32Bytes(CANCEL))
  }

  #release(exchange: Exchange, bytes: number): void {
    exchange.readBytes += bytes
    if (exchange.hasEnded || exchange.readBytes < RECEIVE_WINDOW_BYTES / 2) return
    this.#widen(exchange.id, exchange.readBytes)
    exchange.readBytes = 0
  }

  #widen(id: number, bytes: number): void {
    this.#write(FrameType.WINDOW_UPDATE, 0, id, uint32Bytes(bytes))
  }

  #write(type: number, flags: number, id: number, payload: Buffer): void {
    this.#output.push(frameHeader({ type, flags, id, payload }), payload)
    this.#flushSoon()
  }

  /** Calls that start together share one write. */
  #flushSoon(): void {
    if (this.#isFlushDue) return
    this.#isFlushDue = true
    process.nextTick(() => {
      this.#flush()
      this.#isFlushDue = false
    })
  }

  #flush(): void {
    const socket = this.#socket
    if (!socket || socket.destroyed) return
    for (const exchange of this.#waiting) {
      if (this.#open.size >= (this.#maxStreams ?? ASSUMED_MAX_STREAMS)) break
      this.#sendHeaders(exchange)
    }
    for (const exchange of this.#sending) this.#sendBody(exchange)
    const isIdle = this.#open.size + this.#waiting.size === 0
    // Without a GOAWAY, an older manager's HTTPS API would keep the half-closed connection.
    if (isIdle && this.#isClosing) this.#write(FrameType.GOAWAY, 0, 0, GOAWAY_WITHOUT_ERROR)
    const output = Buffer.concat(this.#output.splice(0))
    if (output.length > 0 && socket.writable) socket.write(output)
    // An idle connection does not keep the process alive.
    if (!isIdle) socket.ref?.()
    else if (this.#isClosing) socket.destroy()
    else socket.unref?.()
  }

  #sendHeaders(exchange: Exchange): void {
    exchange.id = this.#nextId
    this.#nextId += 2
    this.#waiting.delete(exchange)
    this.#open.set(exchange.id, exchange)
    this.#sending.add(exchange)
    const block = encodeHeaders(exchange.requestHeaders)
    for (let at = 0; at < block.length; at += MAX_PAYLOAD_BYTES) {
      const type = at === 0 ? FrameType.HEADERS : FrameType.CONTINUATION
      const flags = at + MAX_PAYLOAD_BYTES >= block.length ? FrameFlag.END_HEADERS : 0
      this.#write(type, flags, exchange.id, block.subarray(at, at + MAX_PAYLOAD_BYTES))
    }
  }

  /** Sends as much of the body as the windows of the stream and the connection allow. */
  #sendBody(exchange: Exchange): void {
    for (let part = exchange.unsent[0]; part; part = exchange.unsent[0]) {
      const window = Math.min(this.#sendWindow, this.#initialWindow + exchange.credit)
      if (window <= 0) return
      const payload = part.bytes.subarray(0, Math.min(window, MAX_PAYLOAD_BYTES))
      part.bytes = part.bytes.subarray(payload.length)
      this.#sendWindow -= payload.length
      exchange.credit -= payload.length
      exchange.isRequestSent = part.isLast && part.bytes.length === 0
      const flags = exchange.isRequestSent ? FrameFlag.END_STREAM : 0
      this.#write(FrameType.DATA, flags, exchange.id, payload)
      if (part.bytes.length === 0) exchange.unsent.shift()?.onSent?.()
    }
    this.#sending.delete(exchange)
  }
}

function connectionLost(cause?: unknown): StatusError {
  const detail = cause instanceof Error ? `: ${cause.message}` : ''
  return new StatusError('Unavailable', `the connection to the daemon was lost${detail}`, { cause })
}
