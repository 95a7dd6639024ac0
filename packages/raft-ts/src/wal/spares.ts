import type { RaftFile, RaftFs } from '../fs.ts'
import { segmentName } from './segment.ts'

/**
 * Number of zero bytes to write per sync. It is small so that a concurrent append does not wait
 * long for the disk.
 */
const STEP_BYTES = 1024 * 1024
/** Maximum number of released segments that are kept for reuse. */
const MAX_POOL = 2
const POOLED = /^\d{10}\.spare$/

export interface SpareOptions {
  readonly fs: RaftFs
  readonly dir: string
  readonly segmentBytes: number
}

/**
 * Preallocates segments, so that starting a segment requires neither new disk blocks nor a sync. A
 * preallocated file has its final name and size, and contains either zeros or the data of a
 * released segment. Only one segment is prepared at a time.
 */
export class Spares {
  readonly #options: SpareOptions
  readonly #pool: string[]
  #prepared: number | undefined
  #making: Promise<void> | undefined
  #failure: { readonly error: unknown } | undefined
  /** Whether an append is waiting for the segment, in which case one sync is the fastest. */
  #isAwaited = false
  #ended = false

  private constructor(options: SpareOptions, pool: string[], prepared: number | undefined) {
    this.#options = options
    this.#pool = pool
    this.#prepared = prepared
  }

  /**
   * Opens the pool of spare segments, reusing the files left by a previous process.
   * @param prepared the unused preallocated segment that recovery found
   */
  static async open(options: SpareOptions, prepared: number | undefined): Promise<Spares> {
    const { fs, dir } = options
    const names = await fs.readdir(dir)
    for (const name of names) if (name.endsWith('.tmp')) await fs.remove(`${dir}/${name}`)
    // The prepared segment's directory entry may not be durable yet.
    await fs.syncDir(dir)
    return new Spares(options, names.filter(name => POOLED.test(name)).toSorted(), prepared)
  }

  /**
   * Starts preallocating the segment in the background, unless it already exists or is being
   * preallocated.
   */
  prepare(sequence: number): void {
    if (this.#prepared !== undefined || this.#making !== undefined || this.#ended) return
    this.#making = this.#make(sequence)
      .then(
        made => {
          if (made) this.#prepared = sequence
        },
        (error: unknown) => {
          this.#failure = { error }
        },
      )
      .finally(() => {
        this.#making = undefined
      })
  }

  /**
   * Waits until the segment is preallocated and returns its file, which the caller writes from the
   * beginning.
   * @throws disk errors
   */
  async take(sequence: number): Promise<RaftFile> {
    this.prepare(sequence)
    this.#isAwaited = true
    await this.#making
    this.#isAwaited = false
    const { fs, dir } = this.#options
    const path = `${dir}/${segmentName(sequence)}`
    if (this.#prepared === sequence) {
      this.#prepared = undefined
      return fs.open(path, 'update')
    }
    this.check()
    // There is no space to preallocate a whole segment, so append to a growing file for as long as
    // possible.
    this.#failure = undefined
    const file = await fs.open(path, 'create')
    await fs.syncDir(dir)
    return file
  }

  /** @throws the error from background preallocation, unless it was an out-of-space error */
  check(): void {
    if (this.#failure !== undefined && !isNoSpace(this.#failure.error)) throw this.#failure.error
  }

  /**
   * Keeps a segment's file for reuse, or removes it. The change is durable once the directory is
   * synced.
   */
  async recycle(sequence: number, isUsable: boolean): Promise<void> {
    const { fs, dir } = this.#options
    const name = segmentName(sequence)
    if (!isUsable || this.#pool.length >= MAX_POOL) return fs.remove(`${dir}/${name}`)
    const pooled = name.replace(/wal$/, 'spare')
    await fs.rename(`${dir}/${name}`, `${dir}/${pooled}`)
    this.#pool.push(pooled)
  }

  /** Stops preallocation. Any incomplete file is removed on the next startup. */
  async end(): Promise<void> {
    this.#ended = true
    await this.#making
  }

  /** @returns false if `end` interrupted the preallocation */
  async #make(sequence: number): Promise<boolean> {
    const { fs, dir } = this.#options
    const path = `${dir}/${segmentName(sequence)}`
    const pooled = this.#pool.shift()
    if (pooled !== undefined) await fs.rename(`${dir}/${pooled}`, path)
    else {
      const temporary = `${dir}/${segmentName(sequence)}.tmp`
      try {
        if (!(await this.#fill(temporary))) return false
      } catch (error) {
        await fs.remove(temporary).catch(() => undefined)
        throw error
      }
      await fs.rename(temporary, path)
    }
    await fs.syncDir(dir)
    return true
  }

  async #fill(path: string): Promise<boolean> {
    const { fs, segmentBytes } = this.#options
    const file = await fs.open(path, 'create')
    try {
      for (let at = 0; at < segmentBytes && !this.#ended; at += STEP_BYTES) {
        await file.zero(at, Math.min(at + STEP_BYTES, segmentBytes))
        if (!this.#isAwaited || at + STEP_BYTES >= segmentBytes) await file.sync()
      }
    } finally {
      await file.close()
    }
    return !this.#ended
  }
}

/**
 * Whether the error only means that the disk is full. In that case the data was definitely not
 * written, and the write may be retried.
 */
export function isNoSpace(error: unknown): boolean {
  const code = (error as { code?: unknown } | undefined)?.code
  return code === 'ENOSPC' || code === 'EDQUOT'
}
