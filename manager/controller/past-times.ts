// Corrects stored timestamps of past events that appear to be in the future because a clock was set
// back.

/** The maximum tolerated clock skew between managers. */
export const CLOCK_TOLERANCE_MS = 10 * 60_000

/** Fields that store the time of a past event, as measured by a manager's clock. */
const PAST_TIMES: ReadonlySet<string> = new Set([
  'sinceMs',
  'withdrawnAtMs',
  'appliedAtMs',
  'runningAtMs',
  'startedAtMs',
  'completedAtMs',
  'updateStartedAtMs',
  'updateCompletedAtMs',
  'settlingAtMs',
  'endedAtMs',
  'portsTakenAtMs',
  'askedAtMs',
  'succeededAtMs',
  'capturedAtMs',
  'scheduledAtMs',
  'firstUsedAtMs',
  'tickedAtMs',
  'refreshedAtMs',
  'checkedAtMs',
  'excusedAtMs',
  'postponedAtMs',
])

/** Fields that are skipped because they are large and contain no event timestamps. */
const SKIPPED: ReadonlySet<string> = new Set([
  'spec',
  'previousSpec',
  'workingSpec',
  'meta',
  'description',
])

/** The lists whose entries have timers. Other lists are history, or have no timestamps. */
const TIMED_LISTS: ReadonlySet<string> = new Set(['leftovers'])

/**
 * Returns a copy of the object in which future timestamps of past events are set to `nowMs`.
 * Timestamps within the clock skew tolerance are left unchanged. Returns the same object if there
 * is nothing to correct.
 */
export function clampFutureTimes<T extends object>(object: T, nowMs: number): T {
  let corrected: Record<string, unknown> | undefined
  for (const key in object) {
    const value = object[key]
    let now: unknown = value
    if (typeof value === 'number') {
      if (value > nowMs + CLOCK_TOLERANCE_MS && PAST_TIMES.has(key)) now = nowMs
    } else if (TIMED_LISTS.has(key)) now = clampEach(value as readonly object[], nowMs)
    else if (typeof value === 'object' && value !== null && !isList(value) && !SKIPPED.has(key))
      now = clampFutureTimes(value, nowMs)
    if (now === value) continue
    corrected ??= { ...object } as Record<string, unknown>
    corrected[key] = now
  }
  return (corrected as T | undefined) ?? object
}

function clampEach(list: readonly object[], nowMs: number): readonly object[] {
  const corrected = list.map(each => clampFutureTimes(each, nowMs))
  return corrected.every((each, at) => each === list[at]) ? list : corrected
}

function isList(value: object): boolean {
  return Array.isArray(value) || ArrayBuffer.isView(value)
}
