// Resolves the routes of all workloads into the entries that the proxies receive.
import type { RouteEntry, Service, WebRoute } from '../../proto/index.ts'
import { isServing } from '../../services/task/task.ts'
import { routeId } from '../../services/routes/identity.ts'
import { routedWorkloads } from './routed-workloads.ts'
import { runsWithHostAccess } from '../state/host-access.ts'
import { stackCreationMs } from '../state/owner.ts'
import type { ReadTx } from '../state/store/types.ts'
import { authFallbackResolver } from './auth-fallbacks.ts'
import { areRivals, type RoutedWorkload, serviceClaim } from './claims.ts'
import { authResolver } from './forward-auth.ts'
import { middlewareResolver } from './middlewares.ts'
import { trafficHandovers } from './handovers.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { effectiveService } from '../../services/release/rollout.ts'
import { withBackendOf, withRulesOf } from '../../services/routes/working.ts'
import { otherProtocolOf } from './in-force.ts'
import { isWithinStack, pendingMoves, type RouteMove, routeMoves } from './moves.ts'
import { tasksWithOtherData, tasksWithOtherMounts } from './served-data.ts'

const AWAITS_DATA =
  'it is moving to another service, and a running task may use other data; finish or roll back the deploy'

/** A route as one workload declares it. */
interface Declaration {
  readonly workload: RoutedWorkload
  readonly route: WebRoute
}

type RouteRules = Pick<RouteEntry, 'route' | 'authOwnerId'>

export interface ResolvedRoute extends Declaration {
  readonly entry: RouteEntry
  /** The other containers that declare the route and share its requests. */
  readonly peers: readonly RoutedWorkload[]
  /** Set if the workload serves the route only until another service can take over. */
  readonly move?: RouteMove
}

/** Returns the cluster's routes. A route whose references cannot be resolved is closed. */
export function resolveRoutes(tx: ReadTx): readonly ResolvedRoute[] {
  const workloads = routedWorkloads(tx)
  const declarations = workloads.flatMap(workload =>
    workload.routes.map(route => ({ workload, route })),
  )
  const withMiddlewares = middlewareResolver(tx)
  const withAuthOwner = authResolver(tx, workloads)
  const withFallbacks = authFallbackResolver(tx)
  const servers = new Map(
    trafficHandovers(tx)
      .flatMap(({ from, to, routes }) =>
        routes.map(route => [`${to.id} ${routeId(route)}`, from] as const),
      )
      .toReversed(),
  )
  const moves = new Map(pendingMoves(tx).map(move => [routeId(move.route), move]))
  const awaitingData = new Set(
    routeMoves(tx)
      .filter(move => lacksData(tx, move))
      .map(({ route }) => routeId(route)),
  )
  const resolve = ({ workload, route: given }: Declaration): RouteRules => {
    const { route, authStack } = withMiddlewares(given, workload.owner)
    return withAuthOwner({ ...route, certificate: [] }, workload, authStack)
  }
  return [...Map.groupBy(declarations, ({ route }) => routeId(route))].flatMap(([id, all]) => {
    const move = moves.get(id)
    const [first, ...others] = move
      ? [{ workload: serviceClaim(tx, move.from), route: move.route }]
      : all.toSorted(
          (a, b) =>
            Number(isOutgoing(tx, a)) - Number(isOutgoing(tx, b)) ||
            precedence(tx, a.workload, b.workload),
        )
    if (!first) return []
    const peers = others
      .map(other => other.workload)
      .filter(other => other.id !== first.workload.id && !areRivals(first.workload, other))
    const retiring = servers.get(`${first.workload.id} ${id}`)
    const served = retiring ? servedBy(tx, retiring, first) : first
    const { workload } = served
    const successor =
      move && isWithinStack(move)
        ? { workload: serviceClaim(tx, move.to), route: move.declared }
        : retiring && first
    const previous = retiring ?? move?.from
    const combine = previous && runsWithHostAccess(tx, previous) ? withAddedRules : withNewerRules
    const otherProtocol = otherProtocolOf(tx, first.workload.id, first.route)
    const entry = {
      id,
      ownerId: workload.id,
      ownerName: workload.name,
      stack: workload.owner,
      stackCreatedAtMs: stackCreatedAtMs(tx, first.workload),
      peerIds: peers.map(peer => peer.id).sort(),
      ...(otherProtocol && { otherProtocol }),
      ...(successor ? combine(resolve(served), resolve(successor)) : resolve(served)),
    }
    if (entry.route && awaitingData.has(id))
      entry.route = { ...entry.route, closed: entry.route.closed || AWAITS_DATA }
    return [{ ...served, entry: withFallbacks(entry), peers, ...(move && { move }) }]
  })
}

