// Lists a directory tree with the facts that show whether an entry has changed.
import { type CopyPass, type LocalCopyDeps, runScript } from './tools.ts'

export interface ListedEntry {
  /** The entry as it is listed. Like `path`, it has one character per byte. */
  readonly line: string
  /** The path below the root. */
  readonly path: string
  /** Identifies the entry's version. */
  readonly stamp: string
  /** The type as `find` prints it: `f` for a regular file, `d` for a directory. */
  readonly type: string
  readonly links: number
  readonly device: string
  readonly inode: string
  readonly size: number
  readonly allocatedBytes: number
  /** The ctime in seconds, with all of its digits. */
  readonly changed: string
}

/**
 * `find` never follows a symbolic link, even one that replaces a directory while it runs. It can
 * list a name twice if the directory changes.
 */
const LIST = String.raw`list() {
  errors=$(find "$1/" -mindepth 1 -printf '%b %y %n %D %i %s %C@ %P\0' 2>&1 >&3) && return
  [ -n "$errors" ] && [ -d "$1" ] && [ "$2" = true ] && return
  echo "$errors" >&2; false
} 3>&1
{ list "$@" && : >"$3.complete"; } | sort -zu -t ' ' -k 8 -S 32M -T "$(dirname "$3")" -o "$3" &&
  [ -f "$3.complete" ]`
const FIELDS = /^(\d+) ((\w) (\d+) (\S+) (\S+) (\d+) (\S+)) /

/**
 * Writes the entries to the new file `output`, sorted by path and each followed by a null byte. If
 * the tree is in use, entries that cannot be read are omitted, because they have probably been
 * removed or replaced.
 */
export async function listTree(
  deps: LocalCopyDeps,
  pass: CopyPass,
  root: string,
  output: string,
): Promise<void> {
  await runScript(deps, pass, [LIST, root, String(pass.isInUse), output])
}

export function parseEntry(line: string): ListedEntry {
  const fields = FIELDS.exec(line)
  if (!fields) throw new Error(`invalid entry in a list of files: ${JSON.stringify(line)}`)
  return {
    line,
    path: line.slice(fields[0].length),
    allocatedBytes: Number(fields[1]) * 512,
    stamp: fields[2] ?? '',
    type: fields[3] ?? '',
    links: Number(fields[4]),
    device: fields[5] ?? '',
    inode: fields[6] ?? '',
    size: Number(fields[7]),
    changed: fields[8] ?? '',
  }
}

/** Returns the entry for a copy whose version is unknown. */
export function outdatedEntry({ type, links, path }: ListedEntry): ListedEntry {
  return parseEntry(`0 ${type} ${links} - - 0 - ${path}`)
}

/** Returns this path's share of the size of a regular file, without its holes. */
export function bytesOf({ type, size, allocatedBytes, links }: ListedEntry): number {
  return type === 'f' ? Math.min(size, allocatedBytes) / Math.max(1, links) : 0
}
