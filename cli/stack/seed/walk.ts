// Reads the client's files. Paths are encoded as keys (see pathKey), because file names are not
// necessarily valid UTF-8.
import { createHash } from 'node:crypto'
import * as fs from 'node:fs'
import { setImmediate } from 'node:timers/promises'
import { make } from '../../../proto/codec.ts'
import { type SeedEntry, v1 } from '../../../proto/index.ts'
import {
  SEED_LIMITS,
  SeedKind,
  keyBytes,
  keyText,
  pathKey,
} from '../../../services/project/seed.ts'
import { Failure } from '../../failure.ts'
import { posixMode } from '../../local-files.ts'

/**
 * A file that was last modified within this time window could be modified again without its
 * timestamp changing.
 */
const RECENT_MS = 2_000
const CALLS_PER_TURN = 50

export interface SeedSource {
  /** Absolute path of a directory or a file. */
  readonly source: string
  /** The file name if the source is a file, or `''` if it is a directory. */
  readonly fileName: string
  /** Paths under `source` that belong to other volumes. The paths are relative to `source`. */
  readonly excluded: readonly string[]
}

export interface WalkOptions {
  readonly nowMs: number
  onSkipped(path: string): void
  /** Called for a path that cannot be read. If it returns true, the walk continues without it. */
  tolerates?(key: string): boolean
}

/**
 * The local files to copy into one volume. Methods throw a Failure with the path if a file cannot
 * be read.
 */
export class SourceFiles {
  readonly #root: Buffer
  readonly #fileKey: string
  readonly #excluded: ReadonlySet<string>
  #calls = 0

  private constructor(root: Buffer, { fileName, excluded }: SeedSource) {
    this.#root = root
    this.#fileKey = pathKey(Buffer.from(fileName))
    this.#excluded = new Set(excluded.map(path => pathKey(Buffer.from(path))))
  }

  /** Opens the source file or directory. Returns undefined if it does not exist. */
  static open(seed: SeedSource): SourceFiles | undefined {
    try {
      return new SourceFiles(fs.realpathSync.native(seed.source, 'buffer'), seed)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
      throw unreadable(seed.source, error)
    }
  }

