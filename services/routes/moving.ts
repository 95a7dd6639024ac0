// The routes that a service keeps serving until another service of its stack can take over.
// @see docs/design/handover.md#moved-routes
import type { Service, Task, WebRoute } from '../../proto/index.ts'

/** Returns the routes on whose ports the service's tasks must be reachable. */
export function taskRoutes({ spec, movingRoutes }: Service): readonly WebRoute[] {
  const own = spec?.routes ?? []
  return movingRoutes.length === 0 ? own : own.concat(movingRoutes.flatMap(it => it.route ?? []))
}

/** Whether a task of the service's spec has the port of a route that has moved away since. */
export function hasMovedPort({ routePorts }: Task, service: Service): boolean {
  return routePorts.some(port => !taskRoutes(service).some(route => route.port === port))
}
