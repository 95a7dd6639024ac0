// Combines the routes of a service's newest revision with those of its working revision.
// @see docs/design/handover.md
import type { Service, WebRoute } from '../../proto/index.ts'
import { isRolloutHeld } from '../release/rollout.ts'
import { hasSameTasks } from '../release/same-tasks.ts'
import { outgoingSpec } from '../release/working-revision.ts'
import { matchingHosts } from './hosts.ts'
import { routeId } from './identity.ts'
import { bestMatch } from './lookup.ts'
import { routePortsOf } from './servers.ts'

/** Returns the newest spec that is not held back. Its routes and ports apply even if it fails. */
export function trafficSpec(service: Service): Service['spec'] {
  return isRolloutHeld(service) ? service.previousSpec : service.spec
}

/** Returns the route with the port and protocol that it has in `earlier`, if it is there. */
export function withBackendOf(route: WebRoute, earlier: readonly WebRoute[]): WebRoute {
  const id = routeId(route)
  const same = earlier.find(each => routeId(each) === id)
  if (!same || same.redirectHost !== '' || route.redirectHost !== '') return route
  return { ...route, port: same.port, h2c: same.h2c, backendTls: same.backendTls }
}

/**
 * Returns the routes that only the working revision has, while its tasks may serve. A route whose
 * requests the newest revision would restrict gets those restrictions.
 */
export function outgoingRoutes(service: Service): readonly WebRoute[] {
  const outgoing = outgoingSpec(service)
  if (!outgoing) return []
  const newest = trafficSpec(service)?.routes ?? []
  const ids = new Set([...newest.map(routeId), ...(service.watch?.withdrawnRoutes ?? [])])
  return outgoing.routes
    .filter(route => !ids.has(routeId(route)))
    .map(route => {
      const [wider] = matchingHosts(route.host).flatMap(
        host =>
          bestMatch(
            newest.filter(each => each.host === host),
            route.path,
          ) ?? [],
      )
      return wider ? withRulesOf(route, wider) : route
    })
}

/** Returns the routes that a fallback to the working revision would serve. */
export function workingRoutes({ workingSpec, watch }: Service): readonly WebRoute[] {
  return workingSpec?.routes.filter(route => !watch?.withdrawnRoutes.includes(routeId(route))) ?? []
}

/** Adds the access rules of `wider`, each of which replaces a rule of the same kind. */
export function withRulesOf(route: WebRoute, wider: WebRoute): WebRoute {
  return {
    ...route,
    allow: wider.allow.length > 0 ? wider.allow : route.allow,
    basicAuth: wider.basicAuth ?? route.basicAuth,
    forwardAuth: wider.forwardAuth ?? route.forwardAuth,
    middlewares: [...new Set([...route.middlewares, ...wider.middlewares])],
    closed: wider.closed || route.closed,
  }
}

/** Records the routes that an update removes without changing anything that could fail. */
export function withWithdrawnRoutes({ spec: before }: Service, next: Service): Service {
  const { spec, watch, workingSpec } = next
  if (!before || !spec || !watch || !workingSpec) return next
  const ports = routePortsOf(before.routes)
  const isRouteOnly =
    hasSameTasks({ ...before, routes: spec.routes }, spec) &&
    routePortsOf(spec.routes).every(port => ports.includes(port))
  const had = new Set([
    ...watch.withdrawnRoutes,
    ...(isRouteOnly ? before.routes.map(routeId) : []),
  ])
  const has = new Set(spec.routes.map(routeId))
  const withdrawnRoutes = workingSpec.routes.map(routeId).filter(id => had.has(id) && !has.has(id))
  return { ...next, watch: { ...watch, withdrawnRoutes } }
}
