// Pairs the services that have lost a route with those that will take it over.
// @see docs/design/handover.md#routes
import type { Service, WebRoute } from '../../proto/index.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { isRollback } from '../../services/release/update.ts'
import { routeId } from '../../services/routes/identity.ts'
import { narrowed, receiverAmong } from '../../services/routes/receivers.ts'
import { storedOwner } from '../state/owner.ts'
import type { ReadTx } from '../state/store/types.ts'
import { allClaims, type RouteClaim } from './claims.ts'
import { routesInForce, unclaimed } from './in-force.ts'

export interface RouteMove {
  readonly from: Service
  readonly to: Service
  /** As `from` has served it. Within a stack, it has the TLS settings of `declared`. */
  readonly route: WebRoute
  /** The route of `to` that will receive the requests. */
  readonly declared: WebRoute
  /** True if `route` is a part of a wider route that `from` still declares. */
  readonly isSplit: boolean
  readonly handedOver: boolean
  /** True if a rollback of `to` alone has removed `declared`, which the stack still has. */
  readonly isUndone: boolean
  /** The data behind the route. Unset for a split, which `from` still declares. */
  readonly dataKey?: string | undefined
}

/** Returns the recorded moves, except those whose route has been removed or claimed since. */
export function routeMoves(tx: ReadTx, services = tx.list('service')): readonly RouteMove[] {
  let cached: readonly RouteClaim[] | undefined
  const claims = (): readonly RouteClaim[] => (cached ??= allClaims(tx))
  return services.flatMap(service =>
    service.movingRoutes.flatMap(moving => {
      const { declared: stored, successorId, handedOver, splitFromId } = moving
      const isSplit = splitFromId !== ''
      const from = isSplit ? tx.get('service', splitFromId) : service
      const to = tx.get('service', successorId)
      if (!stored || !from || !to || to.retiring) return []
      const current = to.spec?.routes.find(each => routeId(each) === routeId(stored))
      const declared = current ?? stored
      if ((!current && !isRollback(to)) || declared.redirectHost !== '') return []
      const old = isSplit
        ? current && partOf(routesInForce(tx, from, claims), current)
        : moving.route
      if (!old) return []
      const { tls, certificate, allowHttp } = isWithinStack({ from, to }) ? declared : old
      const kept = { ...old, tls, certificate, allowHttp }
      const isReserved = current && routeId(current) === routeId(old)
      const route = isReserved ? kept : unclaimed(tx, to, kept, claims())
      const progress = { handedOver, isUndone: !current, dataKey: moving.dataKey }
      return route ? { from, to, route, declared, isSplit, ...progress } : []
    }),
  )
}

function partOf(routes: readonly WebRoute[], address: WebRoute): WebRoute | undefined {
  const wider = receiverAmong(routes.map(route => ({ route })))(address)
  return wider && narrowed(wider.route, address)
}

/** A successor in another stack must not change the rules under which `from` is reached. */
export function isWithinStack({ from, to }: Pick<RouteMove, 'from' | 'to'>): boolean {
  return storedOwner(from) === storedOwner(to)
}

/** Returns the moves whose requests still go to the previous service. */
export function pendingMoves(tx: ReadTx): readonly RouteMove[] {
  return routeMoves(tx).filter(({ handedOver }) => !handedOver)
}

/** @param hidden the side of the move that the reader may not view */
export function routeMoveText(move: RouteMove, hidden?: 'from' | 'to'): string {
  const from = hidden === 'from' ? 'another stack' : `service ${nameOf(move.from)}`
  const to = hidden === 'to' ? 'another stack' : nameOf(move.to)
  return `${from} keeps serving it until ${to} can take over`
}
