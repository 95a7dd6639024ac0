import { make } from '../../../proto/codec.ts'
import {
  type GetRouteTrafficRequest,
  type GetRouteTrafficResponse,
  type RequestCounters,
  type RouteEntry,
  type RouteTraffic,
  v1,
} from '../../../proto/index.ts'
import type { Caller } from '../../../proto/service.ts'
import { sleep } from '../../../runtime/clock.ts'
import { naturalCompare } from '../../../services/format/natural.ts'
import { sumCounters } from '../../../services/routes/counters.ts'
import { type CounterSample, sampleCounters } from '../../nodes/proxy-counters.ts'
import type { ControlDeps } from '../deps.ts'
import { nodeStatuses } from './nodes.ts'
import { visibleRoutes } from './select.ts'

/** The time between the two samples from which rates are computed. */
const WINDOW_MS = 2_000

/** A route's traffic on one node. The rates are per minute. */
interface NodeTraffic {
  readonly routeId: string
  readonly total: RequestCounters
  readonly requestRate: number
  readonly errorRate: number
}

/**
 * Sums the traffic of the routes that the caller may view over all serving nodes. Rates are
 * computed for each node, so that a node that restarts or does not respond cannot distort them.
 */
export async function getRouteTraffic(
  deps: ControlDeps,
  request: GetRouteTrafficRequest,
  caller: Caller,
): Promise<GetRouteTrafficResponse> {
  const routes = deps.store
    .view(tx => visibleRoutes(tx, request, caller, deps.clock.now()))
    .map(({ entry }) => entry)
    .sort((a, b) => naturalCompare(a.id, b.id))
  if (routes.length === 0) return { routes: [], uncounted: [] }
  const ownerIds = [...new Set(routes.map(({ ownerId }) => ownerId))]
  const nodes = deps.store.view(tx => nodeStatuses(tx)).filter(({ state }) => state !== 'excluded')
  const serving = nodes.filter(({ state }) => state === 'serving').map(({ nodeId }) => nodeId)
  const [first] = await Promise.all([
    sampleCounters(deps, serving, ownerIds),
    sleep(deps.clock, WINDOW_MS),
  ])
  const second = await sampleCounters(deps, [...first.samples.keys()], ownerIds)
  const byRoute = Map.groupBy(
    [...second.samples].flatMap(([id, after]) => trafficBetween(first.samples.get(id), after)),
    traffic => traffic.routeId,
  )
  return {
    routes: routes.map(route => summed(route, byRoute.get(route.id) ?? [])),
    uncounted: nodes
      .filter(({ nodeId }) => !second.samples.has(nodeId))
      .map(({ nodeId, name, problem }) => ({
        name,
        reason: first.errors.get(nodeId) ?? second.errors.get(nodeId) ?? problem,
      })),
  }
}

function trafficBetween(
  before: CounterSample | undefined,
  after: CounterSample,
): readonly NodeTraffic[] {
  const earlier = new Map(before?.counters.map(({ routeId, total }) => [routeId, total]))
  const minutes = Math.max(1, after.atMs - (before?.atMs ?? 0)) / 60_000
  return after.counters.flatMap(({ routeId, total }) => {
    if (!total) return []
    const start = earlier.get(routeId) ?? total
    const rate = (counter: keyof RequestCounters): number =>
      Math.max(0, total[counter] - start[counter]) / minutes
    return [{ routeId, total, requestRate: rate('requests'), errorRate: rate('status_5xx') }]
  })
}

function summed(route: RouteEntry, nodes: readonly NodeTraffic[]): RouteTraffic {
  const sum = (rate: 'requestRate' | 'errorRate'): number =>
    Math.round(nodes.reduce((all, node) => all + node[rate], 0))
  return make(v1.RouteTraffic, {
    routeId: route.id,
    ownerName: route.ownerName,
    total: sumCounters(nodes.map(({ total }) => total)),
    requestsPerMinute: sum('requestRate'),
    errorsPerMinute: sum('errorRate'),
  })
}
