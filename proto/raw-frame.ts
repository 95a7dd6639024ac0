// gRPC message framing: a one-byte compression flag, a four-byte length, and then the message.
import { StatusError } from '../runtime/errors.ts'

const PREFIX_BYTES = 5
/** The default gRPC message size limit. */
export const MAX_FRAME_BYTES = 4 * 1024 * 1024
/** Parts smaller than this are concatenated, which is cheaper than writing them separately. */
const MIN_PIECE_BYTES = 4096

/**
 * Builds a frame from the parts of a message and returns the chunks to write, in order. Small parts
 * are concatenated and large parts are passed through unchanged.
 */
export function framed(parts: readonly Uint8Array[]): readonly Uint8Array[] {
  let length = 0
  for (const part of parts) length += part.length
  const prefix = Buffer.allocUnsafe(PREFIX_BYTES)
  prefix.writeUInt8(0, 0)
  prefix.writeUInt32BE(length, 1)
  const pieces: Uint8Array[] = []
  let small: Uint8Array[] = [prefix]
  const flush = (): void => {
    if (small.length > 0) pieces.push(Buffer.concat(small))
    small = []
  }
  for (const part of parts) {
    if (part.length < MIN_PIECE_BYTES) {
      small.push(part)
      continue
    }
    flush()
    pieces.push(part)
  }
  flush()
  return pieces
}

/** Extracts messages from the chunks of a stream. */
export class FrameReader {
  #pending: Buffer = Buffer.alloc(0)

  /**
   * Adds a chunk from the stream.
   * @returns the messages that are now complete, in order
   * @throws StatusError ResourceExhausted if a message exceeds `MAX_FRAME_BYTES`, or Unimplemented
   * if it is compressed
   */
  push(chunk: Buffer): readonly Uint8Array[] {
    const bytes = this.#pending.length === 0 ? chunk : Buffer.concat([this.#pending, chunk])
    const messages: Uint8Array[] = []
    let at = 0
    while (bytes.length - at >= PREFIX_BYTES) {
      const length = bytes.readUInt32BE(at + 1)
      if (bytes[at] !== 0)
        throw new StatusError('Unimplemented', 'compressed gRPC messages are not supported')
      if (length > MAX_FRAME_BYTES)
        throw new StatusError(
          'ResourceExhausted',
          `message is too large: ${length} bytes (limit ${MAX_FRAME_BYTES})`,
        )
      const end = at + PREFIX_BYTES + length
      if (end > bytes.length) break
      messages.push(bytes.subarray(at + PREFIX_BYTES, end))
      at = end
    }
    this.#pending = bytes.subarray(at)
    return messages
  }
}
