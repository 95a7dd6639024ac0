// Makes a directory an exact copy of another one on the same host. Passes that run beside the
// application copy the regular files. The last pass, for which nothing may write to the source,
// copies the files that have changed since, and lets rsync add everything that has no content.
import { basename, dirname } from 'node:path'
import { messageOf, StatusError } from '../../runtime/errors.ts'
import { shellCommand } from '../../runtime/shell-script.ts'
import { LONG_MS, runTool } from '../tools/run-tool.ts'
import {
  type Changes,
  changesOf,
  type Flush,
  LARGE_BYTES,
  outdatedStampOf,
  stampOf,
} from './local-copy/changes.ts'
import { COPY_FUNCTIONS, FileCopier, type LinkedFile } from './local-copy/files.ts'
import { type ListedEntry, listTree } from './local-copy/listing.ts'
import { type CopyPass, copyError, type LocalCopyDeps, runScript } from './local-copy/tools.ts'
import { PRESERVE_FLAGS } from './rsync.ts'
import { allFinished } from './suspension.ts'
import { VolumeTree } from './volume-tree.ts'

/** The number of tools that the last pass runs concurrently. */
const WORKERS = 3
/** The number of small files that one tool copies. Each needs a file descriptor. */
const BATCH_FILES = 200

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
const BEGIN = `mkdir -p "$1" && rm -rf "$2" && mkdir -m 700 "$2" && cd "$2" && mkdir $(seq ${WORKERS})`
const RSYNC = `rsync ${PRESERVE_FLAGS.join(' ')} --no-recursive --dirs`
/** Copies the entries that the file $3 lists, and then the attributes of the root. */
const FINISH = `{ [ ! -s "$3" ] || ${RSYNC} --from0 --files-from="$3" "$1/" "$2/"; } &&
  ${RSYNC} --exclude='*' "$1/" "$2/"`

/**
 * Whether the files in `source` can share their blocks with copies in the directory `destination`,
 * which is created if necessary. It tries to make such a copy, and does not write to the source.
 */
export async function supportsReflinks(
  { commands }: Pick<LocalCopyDeps, 'commands'>,
  source: string,
  destination: string,
): Promise<boolean> {
  const argv = shellCommand(TRY_REFLINK, source, destination)
  return (await runTool(commands, LONG_MS, argv)) === 'yes\n'
}

interface SavedProgress {
  readonly flush: Flush | undefined
  readonly hasReflinks: boolean | undefined
  readonly stamps: readonly (readonly [string, string])[]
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
  readonly #isCopied: ((path: string) => boolean) | undefined
  /** What the destination contains. Undefined before the first pass, and after a failed one. */
  #stamps: Map<string, string> | undefined
  #flush: Flush | undefined
  #hasReflinks: boolean | undefined
  #bytes = 0
  #copiedBytes = 0

