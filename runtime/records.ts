// Splits a byte stream into records, each preceded by its length as a 32-bit big-endian integer.
import { StatusError } from './errors.ts'

const PREFIX_BYTES = 4

export function encodeRecord(data: Uint8Array): Buffer {
  const prefix = Buffer.alloc(PREFIX_BYTES)
  prefix.writeUInt32BE(data.length)
  return Buffer.concat([prefix, data])
}

/** @throws StatusError DataLoss if a record is incomplete or longer than `maxBytes` */
export async function* decodeRecords(
  source: AsyncIterable<Uint8Array>,
  maxBytes: number,
): AsyncGenerator<Buffer, void, undefined> {
  let pending: Uint8Array[] = []
  let size = 0
  let length: number | undefined
  for await (const piece of source) {
    pending.push(piece)
    size += piece.length
    if (size < (length ?? PREFIX_BYTES)) continue
    let rest = Buffer.concat(pending)
    while (rest.length >= (length ?? PREFIX_BYTES)) {
      const part = rest.subarray(0, length ?? PREFIX_BYTES)
      rest = rest.subarray(part.length)
      length = length === undefined ? part.readUInt32BE() : undefined
      if (length === undefined) yield part
      else if (length > maxBytes)
        throw new StatusError('DataLoss', `a record exceeds the limit of ${maxBytes} bytes`)
    }
    pending = [rest]
    size = rest.length
  }
  if (size > 0 || length !== undefined) throw new StatusError('DataLoss', 'the data is truncated')
}