/** Whether the service that has a moving route now would serve it with other data. */
function lacksData(tx: ReadTx, move: RouteMove): boolean {
  const { from, to, handedOver, isSplit } = move
  if (isSplit) return false
  const others = handedOver
    ? tasksWithOtherMounts(tx, to, to.spec?.task)
    : tasksWithOtherData(tx, from, move.dataKey)
  return others.length > 0
}

/** A moving route keeps its access rules, and gets those of a successor in its stack. */
function withNewerRules(own: RouteRules, asked: RouteRules): RouteRules {
  if (!own.route || !asked.route) return own
  const { authOwnerId } = asked.route.forwardAuth ? asked : own
  return { route: withRulesOf(own.route, asked.route), authOwnerId }
}

/**
 * A user without the `host` permission can write the successor. So it replaces no rule of a service
 * with host access, and its auth service cannot set that service's request headers.
 */
function withAddedRules(own: RouteRules, asked: RouteRules): RouteRules {
  if (!own.route || !asked.route) return own
  const { allow, basicAuth, forwardAuth, closed } = asked.route
  const added = {
    allow,
    basicAuth,
    forwardAuth: forwardAuth && { ...forwardAuth, responseHeaders: [] },
    closed,
  }
  const { authOwnerId } = own.route.forwardAuth ? own : asked
  return { route: withRulesOf({ ...own.route, ...added }, own.route), authOwnerId }
}

/** Sends the requests of a successor's route to the tasks of a retiring service. */
function servedBy(tx: ReadTx, service: Service, { workload, route }: Declaration): Declaration {
  const earlier = effectiveService(service).spec?.routes ?? []
  const own = earlier.find(each => routeId(each) === routeId(route))
  const { tls, certificate, allowHttp } = route
  return {
    workload: { ...workload, id: service.id, name: nameOf(service) },
    route:
      own && runsWithHostAccess(tx, service)
        ? { ...own, tls, certificate, allowHttp }
        : withBackendOf(route, earlier),
  }
}

/** No current reader of the stack's logs has a later cutoff. See logCutoffs(). */
function stackCreatedAtMs(tx: ReadTx, { kind, id, owner }: RoutedWorkload): number {
  return stackCreationMs(tx, owner) ?? tx.get(kind, id)?.meta?.createdAtMs ?? 0
}

/**
 * Orders the workloads that declare the same route. The first one's settings apply. Compose creates
 * a container before it removes the one that it replaces, so a running container comes first, and
 * then the newest.
 */
function precedence(tx: ReadTx, a: RoutedWorkload, b: RoutedWorkload): number {
  const createdAtMs = ({ kind, id }: RoutedWorkload): number =>
    tx.get(kind, id)?.meta?.createdAtMs ?? 0
  return (
    Number(isUp(tx, b)) - Number(isUp(tx, a)) ||
    createdAtMs(b) - createdAtMs(a) ||
    (a.id < b.id ? -1 : 1)
  )
}

/** Whether only an earlier revision of a service has the route. */
function isOutgoing(tx: ReadTx, { workload, route }: Declaration): boolean {
  const routes = tx.get('service', workload.id)?.spec?.routes
  return routes !== undefined && !routes.some(each => routeId(each) === routeId(route))
}

function isUp(tx: ReadTx, { kind, id }: RoutedWorkload): boolean {
  if (kind === 'service') return true
  const task = tx.get('task', tx.get('container', id)?.taskId ?? '')
  return task !== undefined && isServing(task)
}
