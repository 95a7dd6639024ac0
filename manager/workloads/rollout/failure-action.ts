import { type Service, type UpdateConfig, UpdateFailureAction } from '../../../proto/index.ts'
import { hasKeptVolumes } from '../../../services/data/kept-volumes.ts'
import { hasSameImage } from '../../../services/release/same-tasks.ts'
import { changesMode, isJob } from '../../../services/service/service.ts'
import { writtenVolumes } from '../../../services/task/shutdown.ts'
import { isRollback } from '../../../services/release/update.ts'

/** Whether a failed update is rolled back. Otherwise it pauses, and its failed slots fall back. */
export function rollsBackOnFailure(service: Service, config?: UpdateConfig | null): boolean {
  const action = config?.failureAction ?? UpdateFailureAction.FAILURE_PAUSE
  const isAllowed = action !== UpdateFailureAction.FAILURE_PAUSE || mayReturnToMode(service)
  return isAllowed && !isRollback(service)
}

/**
 * A paused update falls back to the working revision. A change of mode has none, so it is rolled
 * back instead, unless that would run a job again or put an older image on changed data.
 */
function mayReturnToMode(service: Service): boolean {
  const { spec, previousSpec } = service
  if (!spec || !previousSpec || !changesMode(previousSpec, spec) || isJob(previousSpec))
    return false
  const hasData = writtenVolumes({ spec: spec.task }).length > 0 || hasKeptVolumes(service)
  return !hasData || hasSameImage(spec.task, previousSpec.task)
}
