import { CatchUp, Overlap, type ServiceSpec } from '../../proto/index.ts'
import { isJob } from '../service/service.ts'
import { type FailValidation, within } from '../spec/check.ts'
import { checkTimes } from './ticks.ts'
import { checkFields } from '../spec/field-table.ts'
import { SCHEDULE_FIELDS } from '../spec/service-fields.ts'

const TEXT_MAX = 200

/** Rejects an invalid schedule, or a schedule on a service that is not a job. */
export function validateSchedule(spec: ServiceSpec, fail: FailValidation): void {
  const { schedule } = spec
  if (!schedule) return
  if (!isJob(spec))
    fail('schedule', 'is only supported for jobs; use mode replicated-job or global-job')
  const { cron, timeZone, overlap, catchUp } = schedule
  if (cron.length + timeZone.length > TEXT_MAX)
    fail('schedule', `must not exceed ${TEXT_MAX} characters`)
  within(fail, 'schedule', () => checkTimes(schedule))
  if (Overlap[overlap] === undefined) fail('schedule.overlap', `unknown value ${overlap}`)
  if (CatchUp[catchUp] === undefined) fail('schedule.catchUp', `unknown value ${catchUp}`)
  checkFields(SCHEDULE_FIELDS, schedule, 'schedule.', fail)
}
