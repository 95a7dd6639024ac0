// Keeps a route with its previous service until the service that a change gave it to is ready.
// @see docs/design/handover.md#routes
import { make } from '../../../../proto/codec.ts'
import {
  type MovingRoute,
  type Service,
  type Task,
  v1,
  type WebRoute,
} from '../../../../proto/index.ts'
import { equal } from '../../../../runtime/equal.ts'
import { effectiveService, isRolloutHeld } from '../../../../services/release/rollout.ts'
import { listens, routedPorts } from '../../../../services/task/listening.ts'
import { appliedAtMs, isDesired } from '../../../../services/task/task.ts'
import { isPaused, isRollback } from '../../../../services/release/update.ts'
import { hasFailedRevision, isWatchOpen } from '../../../../services/release/working-revision.ts'
import { routeId } from '../../../../services/routes/identity.ts'
import { narrowed, receiverAmong } from '../../../../services/routes/receivers.ts'
import { allClaims } from '../../../routes/claims.ts'
import { type ResolvedRoute, resolveRoutes } from '../../../routes/entries.ts'
import { isWithinStack, type RouteMove, routeMoves, routeMoveText } from '../../../routes/moves.ts'
import { runsWithOtherData, servedData, tasksWithOtherData } from '../../../routes/served-data.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { canServeInstead, servingTasks } from './readiness.ts'
import { needsService } from '../../../gate/dependents.ts'
import { isVisible } from '../../networks/users.ts'

const NOT_BEGUN = { handedOver: false, isUndone: false } as const
/** How long a new task may take to open the route's port after its other ports. */
const OPENING_MS = 30_000

/**
 * Records the routes whose requests a change gives to another service. Call this once the changed
 * services have been written to `tx`.
 * @param services one service, or all those of a stack
 * @param served the cluster's routes before the change
 * @returns warnings
 */
export function recordMovedRoutes(
  tx: Tx,
  services: readonly Service[],
  served: readonly ResolvedRoute[],
  nowMs: number,
): readonly string[] {
  if (served.length === 0) return []
  const ids = new Set(services.map(({ id }) => id))
  const found = Map.groupBy(
    findMoves(tx, ids, served),
    ({ from, to, isSplit }) => (isSplit ? to : from).id,
  )
  for (const service of services) {
    const kept = routeMoves(tx, [service]).filter(
      each => (each.handedOver && !each.isUndone) || !ids.has(each.to.id),
    )
    // A new spec ends the successor's watch if it has no working revision, so begin it again.
    for (const move of kept) if (ids.has(move.to.id)) watchSuccessor(tx, move, nowMs)
    storeMoves(tx, service.id, [...kept, ...(found.get(service.id) ?? [])], nowMs)
  }
  const written = services.flatMap(({ id }) => tx.get('service', id) ?? [])
  return routeMoves(tx, written)
    .filter(({ handedOver }) => !handedOver)
    .map(
      move =>
        `route ${routeId(move.route)}: ${routeMoveText(move, isVisible(tx, 'service', move.from) ? undefined : 'from')}`,
    )
}

/**
 * Calls `save`, and records the requests that the service takes from other services' routes.
 * @returns warnings
 */
export function withMovedRoutes(
  tx: Tx,
  { id, spec }: Service,
  nowMs: number,
  save: () => void,
): readonly string[] {
  const served = spec?.routes.length ? resolveRoutes(tx) : []
  save()
  return recordMovedRoutes(tx, [tx.resolve('service', id)], served, nowMs)
}

export function advanceMovedRoutes(tx: Tx, id: string, nowMs: number): void {
  const service = tx.get('service', id)
  if (service) storeMoves(tx, id, routeMoves(tx, [service]), nowMs)
}

