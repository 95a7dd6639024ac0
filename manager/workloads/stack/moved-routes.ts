// Keeps a route with its previous service until the service that a deploy gave it to is ready.
// @see docs/design/handover.md#moved-routes
import { make } from '../../../proto/codec.ts'
import {
  type MovingRoute,
  PathMatch,
  type Service,
  v1,
  type WebRoute,
} from '../../../proto/index.ts'
import { groupBy } from '../../../runtime/collections.ts'
import { equal } from '../../../runtime/equal.ts'
import { effectiveService } from '../../../services/model/rollout.ts'
import { isPaused, isRollback, isUpdating } from '../../../services/model/update.ts'
import {
  hasFailedRevision,
  outgoingSpec,
  WATCH_MS,
  watchEndMs,
} from '../../../services/model/working-revision.ts'
import { matchingHosts } from '../../../services/routes/hosts.ts'
import { routeId } from '../../../services/routes/identity.ts'
import { bestMatch } from '../../../services/routes/lookup.ts'
import { awaitsSuccessorUntilMs, watchLimitMs } from '../../../services/routes/moving.ts'
import { allClaims } from '../../nodes/routes/claims.ts'
import type { ResolvedRoute } from '../../nodes/routes/entries.ts'
import { isRecalled, type RouteMove, routeMoves, routeMoveText } from '../../nodes/routes/moves.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { runTimeMs } from '../rollout/working.ts'
import { partsOf } from './labels.ts'
import { isSuccessorReady, servingTasks } from './retiring.ts'
import {
  canServeAgain,
  hasLeftPort,
  isDown,
  isSuccessorOverdue,
  recallRevision,
} from './returning-routes.ts'

const NOT_BEGUN = { handedOver: false, lastVersion: 0, isUndone: false } as const

/**
 * Records the routes whose requests a deploy gives to another service of the stack. Call this once
 * the declared services have been written to `tx`.
 * @param served the cluster's routes before the deploy
 * @returns warnings
 */
export function deployMovedRoutes(
  tx: Tx,
  stack: string,
  served: readonly ResolvedRoute[],
  nowMs: number,
): readonly string[] {
  if (served.length === 0) return []
  const services = partsOf(tx, 'service', stack)
  const found = findMoves(tx, new Map(services.map(each => [each.id, each])), served)
  for (const service of services) {
    const watched = routeMoves(tx, [service]).filter(each => each.handedOver && !each.isUndone)
    // A new spec ends a watch that has no working revision.
    for (const move of watched) watchSuccessor(tx, move, nowMs)
    storeMoves(tx, service.id, [...watched, ...found.filter(({ from }) => from === service)], nowMs)
  }
  return routeMoves(tx, partsOf(tx, 'service', stack))
    .filter(({ handedOver }) => !handedOver)
    .map(move => `route ${routeId(move.route)}: ${routeMoveText(move)}`)
}

/** Hands over those of the service's moving routes whose successor is ready. */
export function advanceMovedRoutes(tx: Tx, id: string, nowMs: number): void {
  const service = tx.get('service', id)
  if (service) storeMoves(tx, id, routeMoves(tx, [service]), nowMs)
}

function findMoves(
  tx: ReadTx,
  services: ReadonlyMap<string, Service>,
  served: readonly ResolvedRoute[],
): readonly RouteMove[] {
  const claimed = allClaims(tx).flatMap(workload =>
    workload.routes.map(route => ({ workload, route })),
  )
  const [before, after] = [receiverAmong(served), receiverAmong(claimed)]
  const own = [...served, ...claimed].filter(({ workload }) => services.has(workload.id))
  return [...new Map(own.map(({ route }) => [routeId(route), route]))].flatMap(([id, address]) => {
    const [old, next] = [before(address), after(address)]
    const [from, to] = [old, next].map(each => services.get(each?.workload.id ?? ''))
    if (!old || !next || !from || !to || from === to) return []
    if (old.route.redirectHost !== '' || next.route.redirectHost !== '') return []
    const isRemoved = routeId(next.route) !== id && before(next.route)?.workload.id === to.id
    // A renamed service serves its own routes together with its ports.
    const isRenamed =
      from.retiring &&
      routeId(next.route) === id &&
      effectiveService(from).spec?.routes.some(each => routeId(each) === id)
    if (!old.move && (isRemoved || isRenamed)) return []
    const route = narrowed(old.route, address)
    return { from, to, route, declared: next.route, ...NOT_BEGUN }
  })
}

