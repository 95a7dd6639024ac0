// HTTP/2 header compression (RFC 7541) without a dynamic table. The client never adds an entry, and
// its settings leave the server no room for one.

export type HeaderFields = ReadonlyMap<string, string>

/** A dynamic table size update to 0, which is within any limit that the server may have set. */
const NO_TABLE = 0x20
/** A literal field that intermediaries must not index either, because it may be a token. */
const NEVER_INDEXED = 0x10

const STATIC_ENTRIES = 61
/** The entries of the static table that a gRPC client reads, all of which are named `:status`. */
const STATUSES: Readonly<Record<number, string>> = {
  8: '200',
  9: '204',
  10: '206',
  11: '304',
  12: '400',
  13: '404',
  14: '500',
}

/**
 * The symbols of the Huffman code by their length in bits (appendix B). The code is canonical: it
 * numbers the symbols consecutively in this order.
 */
const SYMBOLS: Readonly<Record<number, string>> = {
  5: '012aceiost',
  6: ' %-./3456789=A_bdfghlmnpru',
  7: ':BCDEFGHIJKLMNOPQRSTUVWYjkqvwxyz',
  8: '&*,;XZ',
  10: '!"()?',
  11: "'+|",
  12: '#>',
  13: '\x00$@[]~',
  14: '^}',
  15: '<`{',
  19: '\\\xc3\xd0',
  20: '\x80\x82\x83\xa2\xb8\xc2\xe0\xe2',
  21: '\x99\xa1\xa7\xac\xb0\xb1\xb3\xd1\xd8\xd9\xe3\xe5\xe6',
  22:
    '\x81\x84\x85\x86\x88\x92\x9a\x9c\xa0\xa3\xa4\xa9\xaa' +
    '\xad\xb2\xb5\xb9\xba\xbb\xbd\xbe\xc4\xc6\xe4\xe8\xe9',
  23:
    '\x01\x87\x89\x8a\x8b\x8c\x8d\x8f\x93\x95\x96\x97\x98\x9b\x9d' +
    '\x9e\xa5\xa6\xa8\xae\xaf\xb4\xb6\xb7\xbc\xbf\xc5\xe7\xef',
  24: '\x09\x8e\x90\x91\x94\x9f\xab\xce\xd7\xe1\xec\xed',
  25: '\xc7\xcf\xea\xeb',
  26: '\xc0\xc1\xc8\xc9\xca\xcd\xd2\xd5\xda\xdb\xee\xf0\xf2\xf3\xff',
  27: '\xcb\xcc\xd3\xd4\xd6\xdd\xde\xdf\xf1\xf4\xf5\xf6\xf7\xf8\xfa\xfb\xfc\xfd\xfe',
  28:
    '\x02\x03\x04\x05\x06\x07\x08\x0b\x0c\x0e\x0f\x10\x11\x12\x13' +
    '\x14\x15\x17\x18\x19\x1a\x1b\x1c\x1d\x1e\x1f\x7f\xdc\xf9',
  30: '\x0a\x0d\x16',
}
const LONGEST_CODE_BITS = 30

export function encodeHeaders(fields: Readonly<Record<string, string>>): Buffer {
  let block = String.fromCharCode(NO_TABLE)
  for (const [name, value] of Object.entries(fields))
    block += String.fromCharCode(NEVER_INDEXED) + literal(name) + literal(value)
  return Buffer.from(block, 'latin1')
}

function literal(text: string): string {
  if (text.length < 0x7f) return String.fromCharCode(text.length) + text
  const length = [0x7f]
  let rest = text.length - 0x7f
  for (; rest >= 0x80; rest >>>= 7) length.push(0x80 | (rest & 0x7f))
  return String.fromCharCode(...length, rest) + text
}

/**
 * Decodes a header block. Of the fields that the static table names, only `:status` is returned.
 * @throws Error if the block is malformed or refers to the dynamic table
 */
export function decodeHeaders(block: Buffer): HeaderFields {
  let at = 0
  const integer = (prefixBits: number): number => {
    const mask = (1 << prefixBits) - 1
    let value = block.readUInt8(at++) & mask
    for (let unit = 1, hasMore = value === mask; hasMore; unit *= 0x80) {
      const byte = block.readUInt8(at++)
      value += (byte & 0x7f) * unit
      hasMore = byte >= 0x80
    }
    return value
  }
  const string = (): string => {
    const isHuffman = block.readUInt8(at) >= 0x80
    const length = integer(7)
    if (!(length <= block.length - at)) throw new Error('a header is truncated')
    const bytes = block.subarray(at, (at += length))
    return isHuffman ? decodeHuffman(bytes) : bytes.toString('latin1')
  }

  const fields = new Map<string, string>()
  while (at < block.length) {
    const first = block.readUInt8(at)
    if (first >> 5 === 1) {
      integer(5) // A table size update.
      continue
    }
    const isIndexed = first >= 0x80
    const index = integer(isIndexed ? 7 : first >= 0x40 ? 6 : 4)
    if (index > STATIC_ENTRIES) throw new Error('a header refers to the dynamic table')
    const name = index === 0 ? string() : STATUSES[index] && ':status'
    const value = isIndexed ? STATUSES[index] : string()
    if (name !== undefined && value !== undefined) fields.set(name, value)
  }
  return fields
}

function decodeHuffman(bytes: Uint8Array): string {
  let text = ''
  let bits = 0
  // The bits read so far, less the first code of their length.
  let offset = 0
  for (const byte of bytes) {
    for (let shift = 7; shift >= 0; shift--) {
      offset = 2 * offset + ((byte >> shift) & 1)
      const symbols = SYMBOLS[++bits] ?? ''
      if (offset < symbols.length) {
        text += symbols.charAt(offset)
        bits = offset = 0
      } else if (bits < LONGEST_CODE_BITS) offset -= symbols.length
      else throw new Error('a header has an invalid Huffman code')
    }
  }
  return text
}
