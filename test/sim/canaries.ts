// Canary rollouts. With some seeds, a new revision first runs alongside the current revision. It
// must eventually be promoted or reverted, regardless of faults.
import { RolloutPhase, type Service, type ServiceSpecInit } from '../../proto/index.ts'
import { isRolloutHeld } from '../../services/release/rollout.ts'

const BAKE_MS = 400
const WAIT_LIMIT_MS = 3_000

/**
 * Enables canaries for 20% of seeds. The choice does not use the simulation's shared random
 * generator, so other seeds are unaffected.
 */
export function canaryOf(seed: number): ServiceSpecInit['rollout'] {
  if ((seed + 1) % 10 > 1) return undefined
  return { canary: { tasks: 1, bakeMs: BAKE_MS }, waitLimitMs: WAIT_LIMIT_MS }
}

/**
 * Describes a new service revision that has been neither promoted nor rolled back. Returns
 * undefined if there is no such revision.
 */
export function undecided(service: Service): string | undefined {
  if (!isRolloutHeld(service) || isStopped(service)) return undefined
  return `its revision is neither promoted nor reverted: ${service.rollout?.message}`
}

/**
 * Whether the service never started because its first revision failed. Such a service has no tasks.
 */
export function isStopped({ rollout }: Service): boolean {
  return rollout?.phase === RolloutPhase.ROLLOUT_STOPPED
}
