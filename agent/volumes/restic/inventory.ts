// A clone's files have new inodes and ctimes, so restic can compare only their sizes and mtimes
// with the parent snapshot. That would miss a write through a memory mapping, a write that restores
// the mtime, and a renamed directory. An inventory lists the original files with their inodes and
// ctimes. Comparing it with the parent's inventory finds the files that restic might wrongly skip.
import { dirname, resolve } from 'node:path'
import { TIMESTAMP_FUNCTIONS, unsettledTest } from '../timestamps.ts'
import type { ResticCache } from './cache.ts'
import type { ResticProcess, RunOptions } from './process.ts'

/** With more changes, all files are read. */
const CHANGES_MAX = 100_000
/** restic tries each pattern on each file, so longer lists are reduced to their directories. */
const PATTERNS_MAX = 1_000
/** What a file of patterns cannot contain literally. */
const SPECIAL = /[$*?[\]\\\s\p{Cc}\ufffd]+/gu

/**
 * Lists the files under $5… in the directory $1, to $2/new, if their timestamps are exact. A file
 * that matches the test $4 was unsettled at the flush at $3, so its entry equals that of no other
 * inventory.
 */
const TAKE = String.raw`${TIMESTAMP_FUNCTIONS}
cd "$1" && mkdir -p "$2" || exit
out=$2/new flushed=$3 unsettled=$4; shift 4
has_exact_times . || { rm -f "$out"; exit; }
{ find "$@" -ignore_readdir_race -type f \( $unsettled -printf "$flushed" -o -true \) \
    -printf '- %C@ %T@ %i %s %p\0' 2>&1 >"$out" || [ $? = 1 ] || echo failed
} | grep -qv 'No such file or directory$' && rm -f "$out"; true`
/**
 * Prints the real path of the directory $1, and then the files whose entry in $2/new is not in
 * $2/$3. It omits those that were written after the parent was read, because their mtimes differ.
 * Prints nothing if an inventory is missing.
 */
const COMPARE = String.raw`[ -f "$2/new" ] && [ -f "$2/$3" ] && cd "$1" && pwd -P || exit 0
cd "$2" && trap 'rm -f lines before after' EXIT || exit
sorted() { tr '\n\0' '*\n' <"$1" >lines && sort -S 32M -T . -o "$2" lines; }
sorted "$3" before && sorted new after && comm -13 before after >lines &&
  awk -v read="$(stat -c %.9Y "$3")" '!($3 > read + 0 && $3 <= $2) {
    sub(/^[^ ]* [^ ]* [^ ]* [^ ]* [^ ]* /, ""); print; if (++count == ${CHANGES_MAX}) exit }' lines`
/** Makes $1/new the only inventory, named $2. If $3 is set, its time becomes the present. */
const KEEP = `cd "$1" && find . -type f ! -name new -delete && { [ -z "$3" ] || touch -c new; } &&
  { [ ! -f new ] || mv new "$2"; }`

interface Subject {
  readonly directory: string
  /** See ReadOptions. */
  readonly siblings: readonly string[]
  /** The snapshot's FLUSHED_TAG, which also identifies its inventory. */
  readonly flushed: string
}

export class Inventory {
  readonly #restic: ResticProcess
  readonly #cache: ResticCache
  readonly #subject: Subject

  constructor(restic: ResticProcess, cache: ResticCache, subject: Subject) {
    this.#restic = restic
    this.#cache = cache
    this.#subject = subject
  }

  get flushed(): string {
    return this.#subject.flushed
  }

  /** Lists the files, either before restic reads them or in the pause in which they are cloned. */
  async take(options: RunOptions): Promise<void> {
    const { directory, siblings, flushed } = this.#subject
    const paths = ['.', ...siblings.map(name => `../${name}`)]
    const unsettled = unsettledTest(Number(flushed))
    const args = [directory, this.#cache.inventory, flushed, unsettled, ...paths]
    await this.#restic.script('listing files', TAKE, args, options)
  }

  /**
   * @param since the parent's FLUSHED_TAG
   * @param directory what restic reads, which is the original or its clone
   * @returns restic's flags that exclude the files that it might wrongly skip, and possibly others,
   * or undefined if it must read all files
   */
  async excludesSince(
    since: string,
    directory: string,
    options: RunOptions,
  ): Promise<readonly string[] | undefined> {
    const { inventory, deps } = this.#cache
    const args = [directory, inventory, since]
    const output = await this.#restic
      .script('finding changes', COMPARE, args, options)
      .catch(() => '')
    const [real, ...files] = output.split('\n').slice(0, -1)
    if (real === undefined || files.length >= CHANGES_MAX) return undefined
    if (files.length === 0) return []
    let paths = files
    while (paths.length > PATTERNS_MAX) paths = [...new Set(paths.map(dirname))]
    if (paths.includes('.')) return undefined
    // restic matches absolute paths, in which symbolic links may or may not have been resolved.
    const patterns = [...new Set([directory, real])].flatMap(root =>
      paths.map(path => resolve(root, path).replace(SPECIAL, '*')),
    )
    await deps.fs.write(`${inventory}/excludes`, patterns.join('\n'))
    return ['--exclude-file', `${inventory}/excludes`]
  }

  /** Stores the inventory for the next backup, after restic has read `directory`. */
  async keep(directory: string): Promise<void> {
    // The original, unlike a clone, could change until restic had read it.
    const isLive = directory === this.#subject.directory
    const args = [this.#cache.inventory, this.flushed, isLive ? 'live' : '']
    await this.#restic.script('keeping the list of files', KEEP, args)
  }
}
