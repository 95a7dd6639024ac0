// Authorizes the host names of a workload's routes (see docs/design/access.md).
import type { WebRoute } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { ALL_STACKS } from '../../services/model/permissions.ts'
import { isHostPattern, isInDomain, matchingHosts } from '../../services/routes/hosts.ts'
import { routeId } from '../../services/routes/identity.ts'
import { allClaims } from '../nodes/routes/claims.ts'
import type { ReadTx } from '../state/store/types.ts'
import type { Principal } from './principal.ts'
import type { Referrer } from './references.ts'
import { permissionDenied } from './require.ts'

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
  const hosts = new Set(routes.after.flatMap(route => (kept.has(keyOf(route)) ? [] : route.host)))
  const consoleHost = tx.list('cluster')[0]?.spec?.proxy?.consoleHost
  const domains = user.rights.domainsOf(by.owner)
  let foreign: ReadonlySet<string> | undefined
  for (const host of hosts) {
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
    const served = (foreign ??= foreignHosts(tx, user))
    if (matchingHosts(host).some(each => served.has(each)))
      throw new StatusError(
        'PermissionDenied',
        `${what}: another stack already serves this name; use another host name, or remove it from that stack (sharing it requires a role whose domains include it)`,
      )
  }
}

/** Returns the hosts that are routed by stacks in which the user could not add them. */
function foreignHosts(tx: ReadTx, user: Principal): ReadonlySet<string> {
  return new Set(
    allClaims(tx).flatMap(({ owner, routes, heldRoutes }) =>
      user.rights.allows('deploy', owner) ? [] : [...routes, ...heldRoutes].map(({ host }) => host),
    ),
  )
}

function outsideDomains(user: Principal, what: string, domains: readonly string[]): StatusError {
  return new StatusError(
    'PermissionDenied',
    `permission denied: ${what} is outside the domains that user ${user.name} may route (${domains.join(', ')}); use a name in one of them, or ask an administrator for a role with this domain`,
  )
}
