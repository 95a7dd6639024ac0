import { RaftError } from '../errors.ts'

/**
 * Blocks smaller than this are copied into the current buffer, which is cheaper than tracking them
 * as separate buffers.
 */
const MIN_BLOCK_BYTES = 4096
/**
 * V8 stores arrays up to this size on its heap. Creating a view moves the array off the heap, which
 * is much slower than copying it.
 */
const ON_HEAP_BYTES = 64

/**
 * A growable byte buffer. Integers up to 2^53-1 are encoded as LEB128, because IDs are random
 * 52-bit numbers. Large blocks are not copied, so the result is a list of buffers.
 */
export class ByteWriter {
  #buffer: Uint8Array
  #length = 0
  /** Offset of the current part in the buffer. Earlier parts are in `#parts`. */
  #start = 0
  #parts: Uint8Array[] = []
  #partsBytes = 0

  constructor(capacity = ON_HEAP_BYTES) {
    this.#buffer = new Uint8Array(capacity)
  }

  get length(): number {
    return this.#partsBytes + this.#length - this.#start
  }

  byte(value: number): void {
    this.#reserve(1)
    this.#buffer[this.#length++] = value
  }

  uint(value: number): void {
    if (!Number.isSafeInteger(value) || value < 0)
      throw new RaftError('Refused', `${value} is not an unsigned integer below 2^53`)
    this.#reserve(8)
    let rest = value
    while (rest >= 0x80) {
      this.#buffer[this.#length++] = (rest % 128) | 0x80
      rest = Math.floor(rest / 128)
    }
    this.#buffer[this.#length++] = rest
  }

  bytes(value: Uint8Array): void {
    this.uint(value.length)
    this.raw(value)
  }

  raw(value: Uint8Array): void {
    this.#reserve(value.length)
    this.#buffer.set(value, this.#length)
    this.#length += value.length
  }

  string(value: string): void {
    this.bytes(new TextEncoder().encode(value))
  }

  /**
   * Like `raw`, but does not copy a large `value`. The caller must not modify `value` afterwards.
   */
  block(value: Uint8Array): void {
    if (value.length < MIN_BLOCK_BYTES) return this.raw(value)
    this.#endPart()
    this.#parts.push(value)
    this.#partsBytes += value.length
  }

  /**
   * Calls `write`, which may write at most `maxBytes` bytes and must not call `block`.
   * @returns the written bytes, without copying them; later writes do not change them
   */
  run(maxBytes: number, write: () => void): Uint8Array {
    this.#reserve(maxBytes)
    const start = this.#length
    write()
    return this.#buffer.subarray(start, this.#length)
  }

  /** Returns the written bytes as a single buffer. Do not use the writer afterwards. */
  finish(): Uint8Array {
    return joined(this.finishParts())
  }

  /**
   * Returns the written bytes as one or more buffers, without copying them. Do not use the writer
   * afterwards.
   */
  finishParts(): readonly Uint8Array[] {
    this.#endPart()
    return this.#parts.length === 0 ? [this.#buffer.subarray(0, 0)] : this.#parts
  }

