// Copies regular files. A container may replace any directory with a symbolic link at any time, so
// the tools receive open descriptors instead of paths.
import { basename } from 'node:path'
import type { PinnedFile } from '../../../runtime/pinned-file.ts'
import { allFinished } from '../suspension.ts'
import { VolumeTree } from '../volume-tree.ts'
import type { ListedEntry } from './listing.ts'
import { type CopyPass, type LocalCopyDeps, runScript } from './tools.ts'

/**
 * Defines `copy`, and `clone`, which makes reflinks in the current directory. Btrfs requires both
 * files to have the same nodatacow flag, which a new file inherits from its directory.
 */
export const COPY_FUNCTIONS = `copy() {
  cp -L --remove-destination --preserve=mode,ownership,timestamps,xattr -t . "$@"
}
clone() {
  copy --reflink=always "$@" || { chattr +C . && copy --reflink=always "$@"; } ||
    { chattr -C . && copy --reflink=always "$@"; }
} 2>/dev/null`
const COPY = `${COPY_FUNCTIONS}
cd "$1" && shift && copy --reflink=auto "$@"`
const CLONE = `${COPY_FUNCTIONS}
cd "$1" && shift || exit
clone "$@" || for file; do clone "$file" || copy --reflink=auto "$file" || exit; done`

/** All paths of one inode. */
export type LinkedFile = readonly [ListedEntry, ...ListedEntry[]]

export interface CopyPlaces {
  readonly source: string
  readonly destination: string
  /** A directory for unfinished files, on the destination's file system. */
  readonly staging: string
}

/** Copies one batch of files at a time. */
export class FileCopier {
  readonly #deps: LocalCopyDeps
  readonly #pass: CopyPass
  readonly #from: VolumeTree
  readonly #to: VolumeTree
  readonly #staging: PinnedFile

  private constructor(
    deps: LocalCopyDeps,
    pass: CopyPass,
    [from, to, staging]: readonly [PinnedFile, PinnedFile, PinnedFile],
  ) {
    this.#deps = deps
    this.#pass = pass
    this.#from = new VolumeTree(from)
    this.#to = new VolumeTree(to)
    this.#staging = staging
  }

  static async use(
    deps: LocalCopyDeps,
    pass: CopyPass,
    { source, destination, staging }: CopyPlaces,
    work: (copier: FileCopier) => Promise<void>,
  ): Promise<void> {
    const opened: PinnedFile[] = []
    const pin = async (path: string): Promise<PinnedFile> => {
      const directory = await deps.pinDirectory(path)
      opened.push(directory)
      return directory
    }
    let copier: FileCopier | undefined
    try {
      const roots = [await pin(source), await pin(destination), await pin(staging)] as const
      copier = new FileCopier(deps, pass, roots)
      await work(copier)
    } finally {
      if (copier) await Promise.all([copier.#from.reset(), copier.#to.reset()])
      await Promise.all(opened.map(directory => directory.close()))
    }
  }

  /**
   * Copies files with their attributes to paths that do not exist yet.
   * @returns the paths that were created, which excludes the files that have vanished
   */
  async copy(files: readonly LinkedFile[], hasReflinks: boolean): Promise<readonly ListedEntry[]> {
    const opened = new Map<LinkedFile, PinnedFile>()
    try {
      for (const file of files) {
        const pinned = await this.#openSource(file[0])
        if (pinned) opened.set(file, pinned)
      }
      if (opened.size === 0) return []
      const paths = [...opened.values()].map(({ path }) => path)
      const script = hasReflinks ? CLONE : COPY
      await runScript(this.#deps, this.#pass, [script, this.#staging.path, ...paths])
      const created: ListedEntry[] = []
      for (const [at, file] of [...opened.keys()].entries())
        created.push(...(await this.#place(basename(paths[at] ?? ''), file)))
      return created
    } finally {
      await allFinished([...opened.values()].map(pinned => pinned.close()))
    }
  }

  /** Updates the content and modification time of an existing copy that has no other links. */
  async patch(entry: ListedEntry): Promise<void> {
    const source = await this.#openSource(entry)
    let copy: PinnedFile | undefined
    try {
      copy = await open(this.#to, entry.path)
      if (!source || !copy) throw new Error(`${JSON.stringify(entry.path)} has been removed`)
      await copy.patchFrom(source, this.#pass.signal)
      await runScript(this.#deps, this.#pass, ['touch -r "$1" "$2"', source.path, copy.path])
    } finally {
      await Promise.all([source?.close(), copy?.close()])
    }
  }

  async #openSource({ path, inode }: ListedEntry): Promise<PinnedFile | undefined> {
    const file = await open(this.#from, path)
    if (file?.facts.kind === 'file' && file.facts.version.startsWith(`${inode}:`)) return file
    await file?.close()
    if (this.#pass.isInUse) return undefined
    throw new Error(`${JSON.stringify(path)} was removed or replaced while it was being copied`)
  }

  async #place(staged: string, file: LinkedFile): Promise<readonly ListedEntry[]> {
    const created: ListedEntry[] = []
    for (const entry of file) {
      const parent = await this.#to.parentOf(entry.path)
      if (parent.kind !== 'found') continue
      created.push(entry)
      if (entry !== file.at(-1)) await this.#staging.link(staged, parent.directory, parent.name)
      else await this.#staging.rename(staged, parent.directory, parent.name)
    }
    return created
  }
}

async function open(tree: VolumeTree, path: string): Promise<PinnedFile | undefined> {
  const parent = await tree.parentOf(path)
  return parent.kind === 'found' ? parent.directory.child(parent.name) : undefined
}
