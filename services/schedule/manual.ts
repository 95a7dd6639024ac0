// Runs that users start. The console loads this file, so it must not import the cron parser.
import type { Schedule, ServiceSpec } from '../../proto/index.ts'
import { failedPrecondition } from '../../runtime/errors.ts'
import { specName } from '../kinds/object-names.ts'

/** The schedule that is never due. Like any other, it keeps deploys from running the job. */
export const MANUAL_CRON = '@manual'

export function isManual(schedule: Pick<Schedule, 'cron'> | null | undefined): boolean {
  return schedule?.cron.trim().toLowerCase() === MANUAL_CRON
}

/** @throws StatusError FailedPrecondition if only its schedule may start the job */
export function requireManualRuns(spec: ServiceSpec): void {
  if (!spec.schedule?.scheduledOnly) return
  throw failedPrecondition(
    `job ${specName(spec)} runs only on its schedule; to run it now, remove "manual: false" from its Compose file and deploy it`,
  )
}
