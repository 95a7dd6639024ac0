import { make } from '../../proto/codec.ts'
import { type Schedule, v1 } from '../../proto/index.ts'
import { SCHEDULE_FIELDS } from '../../services/spec/service-fields.ts'
import { usage } from '../failure.ts'
import { applyFieldFlags, givenFlags } from '../spec/field-flag.ts'
import type { Flags } from '../spec/flags.ts'

/**
 * Applies `--schedule` and its related flags. `--schedule none` removes the schedule.
 * @throws Failure (usage) if a value is invalid
 */
export function scheduleOf(before: Schedule | null, flags: Flags): Schedule | null {
  const cron = flags.text('schedule')
  if (cron === 'none') return null
  const [given] = givenFlags(SCHEDULE_FIELDS, flags)
  if (given === undefined) return before
  if (cron === undefined && before === null) throw usage(`${given} requires --schedule`)
  const schedule = { ...(before ?? make(v1.Schedule, {})) }
  applyFieldFlags(SCHEDULE_FIELDS, schedule, flags)
  return schedule
}
