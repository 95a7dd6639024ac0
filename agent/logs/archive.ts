// Keeps logs on the node after their containers are gone, within one age limit and one size limit.
// @see docs/design/logs.md
import { buffer } from 'node:stream/consumers'
import type { LogPurges } from '../../proto/index.ts'
import { decodeUtf8 } from '../../runtime/decode.ts'
import { messageOf } from '../../runtime/errors.ts'
import type { Fs } from '../../runtime/fs.ts'
import { asObject, tryParseJson } from '../../runtime/json.ts'
import type { LargeFiles } from '../../runtime/large-files.ts'
import { Loop, type LoopContext } from '../../runtime/loop.ts'
import { LogDeadlines } from './deadlines.ts'
import { sourceKey, surplusSegments, totalBytes } from './eviction.ts'
import { type ArchiveQuery, type SegmentLine, readSegments } from './read.ts'
import { RollingSegments } from './rolling.ts'
import {
  type ArchivedLine,
  type LogSource,
  type Segment,
  type SegmentInfo,
  TRAILER_BYTES,
  decodeTrailer,
  encodeTrailer,
} from './segment.ts'

/** Appended lines are written after this delay, or as soon as they reach FLUSH_BYTES. */
const FLUSH_MS = 2_000
const FLUSH_BYTES = 1024 * 1024
const MAX_PENDING_BYTES = 16 * FLUSH_BYTES
const EXPIRY_MS = 600_000
/** The share of its size limit that the archive may use under disk pressure. */
const PRESSURE_SHARE = 0.1
const EVICTIONS = 'evictions.json'
const DEADLINES = 'deadlines.json'

export interface LogArchiveDeps extends LoopContext {
  readonly fs: Fs
  readonly largeFiles: LargeFiles
  readonly directory: string
  readonly retentionMs: number
  readonly maxBytes: number
  isUnderPressure(): boolean
}

export class LogArchive {
  readonly #deps: LogArchiveDeps
  readonly #segments = new Map<string, Segment>()
  /** The time of the newest line that was deleted to make room, by sourceKey(). */
  readonly #evictedMs = new Map<string, number>()
  readonly #deadlines: LogDeadlines
  readonly #rolling: RollingSegments
  readonly #flushing: Loop
  readonly #trimming: Loop
  #loaded: Promise<void> | undefined
  #flushed: Promise<void> = Promise.resolve()
  #isStopped = false
  #hasPurges = false

  constructor(deps: LogArchiveDeps) {
    this.#deps = deps
    this.#deadlines = new LogDeadlines(deps.clock, deps.retentionMs)
    this.#rolling = new RollingSegments(deps.random)
    this.#flushing = new Loop({ ...deps, name: 'write logs', pass: () => this.#flush() })
    this.#trimming = new Loop({ ...deps, name: 'delete old logs', pass: () => this.#trim() })
  }

  /** The size limit of one segment, which leaves room for other sources. 0 if nothing is kept. */
  get maxSegmentBytes(): number {
    return this.#maxBytes / 2
  }

  /** Schedules the deletion of what exceeds the limits. Call it when disk pressure has changed. */
  trim(): void {
    this.#trimming.trigger()
  }

  /** Hides the purged logs from all later reads, and deletes them in the background. */
  purge(purges: LogPurges): void {
    const apply = (): void => {
      this.#deadlines.addPurges(purges)
      this.#rolling.discard(info => this.#isPurged(info))
      this.#hasPurges = true
      this.trim()
    }
    // The trimming loop reports an unreadable directory.
    this.#load().then(apply, apply)
  }

  /** Returns the time before which the owner's lines are purged, or 0. */
  async purgedMs(owner: string): Promise<number> {
    await this.#load()
    return this.#deadlines.purgedMs(owner)
  }

