// Computes when a schedule fires. These functions never read the clock.
import type { Schedule, Service } from '../../proto/index.ts'
import { parseDurationMs } from '../resource/parse.ts'
import { parseCron } from './cron.ts'
import { isManual } from './manual.ts'

type Times = Pick<Schedule, 'cron' | 'timeZone'>

const SECOND_MS = 1_000
const INTERVAL_MAX_HOURS = 87_600

/**
 * Returns the first time after `afterMs` at which the schedule fires, in Unix ms, or undefined if
 * it never fires again.
 * @param originMs the time at which the schedule was set, or any time at which it fired; `@every`
 * intervals are measured from this time
 */
export function nextTick(schedule: Times, afterMs: number, originMs = afterMs): number | undefined {
  const next = successor(schedule, originMs)(afterMs)
  return next === Infinity ? undefined : next
}

/**
 * Returns the latest time at which the schedule fires that is after `afterMs` and no later than
 * `untilMs`. `@every` intervals are measured from `afterMs`.
 */
export function latestTick(schedule: Times, afterMs: number, untilMs: number): number | undefined {
  const next = successor(schedule, afterMs)
  if (next(afterMs) > untilMs) return undefined
  // Binary search. Invariant: the schedule fires between `low` and `untilMs`, but not between
  // `high` and `untilMs`.
  let [low, high] = [afterMs, Math.max(untilMs, afterMs + SECOND_MS)]
  while (high - low > SECOND_MS) {
    const middle = Math.floor((low + high) / 2)
    if (next(middle) <= untilMs) low = middle
    else high = middle
  }
  return next(low)
}

/** Validates a schedule. @throws Error if the cron expression or the time zone is invalid */
export function checkTimes(schedule: Times): void {
  const { cron } = schedule
  if (cron.includes('?')) throw new Error('"?" is not supported; use a number or "*"')
  if (intervalMs(cron) === undefined && !/^\s*(?:@\w+|\S+(?:\s+\S+){4,5})\s*$/.test(cron))
    throw new Error(
      `"${cron}" must have five fields (minute, hour, day, month, day of week), or six with seconds first`,
    )
  checkTimeZone(schedule.timeZone)
  if (!isManual(schedule) && nextTick(schedule, 0) === undefined)
    throw new Error(`the schedule "${cron}" would never run`)
}

function checkTimeZone(timeZone: string): void {
  try {
    nextTick({ cron: '@daily', timeZone }, 0)
  } catch {
    throw new Error(`unknown time zone "${timeZone}"; use a name such as Europe/Berlin`)
  }
}

/**
 * Returns a function that computes the next time at which the schedule fires after a given time, or
 * Infinity if there is none.
 */
function successor({ cron, timeZone }: Times, originMs: number): (afterMs: number) => number {
  if (isManual({ cron })) return () => Infinity
  const everyMs = intervalMs(cron)
  if (everyMs === undefined) {
    const parsed = parseCron(cron, timeZone)
    return afterMs => parsed.nextRun(new Date(afterMs))?.getTime() ?? Infinity
  }
  const startMs = Math.floor(originMs / SECOND_MS) * SECOND_MS
  return afterMs => startMs + (Math.floor((afterMs - startMs) / everyMs) + 1) * everyMs
}

/**
 * Returns the interval of an expression such as `@every 1h30m`, or undefined for any other kind of
 * expression.
 */
function intervalMs(cron: string): number | undefined {
  const [, duration] = /^@every\b(.*)$/is.exec(cron.trim()) ?? []
  if (duration === undefined) return undefined
  if (duration === '') throw new Error('@every requires an interval, for example "@every 1h30m"')
  const ms = parseDurationMs(duration.trim())
  if (ms <= 0 || ms % SECOND_MS !== 0 || ms > INTERVAL_MAX_HOURS * 3_600_000)
    throw new Error(
      `the interval of "${cron}" must be a whole number of seconds from 1s to ${INTERVAL_MAX_HOURS}h`,
    )
  return ms
}

/** Returns the time of the next scheduled run in Unix ms, or undefined if there is none. */
export function nextRunMs({ spec, runs, stopped }: Service): number | undefined {
  return spec?.schedule && runs && !stopped ? nextTick(spec.schedule, runs.tickedAtMs) : undefined
}
