// The times of a schedule, computed from given times alone.
import type { Schedule } from '../../proto/index.ts'
import { parseDurationMs } from '../resource/parse.ts'
import { parseCron } from './cron.ts'

type Times = Pick<Schedule, 'cron' | 'timeZone'>

const SECOND_MS = 1_000
const INTERVAL_MAX_HOURS = 87_600

/**
 * The first time of the schedule after `afterMs`; undefined when there is none. Unix ms.
 *
 * @param originMs when the schedule was set, or any of its earlier times; `@every` counts from it
 */
export function nextTick(schedule: Times, afterMs: number, originMs = afterMs): number | undefined {
  const next = successor(schedule, originMs)(afterMs)
  return next === Infinity ? undefined : next
}

/**
 * The last time of the schedule after `afterMs` and no later than `untilMs`. `@every` counts from
 * `afterMs`.
 */
export function latestTick(schedule: Times, afterMs: number, untilMs: number): number | undefined {
  const next = successor(schedule, afterMs)
  if (next(afterMs) > untilMs) return undefined
  // A time comes after `low`, and none after `high`.
  let [low, high] = [afterMs, Math.max(untilMs, afterMs + SECOND_MS)]
  while (high - low > SECOND_MS) {
    const middle = Math.floor((low + high) / 2)
    if (next(middle) <= untilMs) low = middle
    else high = middle
  }
  return next(low)
}

/** @throws Error that says what is wrong with the expression or the time zone */
export function checkTimes(schedule: Times): void {
  const { cron } = schedule
  if (cron.includes('?')) throw new Error('"?" is not offered; give a number or "*"')
  if (intervalMs(cron) === undefined && !/^\s*(?:@\w+|\S+(?:\s+\S+){4,5})\s*$/.test(cron))
    throw new Error(
      `"${cron}" has to have five fields: minute, hour, day, month, day of the week; or six with seconds first`,
    )
  checkTimeZone(schedule.timeZone)
  if (nextTick(schedule, 0) === undefined) throw new Error(`the time "${cron}" never comes`)
}

function checkTimeZone(timeZone: string): void {
  try {
    nextTick({ cron: '@daily', timeZone }, 0)
  } catch {
    throw new Error(`unknown time zone "${timeZone}"; give a name such as Europe/Berlin`)
  }
}

/** A function from a time to the schedule's next time, or to Infinity. */
function successor({ cron, timeZone }: Times, originMs: number): (afterMs: number) => number {
  const everyMs = intervalMs(cron)
  if (everyMs === undefined) {
    const parsed = parseCron(cron, timeZone)
    return afterMs => parsed.nextRun(new Date(afterMs))?.getTime() ?? Infinity
  }
  const startMs = Math.floor(originMs / SECOND_MS) * SECOND_MS
  return afterMs => startMs + (Math.floor((afterMs - startMs) / everyMs) + 1) * everyMs
}

/** The interval of `@every 1h30m`; undefined for any other kind of expression. */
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
