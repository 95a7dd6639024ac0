// Pairs the services that have lost a route with those that will take it over.
// @see docs/design/handover.md#moved-routes
import type { Service, WebRoute } from '../../../proto/index.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import { isRollback } from '../../../services/model/update.ts'
import { isLastResort } from '../../../services/model/working-revision.ts'
import { routeId } from '../../../services/routes/identity.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { allClaims, type RouteClaim } from './claims.ts'
import { unclaimed } from './in-force.ts'

export interface RouteMove {
  readonly from: Service
  readonly to: Service
  /** As `from` has served it, with the TLS settings of `declared`. */
  readonly route: WebRoute
  /** The route of `to` that will receive the requests. */
  readonly declared: WebRoute
  readonly handedOver: boolean
  /** Once a newer revision of `from` has left the route's port, the last version that has it. */
  readonly lastVersion: number
  /** True if a rollback of `to` alone has removed `declared`, which the stack still has. */
  readonly isUndone: boolean
}

/** Returns the recorded moves, except those whose route has been removed or claimed since. */
export function routeMoves(tx: ReadTx, services = tx.list('service')): readonly RouteMove[] {
  let claims: readonly RouteClaim[] | undefined
  return services.flatMap(from =>
    from.movingRoutes.flatMap(moving => {
      const { route: old, declared: stored, successorId, handedOver, lastVersion } = moving
      const to = tx.get('service', successorId)
      if (!old || !stored || !to || to.retiring) return []
      const current = to.spec?.routes.find(each => routeId(each) === routeId(stored))
      const declared = current ?? stored
      if ((!current && !isRollback(to)) || declared.redirectHost !== '') return []
      const { tls, certificate, allowHttp } = declared
      const kept = { ...old, tls, certificate, allowHttp }
      const isReserved = current && routeId(current) === routeId(old)
      const route = isReserved ? kept : unclaimed(tx, to, kept, (claims ??= allClaims(tx)))
      return route ? { from, to, route, declared, handedOver, lastVersion, isUndone: !current } : []
    }),
  )
}

/** Returns the moves whose requests still go to the previous service. */
export function pendingMoves(tx: ReadTx): readonly RouteMove[] {
  return routeMoves(tx).filter(({ handedOver }) => !handedOver)
}

/**
 * Whether the previous service has gone back for the route's sake. The successor may need the
 * revision that was undone, so it waits until that one is deployed or resumed.
 */
export function isRecalled({ from, lastVersion, handedOver }: RouteMove): boolean {
  if (lastVersion === 0) return false
  return isLastResort(from) ? !handedOver : Boolean(from.watch?.failedSuccessor)
}

export function routeMoveText(move: RouteMove): string {
  const [from, to] = [move.from, move.to].map(nameOf)
  const end = isRecalled(move) ? 'the stack is deployed again' : `${to} can take over`
  return `service ${from} keeps serving it until ${end}`
}
