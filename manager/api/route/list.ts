import type { ListRoutesRequest, ListRoutesResponse } from '../../../proto/index.ts'
import type { Caller } from '../../../proto/service.ts'
import { naturalCompare } from '../../../services/format/natural.ts'
import { brokenPaths } from '../../../services/model/broken-paths.ts'
import { wantedCertificates } from '../../certificates/wanted.ts'
import type { ReadTx } from '../../state/store/types.ts'
import type { ControlDeps } from '../deps.ts'
import { checkHosts, checkNodes, withDns } from './checks.ts'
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
    request.checkNodes ? checkNodes(deps, nodes, routes) : { nodes, counters: [] },
  ])
  const observed = deps.store.view(tx =>
    routes.map(route => withResponses(tx, route, checked.counters)),
  )
  return {
    routes: observed.map(route => withDns(route, dns?.get(route.host))),
    nodes: checked.nodes,
  }
}

export function storedStatus(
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
  }
  const routes = visible.map(route => routeStatus(around, route))
  return { routes: routes.sort((a, b) => naturalCompare(a.id, b.id)), nodes }
}
