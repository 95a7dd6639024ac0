// The file that holds the built images and project files of a cluster backup. Unlike tar, it can be
// written without knowing an entry's size. It consists of records (runtime/records.ts):
//
//   MAGIC, ("KIND KEY", data..., empty, SHA-256 of the title and data)..., empty
import { createHash } from 'node:crypto'
import { StatusError, hasCode } from '../runtime/errors.ts'
import { decodeRecords, encodeRecord } from '../runtime/records.ts'

const MAGIC = 'skein content 1\n'
const MAX_RECORD_BYTES = 2 ** 20
const EMPTY = new Uint8Array()

export interface ContentEntry {
  readonly kind: 'bundle' | 'image'
  readonly key: string
  readonly data: AsyncIterable<Uint8Array>
}

export async function* writeContentFile(
  entries: Iterable<ContentEntry>,
): AsyncGenerator<Uint8Array, void, undefined> {
  yield encodeRecord(Buffer.from(MAGIC))
  for (const { kind, key, data } of entries) {
    const title = Buffer.from(`${kind} ${key}`)
    const hash = createHash('sha256').update(title)
    yield encodeRecord(title)
    // Records have a fixed size, so that unchanged content is deduplicated in a repository.
    let pending: Uint8Array[] = []
    let size = 0
    for await (const piece of data) {
      hash.update(piece)
      pending.push(piece)
      for (size += piece.length; size >= MAX_RECORD_BYTES; size -= MAX_RECORD_BYTES) {
        const joined = Buffer.concat(pending)
        yield encodeRecord(joined.subarray(0, MAX_RECORD_BYTES))
        pending = [joined.subarray(MAX_RECORD_BYTES)]
      }
    }
    if (size > 0) yield encodeRecord(Buffer.concat(pending))
    yield* [EMPTY, hash.digest()].map(encodeRecord)
  }
  yield encodeRecord(EMPTY)
}

/**
 * Verifies a content file, and passes its entries to `consume` one at a time.
 * @returns the number of entries of each kind
 * @throws StatusError DataLoss, also from an entry's data
 */
export async function readContentFile(
  source: AsyncIterable<Uint8Array>,
  consume?: (entry: ContentEntry) => Promise<void>,
): Promise<Readonly<Record<ContentEntry['kind'], number>>> {
  const records = decodeRecords(source, MAX_RECORD_BYTES)
  const next = async (): Promise<Buffer> => {
    const { value } = await records.next().catch((error: unknown) => {
      throw hasCode(error, 'DataLoss') ? damaged(error.message) : error
    })
    if (!value) throw damaged('the data is truncated')
    return value
  }
  async function* dataOf(title: Buffer): AsyncGenerator<Uint8Array, void, undefined> {
    const hash = createHash('sha256').update(title)
    for (let record = await next(); record.length > 0; record = await next()) {
      hash.update(record)
      yield record
    }
    if (!hash.digest().equals(await next())) throw damaged('a checksum does not match')
  }
  const counts = { bundle: 0, image: 0 }
  try {
    if (String(await next()) !== MAGIC) throw damaged('unknown file format')
    for (let title = await next(); title.length > 0; title = await next()) {
      const [kind, key = ''] = String(title).split(' ')
      if (kind !== 'bundle' && kind !== 'image') throw damaged('unknown kind of entry')
      const data = dataOf(title)
      await consume?.({ kind, key, data })
      for await (const _ of data) continue
      counts[kind] += 1
    }
    return counts
  } finally {
    await records.return()
  }
}

function damaged(cause: string): StatusError {
  return new StatusError(
    'DataLoss',
    `the backup's images and project files are corrupt: ${cause}; to use only the cluster state, add --without-content`,
  )
}
