// Defines how the log is stored in etcd. An entry is a batch of transactions that are encrypted
// together and then split into records that fit within etcd's request size limit. This module has
// no side effects.
const FIRST = 1
const LAST = 2
const LENGTH_BYTES = 4

/** etcd accepts requests up to 1.5 MiB by default (--max-request-bytes). */
export const RECORD_BYTES = 1024 * 1024

/** Concatenates transactions, each prefixed with its length. */
export function packBatch(transactions: readonly Uint8Array[]): Uint8Array {
  return Buffer.concat(
    transactions.flatMap(bytes => {
      const length = Buffer.alloc(LENGTH_BYTES)
      length.writeUInt32BE(bytes.length)
      return [length, bytes]
    }),
  )
}

export function unpackBatch(bytes: Uint8Array): readonly Uint8Array[] {
  const view = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  const transactions: Uint8Array[] = []
  for (let at = 0; at < view.length;) {
    const start = at + LENGTH_BYTES
    at = start + view.readUInt32BE(at)
    transactions.push(view.subarray(start, at))
  }
  return transactions
}

/** Splits an entry into records of at most `size` bytes, each prefixed with a flag byte. */
export function cutEntry(entry: Uint8Array, size = RECORD_BYTES): readonly Uint8Array[] {
  const records: Uint8Array[] = []
  for (let at = 0; at === 0 || at < entry.length; at += size) {
    const mark = (at === 0 ? FIRST : 0) | (at + size >= entry.length ? LAST : 0)
    records.push(Buffer.concat([Buffer.of(mark), entry.subarray(at, at + size)]))
  }
  return records
}

/**
 * Reassembles log entries from their records, which arrive in log order. An entry that a leader did
 * not finish writing is dropped.
 */
export class EntryJoiner {
  #parts: Uint8Array[] = []

  /** Returns the entry that this record completes, or undefined when more records follow. */
  add(record: Uint8Array): Uint8Array | undefined {
    const mark = record[0] ?? 0
    if (mark & FIRST) this.#parts = []
    this.#parts.push(record.subarray(1))
    if (!(mark & LAST)) return undefined
    const entry = Buffer.concat(this.#parts)
    this.#parts = []
    return entry
  }
}
