const FIRST_BYTES = 16 * 1024
/**
 * If the buffer grows beyond this size, it is released once the current message has been encoded.
 */
const MAX_RETAINED_BYTES = 1024 * 1024
/** For strings up to this length, encoding in a JavaScript loop is faster than a native call. */
const SHORT_STRING_LENGTH = 64
const TWO_POW_32 = 2 ** 32

/**
 * A buffer for encoding protobuf messages. One byte is reserved for the length prefix of each
 * nested value, and the value is shifted if the prefix needs more bytes. This avoids a separate
 * sizing pass, and shifts are rare because most values are short.
 */
export class ProtoWriter {
  #bytes: Buffer = Buffer.allocUnsafeSlow(FIRST_BYTES)
  #at = 0

  /**
   * Calls `write` and returns a copy of the bytes that it produces. `write` must not start encoding
   * another message.
   */
  take(write: (output: ProtoWriter) => void): Buffer {
    if (this.#at !== 0)
      throw new Error('cannot start encoding a message while another message is being encoded')
    try {
      write(this)
      const made = Buffer.allocUnsafe(this.#at)
      this.#bytes.copy(made, 0, 0, this.#at)
      return made
    } finally {
      this.#at = 0
      if (this.#bytes.length > MAX_RETAINED_BYTES) this.#bytes = Buffer.allocUnsafeSlow(FIRST_BYTES)
    }
  }

  /** Starts a length-delimited value. Pass the result to close(). */
  open(tag: number): number {
    this.#tag(tag)
    this.#at += 1
    return this.#at
  }

  close(begin: number): void {
    const length = this.#at - begin
    if (length < 0x80) {
      this.#bytes[begin - 1] = length
      return
    }
    const more = length < 0x4000 ? 1 : length < 0x200000 ? 2 : length < 0x10000000 ? 3 : 4
    this.#reserve(more)
    this.#bytes.copyWithin(begin + more, begin, this.#at)
    this.#at = begin - 1
    this.#varint(length)
    this.#at += length
  }

  string(tag: number, value: string): void {
    const begin = this.open(tag)
    this.#reserve(3 * value.length)
    if (!this.#short(value)) this.#at += this.#bytes.write(value, this.#at, 'utf8')
    this.close(begin)
  }

  bytes(tag: number, value: Uint8Array): void {
    this.#tag(tag)
    this.#varint(value.length)
    this.raw(value)
  }

  /** Appends fields that are already encoded. */
  raw(value: Uint8Array): void {
    this.#reserve(value.length)
    this.#bytes.set(value, this.#at)
    this.#at += value.length
  }

  bool(tag: number, value: boolean): void {
    this.uint32(tag, value ? 1 : 0)
  }

  uint32(tag: number, value: number): void {
    this.#tag(tag)
    this.#varint(value >>> 0)
  }

  /** Writes a packed list of uint32 values. */
  packed(tag: number, values: readonly number[]): void {
    const begin = this.open(tag)
    this.#reserve(5 * values.length)
    for (const value of values) this.#varint(value >>> 0)
    this.close(begin)
  }

  /** Writes an int32. Negative numbers take ten bytes, as they do for int64. */
  int32(tag: number, value: number): void {
    this.int64(tag, value | 0)
  }

  int64(tag: number, value: number): void {
    this.#tag(tag)
    let low = value >>> 0
    let high = Math.floor(value / TWO_POW_32) >>> 0
    while (high > 0) {
      this.#bytes[this.#at++] = (low & 0x7f) | 0x80
      low = ((low >>> 7) | (high << 25)) >>> 0
      high >>>= 7
    }
    this.#varint(low)
  }

  uint64(tag: number, value: number): void {
    this.int64(tag, value)
  }

  double(tag: number, value: number): void {
    this.#tag(tag)
    this.#at = this.#bytes.writeDoubleLE(value, this.#at)
  }

  /** Writes a tag, and reserves space for the length or number that follows it. */
  #tag(tag: number): void {
    this.#reserve(16)
    this.#varint(tag)
  }

  #varint(value: number): void {
    let rest = value
    while (rest > 0x7f) {
      this.#bytes[this.#at++] = (rest & 0x7f) | 0x80
      rest >>>= 7
    }
    this.#bytes[this.#at++] = rest
  }

  /**
   * Writes a short ASCII string.
   * @returns false, without writing anything, if the string is too long or not ASCII
   */
  #short(value: string): boolean {
    const { length } = value
    if (length > SHORT_STRING_LENGTH) return false
    const bytes = this.#bytes
    const at = this.#at
    for (let n = 0; n < length; n++) {
      const code = value.charCodeAt(n)
      if (code >= 0x80) return false
      bytes[at + n] = code
    }
    this.#at += length
    return true
  }

  #reserve(length: number): void {
    if (this.#at + length <= this.#bytes.length) return
    const grown = Buffer.allocUnsafeSlow(Math.max(2 * this.#bytes.length, this.#at + length))
    this.#bytes.copy(grown, 0, 0, this.#at)
    this.#bytes = grown
  }
}
