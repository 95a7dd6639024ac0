// Translates route entries into the records of the routing map. A record holds everything about a
// route, so one socket command changes a route atomically:
//   BACKEND:PLAIN:ACTION:POLICY:TARGET
// PLAIN is the treatment of plain HTTP: serve, upgrade (redirect to HTTPS) or pending (no
// certificate yet). ACTION is forward, redirect (to the host TARGET) or closed. "-" is no value.
import { make } from '../../../../proto/codec.ts'
import { type RouteEntry, RouteTls, v1, type WebRoute } from '../../../../proto/index.ts'
import { memoized } from '../../../../runtime/collections.ts'
import { ANY_HOST } from '../../../../services/routes/identity.ts'
import { isPlainHost } from './names.ts'
import { NO_POLICY, policyOf, type RoutePolicy } from './policy.ts'
import { type RouteKey, routeKeys } from './route-keys.ts'

export interface CompiledRoute {
  readonly entry: RouteEntry
  readonly route: WebRoute
  readonly keys: readonly RouteKey[]
  readonly action: 'forward' | 'redirect' | 'closed'
  readonly policy: RoutePolicy
  /** The wildcard name whose certificate also covers the route's host. */
  readonly wildcard: string
}

/** A route with an invalid option is closed, so that its requests do not reach another route. */
export const compileRoute = memoized((entry: RouteEntry): CompiledRoute => {
  const route = entry.route ?? make(v1.WebRoute, {})
  const { redirectHost, closed, host } = route
  const isOpen = closed === '' && (redirectHost === '' || isPlainHost(redirectHost))
  const policy = isOpen ? policyOf(route, entry) : undefined
  const openAction = redirectHost === '' ? 'forward' : 'redirect'
  return {
    entry,
    route,
    keys: entry.id === '' ? [] : routeKeys(route),
    action: policy ? openAction : 'closed',
    policy: policy ?? NO_POLICY,
    wildcard: host.replace(/^[^.]+/, '*'),
  }
})

/**
 * Returns the entries of the routing map, the most specific first. If keys are added in this order
 * and deleted in the reverse order, every request matches either its old route or its new one.
 * @param backendOf backend names by route ID
 * @param certified the names that have a certificate
 */
export function routingEntries(
  routes: readonly CompiledRoute[],
  backendOf: ReadonlyMap<string, string>,
  certified: ReadonlySet<string>,
): ReadonlyMap<string, string> {
  const claims = routes.flatMap(compiled => {
    const { entry, route, action, policy } = compiled
    const plain = plainTreatment(compiled, certified)
    const target = action === 'redirect' ? route.redirectHost : '-'
    const record = `${backendOf.get(entry.id)}:${plain}:${action}:${policy.id || '-'}:${target}`
    return compiled.keys.map(key => ({ key, record, id: entry.id }))
  })
  claims.sort(
    (a, b) =>
      b.key.specificity - a.key.specificity || b.key.claim - a.key.claim || (a.id < b.id ? -1 : 1),
  )
  const entries = new Map<string, string>()
  for (const { key, record } of claims) if (!entries.has(key.key)) entries.set(key.key, record)
  return entries
}

function plainTreatment(
  { route, wildcard }: CompiledRoute,
  certified: ReadonlySet<string>,
): string {
  if (route.allowHttp || route.tls === RouteTls.TLS_OFF || route.host === ANY_HOST) return 'serve'
  return certified.has(route.host) || certified.has(wildcard) ? 'upgrade' : 'pending'
}
