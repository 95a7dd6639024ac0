// Decides which segments to delete from the log archive. This module performs no I/O.
import type { LogSource, Segment } from './segment.ts'

const MAX_SEGMENTS = 10_000
/** Limits the files of a crash loop, which are too small to reach the size limit. */
const MAX_TASKS_PER_SERVICE = 1_000
const BLOCK_BYTES = 4_096

interface Group {
  /** Oldest first. */
  readonly segments: Segment[]
  bytes: number
}

/** A service that is removed and created again remains the same source. */
export const sourceKey = ({ kind, owner, name }: LogSource): string =>
  JSON.stringify([kind, owner, name])

const diskBytes = ({ bytes }: Segment): number => Math.ceil(bytes / BLOCK_BYTES) * BLOCK_BYTES

export const totalBytes = (segments: readonly Segment[]): number =>
  segments.reduce((sum, segment) => sum + diskBytes(segment), 0)

/** Returns the segments that exceed the limits. The largest source loses its segments first. */
export function surplusSegments(all: readonly Segment[], maxBytes: number): readonly Segment[] {
  const sorted = all.toSorted((a, b) => a.lastMs - b.lastMs)
  const groups = [...Map.groupBy(sorted, ({ source }) => sourceKey(source)).values()].map(
    (segments): Group => ({ segments: [...segments], bytes: totalBytes(segments) }),
  )
  const surplus: Segment[] = []
  let bytes = totalBytes(all)
  const evict = (group: Group): void => {
    // The start of a crash loop explains it best, so it outlasts all but the newest segment.
    const at = group.segments.slice(0, -1).findIndex(each => !each.isFirstFailure)
    const [segment] = group.segments.splice(Math.max(at, 0), 1) as [Segment]
    group.bytes -= diskBytes(segment)
    bytes -= diskBytes(segment)
    surplus.push(segment)
  }
  const largest = (sizeOf: (group: Group) => number): Group =>
    groups.reduce((most, group) => (sizeOf(group) > sizeOf(most) ? group : most))
  for (const group of groups.filter(({ segments }) => segments[0]?.source.kind === 'task'))
    while (group.segments.length > MAX_TASKS_PER_SERVICE) evict(group)
  while (bytes > maxBytes) evict(largest(group => group.bytes))
  while (all.length - surplus.length > MAX_SEGMENTS) evict(largest(group => group.segments.length))
  return surplus
}
