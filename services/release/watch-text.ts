// Describes the watch of a new revision. The console imports this, so it has few dependencies.
import { type Service, UpdateFailureAction } from '../../proto/index.ts'
import { isRollback } from './update.ts'
import { watchEndMs } from './working-revision.ts'

/** Describes the watch that follows a completed update, or returns '' if none is running. */
export function watchText(service: Service, nowMs: number): string {
  const seconds = Math.ceil(((watchEndMs(service) ?? 0) - nowMs) / 1_000)
  if (seconds <= 0) return ''
  return `the new revision is being watched for another ${seconds}s; if it fails, ${failureEffect(service)}`
}

function failureEffect(service: Service): string {
  if (!service.watch?.workingVersion) return 'its routes return to the services that had them'
  const rollsBack =
    !isRollback(service) &&
    service.spec?.update?.failureAction === UpdateFailureAction.FAILURE_ROLLBACK
  if (rollsBack) return 'the service is rolled back'
  return migrationText(service) || `the failed tasks are rolled back to ${workingName(service)}`
}

/** Returns '' unless the data of a slot may no longer fit the working revision. */
export function migrationText(service: Service): string {
  if (!service.watch?.migratedSlots.length) return ''
  // An adopted update has no revision number, and protects even slots without data.
  const cause = service.watch.workingRevision
    ? 'the new revision may have changed the data'
    : 'it is unknown whether the update has changed the data'
  return `there is no automatic rollback to ${workingName(service)}, because ${cause}`
}

/** A stack numbers its revisions separately, and both numbers can appear in one output. */
export function workingName({ watch }: Service): string {
  return watch?.workingRevision
    ? `service revision ${watch.workingRevision}`
    : 'the last working revision'
}
