import type { Service, ServiceSpec } from '../../proto/index.ts'
import { isRolloutHeld, releasedService } from './rollout.ts'
import { behavesAlike } from './same-tasks.ts'
import { mayReturn } from './working-revision.ts'

/** Returns the spec that is restored automatically if the newest one fails, if there is one. */
export function revertTarget(service: Service): ServiceSpec | null {
  const { spec, previousSpec, previousSpecVersion, workingSpec, watch, yieldedVersion } = service
  // A revision that was stopped for another service would now share its volume or address.
  const unlessYielded = (target: ServiceSpec | null, version = 0): ServiceSpec | null =>
    version > 0 && version <= (yieldedVersion ?? 0) ? null : target
  if (isRolloutHeld(service)) {
    const released = releasedService(service)
    return unlessYielded(released.spec, released.meta?.specVersion)
  }
  // Going back further than the user asked for could put old code on migrated data.
  const isSafe = mayReturn(service) || behavesAlike(spec, previousSpec)
  return isSafe && workingSpec
    ? unlessYielded(workingSpec, watch?.workingVersion)
    : unlessYielded(previousSpec, previousSpecVersion)
}