function findMoves(
  tx: ReadTx,
  changedIds: ReadonlySet<string>,
  served: readonly ResolvedRoute[],
): readonly RouteMove[] {
  const claimed = allClaims(tx).flatMap(workload =>
    workload.routes.map(route => ({ workload, route })),
  )
  const [before, after] = [receiverAmong(served), receiverAmong(claimed)]
  const own = [...served, ...claimed].filter(({ workload }) => changedIds.has(workload.id))
  return [...new Map(own.map(({ route }) => [routeId(route), route]))].flatMap(([id, address]) => {
    const [old, next] = [before(address), after(address)]
    const [from, to] = [old, next].map(each => tx.get('service', each?.workload.id ?? ''))
    if (!old || !next || !from || !to || from.id === to.id || !changedIds.has(to.id)) return []
    if (old.route.redirectHost !== '' || next.route.redirectHost !== '') return []
    const isRemoved = routeId(next.route) !== id && before(next.route)?.workload.id === to.id
    // A renamed service serves its own routes together with its ports.
    const isRenamed =
      from.retiring &&
      routeId(next.route) === id &&
      effectiveService(from).spec?.routes.some(each => routeId(each) === id)
    if (!old.move && (isRemoved || isRenamed)) return []
    const route = narrowed(old.route, address)
    const isSplit = routeId(next.route) === id && keepsWiderRoute(from, old, address)
    const move = { from, to, route, declared: next.route, isSplit, ...NOT_BEGUN }
    const { dataKey } = old.move?.from.id === from.id ? old.move : servedData(tx, from)
    if (!isSplit) return changedIds.has(from.id) ? { ...move, dataKey } : []
    // Another stack's wildcard is not meant to serve this host name.
    return isWithinStack(move) || old.route.host === address.host ? move : []
  })
}

/** Whether the service still declares the wider route that has been serving an address. */
function keepsWiderRoute(service: Service, served: ResolvedRoute, address: WebRoute): boolean {
  const wider = receiverAmong(service.spec?.routes.map(route => ({ route })) ?? [])(address)?.route
  if (!wider || service.retiring) return false
  if (served.move) return served.move.isSplit
  return routeId(wider) === routeId(served.route) && wider.port === served.route.port
}

function storeMoves(tx: Tx, id: string, moves: readonly RouteMove[], nowMs: number): void {
  const movingRoutes = moves.flatMap((move): MovingRoute[] => {
    const { route, declared, from, to } = move
    const source = move.isSplit ? { route: null, splitFromId: from.id } : { route, splitFromId: '' }
    const handedOver = isHandedOver(tx, move, nowMs)
    if (handedOver && !move.handedOver) watchSuccessor(tx, move, nowMs)
    // The route can return from a failing successor only to tasks that still listen on its port.
    const isWatched = isWatchOpen(tx.get('service', to.id) ?? to)
    if (handedOver && (!isWatched || tasksOnOtherPorts(tx, move).length > 0)) return []
    const data = move.dataKey !== undefined && { dataKey: move.dataKey }
    return [{ ...source, ...data, declared, successorId: to.id, lastVersion: 0, handedOver }]
  })
  const service = tx.get('service', id)
  if (service && !equal(movingRoutes, service.movingRoutes))
    tx.update('service', { ...service, movingRoutes })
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
    servingTasks(tx, service).some(({ routePorts }) => routePorts.length > 0) &&
    (service !== from || tasksWithOtherData(tx, from, move.dataKey).length === 0)
  if (move.isUndone) return false
  if (!move.handedOver && !serves(from) && runsWithOtherData(tx, to)) return false
  // An old holder without a serving task may only be restarting, so the successor must listen.
  if (!serves(from) && serves(to) && servingTasks(tx, to).some(listens)) return true
  if (hasFailedRevision(to)) return false
  if (move.handedOver) return serves(to) || !serves(from)
  const moved = tasksOnOtherPorts(tx, move)
  // This breaks a deadlock: the successor depends on the old holder, whose new task is not ready
  // because it no longer opens the route's port.
  const awaitsFrom = isRolloutHeld(to) && needsService(tx, to, from)
  const isOverdue = (task: Task): boolean =>
    !serves(from) || nowMs - appliedAtMs(task) >= OPENING_MS
  if (!serves(to) && awaitsFrom && moved.some(isOverdue)) return true
  // Services that swap routes and leave their ports would also wait for each other.
  if (!serves(from) && moved.length > 0)
    return routeMoves(tx, [to]).some(each => tasksOnOtherPorts(tx, each).length > 0)
  return serves(to) && canServeInstead(tx, move, nowMs)
}

/** Returns the tasks of the previous service that listen, but not on the route's port. */
function tasksOnOtherPorts(tx: ReadTx, { from, route, isSplit }: RouteMove): readonly Task[] {
  if (isSplit) return []
  return tx.tasksOfService(from.id).filter(task => {
    const { listeners, exposedPorts = [] } = task.status?.container ?? {}
    const open = listeners?.ports ?? []
    const isOnPort = routedPorts([route.port], exposedPorts).some(port => open.includes(port))
    return isDesired(task) && open.length > 0 && !isOnPort
  })
}
