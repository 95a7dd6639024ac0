// The routes that a service keeps serving until another service can take over.
// @see docs/design/handover.md#routes
import type { Service, Task, WebRoute } from '../../proto/index.ts'

/** Returns the routes on whose ports the service's tasks must be reachable. */
export function taskRoutes(service: Service): readonly WebRoute[] {
  const { spec, movingRoutes } = service
  const own = spec?.routes ?? []
  if (movingRoutes.length === 0) return own
  return own.concat(movingRoutes.flatMap(it => it.route ?? []))
}

/** Whether a task of the service's spec has the port of a route that has moved away since. */
export function hasMovedPort({ routePorts }: Task, service: Service): boolean {
  return routePorts.some(port => !taskRoutes(service).some(route => route.port === port))
}
