// Decides when a file's timestamps prove that its copy is current. Checkpoints, backups and moves
// all flush the file system, copy files that are in use, and later copy only those that changed.
// Three kinds of write can follow the copy without changing a timestamp:
//
// - A write in the same clock tick as the previous one.
// - A write to a memory-mapped page that is already dirty. The flush makes all pages clean, so the
//   file's timestamps are then later than the flush.
// - A write that began before the flush and is still in progress, because the kernel sets the
//   timestamps before it copies the data.
//
// A file whose timestamps are too close to the flush is *unsettled*, and is copied again.
// @see docs/design/volume-data.md#finding-changed-files

/** File timestamps can lag behind the clock by one kernel tick. */
export const TICK_S = 0.05
/** The same for file systems that store only whole seconds. */
export const COARSE_TICK_S = 2
/** How long one write is assumed to last at most. */
const WRITE_S = 10
/** These never mark a page as clean, so none of their files ever settles. */
export const MEMORY_FILE_SYSTEMS: readonly string[] = ['tmpfs', 'ramfs']

/** Defines shell functions for the path $1, which include the file systems mounted below it. */
export const TIMESTAMP_FUNCTIONS: string = String.raw`each_mount() {
  root=$(readlink -f -- "$1") && shift || return
  awk '{ gsub(/\\/, "&0", $5); print $5 }' /proc/self/mountinfo | {
    printf '%s\0' "$root"
    while read -r point; do
      case $point in *\\*) point=$(printf %b "$point") ;; esac
      case $point in "${'$'}{root%/}"/*) [ ! -e "$point" ] || printf '%s\0' "$point" ;; esac
    done
  } | xargs -0 "$@"
}
flush() { each_mount "$1" sync -f; }
is_in_memory() { each_mount "$1" stat -f -c %T | grep -qxE '${MEMORY_FILE_SYSTEMS.join('|')}'; }
has_whole_seconds() { each_mount "$1" stat -c %.9Z | grep -q '\.000000000$'; }
has_exact_times() { ! is_in_memory "$1" && ! has_whole_seconds "$1"; }`

/** A file is unsettled if it has a later timestamp than one of these. */
export interface Cutoffs {
  /** For any change. */
  readonly changedS: number
  /** For a write, which may still be in progress. */
  readonly writtenS: number
}

/** @param flushedAtS when the flush before the copy began */
export function cutoffsOf(flushedAtS: number, tickS: number = TICK_S): Cutoffs {
  return { changedS: flushedAtS - tickS, writtenS: flushedAtS - tickS - WRITE_S }
}

/**
 * Returns the words of a test for `find` that matches the unsettled files, if times are exact.
 * Writes are recognized by their mtime, because a backup sets the ctime of the files that it reads
 * again, which would keep them unsettled forever. So would an mtime in the future.
 */
export function unsettledTest(flushedAtS: number): string {
  const { changedS, writtenS } = cutoffsOf(flushedAtS)
  const [changed, written] = [changedS.toFixed(3), writtenS.toFixed(3)]
  return `( -newerct @${changed} -o -newermt @${written} ! -newermt @${changed} )`
}
