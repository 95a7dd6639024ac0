// Detects that a backup which ran beside its containers may mix a database's older and newer data.
import { relative } from 'node:path'
import type { LocalEngineVolume } from './engine-volumes.ts'
import { JOURNAL, TRANSIENT } from './open-databases.ts'
import type { UnverifiedSnapshot } from './restic/read.ts'
import { FLUSHED_TAG, tagValue } from './restic/snapshots.ts'
import type { TransferDeps } from './transfer.ts'
import { LONG_MS, runTool } from './workspace.ts'

/** File timestamps can lag behind the clock by one kernel tick. */
const TICK_MS = 50
const FILES_MAX = 5_000
/** Prints the creation time (0 if unknown) and path of the files under $1 written since $2. */
const WRITTEN = String.raw`LC_ALL=C find "$1" -ignore_readdir_race -type f -newerct "@$2" \
  -newermt "@$2" -exec stat --printf '%.3W %n\0' {} + 2>/dev/null | head -z -n ${FILES_MAX}`
/** The last name is ClickHouse's, which replaces its files instead of changing them. */
const DATABASE_FILE = /\.(?:[lm]?db|sqlite3?|aof|sst|ibd|wt)$|\/checksums\.txt$/i
const CHANGED_BYTES = String.raw`find "$1" -ignore_readdir_race -type f -newerct "@$2" \
  -printf '%s\n' 2>/dev/null | awk '{ sum += $1 } END { printf "%.0f", sum }'`
/**
 * Bounds on the read rate, in bytes per millisecond. The first pass appears slower than the disk if
 * it waits for uploads, and faster if it skips unchanged files.
 */
const RATE_MIN = 50_000
const RATE_MAX = 1_000_000
const SESSION = /(?:^|\/)sess(?:ions\/|_)/

/** New files, such as uploads, and changes to logs and caches do not count. */
export async function mayBeTorn(
  { commands, volumes }: Pick<TransferDeps, 'commands' | 'volumes'>,
  { name, path, original = path }: LocalEngineVolume,
  startedAtMs: number,
): Promise<boolean> {
  if (!(await volumes.running(name)).some(({ isWriter }) => isWriter)) return false
  const since = ((startedAtMs - TICK_MS) / 1_000).toFixed(3)
  const output = await runTool(commands, LONG_MS, ['sh', '-c', WRITTEN, 'sh', original, since])
  const entries = output.split('\0').slice(0, -1)
  const isOfDatabase = (entry: string): boolean => {
    const file = relative(original, entry.slice(entry.indexOf(' ') + 1))
    if (DATABASE_FILE.test(file) || JOURNAL.test(file)) return true
    const existed = Number.parseFloat(entry) * 1_000 <= startedAtMs
    return existed && !TRANSIENT.test(file) && !SESSION.test(file)
  }
  return entries.length === FILES_MAX || entries.some(isOfDatabase)
}

/** Estimates how long it takes to read the files that have changed since the first pass began. */
export async function rereadMs(
  { commands }: Pick<TransferDeps, 'commands'>,
  { path, original = path }: LocalEngineVolume,
  first: UnverifiedSnapshot,
  firstMs: number,
): Promise<number> {
  const since = tagValue(first.tags, FLUSHED_TAG) ?? '0'
  const bytes = await runTool(commands, LONG_MS, ['sh', '-c', CHANGED_BYTES, 'sh', original, since])
  return Number(bytes) / Math.min(RATE_MAX, Math.max(RATE_MIN, first.totalBytes / firstMs))
}
