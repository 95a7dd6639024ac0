// Authorizes the host names of a workload's routes (see docs/design/access.md).
import type { WebRoute } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { ALL_STACKS } from '../../services/permissions/permissions.ts'
import { isHostPattern, isInDomain, matchingHosts } from '../../services/routes/hosts.ts'
import { routeId } from '../../services/routes/identity.ts'
import { workingRoutes } from '../../services/routes/working.ts'
import { routedWorkloads } from '../routes/routed-workloads.ts'
import { allClaims, type RoutedWorkload, serviceClaim } from '../routes/claims.ts'
import type { ReadTx } from '../state/store/types.ts'
import type { Principal } from './principal.ts'
import type { Referrer } from './references.ts'
import { permissionDenied } from './require.ts'

interface ForeignRoutes {
  readonly hosts: ReadonlySet<string>
  /** The routes that only an earlier revision has. The check for conflicts does not reserve them. */
  readonly outgoingIds: ReadonlySet<string>
}

/**
 * Checks the routes that a workload gains. A route that it already has, perhaps from an
 * administrator, can be kept and changed, except for the issuer of its host's certificate.
 * @throws StatusError PermissionDenied
 */
export function requireRoutableHosts(
  tx: ReadTx,
  user: Principal,
  routes: { readonly before: readonly WebRoute[]; readonly after: readonly WebRoute[] },
  by: Referrer,
): void {
  if (routes.after.length === 0 || user.rights.allowsAnyDomain(ALL_STACKS)) return
  const keyOf = (route: WebRoute): string => `${routeId(route)} ${route.tls}`
  const kept = new Set(routes.before.map(keyOf))
  const gained = routes.after.filter(route => !kept.has(keyOf(route)))
  if (gained.length === 0) return
  const consoleHost = tx.list('cluster')[0]?.spec?.proxy?.consoleHost
  const domains = user.rights.domainsOf(by.owner)
  const foreign = foreignRoutes(tx, user)
  for (const host of new Set(gained.map(route => route.host))) {
    const what = `${by.what}: route ${host}`
    const denied = (why: string): StatusError =>
      permissionDenied(user, 'deploy', what, ALL_STACKS, why)
    if (consoleHost && matchingHosts(consoleHost).includes(host))
      throw denied(
        `it matches the console's host name ${consoleHost}, so a role with domains is not sufficient`,
      )
    if (domains.some(domain => isInDomain(host, domain))) continue
    if (!user.rights.allowsAnyDomain(by.owner)) throw outsideDomains(user, what, domains)
    const remedy = 'alternatively, use a role whose domains include it'
    if (isHostPattern(host)) throw denied(`a wildcard matches the names of other stacks; ${remedy}`)
    if (matchingHosts(host).some(each => foreign.hosts.has(each)))
      throw new StatusError(
        'PermissionDenied',
        `${what}: another stack already serves this name; use another host name, or remove it from that stack (sharing it requires a role whose domains include it)`,
      )
  }
  const taken = gained.map(routeId).find(id => foreign.outgoingIds.has(id))
  if (taken !== undefined)
    throw new StatusError(
      'PermissionDenied',
      `${by.what}: route ${taken}: another stack still serves it, or may roll back to it; try again after that stack's update has worked`,
    )
}

/** Returns the routes of the stacks in which the user could not add them. */
function foreignRoutes(tx: ReadTx, user: Principal): ForeignRoutes {
  const isForeign = ({ owner }: RoutedWorkload): boolean => !user.rights.allows('deploy', owner)
  const declared = allClaims(tx)
    .filter(isForeign)
    .flatMap(({ routes, heldRoutes }) => [...routes, ...heldRoutes])
  const working = tx.list('service').map(service => ({
    ...serviceClaim(tx, service),
    routes: workingRoutes(service),
  }))
  const served = [...routedWorkloads(tx), ...working].filter(isForeign).flatMap(each => each.routes)
  const ids = new Set(declared.map(routeId))
  return {
    hosts: new Set([...declared, ...served].map(({ host }) => host)),
    outgoingIds: new Set(served.map(routeId).filter(id => !ids.has(id))),
  }
}

function outsideDomains(user: Principal, what: string, domains: readonly string[]): StatusError {
  return new StatusError(
    'PermissionDenied',
    `permission denied: ${what} is outside the domains that user ${user.name} may route (${domains.join(', ')}); use a name in one of them, or ask an administrator for a role with this domain`,
  )
}