  /** Writes the appended lines and stops all background work. */
  async stop(): Promise<void> {
    await this.#flush().catch(() => undefined)
    this.#isStopped = true
    await Promise.all([this.#flushing.stop(), this.#trimming.stop()])
  }

  /**
   * Adds a line to a continuous log. It can be read at once, and is on disk within seconds.
   * @returns false if the line was dropped because the disk cannot keep up
   */
  append(source: LogSource, line: ArchivedLine): boolean {
    if (this.#isStopped || this.maxSegmentBytes === 0) return true
    if (line.timeMs < this.#deadlines.purgedMs(source.owner)) return true
    if (this.#rolling.pendingBytes >= MAX_PENDING_BYTES) return false
    this.#rolling.add(source, line)
    this.#flushing.trigger(this.#rolling.pendingBytes >= FLUSH_BYTES ? 0 : FLUSH_MS)
    return true
  }

  /**
   * Stores a segment atomically, replacing any segment with the same ID.
   * @param describe called after the last gzip member has been read
   */
  async write(
    id: string,
    members: AsyncIterable<Buffer> | Iterable<Buffer>,
    describe: () => SegmentInfo,
  ): Promise<void> {
    await this.#load()
    const { largeFiles } = this.#deps
    const path = this.#pathOf(id)
    async function* content(): AsyncGenerator<Buffer> {
      yield* members
      yield encodeTrailer(describe())
    }
    await largeFiles.write(path, `${path}.tmp`, content())
    this.#segments.set(id, { ...describe(), bytes: (await largeFiles.size(path)) ?? 0 })
    this.trim()
  }

  async segment(id: string): Promise<Segment | undefined> {
    await this.#load()
    const segment = this.#segments.get(id)
    return segment && !this.#isPurged(segment) ? segment : undefined
  }

  /** Lists the segments of one kind, including all lines that were appended before this call. */
  async segments(kind: LogSource['kind']): Promise<readonly Segment[]> {
    await this.#load()
    // The flush loop reports failures. A full disk must not make the stored lines unreadable.
    if (kind !== 'task') await this.#flush().catch(() => undefined)
    return [...this.#segments.values()].filter(
      each => each.source.kind === kind && !this.#isPurged(each),
    )
  }

  /** Yields the matching lines of the segments, oldest first. */
  read(segments: readonly Segment[], query: ArchiveQuery): AsyncIterable<SegmentLine> {
    const { clock, largeFiles } = this.#deps
    return readSegments(
      { clock, open: ({ id }) => largeFiles.read(this.#pathOf(id), 0, Infinity) },
      segments,
      query,
    )
  }

  /** Returns the time of the source's newest line that was deleted to make room, or 0. */
  evictedMs(source: LogSource): number {
    return this.#evictedMs.get(sourceKey(source)) ?? 0
  }

  get #maxBytes(): number {
    return this.#deps.maxBytes * (this.#deps.isUnderPressure() ? PRESSURE_SHARE : 1)
  }

  #isPurged({ source, firstMs }: Pick<SegmentInfo, 'source' | 'firstMs'>): boolean {
    return firstMs < this.#deadlines.purgedMs(source.owner)
  }

  #pathOf(id: string): string {
    return `${this.#deps.directory}/${encodeURIComponent(id)}.gz`
  }

  #flush(): Promise<void> {
    const flush = (): Promise<void> =>
      this.#rolling.flush(this.#deps.clock.now(), this.maxSegmentBytes / 4, (info, members) =>
        this.write(info.id, members, () => info),
      )
    return (this.#flushed = this.#flushed.then(flush, flush))
  }

  #load(): Promise<void> {
    return (this.#loaded ??= this.#readDirectory().catch((error: unknown) => {
      this.#loaded = undefined
      throw error
    }))
  }

  async #readDirectory(): Promise<void> {
    const { fs, largeFiles, directory, log } = this.#deps
    for (const name of await fs.list(directory)) {
      const path = `${directory}/${name}`
      if (name === DEADLINES) {
        this.#deadlines.restore(decodeUtf8(await fs.read(path)))
        continue
      }
      if (name === EVICTIONS) {
        const stored = tryParseJson(decodeUtf8(await fs.read(path)))
        for (const [key, ms] of Object.entries(asObject(stored)))
          this.#evictedMs.set(key, Number(ms))
        continue
      }
      try {
        const bytes = (await largeFiles.size(path)) ?? 0
        const end = largeFiles.read(path, Math.max(0, bytes - TRAILER_BYTES), bytes)
        const info = decodeTrailer(await buffer(end))
        // Anything else is left over from an interrupted write.
        if (info && path === this.#pathOf(info.id)) this.#segments.set(info.id, { ...info, bytes })
        else await fs.remove(path)
      } catch (error) {
        log.warn('failed to read an archived log', { path, error: messageOf(error) })
      }
    }
  }

  async #trim(): Promise<void> {
    const { fs, largeFiles, directory, retentionMs } = this.#deps
    await this.#load()
    const oldestMs = this.#deadlines.expiredMs()
    if (this.#segments.size === 0) return this.#hasPurges ? this.#saveDeadlines() : undefined
    const { freeBytes } = await largeFiles.space(directory)
    const isGone = (each: Segment): boolean => each.lastMs < oldestMs || this.#isPurged(each)
    const all = [...this.#segments.values()]
    const expired = all.filter(isGone)
    const current = all.filter(each => !isGone(each))
    // The node's state is on the same disk, so leave at least as much space free as is used.
    const maxBytes = Math.min(this.#maxBytes, (totalBytes(all) + freeBytes) / 2)
    const surplus = surplusSegments(current, maxBytes)
    for (const { source, lastMs } of surplus)
      this.#evictedMs.set(sourceKey(source), Math.max(lastMs, this.evictedMs(source)))
    for (const { id } of [...expired, ...surplus]) {
      await fs.remove(this.#pathOf(id))
      this.#segments.delete(id)
    }
    for (const [key, ms] of this.#evictedMs) if (ms < oldestMs) this.#evictedMs.delete(key)
    if (surplus.length > 0)
      await fs.write(
        `${directory}/${EVICTIONS}`,
        JSON.stringify(Object.fromEntries(this.#evictedMs)),
      )
    await this.#saveDeadlines()
    this.#trimming.triggerIn(Math.min(EXPIRY_MS, retentionMs))
  }

  #saveDeadlines(): Promise<void> {
    const { fs, directory } = this.#deps
    return this.#deadlines.save(text => fs.write(`${directory}/${DEADLINES}`, text))
  }
}
