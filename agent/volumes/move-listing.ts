// Finds the files that a pass of a move must compare by content, because rsync skips a file whose
// size and mtime match. The source lists the inode and ctime of each file. The destination keeps
// the entries of the versions that it has on disk, so nothing depends on an agent's or a leader's
// memory. The ctime alone would miss the files in a renamed directory.
// @see docs/design/volume-data.md#moves
import { dirname } from 'node:path'
import type { Duplex, Readable } from 'node:stream'
import { StatusError } from '../../runtime/errors.ts'
import { shellCommand } from '../../runtime/shell-script.ts'
import { type CopyPass, type LocalCopyDeps, runScript } from './local-copy/tools.ts'
import { serveProgram } from './rsync.ts'

/** A sentinel modification time that does not occur on real files. */
const SUSPECT = '@1.000000007'

/**
 * Lists the files under $1, followed by "end". $2 is set if they are in use. Errors are then
 * expected, and the files that changed after that time are unsettled, which a leading "?" shows.
 */
const LIST = String.raw`root=$1 since=$2 && set --
[ -z "$since" ] || set -- '(' -newerct "@$since" -printf '?' -o -true ')'
{ errors=$(find "$root/" -type f "$@" -printf '%i %C@ %P\0' 2>&1 >&3); } 3>&1 || [ -n "$since" ] ||
  { printf 'failed: %s\0' "$errors"; exit; }
printf 'end\0'`

/**
 * Stores the listing from standard input in $2. Gives the time $4 to the files under $1 whose entry
 * is not in $3, and removes the entries that no longer hold from $3. Prints "cut" if the listing is
 * incomplete, and "all" if it could not mark the files. A path is resolved first, because the
 * previous pass may have left a symbolic link in the place of one of its directories.
 */
const MARK = String.raw`umask 077 && cat >"$2" || exit
cd "$1" && last=$(tail -z -n 1 "$2" | tr -d '\0') || exit
case $last in
  end) ;;
  failed:*) echo "listing the files on the source node $last" >&2; exit 1 ;;
  *) echo cut; exit ;;
esac
sort -z -S 32M -T .. -o "$2" "$2" || exit
[ -f "$3" ] || { echo all; exit; }
comm -z -12 --nocheck-order "$3" "$2" >"$3.new" && mv "$3.new" "$3" || exit
{ comm -z -13 "$3" "$2" | cut -z -s -d ' ' -f 3- | xargs -0 -r realpath -e -z --relative-base=. -- |
    grep -azv '^/' | xargs -0 -r touch -c -h -d "$4" --
} 2>&1 | grep -aqvE '(No such file or directory|Not a directory)$' && echo all; true`

/** Gives the time $2 to the files under $1. */
const MARK_ALL = 'find "$1" -type f -exec touch -d "$2" {} +'

/** Stores the settled entries of the listing $1 in $2. Any part of them is also correct. */
const KEEP = `grep -azv '^?' "$1" >"$2" && rm "$1"`

/**
 * Sends the listing without storing it, because a full disk is a common reason for a move.
 * @param unsettledSinceMs set while the files are in use
 */
export function serveListing(
  path: string,
  connection: Duplex,
  unsettledSinceMs: number | undefined,
): void {
  const isInUse = unsettledSinceMs !== undefined
  const argv = shellCommand(LIST, path, isInUse ? (unsettledSinceMs / 1_000).toFixed(3) : '')
  serveProgram(argv, connection, isInUse)
}

/**
 * Makes rsync compare the files under `path` that may differ from the source's listing.
 * @throws StatusError Unavailable if the connection was lost, or ResourceExhausted
 */
export async function suspectChanged(
  deps: LocalCopyDeps,
  pass: CopyPass,
  path: string,
  listing: Readable,
): Promise<void> {
  const args = [MARK, path, ...listingFiles(path), SUSPECT] as const
  const result = await runScript(deps, pass, args, undefined, listing).finally(() =>
    listing.destroy(),
  )
  if (result === 'cut\n')
    throw new StatusError(
      'Unavailable',
      "cannot receive the list of the volume's files: the connection was closed",
    )
  if (result !== '') await suspectFiles(deps, pass, path)
}

/** Records the listing's files as copied. Call it once they have been fetched and flushed. */
export async function keepListing(
  deps: LocalCopyDeps,
  pass: CopyPass,
  path: string,
): Promise<void> {
  await runScript(deps, pass, [KEEP, ...listingFiles(path)])
}

/** Makes rsync compare all files under `path` by content. */
export async function suspectFiles(
  deps: LocalCopyDeps,
  pass: CopyPass,
  path: string,
): Promise<void> {
  await runScript(deps, pass, [MARK_ALL, path, SUSPECT])
}

/** Both files are next to the workspace's data, and are removed with it. */
function listingFiles(path: string): readonly [received: string, copied: string] {
  return [`${dirname(path)}/.skein-listing`, `${dirname(path)}/.skein-copied`]
}