  /** Whether the path, or one of its parent directories, belongs to another volume. */
  isExcluded(key: string): boolean {
    return [...this.#excluded].some(other => key === other || key.startsWith(`${other}/`))
  }

  /**
   * Yields file system entries without content hashes, parents before children. An excluded
   * directory is yielded as an empty directory, because a read-only mount of its parent needs it as
   * a mount point.
   */
  async *walk(options: WalkOptions): AsyncGenerator<SeedEntry> {
    const keys = [this.#fileKey]
    for (let key = keys.pop(); key !== undefined; key = keys.pop()) {
      const stat = await this.#visiting(key, options, path => fs.lstatSync(path, { bigint: true }))
      if (!stat) continue
      const entry = entryOf(key, stat, options.nowMs)
      const expected = key === '' ? SeedKind.DIRECTORY : SeedKind.FILE
      if (key === this.#fileKey && entry?.kind !== expected)
        throw new Failure(
          `${this.#shown(key)} is not a ${key === '' ? 'directory' : 'regular file'}`,
        )
      if (key.length > SEED_LIMITS.pathBytes)
        throw new Failure(
          `${this.#shown(key)}: path is too long (limit ${SEED_LIMITS.pathBytes} bytes)`,
        )
      if (this.#excluded.has(key)) {
        if (entry?.kind === SeedKind.DIRECTORY) yield entry
        continue
      }
      if (entry) yield entry
      else options.onSkipped(this.#shown(key))
      if (!stat.isDirectory()) continue
      const names = await this.#visiting(key, options, path => fs.readdirSync(path, 'latin1'))
      for (const name of (names ?? []).toSorted().toReversed())
        keys.push(key === '' ? name : `${key}/${name}`)
    }
  }

  /** Returns the entry with the hash and size of its current content. */
  async hashed(entry: SeedEntry, onChunk: (bytes: number) => void): Promise<SeedEntry> {
    const hash = createHash('sha256')
    let size = 0
    for await (const chunk of this.read(entry, 0)) {
      hash.update(chunk)
      size += chunk.length
      onChunk(chunk.length)
    }
    return { ...entry, size, hash: hash.digest('hex') }
  }

  /**
   * Yields the target of a symbolic link, or the content of a file from `start` up to the entry's
   * size.
   */
  async *read({ path, kind, size }: SeedEntry, start: number): AsyncGenerator<Buffer> {
    const key = pathKey(path)
    if (kind === SeedKind.SYMLINK)
      return yield await this.#reading(key, at => fs.readlinkSync(at, 'buffer'))
    const flags = fs.constants.O_RDONLY | fs.constants.O_NOFOLLOW | fs.constants.O_NONBLOCK
    const file = await this.#reading(key, at => fs.openSync(at, flags))
    try {
      for (let position = start; position < size;) {
        const buffer = Buffer.allocUnsafe(Math.min(SEED_LIMITS.batchBytes, size - position))
        const bytesRead = await this.#reading(key, () =>
          fs.readSync(file, buffer, 0, buffer.length, position),
        )
        if (bytesRead === 0) throw this.changed(key)
        position += bytesRead
        yield buffer.subarray(0, bytesRead)
      }
    } finally {
      fs.closeSync(file)
    }
  }

  changed(key: string): Failure {
    return new Failure(`${this.#shown(key)} changed while it was being copied`, {
      next: ['stop the program that writes to it, and deploy again'],
    })
  }

  /**
   * Runs a file system call synchronously, which is several times faster than the async API. Yields
   * to the event loop periodically so that Ctrl-C is handled.
   */
  async #reading<T>(key: string, work: (path: Buffer) => T): Promise<T> {
    if (++this.#calls % CALLS_PER_TURN === 0) await setImmediate()
    try {
      return work(this.#pathOf(key))
    } catch (error) {
      throw unreadable(this.#shown(key), error)
    }
  }

  #visiting<T>(
    key: string,
    options: WalkOptions,
    work: (path: Buffer) => T,
  ): Promise<T | undefined> {
    return this.#reading(key, work).catch((error: unknown) => {
      if (!options.tolerates?.(key)) throw error
      return undefined
    })
  }

  #pathOf(key: string): Buffer {
    return key === this.#fileKey ? this.#root : Buffer.concat([this.#root, keyBytes(`/${key}`)])
  }

  #shown(key: string): string {
    return keyText(pathKey(this.#pathOf(key)))
  }
}

function entryOf(key: string, stat: fs.BigIntStats, nowMs: number): SeedEntry | undefined {
  const common = {
    path: keyBytes(key),
    mode: posixMode(Number(stat.mode)) & 0o7777,
    uid: Number(stat.uid),
    gid: Number(stat.gid),
    mtimeUs: Number(stat.mtimeNs / 1_000n),
  }
  if (stat.isDirectory()) return make(v1.SeedEntry, { ...common, kind: SeedKind.DIRECTORY })
  if (!stat.isFile() && !stat.isSymbolicLink()) return undefined
  const isRecent = nowMs - Number(stat.ctimeMs) < RECENT_MS
  return make(v1.SeedEntry, {
    ...common,
    kind: stat.isFile() ? SeedKind.FILE : SeedKind.SYMLINK,
    size: Number(stat.size),
    stamp: isRecent ? '' : [stat.ino, stat.ctimeNs].map(number => number.toString(36)).join(':'),
  })
}

/** Returns when a local entry last changed in any way, or Infinity if that was a moment ago. */
export function changedAtMs({ stamp }: SeedEntry): number {
  return stamp === '' ? Infinity : Number.parseInt(stamp.split(':')[1] ?? '', 36) / 1e6
}

function unreadable(path: string, cause: unknown): Failure {
  const reason = /^\w+: ([^,]+),/.exec((cause as Error).message)?.[1] ?? (cause as Error).message
  return new Failure(`cannot read ${path}: ${reason}`, { cause })
}
