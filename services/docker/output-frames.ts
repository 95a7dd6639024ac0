// The multiplexed output format of a container without a TTY (moby pkg/stdcopy). Each frame has a
// header with its stream number and length.
import { StatusError } from '../../runtime/errors.ts'

export const STDOUT = 1
export const STDERR = 2
/**
 * The stream number for daemon errors. Clients report the content of this stream as an error from
 * the daemon.
 */
const SYSTEM_ERROR = 3
const HEADER_BYTES = 8
const LENGTH_OFFSET = 4
const MAX_FRAME_BYTES = 16 * 1_048_576

export function framed(stream: number, payload: Uint8Array): Uint8Array {
  const header = Buffer.alloc(HEADER_BYTES)
  header[0] = stream
  header.writeUInt32BE(payload.length, LENGTH_OFFSET)
  return Buffer.concat([header, payload])
}

/**
 * Encodes a daemon error as the last item of a container's output. The error is sent as a frame, or
 * as a plain line if the container has a TTY.
 */
export function errorOutput(message: string, isFramed: boolean): Uint8Array {
  return isFramed ? framed(SYSTEM_ERROR, Buffer.from(message)) : Buffer.from(`\r\n${message}\r\n`)
}

/**
 * Tracks frame boundaries in forwarded container output, so that an extra frame can be inserted
 * without corrupting the stream.
 */
export class FramePosition {
  #headerBytes = 0
  /**
   * Number of payload bytes remaining. While a header is being read, this holds the partially read
   * length.
   */
  #length = 0

  get isBetweenFrames(): boolean {
    return this.#headerBytes === 0
  }

  advance(chunk: Uint8Array): void {
    for (let at = 0; at < chunk.length;) {
      if (this.#headerBytes < HEADER_BYTES) {
        if (this.#headerBytes >= LENGTH_OFFSET) this.#length = this.#length * 256 + (chunk[at] ?? 0)
        this.#headerBytes += 1
        at += 1
      } else {
        const skipped = Math.min(this.#length, chunk.length - at)
        this.#length -= skipped
        at += skipped
      }
      if (this.#headerBytes === HEADER_BYTES && this.#length === 0) this.#headerBytes = 0
    }
  }
}

export interface LogStreamFrame {
  readonly stderr: boolean
  readonly data: Uint8Array
}

/**
 * Splits container output into frames. Each chunk of a raw (TTY) stream becomes a stdout frame.
 * @param source the sender, for error messages
 * @throws StatusError Unavailable if the engine reports an error, DataLoss if the stream is
 * malformed
 */
export async function* splitFrames(
  stream: AsyncIterable<unknown>,
  tty: boolean,
  source = 'engine',
): AsyncGenerator<LogStreamFrame> {
  let rest: Buffer = Buffer.alloc(0)
  for await (const chunk of stream) {
    const bytes = chunk as Buffer
    if (tty) {
      yield { stderr: false, data: bytes }
      continue
    }
    rest = rest.length === 0 ? bytes : Buffer.concat([rest, bytes])
    for (;;) {
      if (rest.length < HEADER_BYTES) break
      const length = rest.readUInt32BE(LENGTH_OFFSET)
      if (length > MAX_FRAME_BYTES) {
        throw new StatusError(
          'DataLoss',
          `${source}: log frame of ${length} bytes exceeds the limit of ${MAX_FRAME_BYTES} bytes`,
        )
      }
      if (rest.length < HEADER_BYTES + length) break
      const data = rest.subarray(HEADER_BYTES, HEADER_BYTES + length)
      if (rest[0] === SYSTEM_ERROR)
        throw new StatusError('Unavailable', `${source}: ${data.toString().trimEnd()}`)
      yield { stderr: rest[0] === STDERR, data }
      rest = rest.subarray(HEADER_BYTES + length)
    }
  }
}
