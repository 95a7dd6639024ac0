// The containers are suspended only for the last pass of a local copy of their volumes, as for a
// checkpoint. restic reads these clones after the containers have resumed.
import { basename, dirname, relative } from 'node:path'
import { sleep } from '../../../runtime/clock.ts'
import { decodeUtf8 } from '../../../runtime/decode.ts'
import { messageOf, StatusError } from '../../../runtime/errors.ts'
import { LONG_MS, runTool } from '../../tools/run-tool.ts'
import { CATCH_UP_MS, LocalCopy, supportsReflinks } from '../local-copy.ts'
import { CLONE_PREFIX, type ResticCache } from '../restic/cache.ts'
import { diskSpace, type SpaceDeps, whileSpaceLasts } from '../space.ts'
import { allFinished } from '../suspension.ts'
import { requireRsync } from '../transfer.ts'
import { areWorthMaking, type FullCopy, measureFullCopy } from './full-copy.ts'
import { type CaptureDeps, type FinalPass, forEach, type CaptureSource } from './source.ts'

/** A clone is abandoned if less than this is free, or less than this share of a small disk. */
const RESERVE_BYTES = 2 ** 30
const RESERVE_SHARE = 0.1
const SPACE_CHECK_MS = 250
/** After a clone has failed a backup, the backups of this period use none. */
const RETRY_MS = 24 * 3_600_000

/**
 * Runs `work` with a clone for each volume, or with none unless all can be cloned. The clones are
 * empty at first, and are removed afterwards.
 * @param work receives a signal that also aborts if the clones are filling their disk
 */