  #endPart(): void {
    if (this.#length === this.#start) return
    this.#parts.push(
      this.#buffer.length <= ON_HEAP_BYTES
        ? this.#buffer.slice(this.#start, this.#length)
        : this.#buffer.subarray(this.#start, this.#length),
    )
    this.#partsBytes += this.#length - this.#start
    this.#start = this.#length
  }

  #reserve(more: number): void {
    const need = this.#length + more
    if (need <= this.#buffer.length) return
    const bigger = new Uint8Array(Math.max(need, this.#buffer.length * 2))
    if (this.#buffer.length <= ON_HEAP_BYTES) bigger.set(this.#buffer)
    else bigger.set(this.#buffer.subarray(this.#start, this.#length), this.#start)
    this.#buffer = bigger
  }
}

/** Concatenates the parts. A single part is returned without copying. */
export function joined(parts: readonly Uint8Array[]): Uint8Array {
  if (parts.length === 1) return parts[0] as Uint8Array
  const whole = new Uint8Array(bytesOf(parts))
  let at = 0
  for (const part of parts) {
    whole.set(part, at)
    at += part.length
  }
  return whole
}

/** Returns the total size of the buffers in bytes. */
export function bytesOf(parts: readonly Uint8Array[]): number {
  let bytes = 0
  for (const part of parts) bytes += part.length
  return bytes
}

/**
 * Reads data written by `ByteWriter`. All methods throw `RaftError('Corrupt')` on an attempt to
 * read past the end of the data.
 */
export class ByteReader {
  readonly #buffer: Uint8Array
  #offset = 0

  constructor(buffer: Uint8Array) {
    this.#buffer = buffer
  }

  get remaining(): number {
    return this.#buffer.length - this.#offset
  }

  byte(): number {
    const value = this.#buffer[this.#offset]
    if (value === undefined) throw malformed('unexpected end of data')
    this.#offset++
    return value
  }

  bool(): boolean {
    const value = this.byte()
    if (value > 1) throw malformed(`${value} is not a boolean`)
    return value === 1
  }

  uint(): number {
    const first = this.#buffer[this.#offset]
    if (first !== undefined && first < 0x80) {
      this.#offset++
      return first
    }
    let value = 0
    let scale = 1
    for (let i = 0; i < 8; i++) {
      const byte = this.byte()
      value += (byte & 0x7f) * scale
      if (byte < 0x80) {
        if (!Number.isSafeInteger(value)) break
        // Each value has only one valid encoding, so that equal messages have equal bytes.
        if (byte === 0 && i > 0) throw malformed('integer is not minimally encoded')
        return value
      }
      scale *= 128
    }
    throw malformed('an integer exceeds 2^53')
  }

  /**
   * Reads an item count, where each item is at least `minBytes` long. If that many items cannot fit
   * in the remaining data, the count is rejected before any memory is allocated.
   */
  count(minBytes: number): number {
    const value = this.uint()
    if (value * minBytes > this.remaining) throw malformed('item count exceeds the remaining data')
    return value
  }

  /**
   * Reads a byte array and returns a copy, so that a small field does not keep a large buffer in
   * memory.
   */
  bytes(): Uint8Array {
    return this.view().slice()
  }

  /** Reads bytes without a copy. */
  view(): Uint8Array {
    return this.#take(this.count(1))
  }

  /** Returns the remaining bytes without copying them. */
  rest(): Uint8Array {
    const start = this.#offset
    this.#offset = this.#buffer.length
    return this.#buffer.subarray(start)
  }

  /**
   * Returns the remaining bytes in a buffer that the caller can safely keep. The bytes are copied
   * unless `isOurs` is set and they make up most of the underlying buffer, in which case keeping
   * that buffer wastes little memory.
   */
  restOwned(isOurs: boolean): Uint8Array {
    const rest = this.#take(this.remaining)
    return isOurs && 2 * rest.length > this.#buffer.buffer.byteLength ? rest : rest.slice()
  }

  string(): string {
    try {
      return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(this.bytes())
    } catch (error) {
      if (error instanceof RaftError) throw error
      throw malformed('string is not valid UTF-8')
    }
  }

  /** Returns a plain Uint8Array, because slicing a Node Buffer is several times slower. */
  #take(length: number): Uint8Array {
    const { buffer, byteOffset } = this.#buffer
    const view = new Uint8Array(buffer, byteOffset + this.#offset, length)
    this.#offset += length
    return view
  }

  end(): void {
    if (this.remaining > 0) throw malformed(`${this.remaining} unexpected trailing bytes`)
  }
}

/** Creates the `Corrupt` error that is thrown for malformed bytes. */
export function malformed(detail: string): RaftError {
  return new RaftError('Corrupt', `malformed raft data: ${detail}`)
}
