// Combines what the store, the leader and the other managers have of an attempt.
import {
  type GitAttempt,
  type GitLink,
  type GitRecord,
  type GitRecordStamp,
  GitState,
} from '../../../proto/index.ts'
import { isUnderway } from '../attempt.ts'

export const ATTEMPTS_MAX = 20

export interface AttemptEntry {
  readonly stamp: GitRecordStamp
  readonly attempt: GitAttempt
  /** The end of the command's output, or undefined if it is only on disk. */
  readonly lines: readonly string[] | undefined
}

/** Also the name of the entry's file. */
export function entryKey({ linkId, number }: Pick<GitRecordStamp, 'linkId' | 'number'>): string {
  return `${linkId}-${number}`
}

export function entryOfLink({ id, meta, attempt }: GitLink): AttemptEntry | undefined {
  if (!attempt) return undefined
  const { number, startedAtMs } = attempt
  const stamp = { linkId: id, number, startedAtMs, version: meta?.version ?? 0, lineCount: 0 }
  return { stamp, attempt: { ...attempt, builds: {} }, lines: [] }
}

export function entryOfRecord({ stamp, attempt, lines }: GitRecord): AttemptEntry | undefined {
  return stamp && attempt ? { stamp, attempt, lines } : undefined
}

/** A number is used again if the cluster is recovered from an older state. */
export function addsTo(own: GitRecordStamp | undefined, other: GitRecordStamp): boolean {
  if (!own) return true
  if (own.startedAtMs !== other.startedAtMs) return other.startedAtMs > own.startedAtMs
  return other.version > own.version || other.lineCount > own.lineCount
}

/** Takes the later state and the longer output, so the order of arrival does not matter. */
export function mergeEntries(own: AttemptEntry | undefined, other: AttemptEntry): AttemptEntry {
  if (own && !addsTo(own.stamp, other.stamp)) return own
  if (own?.stamp.startedAtMs !== other.stamp.startedAtMs) return other
  const later = other.stamp.version > own.stamp.version ? other : own
  const { lines, stamp } = other.stamp.lineCount > own.stamp.lineCount ? other : own
  return { ...later, stamp: { ...later.stamp, lineCount: stamp.lineCount }, lines }
}

/** The store never has the end of an attempt that the next one replaced. */
export function asEarlier({ watched: _watched, ...attempt }: GitAttempt): GitAttempt {
  if (!isUnderway(attempt)) return attempt
  return { ...attempt, state: GitState.GIT_CANCELLED, message: 'superseded by a later attempt' }
}
