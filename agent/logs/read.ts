// Reads segments of the log archive as one log, in time order and with bounded memory.
import { pipeline, type Readable } from 'node:stream'
import { createGunzip } from 'node:zlib'
import type { Clock } from '../../runtime/clock.ts'
import { messageOf } from '../../runtime/errors.ts'
import { TimeSlicer } from '../../runtime/pace.ts'
import { mergeByTime } from '../../services/logs/merge.ts'
import { lineSearch } from '../../services/logs/search.ts'
import { type ArchivedLine, type Segment, findLines, wholeLines } from './segment.ts'

const CHUNK_BYTES = 128 * 1024

export interface SegmentLine extends ArchivedLine {
  readonly segment: Segment
}

export interface ArchiveQuery {
  readonly sinceMs: number
  /** The end of the time range, or 0 for no limit. */
  readonly untilMs: number
  /** The number of lines to return from the end, after filtering, or -1 for all lines. */
  readonly tail: number
  /** A substring to find, ignoring case. This is much faster than `accepts`. */
  readonly grep?: string
  readonly accepts?: (line: SegmentLine) => boolean
  readonly signal: AbortSignal
  /** Reports a segment that cannot be read. The other segments are still read. */
  readonly warn: (message: string) => void
}

export interface SegmentFiles {
  readonly clock: Clock
  open(segment: Segment): Readable
}

export async function* readSegments(
  files: SegmentFiles,
  all: readonly Segment[],
  query: ArchiveQuery,
): AsyncGenerator<SegmentLine, void, undefined> {
  const { sinceMs, untilMs, tail } = query
  if (tail === 0) return
  const pace = new TimeSlicer(files.clock)
  const read = (segment: Segment): AsyncGenerator<SegmentLine> =>
    readSegment(files, segment, query, pace)
  const inRange = all.filter(
    ({ firstMs, lastMs }) => lastMs >= sinceMs && (untilMs === 0 || firstMs <= untilMs),
  )
  const { segments, skipped } =
    tail < 0 ? { segments: inRange, skipped: 0 } : await findTail(inRange, tail, read)
  const inputs = segments.map(segment => ({ firstMs: segment.firstMs, lines: read(segment) }))
  let count = 0
  for await (const line of mergeByTime(inputs)) if (++count > skipped) yield line
}

/**
 * Finds the segments that contain the last `tail` lines, and how many of their lines come before
 * those. Counting first means that a long tail is never held in memory.
 */
async function findTail(
  all: readonly Segment[],
  tail: number,
  read: (segment: Segment) => AsyncIterator<SegmentLine>,
): Promise<{ readonly segments: readonly Segment[]; readonly skipped: number }> {
  const segments: Segment[] = []
  let [total, startMs] = [0, Infinity]
  for (const segment of all.toSorted((a, b) => b.lastMs - a.lastMs)) {
    if (total >= tail && segment.lastMs < startMs) break
    const before = total
    for (const lines = read(segment); !(await lines.next()).done;) total += 1
    if (total === before) continue
    segments.push(segment)
    if (before < tail) startMs = Math.min(startMs, segment.firstMs)
  }
  return { segments, skipped: total - tail }
}

async function* readSegment(
  files: SegmentFiles,
  segment: Segment,
  { sinceMs, untilMs, grep = '', accepts, signal, warn }: ArchiveQuery,
  pace: TimeSlicer,
): AsyncGenerator<SegmentLine, void, undefined> {
  signal.throwIfAborted()
  const search = lineSearch(grep)
  // An error in either stream is thrown by the loop below.
  const text = pipeline(files.open(segment), createGunzip({ chunkSize: CHUNK_BYTES }), () => {})
  try {
    for await (const block of wholeLines(text)) {
      if (pace.isDue()) await pace.pause()
      signal.throwIfAborted()
      for (const found of findLines(block, search)) {
        if (found.timeMs < sinceMs || (untilMs > 0 && found.timeMs > untilMs)) continue
        const line = { ...found, segment }
        if (accepts?.(line) ?? true) yield line
      }
    }
  } catch (error) {
    signal.throwIfAborted()
    // The segment may have been evicted since it was listed.
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return
    const name = segment.taskName ?? segment.source.name
    warn(`failed to read the archived log of ${name}: ${messageOf(error)}`)
  }
}
