// Decides what one pass of a local copy has to do.
//
// A file is unchanged if it has the inode and ctime that it had when it was copied. Two kinds of
// write keep the ctime: one in the same clock tick as the previous write, and one to a
// memory-mapped page that is already dirty. A flush makes all pages clean, so both can affect only
// files whose ctime is later than the flush that preceded their copy. These are copied again.
//
// A write sets the ctime when it begins, and can last through both the flush and the copy. A
// reflink waits for it, but an ordinary read on ext4 does not. Without reflinks, the files that
// were written shortly before the flush are therefore copied again too.
import type { LinkedFile } from './files.ts'
import type { ListedEntry } from './listing.ts'

/** From this size, a file gets its own tool, and is worth updating in place. */
export const LARGE_BYTES: number = 8 * 2 ** 20
/** A file that was written this recently will probably be written again before the last pass. */
const BUSY_S = 10
/** How long one write is assumed to last at most. */
const WRITE_S = 10
/** File timestamps can lag behind the clock by one kernel tick. */
const TICK_S = 0.05
/** The same for file systems that store only whole seconds. */
const COARSE_TICK_S = 2
const DIRECTORY = 'd'
/** Begins the stamp of a regular file with one link. On its own, it matches no version. */
const SINGLE_FILE = 'f1:'

/** When a file system was flushed. */
export interface Flush {
  readonly atS: number
  readonly device: string
}

export interface Situation {
  /** The stamp of each path in the destination, with each directory before its entries. */
  readonly stamps: ReadonlyMap<string, string>
  /** The flush that preceded the copies. If there was none, every file counts as changed. */
  readonly flush: Flush | undefined
  readonly hasReflinks: boolean
  /** The time at which this pass began. It is not set for the last pass. */
  readonly inUseAtS: number | undefined
}

export interface Changes {
  /** Paths to remove first, with each directory after its entries. */
  readonly remove: readonly string[]
  readonly directories: readonly ListedEntry[]
  readonly copy: readonly LinkedFile[]
  /** Files whose outdated copies are kept, so that the last pass can update them in place. */
  readonly patch: readonly ListedEntry[]
}

/** Identifies the version of a source entry. */
export function stampOf({ type, links, device, inode, size, changed }: ListedEntry): string {
  return type === DIRECTORY ? DIRECTORY : `${type}${links}:${device}:${inode}:${size}:${changed}`
}

/** Returns the stamp for a copy whose version is unknown. */
export function outdatedStampOf({ type, links }: ListedEntry): string {
  return type === DIRECTORY ? DIRECTORY : `${type}${links}:`
}

export function changesOf(listed: readonly ListedEntry[], situation: Situation): Changes {
  const { stamps, hasReflinks, inUseAtS } = situation
  const kept = new Set<string>()
  const [directories, patch, copy]: [ListedEntry[], ListedEntry[], LinkedFile[]] = [[], [], []]
  for (const file of byInode(listed)) {
    const [entry] = file
    const isLarge = entry.size >= LARGE_BYTES
    const isBusy = inUseAtS !== undefined && Number(entry.changed) > inUseAtS - BUSY_S
    if (file.every(each => isCurrent(each, situation))) for (const { path } of file) kept.add(path)
    else if (entry.type === DIRECTORY) directories.push(entry)
    else if (entry.type !== 'f') continue
    else if (!hasReflinks && canPatch(entry, stamps) && (isBusy || inUseAtS === undefined)) {
      kept.add(entry.path)
      patch.push(entry)
    }
    // Writes to a file with a reflink fragment it, which would slow down its last reflink.
    else if (!(hasReflinks && isLarge && isBusy)) copy.push(file)
  }
  const remove = [...stamps.keys()].filter(path => !kept.has(path)).toReversed()
  return { remove, directories, copy, patch }
}

function isCurrent(entry: ListedEntry, { stamps, flush, hasReflinks }: Situation): boolean {
  if (stamps.get(entry.path) !== stampOf(entry)) return false
  if (entry.type !== 'f') return true
  const tickS = /\.0+$/.test(entry.changed) ? COARSE_TICK_S : TICK_S
  const marginS = tickS + (hasReflinks ? 0 : WRITE_S)
  return entry.device === flush?.device && Number(entry.changed) < flush.atS - marginS
}

/** A mostly sparse file is faster to copy than to compare. */
function canPatch(entry: ListedEntry, stamps: Situation['stamps']): boolean {
  const { path, links, size, allocatedBytes } = entry
  if (links > 1 || size < LARGE_BYTES || allocatedBytes < size / 4) return false
  return stamps.get(path)?.startsWith(SINGLE_FILE) === true
}

function byInode(listed: readonly ListedEntry[]): readonly LinkedFile[] {
  const files: LinkedFile[] = []
  const linked = new Map<string, ListedEntry[]>()
  // A directory that changes while it is being read can list a name twice.
  const seen = new Set<string>()
  for (const entry of listed) {
    if (seen.has(entry.path)) continue
    seen.add(entry.path)
    const key = entry.type === 'f' && entry.links > 1 ? `${entry.device}:${entry.inode}` : ''
    const others = linked.get(key)
    if (others) {
      others.push(entry)
      continue
    }
    const file: [ListedEntry] = [entry]
    files.push(file)
    if (key !== '') linked.set(key, file)
  }
  return files
}