  /** @param isCopied selects entries by their relative path. The other two paths are absolute. */
  constructor(
    deps: LocalCopyDeps,
    source: string,
    destination: string,
    isCopied?: (path: string) => boolean,
  ) {
    this.#isCopied = isCopied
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
    const stamps = [...(this.#stamps ?? [])]
    const saved: SavedProgress = { flush: this.#flush, hasReflinks: this.#hasReflinks, stamps }
    return JSON.stringify(saved)
  }

  /** Continues from the result of save(). */
  load(text: string): void {
    const { flush, hasReflinks, stamps } = JSON.parse(text) as SavedProgress
    this.#flush = flush
    this.#hasReflinks = hasReflinks
    this.#stamps = stamps.length > 0 ? new Map(stamps) : undefined
  }

  async #update(pass: CopyPass): Promise<void> {
    const deps = this.#deps
    await runScript(deps, pass, [BEGIN, this.#destination, this.#staging])
    const flushed = pass.isInUse ? await runScript(deps, pass, [FLUSH, this.#source]) : undefined
    const [atS, device = '', type = ''] = flushed?.trim().split(' ') ?? []
    this.#hasReflinks ??= await supportsReflinks(deps, this.#source, this.#staging)
    this.#stamps ??= await this.#listDestination(pass)
    const [stamps, hasReflinks] = [this.#stamps, this.#hasReflinks]
    const listed = (await listTree(deps, pass, this.#source)).filter(
      ({ path }) => this.#isCopied?.(Buffer.from(path, 'latin1').toString()) ?? true,
    )
    this.#bytes = sizeOf(listed)
    const inUseAtS = atS === undefined ? undefined : Number(atS)
    const changes = changesOf(listed, { stamps, flush: this.#flush, hasReflinks, inUseAtS })
    await this.#arrange(pass, changes, stamps)
    await this.#copyFiles(pass, changes, stamps)
    if (inUseAtS === undefined) return this.#finish(pass, listed, changes, stamps)
    // A file system in memory never marks its pages as clean.
    this.#flush = ['tmpfs', 'ramfs'].includes(type) ? undefined : { atS: inUseAtS, device }
  }

  async #listDestination(pass: CopyPass): Promise<Map<string, string>> {
    const found = await listTree(this.#deps, { ...pass, isInUse: false }, this.#destination)
    return new Map(found.map(entry => [entry.path, outdatedStampOf(entry)]))
  }

  /** Removes the outdated entries, which makes room for their successors, and adds directories. */
  async #arrange(pass: CopyPass, changes: Changes, stamps: Map<string, string>): Promise<void> {
    await using tree = new VolumeTree(await this.#deps.pinDirectory(this.#destination))
    for (const path of changes.remove) {
      pass.signal.throwIfAborted()
      const parent = await tree.parentOf(path)
      if (parent.kind === 'found' && !(await parent.directory.unlink(parent.name)))
        await parent.directory.removeDirectory(parent.name)
      stamps.delete(path)
    }
    await tree.reset()
    for (const entry of changes.directories) {
      pass.signal.throwIfAborted()
      const parent = await tree.parentOf(entry.path)
      if (parent.kind !== 'found') continue
      await parent.directory.makeDirectory(parent.name, 0o700)
      stamps.set(entry.path, stampOf(entry))
    }
  }

  async #copyFiles(pass: CopyPass, changes: Changes, stamps: Map<string, string>): Promise<void> {
    for (const entry of changes.patch) stamps.set(entry.path, outdatedStampOf(entry))
    const jobs = [
      ...(pass.isInUse ? [] : changes.patch).map(entry => (to: FileCopier) => to.patch(entry)),
      ...batchesOf(changes.copy).map(batch => async (to: FileCopier) => {
        const created = await to.copy(batch, this.#hasReflinks === true)
        for (const entry of created) stamps.set(entry.path, stampOf(entry))
        this.#copiedBytes += sizeOf(created)
      }),
    ]
    const work = async (copier: FileCopier): Promise<void> => {
      try {
        for (let job = jobs.shift(); job; job = jobs.shift()) await job(copier)
      } finally {
        // After a failure, the other workers begin nothing new.
        jobs.length = 0
      }
    }
    const places = { source: this.#source, destination: this.#destination }
    const length = Math.min(pass.isInUse ? 1 : WORKERS, jobs.length)
    await allFinished(
      Array.from({ length }, (_, at) =>
        FileCopier.use(
          this.#deps,
          pass,
          { ...places, staging: `${this.#staging}/${at + 1}` },
          work,
        ),
      ),
    )
  }

  /** Adds links and special files, and the attributes of directories and patched files. */
  async #finish(
    pass: CopyPass,
    listed: readonly ListedEntry[],
    { patch }: Changes,
    stamps: Map<string, string>,
  ): Promise<void> {
    const entries = [...listed.filter(({ type }) => type !== 'f'), ...patch]
    // Without the prefix, rsync would take a name that begins with "#" for a comment.
    const names = Buffer.from(entries.map(({ path }) => `./${path}\0`).join(''), 'latin1')
    const staging = await this.#deps.pinDirectory(this.#staging)
    try {
      await staging.append('names', names)
    } finally {
      await staging.close()
    }
    const list = `${this.#staging}/names`
    await runScript(this.#deps, pass, [FINISH, this.#source, this.#destination, list])
    for (const entry of entries) stamps.set(entry.path, stampOf(entry))
  }
}

function sizeOf(entries: readonly ListedEntry[]): number {
  let bytes = 0
  for (const { type, size, allocatedBytes, links } of entries)
    if (type === 'f') bytes += Math.min(size, allocatedBytes) / Math.max(1, links)
  return Math.round(bytes)
}

function batchesOf(files: readonly LinkedFile[]): readonly (readonly LinkedFile[])[] {
  const batches = files.filter(([{ size }]) => size >= LARGE_BYTES).map(file => [file])
  const small = files.filter(([{ size }]) => size < LARGE_BYTES)
  for (let at = 0; at < small.length; at += BATCH_FILES)
    batches.push(small.slice(at, at + BATCH_FILES))
  return batches
}
