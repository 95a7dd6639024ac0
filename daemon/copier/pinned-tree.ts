// Resolves paths by the rules of runtime/pinned-file.ts, but with blocking calls, which the daemon
// itself must not make: each step starts at an open directory, and follows no symbolic link.
import { closeSync, constants, openSync, readlinkSync } from 'node:fs'
import { ignoreErrors } from '../../runtime/fs.ts'
import { entryPath, O_PATH } from '../../runtime/pinned-file.ts'

/** Its descriptors stay open until the process exits. Paths have one character per byte. */
export class PinnedTree {
  /** Unlike /proc/self/fd, this path works in other processes. */
  readonly #descriptors = `/proc/${readlinkSync('/proc/self')}/fd`
  readonly #root: number
  /** The directories that lead to the previous path, which the next one usually shares. */
  readonly #parents: { readonly name: string; readonly descriptor: number }[] = []

  /** @param root a trusted path, in which symbolic links are followed */
  constructor(root: string) {
    this.#root = openSync(root, O_PATH | constants.O_DIRECTORY)
  }

  get path(): string {
    return this.pathOf(this.#root)
  }

  pathOf(descriptor: number): string {
    return `${this.#descriptors}/${descriptor}`
  }

  /**
   * Returns a path to the entry that is valid until the next call, or undefined if its directory
   * does not exist. The entry itself may be a symbolic link.
   */
  locate(path: string): Buffer | undefined {
    const parents = this.#parents
    const names = path.split('/')
    const last = names.pop() ?? ''
    const differsAt = parents.findIndex(({ name }, at) => name !== names[at])
    if (differsAt >= 0)
      for (const { descriptor } of parents.splice(differsAt)) closeSync(descriptor)
    for (const name of names.slice(parents.length)) {
      const descriptor = pin(this.#inParent(name), constants.O_DIRECTORY)
      if (descriptor === undefined) return undefined
      parents.push({ name, descriptor })
    }
    return this.#inParent(last)
  }

  /** Returns a descriptor of the entry's inode, which the caller closes, unless it is missing. */
  open(path: string): number | undefined {
    const located = this.locate(path)
    return located && pin(located, 0)
  }

  #inParent(name: string): Buffer {
    return entryPath(this.pathOf(this.#parents.at(-1)?.descriptor ?? this.#root), name)
  }
}

/** Runs a blocking call. @returns undefined if it fails with one of the error codes */
export function unless<T>(codes: readonly string[], call: () => T): T | undefined {
  try {
    return call()
  } catch (error) {
    return ignoreErrors(...codes)(error as NodeJS.ErrnoException)
  }
}

function pin(path: Buffer, flags: number): number | undefined {
  return unless(['ENOENT', 'ENOTDIR'], () => openSync(path, O_PATH | constants.O_NOFOLLOW | flags))
}
