// Collects a continuous log, such as a route's requests, into segments. An open segment is small
// and is rewritten as a whole, so its file is always complete.
import { memoized } from '../../runtime/collections.ts'
import { newId, type Random } from '../../runtime/random.ts'
import { sourceKey } from './eviction.ts'
import { type ArchivedLine, type LogSource, MemberBuilder, type SegmentInfo } from './segment.ts'

/** A segment is closed when it reaches this compressed size or this age. */
const SEGMENT_BYTES = 256 * 1024
const SEGMENT_MS = 3_600_000

const keyOf = memoized((source: LogSource) => source.id + sourceKey(source))

interface OpenSegment {
  readonly id: string
  readonly source: LogSource
  readonly builder: MemberBuilder
  readonly members: Buffer[]
}

export type WriteSegment = (info: SegmentInfo, members: readonly Buffer[]) => Promise<void>

export class RollingSegments {
  readonly #random: Random
  readonly #open = new Map<string, OpenSegment>()
  /** The size of the lines that wait for flush(). */
  pendingBytes = 0

  constructor(random: Random) {
    this.#random = random
  }

  add(source: LogSource, line: ArchivedLine): void {
    const key = keyOf(source)
    const segment = this.#open.getOrInsertComputed(key, () => ({
      id: newId(this.#random),
      source,
      builder: new MemberBuilder(),
      members: [],
    }))
    this.pendingBytes -= segment.builder.pendingBytes
    segment.builder.add(line)
    this.pendingBytes += segment.builder.pendingBytes
  }

  /** Discards open segments, so that their sources' next lines start new ones. */
  discard(isDiscarded: (info: Pick<SegmentInfo, 'source' | 'firstMs'>) => boolean): void {
    for (const [key, { source, builder }] of this.#open) {
      if (!isDiscarded({ source, firstMs: builder.firstMs })) continue
      this.pendingBytes -= builder.pendingBytes
      this.#open.delete(key)
    }
  }

  /** Writes the segments that have new lines. Calls must not overlap. */
  async flush(nowMs: number, maxBytes: number, write: WriteSegment): Promise<void> {
    for (const [key, { id, source, builder, members }] of Array.from(this.#open)) {
      if (this.#open.get(key)?.id !== id) continue
      const { firstMs, lastMs, pendingBytes } = builder
      // Lines compress to about a fifth. Close first, so that new lines start the next segment.
      const bytes = members.reduce((sum, { length }) => sum + length, pendingBytes / 5)
      if (bytes >= Math.min(SEGMENT_BYTES, maxBytes) || nowMs - firstMs >= SEGMENT_MS)
        this.#open.delete(key)
      if (pendingBytes === 0) continue
      this.pendingBytes -= pendingBytes
      members.push(await builder.take())
      await write({ id, source, firstMs, lastMs }, members)
    }
  }
}
