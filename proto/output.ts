import assert from 'node:assert'

const FIRST_BYTES = 16 * 1024
/** A larger buffer is released after the message that needed it. */
const KEPT_BYTES = 1024 * 1024
/** For shorter text a loop is faster than a call into the engine. */
const SHORT_TEXT = 64
const TWO_POW_32 = 2 ** 32

/**
 * Buffer for encoding messages in protobuf's format. A nested part is written after one byte for
 * its length, and moved when the length needs more: most parts are short, and none has to be
 * measured first.
 */
export class Output {
  #bytes: Buffer = Buffer.allocUnsafeSlow(FIRST_BYTES)
  #at = 0

  /** Returns a copy of the bytes that `write` produces. `write` must not start another message. */
  take(write: (output: Output) => void): Buffer {
    assert(this.#at === 0, 'a message is begun while another one is written')
    try {
      write(this)
      const made = Buffer.allocUnsafe(this.#at)
      this.#bytes.copy(made, 0, 0, this.#at)
      return made
    } finally {
      this.#at = 0
      if (this.#bytes.length > KEPT_BYTES) this.#bytes = Buffer.allocUnsafeSlow(FIRST_BYTES)
    }
  }

  /** Starts a nested part. Pass the result to close(). */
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

  /** Appends fields that are encoded already. */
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

  /** Writes a list of uint32 under one tag. */
  packed(tag: number, values: readonly number[]): void {
    const begin = this.open(tag)
    this.#reserve(5 * values.length)
    for (const value of values) this.#varint(value >>> 0)
    this.close(begin)
  }

  /** Negative numbers take ten bytes, like those of every integer type. */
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

  /** Also reserves space for what follows a tag: a length or a number. */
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

  /** Writes a short ASCII text. @returns false, having written nothing, for other text */
  #short(value: string): boolean {
    if (value.length > SHORT_TEXT) return false
    for (let n = 0; n < value.length; n++) {
      const code = value.charCodeAt(n)
      if (code >= 0x80) return false
      this.#bytes[this.#at + n] = code
    }
    this.#at += value.length
    return true
  }

  #reserve(length: number): void {
    if (this.#at + length <= this.#bytes.length) return
    const grown = Buffer.allocUnsafeSlow(Math.max(2 * this.#bytes.length, this.#at + length))
    this.#bytes.copy(grown, 0, 0, this.#at)
    this.#bytes = grown
  }
}
