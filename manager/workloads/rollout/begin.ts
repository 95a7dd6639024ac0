import type { Service, ServiceSpec } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { hasPhases, isRolloutHeld, releasedService } from '../../../services/release/rollout.ts'
import { rolloutOf } from '../../../services/release/rollout-record.ts'
import { isPaused, isPausedManually } from '../../../services/release/update.ts'
import { transition } from './machine.ts'
import { activeAutoscale } from '../../../services/service/service.ts'
import { hasSameTasks } from '../../../services/release/same-tasks.ts'

/**
 * Returns the service with a newly accepted spec and the resulting rollout state. A spec that
 * requires replacing tasks starts a rollout at the first phase. Any other change is applied to the
 * revision that is being rolled out.
 * @param before the stored service, or undefined for a new service
 * @param next the service with the new spec, and with the replaced spec as its previous spec
 * @throws StatusError InvalidArgument if the two specs are too large to be stored together
 */
export function withRollout(before: Service | undefined, next: Service, nowMs: number): Service {
  const { open } = rolloutOf(next)
  const isWaiting = before !== undefined && isRolloutHeld(before)
  const isSame = hasSameTasks(before?.spec, next.spec)
  // A job does not run until the rollout allows its revision to start.
  const { jobStatus, runs: jobRuns } = before ?? next
  // A change such as scaling preserves the current phase, the paused state and the rollback target.
  if (before && isSame && ((open && isWaiting) || staysPaused(before, next.spec))) {
    const { previousSpecVersion } = before
    const previousSpec = before.previousSpec && scaledAs(before.previousSpec, next.spec)
    return { ...next, previousSpec, previousSpecVersion, jobStatus, runs: jobRuns }
  }
  // A spec that never ran must not become the rollback target.
  const { previousSpec, previousSpecVersion } = isWaiting ? before : next
  const accepted = { ...next, previousSpec, previousSpecVersion }
  if (isSame && !isWaiting) return transition(accepted, { kind: 'amend' }, nowMs)
  const runs = isWaiting ? releasedService(before).spec : (before?.spec ?? null)
  if (!hasPhases(next.spec) || hasSameTasks(runs, next.spec))
    return transition(accepted, { kind: 'supersede' }, nowMs)
  if (runs && !previousSpec)
    throw new StatusError(
      'InvalidArgument',
      `service ${nameOf(next)}: the spec is too large for a phased rollout, which must store both the old and the new spec`,
    )
  return transition({ ...accepted, jobStatus, runs: jobRuns }, { kind: 'begin' }, nowMs)
}

/**
 * Whether a paused update stays paused. After a failure, only scaling keeps it paused, because any
 * other change is another attempt. Scaling to 0 leaves no task for the pause to protect.
 */
function staysPaused(before: Service, spec: ServiceSpec | null): boolean {
  if (isPausedManually(before)) return true
  const [from, to] = [before.spec, spec].map(each =>
    each?.mode === 'replicated' ? each.replicated.replicas : 0,
  )
  return isPaused(before) && to !== from && to !== 0
}

/**
 * Returns `spec` with the replica count of `other`. This never turns autoscaling on, because it may
 * be unsafe for the tasks of `spec`.
 */
export function scaledAs(spec: ServiceSpec, other: ServiceSpec | null): ServiceSpec {
  if (spec.mode !== 'replicated' || other?.mode !== 'replicated') return spec
  if (!spec.autoscale && activeAutoscale(other)) return spec
  return { ...spec, replicated: other.replicated, autoscale: spec.autoscale && other.autoscale }
}
