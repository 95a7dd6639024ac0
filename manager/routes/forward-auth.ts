// Finds the workload that authorizes the requests of a route with forward authentication.
import type { RouteEntry, WebRoute } from '../../proto/index.ts'
import { COMPOSE_SERVICE_LABEL } from '../../services/project/compose-project.ts'
import { routePortsOf } from '../../services/routes/servers.ts'
import type { ReadTx } from '../state/store/types.ts'
import type { RoutedWorkload } from './claims.ts'
import { referencedService, trusts } from '../state/name-binding.ts'
import { storedOwner } from '../state/owner.ts'

/** Returns a function that resolves a route's auth service, or closes the route. */
export function authResolver(
  tx: ReadTx,
  workloads: readonly RoutedWorkload[],
): (
  route: WebRoute,
  workload: RoutedWorkload,
  stack: string,
) => Pick<RouteEntry, 'route' | 'authOwnerId'> {
  let ids: ReadonlyMap<string, string> | undefined
  return (route, { kind, id }, stack) => {
    if (!route.forwardAuth) return { route, authOwnerId: '' }
    const { service: name, inStack } = route.forwardAuth
    ids ??= reachableIds(tx, workloads)
    const service = inStack ? undefined : referencedService(tx, tx.get(kind, id), name)
    // In a label, a short name may mean the stack's own service, which no other team overrides.
    const prefersOwn =
      inStack ||
      (route.fromLabels && service && !trusts(tx.list('role'), stack, storedOwner(service)))
    const own = prefersOwn ? ids.get(keyOf(stack, name)) : undefined
    const authOwnerId = own ?? (service && ids.get(keyOf('', name))) ?? ''
    if (authOwnerId !== '' || route.closed !== '') return { route, authOwnerId }
    const isTaken = !inStack && !service && tx.byName('service', name).length > 0
    const problem = isTaken
      ? 'now belongs to another stack; restore the original service, or remove the route and add it again'
      : `does not exist${inStack ? ` in stack ${stack}` : ''} or has no route; deploy that service with a route of its own`
    const closed = `its forward authentication service ${name} ${problem}`
    return { route: { ...route, closed }, authOwnerId }
  }
}

/** Indexes the workloads whose routes put their tasks on the ingress network. */
function reachableIds(
  tx: ReadTx,
  workloads: readonly RoutedWorkload[],
): ReadonlyMap<string, string> {
  const ids = new Map<string, string>()
  for (const { kind, id, name, owner, routes } of workloads) {
    if (routePortsOf(routes).length === 0) continue
    const short =
      kind === 'container'
        ? tx.get(kind, id)?.spec?.annotations?.labels[COMPOSE_SERVICE_LABEL]
        : name.slice(name.startsWith(`${owner}_`) ? owner.length + 1 : 0)
    if (kind === 'service') ids.set(keyOf('', name), id)
    ids.set(keyOf(owner, name), id).set(keyOf(owner, short ?? name), id)
  }
  return ids
}

function keyOf(stack: string, name: string): string {
  return `${stack}/${name.toLowerCase()}`
}
