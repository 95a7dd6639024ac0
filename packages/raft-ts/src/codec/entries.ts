// Encodes runs of consecutive entries for messages and the log. A leader sends the same entries to
// each follower and writes them to its log, and a follower writes the entries that it received.
// Each run is therefore encoded once and then reused.
import type { Entry } from '../types.ts'
import { ByteReader, type ByteWriter } from './bytes.ts'
import { readEntry, writeEntry } from './entry.ts'

/** Consecutive entries and their encoding. */
interface Run {
  readonly entries: readonly Entry[]
  readonly bytes: Uint8Array
}

/**
 * For sequences with fewer entries than this, encoding them again is faster than a cache lookup.
 */
const MIN_RUN = 8
/**
 * Cache capacity. It is enough for one batch of encoded entries per follower, plus the batches
 * waiting to be written to disk.
 */
const MAX_RUNS = 8
/**
 * Maximum size of a cached sequence of encoded entries. The size is limited because the cached
 * bytes stay in memory.
 */
const MAX_RUN_BYTES = 2 * 1024 * 1024

/**
 * Cache of the most recently encoded or decoded entry sequences. The cached bytes stay valid
 * because entries are immutable.
 */
let recent: readonly Run[] = []

/** Writes the number of entries, then each entry. */
export function writeEntries(writer: ByteWriter, entries: readonly Entry[]): void {
  writer.uint(entries.length)
  for (let at = 0; at < entries.length;) {
    const known = entries.length - at < MIN_RUN ? undefined : runAt(entries, at)
    if (known !== undefined) {
      writer.block(known.bytes)
      at += known.entries.length
      continue
    }
    const run = entries.slice(at, nextRun(entries, at + 1))
    const bytes = writer.run(maxBytes(run), () => {
      for (const entry of run) writeEntry(writer, entry)
    })
    remember({ entries: run, bytes })
    at += run.length
  }
}

/**
 * Reads entries up to the end of the buffer. Each entry's data is a view into one shared block of
 * memory, so retaining one entry retains the whole block.
 * @param isOurs true if the buffer will never be modified again, so it need not be copied
 * @throws RaftError `Corrupt`
 */
export function readEntries(reader: ByteReader, isOurs = false): readonly Entry[] {
  const count = reader.count(4)
  if (count < 2) return count === 0 ? [] : [readEntry(reader)]
  const bytes = reader.restOwned(isOurs)
  const block = new ByteReader(bytes)
  const entries: Entry[] = []
  for (let i = 0; i < count; i++) entries.push(readEntry(block, true))
  block.end()
  remember({ entries, bytes })
  return entries
}

/**
 * Returns an upper bound on the encoded size of the entries. The index, term and length fields take
 * at most 8 bytes each.
 */
function maxBytes(entries: readonly Entry[]): number {
  let bytes = 0
  for (const { data } of entries) bytes += data.length + 25
  return bytes
}

function remember(run: Run): void {
  if (run.entries.length < MIN_RUN || run.bytes.length > MAX_RUN_BYTES) return
  recent = [run, ...recent.slice(0, MAX_RUNS - 1)]
}

/**
 * Returns the cached encoding of the consecutive entries that start at position `at` in `entries`,
 * if there is one.
 */
function runAt(entries: readonly Entry[], at: number): Run | undefined {
  return recent.find(
    run =>
      run.entries[0] === entries[at] &&
      run.entries.length <= entries.length - at &&
      run.entries.every((entry, i) => entry === entries[at + i]),
  )
}

/**
 * Returns the position in `entries` where the next cached entry sequence starts. Log indexes are
 * consecutive, so each sequence has only one possible position.
 */
function nextRun(entries: readonly Entry[], from: number): number {
  const base = entries[0]?.index ?? 0
  let next = entries.length
  for (const run of recent) {
    const first = run.entries[0] as Entry
    const at = first.index - base
    if (at >= from && at < next && entries[at] === first) next = at
  }
  return next
}
