import type { Node } from '../../proto/index.ts'
import { matchesAll } from '../../services/constraint/match.ts'
import { parseConstraint } from '../../services/constraint/parse.ts'
import { isLostNode } from '../../services/node/node.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import type { ReadTx } from '../state/store/types.ts'
import { routesInForce } from './in-force.ts'
import { allClaims, type RouteClaim, type RoutedWorkload } from './claims.ts'
import { trafficHandoversOf } from './handovers.ts'
import { routeId } from '../../services/routes/identity.ts'
import { pendingMoves } from './moves.ts'

/**
 * Returns the workloads that have routes in force. While a rollout holds back a service's new
 * revision, the routes of its previous revision apply.
 */
export function routedWorkloads(tx: ReadTx): readonly RoutedWorkload[] {
  const found: RoutedWorkload[] = []
  let claims: readonly RouteClaim[] | undefined
  const moves = Map.groupBy(pendingMoves(tx), ({ from }) => from.id)
  for (const service of tx.list('service')) {
    const own = service.retiring ? [] : routesInForce(tx, service, () => (claims ??= allClaims(tx)))
    // A retiring service serves these routes even while the successor's rollout is held.
    const inherited = trafficHandoversOf(tx, service).flatMap(each =>
      each.to.id === service.id ? each.routes : [],
    )
    const routes = [
      ...own,
      ...inherited.filter(route => !own.some(it => routeId(it) === routeId(route))),
      ...(moves.get(service.id) ?? []).map(({ route }) => route),
    ]
    const { id, owner } = service
    if (routes.length > 0) found.push({ kind: 'service', id, name: nameOf(service), owner, routes })
  }
  for (const container of tx.list('container')) {
    const routes = container.spec?.routes ?? []
    const { id, owner } = container
    if (routes.length > 0)
      found.push({ kind: 'container', id, name: nameOf(container), owner, routes })
  }
  return found
}

/** Returns the nodes that are selected to serve routes and are not lost. */
export function servingNodes(tx: ReadTx): readonly Node[] {
  const constraints = (tx.list('cluster')[0]?.spec?.proxy?.constraints ?? []).map(text =>
    parseConstraint(text),
  )
  return tx.list('node').filter(node => !isLostNode(node) && matchesAll(constraints, node))
}
