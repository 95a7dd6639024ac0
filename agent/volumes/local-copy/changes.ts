// Decides what one pass of a local copy has to do.
//
// A file is unchanged if it has the inode and ctime that it had when it was copied, and was settled
// then (see ../timestamps.ts). A reflink waits for a write that is in progress, but an ordinary
// read on ext4 does not.
import { addTo } from '../../../runtime/collections.ts'
import { COARSE_TICK_S, cutoffsOf, TICK_S } from '../timestamps.ts'
import { type ListedEntry, parseEntry } from './listing.ts'

/** From this size, a file gets its own tool, and is worth updating in place. */
export const LARGE_BYTES: number = 8 * 2 ** 20
/** A file that was written this recently will probably be written again before the last pass. */
const BUSY_S = 10

/** When a file system was flushed. */
export interface Flush {
  readonly atS: number
  readonly device: string
}

export interface Situation {
  /** The flush that preceded the copies. If there was none, every file counts as changed. */
  readonly flush: Flush | undefined
  readonly hasReflinks: boolean
  /** The time at which this pass began. It is not set for the last pass. */
  readonly inUseAtS: number | undefined
}

/** All paths of one inode. */
export type LinkedFile = readonly [ListedEntry, ...ListedEntry[]]

export type Change =
  /** Removes an outdated entry of the destination. A directory comes before its entries. */
  | { readonly kind: 'remove'; readonly entry: ListedEntry }
  | { readonly kind: 'directory'; readonly entry: ListedEntry }
  | { readonly kind: 'copy'; readonly file: LinkedFile }
  /** Keeps an outdated copy, so that the last pass can update it in place. */
  | { readonly kind: 'patch'; readonly entry: ListedEntry }
  /** Leaves a file to a later pass. */
  | { readonly kind: 'omit'; readonly entry: ListedEntry }

/** An entry of the source, and the version of it that the destination has. */
interface EntryPair {
  readonly entry: ListedEntry
  readonly copied: ListedEntry | undefined
}

/**
 * Compares the source with the destination. Both lists are sorted by path and read once, and only
 * the files that have several links are kept in memory.
 * @param copies the lines of the destination's entries
 */
export function* changesOf(
  listed: Iterable<ListedEntry>,
  copies: Iterator<string, undefined>,
  situation: Situation,
): Generator<Change> {
  const linked = new Map<string, EntryPair[]>()
  let line = copies.next().value
  for (const entry of listed) {
    let copied: ListedEntry | undefined
    for (; line !== undefined && !copied; line = copies.next().value) {
      // Most lines are equal, and need not be parsed twice.
      const next = line === entry.line ? entry : parseEntry(line)
      if (next.path === entry.path) copied = next
      else if (next.path < entry.path) yield { kind: 'remove', entry: next }
      else break
    }
    const pair = { entry, copied }
    if (entry.type === 'f' && entry.links > 1) addTo(linked, `${entry.device}:${entry.inode}`, pair)
    else if (!isCurrent(pair, situation)) yield* replacing(pair, [], situation)
  }
  for (; line !== undefined; line = copies.next().value)
    yield { kind: 'remove', entry: parseEntry(line) }
  for (const [first, ...others] of linked.values())
    if (first && ![first, ...others].every(pair => isCurrent(pair, situation)))
      yield* replacing(first, others, situation)
}

function isCurrent({ entry, copied }: EntryPair, { flush, hasReflinks }: Situation): boolean {
  if (entry.type === 'd') return copied?.type === 'd'
  if (copied?.stamp !== entry.stamp) return false
  if (entry.type !== 'f') return true
  if (entry.device !== flush?.device) return false
  const tickS = /\.0+$/.test(entry.changed) ? COARSE_TICK_S : TICK_S
  const { changedS, writtenS } = cutoffsOf(flush.atS, tickS)
  return Number(entry.changed) < (hasReflinks ? changedS : writtenS)
}

/** @param others the other paths of the same inode */
function replacing(
  first: EntryPair,
  others: readonly EntryPair[],
  { hasReflinks, inUseAtS }: Situation,
): readonly Change[] {
  const { entry } = first
  const isBusy = inUseAtS !== undefined && Number(entry.changed) > inUseAtS - BUSY_S
  if (!hasReflinks && canPatch(first) && (isBusy || inUseAtS === undefined))
    return [{ kind: 'patch', entry }]
  const changes: Change[] = []
  for (const { copied } of [first, ...others])
    if (copied) changes.push({ kind: 'remove', entry: copied })
  if (entry.type === 'd') changes.push({ kind: 'directory', entry })
  if (entry.type !== 'f') return changes
  const file: LinkedFile = [entry, ...others.map(other => other.entry)]
  // Writes to a file with a reflink fragment it, which would slow down its last reflink.
  if (hasReflinks && isBusy && entry.size >= LARGE_BYTES)
    for (const each of file) changes.push({ kind: 'omit', entry: each })
  else changes.push({ kind: 'copy', file })
  return changes
}

/** A mostly sparse file is faster to copy than to compare. */
function canPatch({ entry, copied }: EntryPair): boolean {
  const { size, allocatedBytes } = entry
  if (size < LARGE_BYTES || allocatedBytes < size / 4) return false
  return [entry, copied].every(each => each?.type === 'f' && each.links === 1)
}