/** Returns a function that finds the route that receives the requests for a host and path. */
function receiverAmong<T extends { readonly route: WebRoute }>(
  all: readonly T[],
): (address: WebRoute) => T | undefined {
  const byId = new Map(all.map(each => [routeId(each.route), each]))
  const prefixes = groupBy(
    all.map(({ route }) => route).filter(({ match }) => match !== PathMatch.MATCH_EXACT),
    ({ host }) => host,
  )
  return address => {
    const same = byId.get(routeId(address))
    if (same) return same
    const [wider] = matchingHosts(address.host).flatMap(
      host => bestMatch(prefixes.get(host) ?? [], address.path) ?? [],
    )
    return wider && byId.get(routeId(wider))
  }
}

/** Restricts a route to a part of its requests, whose paths reach the tasks as before. */
function narrowed(route: WebRoute, { host, path, match }: WebRoute): WebRoute {
  const part = { ...route, host, path, match }
  if (!route.stripPath || route.path === path) return part
  const target = path.slice(route.path.length).replace(/^\/?/, '/')
  const strip = { prefix: path, exact: false, target, keepsRest: true, status: 0 }
  return { ...part, stripPath: false, rewrites: [...route.rewrites, strip] }
}

function storeMoves(tx: Tx, id: string, moves: readonly RouteMove[], nowMs: number): void {
  const movingRoutes = moves.flatMap((move): MovingRoute[] => {
    const { route, declared, from, to } = move
    const stored = { route, declared, successorId: to.id, lastVersion: move.lastVersion }
    if (move.lastVersion > 0) {
      if (mustReturn(tx, move, nowMs))
        return recallRevision(tx, move) ? [{ ...stored, handedOver: !canServeAgain(tx, move) }] : []
      if (move.handedOver && nowMs >= (watchLimitMs(from) ?? Infinity) && !isDown(tx, to)) return []
    }
    const handedOver = isHandedOver(tx, move, nowMs)
    if (handedOver && move.lastVersion === 0 && hasLeftPort(tx, move)) {
      stored.lastVersion = from.watch?.workingVersion ?? 0
      if (stored.lastVersion === 0) return []
    }
    if (handedOver && !move.handedOver) watchSuccessor(tx, move, nowMs)
    const isFinal = handedOver && hasPassedWatch(tx, to.id, nowMs)
    return isFinal ? [] : [{ ...stored, handedOver }]
  })
  const service = tx.get('service', id)
  if (service && !equal(movingRoutes, service.movingRoutes))
    tx.update('service', { ...service, movingRoutes })
}

function mustReturn(tx: ReadTx, move: RouteMove, nowMs: number): boolean {
  if (move.isUndone || hasFailedRevision(move.to)) return true
  return isRecalled(move) || isSuccessorOverdue(tx, move, nowMs)
}

/** A watch that only waits for another does not count, because two services may swap routes. */
function hasPassedWatch(tx: ReadTx, id: string, nowMs: number): boolean {
  const service = tx.get('service', id)
  if (!service?.watch) return true
  return (
    awaitsSuccessorUntilMs(service) > 0 &&
    nowMs >= (watchEndMs(service) ?? Infinity) &&
    servingTasks(tx, service).some(task => runTimeMs(task, nowMs) >= WATCH_MS)
  )
}

/** A successor is judged by its first minute with the route, even without a working revision. */
function watchSuccessor(tx: Tx, move: RouteMove, nowMs: number): void {
  const to = tx.get('service', move.to.id)
  if (!to || to.watch || isPaused(to) || isRollback(to) || move.from.retiring) return
  tx.update('service', { ...to, watch: make(v1.RevisionWatch, { startedAtMs: nowMs }) })
}

function isHandedOver(tx: ReadTx, move: RouteMove, nowMs: number): boolean {
  const { from, to } = move
  const serves = (service: Service): boolean =>
    servingTasks(tx, service).some(({ routePorts }) => routePorts.length > 0)
  if (move.isUndone) return false
  if (!serves(from) && serves(to)) return true
  if (hasFailedRevision(to)) return false
  if (move.handedOver) return serves(to) || !serves(from) || !canServeAgain(tx, move)
  // Services that swap routes and leave their ports would wait for each other.
  if (!serves(from) && hasLeftPort(tx, move))
    return routeMoves(tx, [to]).some(each => hasLeftPort(tx, each))
  return serves(to) && !outgoingSpec(to) && !isUpdating(to) && isSuccessorReady(tx, move, nowMs)
}
