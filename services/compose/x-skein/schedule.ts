import type { ServiceSpecInit } from '../../../proto/index.ts'
import { keys } from '../key-support.ts'
import type { ComposeReader } from '../reader/reader.ts'
import type { ComposeExtension } from './extension.ts'
import { composeFields, composeKeys, readComposeFields } from '../../spec/field-table.ts'
import { SCHEDULE_FIELDS } from '../../spec/service-fields.ts'
import { explicit } from '../write/values.ts'

const KEYS = keys(`${composeKeys(SCHEDULE_FIELDS)} manual`)

/**
 * A job's schedule: either a cron expression, or a mapping with the expression and additional
 * settings.
 */
export const schedule: ComposeExtension = {
  keys: { schedule: KEYS },
  read: (value, spec) => ({ ...spec, schedule: scheduleOf(value) }),
  write: ({ schedule }) =>
    schedule && {
      ...composeFields(SCHEDULE_FIELDS, schedule),
      manual: schedule.scheduledOnly ? explicit(false) : undefined,
    },
}

function scheduleOf(value: ComposeReader): NonNullable<ServiceSpecInit['schedule']> {
  if (!value.isMap) return { cron: value.text() }
  value.only(KEYS)
  if (value.get('cron') === undefined) value.fail('"cron" is required')
  const isScheduledOnly = value.get('manual')?.boolean() === false
  return {
    ...readComposeFields(SCHEDULE_FIELDS, value),
    ...(isScheduledOnly && { scheduledOnly: true }),
  }
}
