// Helper functions used by the generated code in gen/messages.js.
import { isAscii } from 'node:buffer'
import type { Reader } from 'protobufjs/minimal.js'

export const NO_BYTES: Uint8Array = Buffer.alloc(0)
/**
 * All decoded messages share one empty list and one empty map, because a task has many empty
 * fields. The list is not frozen, so that V8 sees only one kind of array; its read-only type
 * prevents mutation.
 */
export const NO_ITEMS: readonly never[] = []
export const NO_ENTRIES: Readonly<Record<string, never>> = Object.freeze({})

const KEY_TAG = (1 << 3) | 2
const VALUE_FIELD = 2
/** A seven-byte varint holds 49 bits, which a JavaScript number can represent exactly. */
const LONGEST = 7

/** Up to this length, building a string from character codes is faster than a native call. */
const SHORT_TEXT = 32
/** A reusable list of character codes for each length. */
const CODES = Array.from({ length: SHORT_TEXT + 1 }, (_, length) => Array.from({ length }, () => 0))
/** From this length on, a native call checks bytes faster than a loop. */
const NATIVE_CHECK_BYTES = 256

/**
 * An undocumented Buffer method. Calling it directly is about twice as fast as going through
 * toString().
 */
interface SlicedBuffer {
  latin1Slice(begin: number, end: number): string
}

/** Reads the length of a nested message and returns the offset at which the message ends. */
export function reach(reader: Reader): number {
  const length = reader.uint32()
  return reader.pos + length
}

/**
 * Returns a decoded message after checking its length.
 * @throws RangeError if the message did not end at the offset implied by its length
 */
export function ended<T>(reader: Reader, end: number, message: T): T {
  if (reader.pos !== end)
    throw new RangeError(`malformed message: it ends at offset ${reader.pos}, expected ${end}`)
  return message
}

/**
 * Reads a string. protobufjs decodes long strings slowly. It also builds strings piece by piece, so
 * V8 stores any string of 13 or more characters as a rope. This function instead copies
 * ASCII strings in one step.
 * @throws Error if the bytes are truncated or are not valid UTF-8
 */
export function text(reader: Reader): string {
  const { pos, buf } = reader
  const length = reader.uint32()
  const end = reader.pos + length
  const ascii = end <= reader.len ? asciiText(buf, reader.pos, end) : undefined
  reader.pos = ascii === undefined ? pos : end
  return ascii ?? reader.stringVerify()
}

function asciiText(bytes: Uint8Array, begin: number, end: number): string | undefined {
  if (end - begin > SHORT_TEXT)
    return bytes instanceof Buffer && isAsciiRange(bytes, begin, end)
      ? (bytes as unknown as SlicedBuffer).latin1Slice(begin, end)
      : undefined
  const codes = CODES[end - begin] as number[]
  for (let n = 0; n < codes.length; n++) {
    const code = bytes[begin + n] as number
    if (code >= 0x80) return undefined
    codes[n] = code
  }
  return String.fromCharCode.apply(null, codes)
}

function isAsciiRange(bytes: Buffer, begin: number, end: number): boolean {
  if (end - begin >= NATIVE_CHECK_BYTES) return isAscii(bytes.subarray(begin, end))
  let bits = 0
  for (let at = begin; at < end; at++) bits |= bytes[at] as number
  return bits < 0x80
}

export function int64(reader: Reader): number {
  return short(reader) ?? Number(reader.int64())
}

export function uint64(reader: Reader): number {
  return short(reader) ?? Number(reader.uint64())
}

/** Fast path for small positive numbers: nearly all 64-bit values are timestamps and sizes. */
function short(reader: Reader): number | undefined {
  const { buf, pos, len } = reader
  let value = 0
  let unit = 1
  for (let at = pos; at < pos + LONGEST && at < len; at++) {
    const byte = buf[at] ?? 0
    value += (byte & 0x7f) * unit
    unit *= 0x80
    if (byte >= 0x80) continue
    reader.pos = at + 1
    return value
  }
  return undefined
}

export class TooManyItems extends Error {}

/** Set only during withItemLimit(). Sharing it is safe because decoding is synchronous. */
let itemsLeft: number | undefined

/**
 * Runs `decode` with a limit on the total number of list items and map entries. Packed numbers are
 * cheap, and do not count.
 * @throws TooManyItems as soon as the limit is exceeded
 */
export function withItemLimit<T>(limit: number, decode: () => T): T {
  itemsLeft = limit
  try {
    return decode()
  } finally {
    itemsLeft = undefined
  }
}

function countItem(): void {
  if (itemsLeft !== undefined && --itemsLeft < 0) throw new TooManyItems()
}

/**
 * Appends an item to a list. Short lists are copied, because `push` would reserve space for a dozen
 * items and most lists have only one or two.
 */
export function added<T>(list: readonly T[], item: T): readonly T[] {
  countItem()
  if (list.length === 0) return [item]
  if (list.length === 1) return [list[0] as T, item]
  ;(list as T[]).push(item)
  return list
}

/** Reads a packed list of uint32 values and appends them to `list`. */
export function packed(list: readonly number[], reader: Reader): readonly number[] {
  const end = reach(reader)
  const numbers = list.length === 0 ? [] : (list as number[])
  while (reader.pos < end) numbers.push(reader.uint32())
  return ended(reader, end, numbers)
}

/** Adds the next entry to a map. An entry is encoded as a message with two fields. */
export function withEntry(
  before: Record<string, unknown>,
  reader: Reader,
  read: (reader: Reader) => unknown,
  none: unknown,
): Record<string, unknown> {
  countItem()
  const map = before === NO_ENTRIES ? {} : before
  const end = reach(reader)
  let key = ''
  let value = none
  while (reader.pos < end) {
    const tag = reader.uint32()
    if (tag === KEY_TAG) key = text(reader)
    else if (tag >>> 3 === VALUE_FIELD) value = read(reader)
    else reader.skipType(tag & 7, 0, tag >>> 3)
  }
  // A plain assignment to the key "__proto__" would set the object's prototype.
  if (key === '__proto__')
    Object.defineProperty(map, key, {
      value,
      enumerable: true,
      configurable: true,
      writable: true,
    })
  else map[key] = value
  return ended(reader, end, map)
}

/**
 * Marks a field as the active member of a oneof. If several members are present, the last one wins.
 */
export function choose(message: Record<string, unknown>, union: string, field: string): void {
  const before = message[union]
  if (typeof before === 'string' && before !== field) delete message[before]
  message[union] = field
}

/** Copies a list, applying the `complete` function to each item. */
export function items<T>(
  given: readonly T[] | null | undefined,
  complete?: (item: T) => T,
): readonly T[] {
  if (!given) return []
  return complete ? given.map(item => complete(item)) : [...given]
}
