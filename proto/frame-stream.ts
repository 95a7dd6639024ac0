import { Duplex as ByteStream } from 'node:stream'
import { make } from './codec.ts'
import { type StreamFrame, v1 } from './index.ts'
import { errorFrame, frameError } from './status.ts'
import type { Clock } from '../runtime/clock.ts'
import type { Duplex } from '../runtime/duplex.ts'
import { StatusError, toStatusError } from '../runtime/errors.ts'

/**
 * Maximum number of frames pending in the transport. Above this limit, reading from the source
 * pauses.
 */
const MAX_BACKLOG = 16
const POLL_MS = 1
/** Maximum payload size of a frame. It is limited because many streams share one connection. */
const MAX_FRAME_BYTES = 64 * 1024
/**
 * After a write smaller than this, the next write is delayed by GATHER_MS so that it can be
 * batched. This helps because the engine writes logs line by line, and each frame has a fixed cost
 * regardless of its size.
 */
const SMALL_BYTES = 8 * 1024
const GATHER_MS = 1

export type EngineFrames = Duplex<StreamFrame, StreamFrame>

/** Status and headers of a response, which are sent before its body. */
export interface EngineResponseHead {
  readonly status: number
  readonly headers: Readonly<Record<string, string>>
}

/**
 * Exposes the frames of an engine call as a Node.js byte stream, on either side of the call. Each
 * direction is closed independently, by a frame with `end` set. Destroying the stream closes the
 * frame channel, and vice versa.
 */
export class FrameStream extends ByteStream {
  readonly #frames: EngineFrames
  readonly #clock: Clock
  readonly #isClient: boolean
  #isHeadSeen = false
  #isEnded = false
  /**
   * The response status and headers, on the client side. Rejects if the stream closes before they
   * arrive.
   */
  readonly head: Promise<EngineResponseHead>

  /** @param side whether this end of the stream sends the request or the response */
  constructor(frames: EngineFrames, clock: Clock, side: 'asks' | 'answers') {
    super({ allowHalfOpen: true, emitClose: true, writableHighWaterMark: MAX_FRAME_BYTES })
    this.#frames = frames
    this.#isClient = side === 'asks'
    this.#clock = clock
    this.head = new Promise((resolve, reject) => {
      this.once('head', resolve)
      this.once('close', () =>
        reject(
          this.errored ??
            new StatusError('Unavailable', 'the node closed the stream without sending a response'),
        ),
      )
    })
    // The server side never receives response headers, so this promise always rejects there.
    // Suppress the unhandled rejection.
    this.head.catch(() => undefined)
    frames.onMessage(frame => this.#receive(frame))
    frames.onEnd(error => this.#ended(error))
  }

  /** Sends the response status and headers. */
  sendHead({ status, headers }: EngineResponseHead): void {
    this.#send({ httpStatus: status, httpHeaders: headers })
  }

  /** Sends the error to the other side, and ends the stream. */
  fail(thrown: unknown): void {
    this.#send(errorFrame(thrown))
    this.#frames.end()
  }

  override _read(): void {
    this.#frames.resume?.()
  }

  override _write(chunk: Buffer, _encoding: string, done: (error?: Error) => void): void {
    for (let at = 0; at < chunk.length; at += MAX_FRAME_BYTES)
      this.#send({ data: chunk.subarray(at, at + MAX_FRAME_BYTES) })
    if (chunk.length < SMALL_BYTES) this.#clock.after(GATHER_MS, () => this.#whenDrained(done))
    else this.#whenDrained(done)
  }

  /** Combines the chunks that were queued during a write. */
  override _writev(
    pieces: readonly { readonly chunk: Buffer }[],
    done: (error?: Error) => void,
  ): void {
    this._write(Buffer.concat(pieces.map(({ chunk }) => chunk)), '', done)
  }

  override _final(done: (error?: Error) => void): void {
    this.#send({ end: true })
    done()
  }

  override _destroy(error: Error | null, done: (error?: Error | null) => void): void {
    this.#frames.end(error ? toStatusError(error) : undefined)
    done(error)
  }

  #send(frame: Partial<StreamFrame>): void {
    this.#frames.send({ ...make(v1.StreamFrame, {}), ...frame })
  }

  #whenDrained(done: () => void): void {
    if (this.#frames.backlog < MAX_BACKLOG || this.destroyed) return done()
    this.#clock.after(POLL_MS, () => this.#whenDrained(done))
  }

  #receive(frame: StreamFrame): void {
    if (this.destroyed) return
    if (frame.error !== '') {
      this.destroy(frameError(frame))
      return
    }
    if (frame.httpStatus !== 0 && !this.#isHeadSeen) {
      this.#isHeadSeen = true
      this.emit('head', {
        status: frame.httpStatus,
        headers: frame.httpHeaders,
      } satisfies EngineResponseHead)
    }
    if (frame.data.length > 0 && !this.push(frame.data)) this.#frames.pause?.()
    if (!frame.end || this.#isEnded) return
    this.#isEnded = true
    this.push(null)
  }

  #ended(error: StatusError | undefined): void {
    if (this.destroyed) return
    // If the response has arrived in full, the client can still read it.
    const isWhole = this.#isClient && this.#isEnded
    if (!isWhole)
      this.destroy(
        error ?? new StatusError('Unavailable', 'the stream to the node was interrupted'),
      )
    else if (this.readableEnded) this.destroy()
    else this.once('end', () => this.destroy())
  }
}
