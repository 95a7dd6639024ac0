// The routes that a service keeps serving until another service can take over.
// @see docs/design/handover.md#moved-routes
import type { Service, Task, WebRoute } from '../../proto/index.ts'
import { WAIT_LIMIT_MS } from '../model/rollout.ts'
import { isLastResort, watchEndMs } from '../model/working-revision.ts'

/** Returns the routes on whose ports the service's tasks must be reachable. */
export function taskRoutes(service: Service): readonly WebRoute[] {
  const { spec, meta, movingRoutes } = service
  const own = spec?.routes ?? []
  if (movingRoutes.length === 0) return own
  const served = movingRoutes.filter(
    ({ lastVersion }) => !lastVersion || lastVersion === meta?.specVersion || isLastResort(service),
  )
  return own.concat(served.flatMap(it => it.route ?? []))
}

/** Whether a task of the service's spec has the port of a route that has moved away since. */
export function hasMovedPort({ routePorts }: Task, service: Service): boolean {
  return routePorts.some(port => !taskRoutes(service).some(route => route.port === port))
}

/**
 * Returns until when the service's watch waits for that of a successor, in Unix ms, or 0. It waits
 * if only its working revision could serve the route again.
 */
export function awaitsSuccessorUntilMs({ watch, movingRoutes }: Service): number {
  if (!watch?.workingVersion) return 0
  const isNeeded = movingRoutes.some(({ lastVersion }) => lastVersion === watch.workingVersion)
  return isNeeded ? watch.completedAtMs + WAIT_LIMIT_MS : 0
}

/** Returns watchEndMs(), or the later time until which the watch may wait for a successor. */
export function watchLimitMs(service: Service): number | undefined {
  const endMs = watchEndMs(service)
  return endMs && Math.max(endMs, awaitsSuccessorUntilMs(service))
}
