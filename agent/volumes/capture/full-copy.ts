// Without reflinks, a clone is a full copy. It shortens the pause for a volume with many files,
// because restic takes several times as long as a local copy to find those that have changed.
// @see docs/design/volume-data.md#clones
import { type LocalCopyDeps, runScript } from '../local-copy/tools.ts'
import { TIMESTAMP_FUNCTIONS } from '../timestamps.ts'

/** With fewer entries, restic compares them in less than a second. */
const ENTRIES_MIN = 10_000
/** Up to this average size, copying takes about as long as the pass of restic that it replaces. */
const BYTES_PER_ENTRY_MAX = 32 * 1024
/** A copy takes at most this share of what is spare, so that a checkpoint still fits beside it. */
const SPARE_SHARE = 0.5

/**
 * Prints the number of entries under $1, their size, and the number of free inodes. It prints
 * nothing unless all are on the file system of $2, and an inventory can rely on their timestamps.
 */
const MEASURE = `${TIMESTAMP_FUNCTIONS}
has_exact_times "$1" || exit 0
sums=$(find "$1" -printf '%D %b\\n' 2>/dev/null | awk -v device="$(stat -c %d "$2")" '
  $1 != device { other = 1; exit } { blocks += $2 }
  END { if (!other) printf "%.0f %.0f", NR, blocks * 512 }')
[ -z "$sums" ] || echo "$sums $(stat -f -c %d "$2")"`

export interface FullCopy {
  readonly entries: number
  readonly bytes: number
  readonly freeInodes: number
  /** The free space beyond the reserves of the copy's disk. */
  readonly spareBytes: number
}

/** @returns undefined if a backup cannot read a copy of `source` in the existing `directory` */
export async function measureFullCopy(
  deps: LocalCopyDeps,
  source: string,
  directory: string,
  signal: AbortSignal,
): Promise<Omit<FullCopy, 'spareBytes'> | undefined> {
  const output = await runScript(deps, { isInUse: true, signal }, [MEASURE, source, directory])
  if (output === '') return undefined
  const [entries = 0, bytes = 0, freeInodes = 0] = output.split(' ').map(Number)
  return { entries, bytes, freeInodes }
}

/** Decides for all volumes of a set together, because they share one pause and usually one disk. */
export function areWorthMaking(copies: readonly FullCopy[]): boolean {
  const entries = copies.reduce((sum, copy) => sum + copy.entries, 0)
  const bytes = copies.reduce((sum, copy) => sum + copy.bytes, 0)
  if (entries < ENTRIES_MIN || bytes > entries * BYTES_PER_ENTRY_MAX) return false
  return copies.every(
    ({ freeInodes, spareBytes }) =>
      entries <= freeInodes * SPARE_SHARE && bytes <= spareBytes * SPARE_SHARE,
  )
}
