// Makes a directory an exact copy of another one on the same host. Passes that run beside the
// application copy the regular files. The last pass, for which nothing may write to the source,
// copies the files that have changed since, and lets rsync add everything that has no content.
import { basename, dirname } from 'node:path'
import type { PathScope } from '../../proto/index.ts'
import { messageOf, StatusError } from '../../runtime/errors.ts'
import { shellCommand } from '../../runtime/shell-script.ts'
import { LONG_MS, runTool } from '../tools/run-tool.ts'
import type { Flush } from './local-copy/changes.ts'
import { runCopier } from './local-copy/copier.ts'
import { listTree } from './local-copy/listing.ts'
import {
  COPY_FUNCTIONS,
  type CopyPass,
  copyError,
  type LocalCopyDeps,
  runScript,
} from './local-copy/tools.ts'
import { PRESERVE_FLAGS } from './rsync.ts'
import { MEMORY_FILE_SYSTEMS } from './timestamps.ts'

/** If the first pass takes longer than this, a second one shortens the pause. */
export const CATCH_UP_MS = 2_000

/**
 * Prints "yes" if a file under $1, preferably a small one, can be cloned into the directory $2. If
 * there is none, it clones a file of its own, provided that both are on one file system.
 */
const TRY_REFLINK = `export PATH=/usr/bin:/bin
mkdir -p "$2" && probe=$(mktemp -d "$2/.skein-probe.XXXXXX" 2>/dev/null) || exit 0
trap 'rm -rf "$probe"' EXIT
script='${COPY_FUNCTIONS}
file="/proc/$$/fd/3/$2"
if cd "$1" && clone -PR "$file"; then echo yes; elif [ -f "$file" ]; then echo no; fi'
try() {
  find -H "$@" -type f -size +0 -execdir sh -c "exec 3<.; $script" sh "$probe" {} \\; -quit | grep .
} 2>/dev/null
try "$1" -size -2048 || try "$1" || {
  [ "$(stat -L -c %d "$1")" = "$(stat -c %d "$probe")" ] && mkdir "$probe/own" &&
    head -c 8192 /dev/urandom > "$probe/own/file" && try "$probe/own"
}; true`
/** Prints the time, and the device and type of the file system of $1, and then flushes it. */
const FLUSH = 'echo $(date +%s.%N) $(stat -L -c %d "$1") $(stat -f -c %T "$1") && sync -f "$1"'
const BEGIN = 'mkdir -p "$1" && rm -rf "$2" && mkdir -m 700 "$2"'
const RSYNC = `rsync ${PRESERVE_FLAGS.join(' ')} --no-recursive --dirs`
/** Copies the entries that the file $3 lists, and then the attributes of the root. */
const FINISH = `{ [ ! -s "$3" ] || ${RSYNC} --from0 --files-from="$3" "$1/" "$2/"; } &&
  ${RSYNC} --exclude='*' "$1/" "$2/"`

/**
 * Whether the files in `source` can share their blocks with copies in the directory `destination`,
 * which is created if necessary. It tries to make such a copy, and does not write to the source.
 */
export async function supportsReflinks(
  { commands }: LocalCopyDeps,
  source: string,
  destination: string,
): Promise<boolean> {
  const argv = shellCommand(TRY_REFLINK, source, destination)
  return (await runTool(commands, LONG_MS, argv)) === 'yes\n'
}

interface SavedProgress {
  readonly flush: Flush | undefined
  readonly hasReflinks: boolean | undefined
  /** Another format is ignored, and all files are then copied again. */
  readonly stamps: unknown
}

/**
 * The destination is exact only after a pass with `isInUse: false`, and is never synced to disk.
 * Nothing else may write to it. It cannot be a mount point, because files are staged next to it.
 */
export class LocalCopy {
  readonly #deps: LocalCopyDeps
  readonly #source: string
  readonly #destination: string
  readonly #staging: string
  readonly #scope: PathScope | undefined
  /** What the destination contains. Undefined before the first pass, and after a failed one. */
  #stamps: string | undefined
  #flush: Flush | undefined
  #hasReflinks: boolean | undefined
  #bytes = 0
  #copiedBytes = 0

  /** Both paths are absolute. @param scope the part of the source to copy, by default all */
  constructor(deps: LocalCopyDeps, source: string, destination: string, scope?: PathScope) {
    this.#scope = scope
    this.#deps = deps
    this.#source = source
    this.#destination = destination
    this.#staging = `${dirname(destination)}/.skein-copying-${basename(destination)}`
  }

  /** The size of the source's files as of the latest pass, without their holes. */
  get bytes(): number {
    return this.#bytes
  }

  /** The size of the files that all passes have copied so far. */
  get copiedBytes(): number {
    return this.#copiedBytes
  }

  /**
   * Runs one pass. It ends soon after the signal aborts, and the next pass must wait for that.
   * @throws StatusError ResourceExhausted if the disk is full, Cancelled, or Internal
   */
  async update(pass: CopyPass): Promise<void> {
    try {
      await this.#update(pass)
    } catch (error) {
      this.#stamps = undefined
      if (pass.signal.aborted) throw new StatusError('Cancelled', 'the copy was cancelled')
      throw error instanceof StatusError ? error : copyError(messageOf(error))
    } finally {
      await runTool(this.#deps.commands, LONG_MS, ['rm', '-rf', this.#staging])
    }
  }

  /**
   * Returns what another instance needs in order to copy only later changes. It is valid once the
   * destination has been synced, and until the next pass begins.
   */
  save(): string {
    const stamps = this.#stamps
    const saved: SavedProgress = { flush: this.#flush, hasReflinks: this.#hasReflinks, stamps }
    return JSON.stringify(saved)
  }

  /** Continues from the result of save(). */
  load(text: string): void {
    const { flush, hasReflinks, stamps } = JSON.parse(text) as SavedProgress
    this.#flush = flush
    this.#hasReflinks = hasReflinks
    this.#stamps = typeof stamps === 'string' ? stamps : undefined
  }

  async #update(pass: CopyPass): Promise<void> {
    const deps = this.#deps
    const [source, destination, staging] = [this.#source, this.#destination, this.#staging]
    await runScript(deps, pass, [BEGIN, destination, staging])
    const flushed = pass.isInUse ? await runScript(deps, pass, [FLUSH, source]) : undefined
    const [atS, device = '', type = ''] = flushed?.trim().split(' ') ?? []
    const inUseAtS = atS === undefined ? undefined : Number(atS)
    const hasReflinks = (this.#hasReflinks ??= await supportsReflinks(deps, source, staging))
    const [listing, found, names] = [`${staging}/listing`, `${staging}/found`, `${staging}/names`]
    if (this.#stamps === undefined) {
      this.#flush = undefined
      await listTree(deps, { ...pass, isInUse: false }, destination, found)
    }
    await listTree(deps, pass, source, listing)
    const job = {
      source,
      destination,
      staging,
      listing,
      names,
      scope: this.#scope,
      copies: this.#stamps === undefined ? { listing: found } : { stamps: this.#stamps },
      situation: { flush: this.#flush, hasReflinks, inUseAtS },
    }
    const result = await runCopier(deps, pass, job, bytes => (this.#copiedBytes += bytes))
    this.#stamps = result.stamps
    this.#bytes = result.bytes
    if (inUseAtS === undefined) await runScript(deps, pass, [FINISH, source, destination, names])
    else this.#flush = MEMORY_FILE_SYSTEMS.includes(type) ? undefined : { atS: inUseAtS, device }
  }
}
