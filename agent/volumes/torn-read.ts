// Detects that a backup which ran beside its containers may mix older and newer data.
import { basename, relative } from 'node:path'
import { shellCommand } from '../../runtime/shell-script.ts'
import { DATABASE_FILE } from '../../services/data/databases.ts'
import { LONG_MS, runTool } from '../tools/run-tool.ts'
import type { LocalEngineVolume } from './engine-volumes.ts'
import type { UnverifiedSnapshot } from './restic/read.ts'
import { FLUSHED_TAG, tagValue } from './restic/snapshots.ts'
import { COARSE_TICK_S, cutoffsOf, TIMESTAMP_FUNCTIONS, unsettledTest } from './timestamps.ts'
import type { TransferDeps } from './transfer.ts'

const FILES_MAX = 5_000
/**
 * Prints the creation time (0 if unknown) and path of the files under $1 written since $2, or since
 * $3 if timestamps are whole seconds. Prints only "unknown" if writes may leave no timestamp.
 */
const WRITTEN = String.raw`${TIMESTAMP_FUNCTIONS}
is_in_memory "$1" && { echo unknown; exit; }
if has_whole_seconds "$1"; then since=$3; else since=$2; fi
LC_ALL=C find "$1" -ignore_readdir_race -type f -newerct "@$since" -newermt "@$since" \
  -exec stat --printf '%.3W %n\0' {} + 2>/dev/null | head -z -n ${FILES_MAX}`
/** Sums the sizes of the files under $1 that match the test $2, or of all if times are inexact. */
const CHANGED_BYTES = String.raw`${TIMESTAMP_FUNCTIONS}
has_exact_times "$1" || set -- "$1"
find "$1" -ignore_readdir_race -type f $2 \
  -printf '%s\n' 2>/dev/null | awk '{ sum += $1 } END { printf "%.0f", sum }'`
/**
 * Bounds on the read rate, in bytes per millisecond. The first pass appears slower than the disk if
 * it waits for uploads, and faster if it skips unchanged files.
 */
const RATE_MIN = 50_000
const RATE_MAX = 1_000_000

/**
 * Whether an existing file was modified in place, or a database's file was created. Appending
 * counts, because a file that has grown may also have been overwritten. Other new files do not,
 * such as uploads and files that are replaced by renaming. Nor does a write that was already in
 * progress: a power failure at the start could also have left any part of it. Files in memory
 * always count, because a write to a mapped page may change no timestamp there.
 */
export async function mayBeTorn(
  { commands, volumes }: Pick<TransferDeps, 'commands' | 'volumes'>,
  { name, path, original = path }: LocalEngineVolume,
  startedAtMs: number,
): Promise<boolean> {
  if (!(await volumes.running(name)).some(({ isWriter }) => isWriter)) return false
  const startedAtS = startedAtMs / 1_000
  const cutoffs = [cutoffsOf(startedAtS), cutoffsOf(startedAtS, COARSE_TICK_S)]
  const since = cutoffs.map(({ changedS }) => changedS.toFixed(3))
  const output = await runTool(commands, LONG_MS, shellCommand(WRITTEN, original, ...since))
  if (output === 'unknown\n') return true
  const entries = output.split('\0').slice(0, -1)
  const fileOf = (entry: string): string => entry.slice(entry.indexOf(' ') + 1)
  // A volume that is a single file has no relative path.
  const nameOf = (entry: string): string => relative(original, fileOf(entry)) || basename(original)
  // A list that was cut short may lack the files that matter.
  if (entries.length === FILES_MAX || entries.some(entry => DATABASE_FILE.test(nameOf(entry))))
    return true
  return entries.some(entry => Number.parseFloat(entry) * 1_000 <= startedAtMs)
}

/** Estimates how long it takes to read the files that the first pass has left unsettled. */
export async function rereadMs(
  { commands }: Pick<TransferDeps, 'commands'>,
  { path, original = path }: LocalEngineVolume,
  first: UnverifiedSnapshot,
  firstMs: number,
): Promise<number> {
  const unsettled = unsettledTest(Number(tagValue(first.tags, FLUSHED_TAG) ?? 0))
  const bytes = await runTool(commands, LONG_MS, shellCommand(CHANGED_BYTES, original, unsettled))
  return Number(bytes) / Math.min(RATE_MAX, Math.max(RATE_MIN, first.totalBytes / firstMs))
}