export async function withClones<T>(
  deps: CaptureDeps,
  sources: readonly CaptureSource[],
  signal: AbortSignal,
  work: (clones: readonly VolumeClone[], signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const full = new AbortController()
  const clones = sources.flatMap(source =>
    source.cache ? new VolumeClone(deps, source, source.cache, full) : [],
  )
  try {
    const usable = await forEach(clones, clone => clone.open(signal))
    const copies = clones.flatMap(({ fullCopy }) => fullCopy ?? [])
    const isWorthwhile = copies.length === 0 || areWorthMaking(copies)
    if (usable.filter(Boolean).length < sources.length || !isWorthwhile)
      return await work([], signal)
    return await work(clones, AbortSignal.any([signal, full.signal]))
  } catch (error) {
    throw full.signal.aborted ? full.signal.reason : error
  } finally {
    for (const clone of clones) await clone.remove()
  }
}

export class VolumeClone {
  readonly volume: string
  /** Set by open() if the file system has no reflinks. */
  fullCopy: FullCopy | undefined
  readonly #deps: CaptureDeps & SpaceDeps
  readonly #source: CaptureSource
  readonly #cache: ResticCache
  readonly #full: AbortController
  readonly #removed = new AbortController()
  /** Contains the clone and its siblings. Skein writes nothing next to a user's directory. */
  readonly #directory: string
  /** Stores the time of the last failure, which would probably recur in the next backup. */
  readonly #failureRecord: string

  constructor(deps: CaptureDeps, source: CaptureSource, cache: ResticCache, full: AbortController) {
    const { path, isHostPath } = source.data
    this.volume = source.volume
    this.#deps = { ...deps, largeFiles: cache.deps.largeFiles }
    this.#source = source
    this.#cache = cache
    this.#full = full
    const parent = isHostPath ? cache.directory : dirname(path)
    this.#directory = `${parent}/${CLONE_PREFIX}${basename(cache.directory)}`
    this.#failureRecord = `${cache.directory}/clone-failed-at`
  }

  /** @returns whether a clone is possible, and there is space for the writes during a backup */
  async open(signal: AbortSignal): Promise<boolean> {
    const { clock, fs } = this.#deps
    const { path, original = path } = this.#source.data
    // A host path can contain the daemon's data directory.
    if (!relative(path, this.#directory).startsWith('../')) return false
    try {
      const failedAt = decodeUtf8(await fs.read(this.#failureRecord))
      if (Math.abs(clock.now() - Number(failedAt)) < RETRY_MS) return false
      await this.#cache.removeClone()
      await this.#cache.recordClone(this.#directory)
      const { freeBytes, reserveBytes } = await this.#space()
      if (freeBytes < 2 * reserveBytes) return false
      if (!(await supportsReflinks(this.#deps, original, this.#directory))) {
        const size = await measureFullCopy(this.#deps, original, this.#directory, signal)
        if (!size) return false
        const disk = await diskSpace(this.#deps, dirname(this.#directory))
        this.fullCopy = { ...size, spareBytes: disk.freeBytes - disk.reserveBytes - reserveBytes }
      }
      return true
    } catch (error) {
      if (signal.aborted) throw error
      this.#warn('cannot clone a volume for its backup', error)
      return false
    }
  }

  /** Clones the volume while its containers run. @returns undefined if that failed */
  async prepare(signal: AbortSignal): Promise<FinalPass | undefined> {
    const { volume, data, restic, options } = this.#source
    const path = `${this.#directory}/_data`
    const copy = new LocalCopy(this.#deps, data.path, path)
    try {
      await requireRsync(this.#deps)
      for (const name of options.siblings ?? []) {
        const argv = ['cp', '-a', '--reflink=auto', `${data.path}/../${name}`, this.#directory]
        await runTool(this.#deps.commands, LONG_MS, argv)
      }
      await data.refresh?.()
      await this.#fill(copy, signal)
      // This flush comes last, because the pause lasts until all later writes are on the disk.
      const inventory = await restic.inventory(this.#cache, data.path, options)
      const run: FinalPass['run'] = async inPause => {
        await data.refresh?.()
        await allFinished([
          copy.update({ isInUse: false, signal: inPause }),
          inventory.take({ isUrgent: true, signal: inPause }),
        ]).catch(async (error: unknown) => {
          if (!inPause.aborted) await this.#recordFailure()
          throw error
        })
        return async () => {
          const reading = await restic.read(path, { ...options, inventory, signal })
          await this.remove()
          return { ...this.#source, reading }
        }
      }
      return { volume, run }
    } catch (error) {
      if (signal.aborted) throw error
      this.#warn('cannot clone a volume, so its containers stay suspended while it is read', error)
      return undefined
    }
  }

  /** Never rejects, because the cleanup of the caches tries again. */
  async remove(): Promise<void> {
    this.#removed.abort()
    await this.#cache.removeClone().catch((error: unknown) => {
      this.#warn('failed to remove the clone of a volume', error)
    })
  }

  /** A full copy that uses up its disk's reserve fails here, and the backup then does without. */
  async #fill(copy: LocalCopy, signal: AbortSignal): Promise<void> {
    const { clock } = this.#deps
    const passes = async (signal: AbortSignal): Promise<void> => {
      const sinceMs = clock.monotonic()
      await copy.update({ isInUse: true, signal })
      if (clock.monotonic() - sinceMs > CATCH_UP_MS) await copy.update({ isInUse: true, signal })
    }
    const disk = dirname(this.#directory)
    if (this.fullCopy) await whileSpaceLasts(this.#deps, disk, signal, () => undefined, passes)
    this.#watchSpace().catch(() => undefined)
    if (!this.fullCopy) await passes(signal)
  }

  /** A clone holds space that the containers may need, such as the blocks that they overwrite. */
  async #watchSpace(): Promise<void> {
    for (;;) {
      await sleep(this.#deps.clock, SPACE_CHECK_MS, this.#removed.signal)
      const { freeBytes, reserveBytes } = await this.#space()
      if (freeBytes < reserveBytes) break
    }
    await this.#recordFailure()
    const message = `the disk of volume ${this.volume} became nearly full while a clone of the volume was being backed up; free some space, or repeat the backup, which will pause the containers for longer instead`
    this.#full.abort(new StatusError('ResourceExhausted', message))
  }

  async #recordFailure(): Promise<void> {
    const { clock, fs } = this.#deps
    await fs.write(this.#failureRecord, String(clock.now())).catch((error: unknown) => {
      this.#warn('failed to record that a volume could not be cloned', error)
    })
  }

  async #space(): Promise<{ readonly freeBytes: number; readonly reserveBytes: number }> {
    // This creates a missing directory, so it must not be the one that remove() deletes.
    const { freeBytes, totalBytes } = await this.#deps.largeFiles.space(dirname(this.#directory))
    return { freeBytes, reserveBytes: Math.min(RESERVE_BYTES, RESERVE_SHARE * totalBytes) }
  }

  #warn(message: string, error: unknown): void {
    this.#cache.deps.log.warn(message, { volume: this.volume, error: messageOf(error) })
  }
}
