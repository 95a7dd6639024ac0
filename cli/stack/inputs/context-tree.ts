// Hashes the files of a build context. Only names, contents and two permission bits count, so
// another checkout of the same source has the same digest.
import { createHash, hash } from 'node:crypto'
import {
  closeSync,
  type Dirent,
  fstatSync,
  openSync,
  readSync,
  readdirSync,
  readlinkSync,
  realpathSync,
  statSync,
} from 'node:fs'
import { relative } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { isWithin } from '../../../services/data/host-path.ts'
import type { DigestCache } from './digest-cache.ts'

/** Executable, and readable by all users. The other bits depend on the checkout's umask. */
const MODE_BITS = 0o104
const BUFFER_BYTES = 1024 * 1024
/** How much is read between two checks for Ctrl-C. */
const SLICE_BYTES = 64 * BUFFER_BYTES

export interface ContextNode {
  readonly digest: string
  readonly fileCount: number
  /** Set for a directory. */
  readonly children?: ReadonlyMap<string, ContextNode>
}

/** The paths are relative to the context. */
export interface ContextFilter {
  /** Whether the entry is an input or, for a directory, may contain one. */
  includes(path: string, isDirectory: boolean): boolean
  /** Whether the content of a file counts if a symbolic link leads to it. */
  follows(path: string): boolean
}

/** It is for the builder to report such an entry, which it does only if the build copies it. */
const UNREADABLE: ContextNode = { digest: 'unreadable', fileCount: 1 }
export const EMPTY_CONTEXT: ContextNode = { digest: '', fileCount: 0, children: new Map() }

/** Reads each file once, even if several builds share a context. */
export class ContextHasher {
  readonly #files = new Map<string, ContextNode>()
  readonly #buffer = Buffer.allocUnsafe(BUFFER_BYTES)
  readonly #cache: DigestCache
  readonly #signal: AbortSignal
  #sliceBytes = 0

  constructor(cache: DigestCache, signal: AbortSignal) {
    this.#cache = cache
    this.#signal = signal
  }

  async tree(root: string, filter: ContextFilter): Promise<ContextNode> {
    const node = await this.#directory(root, '', filter)
    return node?.children ? node : EMPTY_CONTEXT
  }

  /** @returns undefined if it has no inputs, because Git does not check out an empty directory */
  async #directory(
    root: string,
    prefix: string,
    filter: ContextFilter,
  ): Promise<ContextNode | undefined> {
    const listing = attempt(() => ({
      entries: readdirSync(`${root}/${prefix}`, { withFileTypes: true }),
      mode: prefix === '' ? 0 : statSync(`${root}/${prefix}`).mode & MODE_BITS,
    }))
    if (!listing) return UNREADABLE
    const children = new Map<string, ContextNode>()
    let [text, fileCount] = [String(listing.mode), 0]
    for (const entry of listing.entries.toSorted((a, b) => (a.name < b.name ? -1 : 1))) {
      const path = prefix + entry.name
      if (!filter.includes(path, entry.isDirectory())) continue
      if (this.#sliceBytes > SLICE_BYTES) await this.#pause()
      const child = entry.isDirectory()
        ? await this.#directory(root, `${path}/`, filter)
        : this.#leaf(root, path, entry, filter)
      if (!child) continue
      children.set(entry.name, child)
      text += `\0${entry.name}\0${child.digest}`
      fileCount += child.fileCount
    }
    return fileCount === 0 ? undefined : { digest: hash('sha256', text), fileCount, children }
  }

  async #pause(): Promise<void> {
    this.#sliceBytes = 0
    await setImmediate()
    this.#signal.throwIfAborted()
  }

  #leaf(root: string, path: string, entry: Dirent, filter: ContextFilter): ContextNode | undefined {
    if (entry.isFile()) return this.#file(`${root}/${path}`)
    return entry.isSymbolicLink() ? this.#link(root, path, filter) : undefined
  }

  /** COPY follows a symbolic link that it names, possibly to a file that is no input by itself. */
  #link(root: string, path: string, filter: ContextFilter): ContextNode {
    const target = attempt(() => {
      const [top, real] = [realpathSync.native(root), realpathSync.native(`${root}/${path}`)]
      return isWithin(real, top) && statSync(real).isFile() ? relative(top, real) : undefined
    })
    const file = target && filter.follows(target) ? this.#file(`${root}/${target}`) : undefined
    const text = attempt(() => readlinkSync(`${root}/${path}`))
    return { digest: hash('sha256', JSON.stringify([text, file?.digest])), fileCount: 1 }
  }

  #file(path: string): ContextNode {
    return this.#files.getOrInsertComputed(
      path,
      () => attempt(() => this.#read(path)) ?? UNREADABLE,
    )
  }

  /** Synchronous calls cost a fraction of asynchronous ones. */
  #read(path: string): ContextNode {
    const fd = openSync(path, 'r')
    try {
      const stat = fstatSync(fd)
      const content = this.#cache.digestOf(stat, () => this.#contentDigest(fd, stat.size))
      return { digest: `${stat.mode & MODE_BITS}:${content}`, fileCount: 1 }
    } finally {
      closeSync(fd)
    }
  }

  #contentDigest(fd: number, size: number): string {
    const next = (): Buffer => this.#buffer.subarray(0, readSync(fd, this.#buffer))
    this.#sliceBytes += size
    let chunk = next()
    // For most files, a Hash object would cost more than the hashing.
    if (chunk.length === size) return hash('sha256', chunk)
    const content = createHash('sha256')
    for (; chunk.length > 0; chunk = next()) content.update(chunk)
    return content.digest('hex')
  }
}

function attempt<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch {
    return undefined
  }
}
