// Chooses the revision of each service to export. After a failed update, a service's spec is that
// of the revision that does not work.
import type { Service } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { displayName } from '../../kinds/object-names.ts'
import { rollbackAdvice, rollbackRisk } from '../../release/serving-text.ts'
import { workingName } from '../../release/watch-text.ts'
import { hasFailedRevision, workingService } from '../../release/working-revision.ts'
import type { StackSnapshot } from './replicas.ts'

/** @throws StatusError FailedPrecondition if the working revision may no longer fit the data */
export function exportedServices({ services, tasks }: StackSnapshot): readonly Service[] {
  return services.map(service => {
    const working = hasFailedRevision(service) && workingService(service)
    if (!working) return service
    const risk = rollbackRisk(
      service,
      tasks.filter(({ serviceId }) => serviceId === service.id),
    )
    if (risk === '') return working
    throw new StatusError(
      'FailedPrecondition',
      `there is no working revision to export: the update of ${displayName(service)} has failed, and ${risk}; deploy a fix, or ${rollbackAdvice(service)}`,
    )
  })
}

/** Describes what is exported for each service whose update has failed. */
export function failedUpdateNotes({ services }: StackSnapshot): readonly string[] {
  return services
    .filter(hasFailedRevision)
    .map(service =>
      workingService(service)
        ? `${displayName(service)}: its update has failed, so ${workingName(service)} is exported`
        : `${displayName(service)}: the exported revision has failed, and there is no working one`,
    )
}
