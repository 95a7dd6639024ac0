import type {
  ListRoutesRequest,
  ListRoutesResponse,
  RouteCounters,
  RouteNodeStatus,
  RouteStatus,
} from '../../../proto/index.ts'
import type { Caller } from '../../../proto/service.ts'
import { naturalCompare } from '../../../services/format/natural.ts'
import { brokenPaths } from '../../../services/net/broken-paths.ts'
import { wantedCertificates } from '../../certificates/wanted.ts'
import { sampleCounters } from '../../nodes/proxy-counters.ts'
import type { ReadTx } from '../../state/store/types.ts'
import type { ControlDeps } from '../deps.ts'
import { checkHosts, checkNodes, NODES_MAX, withDns } from './checks.ts'
import { nodeStatuses } from './nodes.ts'
import { visibleRoutes } from './select.ts'
import { nodeProblemOf, routeStatus } from './status.ts'
import { withResponses } from './responses.ts'

/** Reports on the selected routes of the workloads that the caller may view. */
export async function listRoutes(
  deps: ControlDeps,
  request: ListRoutesRequest,
  caller: Caller,
): Promise<ListRoutesResponse> {
  const { routes, nodes } = deps.store.view(tx => storedStatus(deps, tx, request, caller))
  const [dns, checked] = await Promise.all([
    request.checkDns ? checkHosts(deps, routes) : undefined,
    (request.checkNodes ? checkNodes : countersOfFailing)(deps, nodes, routes),
  ])
  const byRoute = Map.groupBy(checked.counters, ({ routeId }) => routeId)
  const observed = deps.store.view(tx =>
    routes.map(route => withResponses(tx, route, byRoute.get(route.id) ?? [], deps.clock.now())),
  )
  return {
    routes: observed.map(route => withDns(route, dns?.get(route.host))),
    nodes: checked.nodes,
  }
}

/** First asks the nodes which routes are failing, which is cheap enough to be polled. */
async function countersOfFailing(
  deps: ControlDeps,
  nodes: readonly RouteNodeStatus[],
  routes: readonly RouteStatus[],
): Promise<{ nodes: readonly RouteNodeStatus[]; counters: readonly RouteCounters[] }> {
  const nodeIds = nodes.flatMap(({ state, nodeId }) => (state === 'serving' ? nodeId : []))
  const countersOf = async (ownerIds: readonly string[]): Promise<readonly RouteCounters[]> => {
    const asked = nodeIds.slice(0, NODES_MAX)
    const { samples } = await sampleCounters(deps, asked, ownerIds, {
      failingOnly: ownerIds.length === 0,
    })
    return [...samples.values()].flatMap(({ counters }) => counters)
  }
  const failing = new Set((await countersOf([])).map(({ routeId }) => routeId))
  const ownerIds = new Set(routes.filter(({ id }) => failing.has(id)).map(({ ownerId }) => ownerId))
  return { nodes, counters: ownerIds.size === 0 ? [] : await countersOf([...ownerIds]) }
}

function storedStatus(
  deps: ControlDeps,
  tx: ReadTx,
  request: ListRoutesRequest,
  caller: Caller,
): ListRoutesResponse {
  const nowMs = deps.clock.now()
  const visible = visibleRoutes(tx, request, caller, nowMs)
  if (visible.length === 0) return { routes: [], nodes: [] }
  const nodes = nodeStatuses(tx)
  const around = {
    tx,
    nowMs,
    wanted: wantedCertificates(tx),
    nodeProblem: nodeProblemOf(nodes),
    paths: brokenPaths(tx.list('node')),
    mayView: (owner: string): boolean => deps.permits?.('view', owner) ?? true,
  }
  const routes = visible.map(route => routeStatus(around, route))
  return { routes: routes.sort((a, b) => naturalCompare(a.id, b.id)), nodes }
}
