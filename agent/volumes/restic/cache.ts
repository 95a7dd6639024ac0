// A node caches the encrypted metadata of the repositories that it writes to. Only backups use a
// cache: listings and restores always read the destination. A cache can be deleted between backups.
import { hash } from 'node:crypto'
import { basename } from 'node:path'
import pLimit from 'p-limit'
import { decodeUtf8 } from '../../../runtime/decode.ts'
import { messageOf } from '../../../runtime/errors.ts'
import type { Fs } from '../../../runtime/fs.ts'
import type { LargeFiles } from '../../../runtime/large-files.ts'
import type { LoopContext } from '../../../runtime/loop.ts'
import type { Commands } from '../../tools/commands.ts'
import { LONG_MS, runTool } from '../../tools/run-tool.ts'

/** Limit for all idle caches together. */
const MAX_BYTES = 2 * 2 ** 30
/** Long enough for a weekly schedule. */
const UNUSED_MS = 8 * 24 * 3_600_000
/** With less free disk space, backups write nothing to the node's disk. */
const RESERVE_BYTES = 2 ** 30
/** The start of the name of a directory that contains a volume's clone. */
export const CLONE_PREFIX = '.skein-clone-'

export interface ResticCacheDeps extends LoopContext {
  readonly fs: Fs
  readonly largeFiles: LargeFiles
  readonly commands: Commands
}

/** The cache of one repository. */
export class ResticCache {
  readonly deps: ResticCacheDeps
  /** restic's cache directory, which has a subdirectory for each repository ID. */
  readonly metadata: string
  /** See staging.ts. */
  readonly staging: string
  /** See verify.ts. */
  readonly ledger: string
  /** See inventory.ts. */
  readonly inventory: string
  readonly directory: string

  constructor(deps: ResticCacheDeps, directory: string) {
    this.deps = deps
    this.directory = directory
    this.metadata = `${directory}/metadata`
    this.staging = `${directory}/staging`
    this.ledger = `${directory}/verified.json`
    this.inventory = `${directory}/inventory`
  }

  async hasSpace(): Promise<boolean> {
    return (await this.deps.largeFiles.space(this.directory)).freeBytes >= RESERVE_BYTES
  }

  /** Records the directory of a volume's clone, so that it is removed even after a crash. */
  recordClone(path: string): Promise<void> {
    return this.deps.fs.write(`${this.directory}/clone-path`, path)
  }

  async removeClone(): Promise<void> {
    const { fs, commands } = this.deps
    const record = `${this.directory}/clone-path`
    const path = decodeUtf8(await fs.read(record))
    if (!basename(path).startsWith(CLONE_PREFIX)) return
    await runTool(commands, LONG_MS, ['rm', '-rf', '--', path])
    await fs.remove(record)
  }
}

/**
 * Returns the cache for a destination, or undefined if it is in use or the disk has no room for it.
 */
export type AcquireCache = (destination: string) => Promise<ResticCache | undefined>

export class ResticCaches {
  readonly #deps: ResticCacheDeps
  readonly #root: string
  readonly #inUse = new Set<string>()
  readonly #exclusively = pLimit(1)

  constructor(deps: ResticCacheDeps, root: string) {
    this.#deps = deps
    this.#root = root
  }

  /** Runs `work`, then releases the caches that it acquired. */
  async use<T>(work: (acquire: AcquireCache) => Promise<T>): Promise<T> {
    const acquired: string[] = []
    const acquire: AcquireCache = async destination => {
      const name = nameOf(destination)
      const cache = this.#cache(name)
      if (this.#inUse.has(name) || !(await cache.hasSpace())) return undefined
      await this.#deps.fs.write(`${this.#root}/${name}/used-at`, String(this.#deps.clock.now()))
      this.#inUse.add(name)
      acquired.push(name)
      return cache
    }
    const warn = (error: unknown): undefined => {
      this.#deps.log.warn('the backup cache is not usable', { error: messageOf(error) })
    }
    try {
      return await work(destination => this.#exclusively(acquire, destination).catch(warn))
    } finally {
      for (const name of acquired) this.#inUse.delete(name)
      await this.clean().catch(warn)
    }
  }

  /** Makes the next backup to the destination verify all of its data. */
  distrust(destination: string): Promise<void> {
    return this.#deps.fs.remove(this.#cache(nameOf(destination)).ledger)
  }

  /** Removes unused caches, and empties the least recently used ones that exceed the size limit. */
  clean(): Promise<void> {
    const { clock, fs } = this.#deps
    return this.#exclusively(async () => {
      const idle: { readonly name: string; readonly usedAtMs: number }[] = []
      for (const name of (await fs.list(this.#root)).filter(each => !this.#inUse.has(each))) {
        await this.#cache(name).removeClone()
        const usedAtMs = Number(decodeUtf8(await fs.read(`${this.#root}/${name}/used-at`)))
        const isRecent = Math.abs(clock.now() - usedAtMs) < UNUSED_MS
        await fs.remove(isRecent ? this.#cache(name).staging : `${this.#root}/${name}`)
        if (isRecent) idle.push({ name, usedAtMs })
      }
      if (idle.length > 0)
        await this.#trim(idle.toSorted((a, b) => b.usedAtMs - a.usedAtMs).map(({ name }) => name))
    })
  }

  async #trim(names: readonly string[]): Promise<void> {
    const { fs, commands } = this.#deps
    const du = ['du', '-s', '--bytes', ...names.map(name => `${this.#root}/${name}`)]
    let leftBytes = MAX_BYTES
    for (const line of (await runTool(commands, LONG_MS, du)).trim().split('\n')) {
      const [bytes, cache] = [Number.parseInt(line, 10), this.#cache(basename(line))]
      if (bytes <= leftBytes && (await cache.hasSpace())) leftBytes -= bytes
      else await fs.remove(cache.metadata)
    }
  }

  #cache(name: string): ResticCache {
    return new ResticCache(this.#deps, `${this.#root}/${name}`)
  }
}

function nameOf(destination: string): string {
  return hash('sha256', destination).slice(0, 32)
}
