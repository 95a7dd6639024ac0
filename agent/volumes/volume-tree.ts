import type { FileAttributes, PinnedFile } from '../../runtime/pinned-file.ts'
import { parentKey } from '../../services/project/seed.ts'

/** The result of looking for the directory that contains a path. */
export type ParentLookup =
  | { readonly kind: 'found'; readonly directory: PinnedFile; readonly name: string }
  | { readonly kind: 'missing' }
  /**
   * The path is blocked, because its ancestor `key` is a file or a symbolic link rather than a
   * directory.
   */
  | { readonly kind: 'blocked'; readonly key: string }

/**
 * Resolves paths (see pathKey) in a volume whose contents are controlled by containers. Never
 * follows symbolic links.
 */
export class VolumeTree {
  readonly root: PinnedFile
  /** Caches the last parent directory, because consecutive paths usually share one. */
  #last: { readonly key: string; readonly directory: PinnedFile } | undefined

  /** The tree takes ownership of the `root` directory handle. */
  constructor(root: PinnedFile) {
    this.root = root
  }

  /**
   * Opens the parent directory of a path other than the root. The directory stays open until the
   * next call.
   * @param create returns the attributes with which a missing directory is created
   */
  async parentOf(key: string, create?: (key: string) => FileAttributes): Promise<ParentLookup> {
    const [parent, name] = [parentKey(key), key.slice(key.lastIndexOf('/') + 1)]
    if (this.#last?.key === parent) return { kind: 'found', directory: this.#last.directory, name }
    await this.reset()
    let [directory, reached] = [this.root, '']
    for (const part of parent === '' ? [] : parent.split('/')) {
      reached = reached === '' ? part : `${reached}/${part}`
      const child = await openChild(directory, part, create?.(reached))
      await this.reset()
      if (!child) return { kind: 'missing' }
      if (child.facts.kind !== 'directory') {
        await child.close()
        return { kind: 'blocked', key: reached }
      }
      this.#last = { key: reached, directory: child }
      directory = child
    }
    return { kind: 'found', directory, name }
  }

  /** Closes the cached parent directory handle. */
  async reset(): Promise<void> {
    const last = this.#last
    this.#last = undefined
    await last?.directory.close()
  }

  async close(): Promise<void> {
    await this.reset()
    await this.root.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

/** Opens a directory entry. If `attributes` is given, a missing entry is created as a directory. */
export async function openChild(
  directory: PinnedFile,
  name: string,
  attributes?: FileAttributes,
): Promise<PinnedFile | undefined> {
  const isNew = attributes && (await directory.makeDirectory(name, attributes.mode))
  const child = await directory.child(name)
  try {
    if (isNew && child?.facts.kind === 'directory') await child.setAttributes(attributes)
    return child
  } catch (error) {
    await child?.close()
    throw error
  }
}
