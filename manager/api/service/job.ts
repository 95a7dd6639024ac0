import { make } from '../../../proto/codec.ts'
import { Overlap, type Service, v1 } from '../../../proto/index.ts'
import { failedPrecondition } from '../../../runtime/errors.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import { isJob } from '../../../services/service/service.ts'
import type { Tx } from '../../state/store/types.ts'
import { prerequisiteJobs } from '../../workloads/job-starts/dependencies.ts'
import { beginRequestedRun, QUEUE_MAX } from '../../workloads/schedules/runs.ts'
import type { ControlDeps } from '../deps.ts'
import { changeService } from './rollout.ts'
import { requireChangeable } from '../../workloads/admission/service.ts'
import { withoutIgnoredErrors } from '../../../services/release/migrations.ts'
import { requireManualRuns } from '../../../services/schedule/manual.ts'

/**
 * Starts a job run, after the jobs that it depends on. If another run is in progress, the
 * schedule's `overlap` policy applies.
 * @throws StatusError FailedPrecondition if the service is not a job, or if the job is running and
 * the policy allows neither replacing the run nor queuing another
 */
export function runJob(
  deps: ControlDeps,
  request: { readonly id: string },
): Promise<{ service: Service }> {
  return changeService(deps, request.id, requestRun)
}

function requestRun(tx: Tx, job: Service, nowMs: number): void {
  tx.update('service', withRequestedRun(withoutIgnoredErrors(job), nowMs))
  for (const { id } of job.spec?.schedule ? prerequisiteJobs(tx, job) : []) {
    // A run in progress counts, so a job that several others depend on runs once.
    const other = tx.get('service', id)
    if (other && !other.runs?.current) requestRun(tx, other, nowMs)
  }
}

function withRequestedRun(service: Service, nowMs: number): Service {
  requireChangeable(service)
  const { spec, runs } = service
  const name = specName(spec) || service.id
  if (!spec || !isJob(spec))
    throw failedPrecondition(`service ${name} is a long-running service, not a job`)
  requireManualRuns(spec)
  if (service.stopped) throw failedPrecondition(`job ${name} is stopped; start its stack first`)
  const overlap = spec.schedule?.overlap ?? Overlap.OVERLAP_SKIP
  if (!runs?.current || overlap === Overlap.OVERLAP_REPLACE)
    return beginRequestedRun(service, nowMs)
  if (overlap === Overlap.OVERLAP_QUEUE && runs.queued.length < QUEUE_MAX)
    return { ...service, runs: { ...runs, queued: [...runs.queued, make(v1.JobRun, {})] } }
  throw failedPrecondition(
    `job ${name} is still running; wait for it to finish, or check its status with: skein job history ${name}`,
  )
}
