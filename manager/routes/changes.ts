// Checks changes to workloads against the routes and ports of the rest of the cluster.
import type { Service, ServiceSpec, WebRoute } from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'
import { routeId } from '../../services/routes/identity.ts'
import type { ReadTx } from '../state/store/types.ts'
import { allClaims, type RouteClaim, serviceClaim } from './claims.ts'
import { RouteConflicts } from './conflicts.ts'
import { ProxyPortConflicts } from './proxy-ports.ts'
import { proxyPortAmong } from '../allocator/ports.ts'

export interface ClaimChange {
  /** Undefined for a new workload. */
  readonly before: RouteClaim | undefined
  readonly after: RouteClaim
}

/**
 * Returns the routes that are new or differ from before. Only these are checked, so that a route
 * that has become invalid, such as one whose certificate has expired, does not block scaling.
 */
export function changedRoutes({ before, after }: ClaimChange): readonly WebRoute[] {
  const known = new Map(before?.routes.map(route => [routeId(route), route]))
  return after.routes.filter(route => !equal(known.get(routeId(route)), route))
}

/**
 * Returns the first conflict of each changed workload. The changes may or may not have been written
 * to `tx`. Other workloads are read only if a change involves routes or the proxy's ports.
 */
export function findRouteConflicts(
  tx: ReadTx,
  changes: readonly ClaimChange[],
): ReadonlyMap<RouteClaim, string> {
  const found = new Map<RouteClaim, string>()
  const relevant = changes
    .map(change => ({ ...change, routes: changedRoutes(change) }))
    .filter(change => change.routes.length > 0 || takesProxyPort(tx, change))
  if (relevant.length === 0) return found
  const changed = new Map(changes.map(({ after }) => [after.id, after]))
  const claims = [...allClaims(tx).filter(({ id }) => !changed.has(id)), ...changed.values()]
  const [conflicts, ports] = [new RouteConflicts(claims), new ProxyPortConflicts(tx, claims)]
  for (const { after, routes } of relevant) {
    let conflict = ports.find(after)
    for (const route of routes) conflict ??= conflicts.find(after, route)
    if (conflict !== undefined) found.set(after, conflict)
  }
  return found
}

/** Returns why a service cannot return to the routes and ports of an earlier spec, if it cannot. */
export function findRollbackConflict(
  tx: ReadTx,
  service: Service,
  spec: ServiceSpec,
): string | undefined {
  const after = serviceClaim(tx, { ...service, spec, rollout: null })
  return findRouteConflicts(tx, [{ before: serviceClaim(tx, service), after }]).get(after)
}

function takesProxyPort(tx: ReadTx, { before, after }: ClaimChange): boolean {
  return proxyPortAmong(tx, after.ports) !== undefined && !equal(before?.ports, after.ports)
}
