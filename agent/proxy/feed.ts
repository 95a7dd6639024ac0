import type { Assignments, EndpointEntry } from '../../proto/index.ts'
import { addTo } from '../../runtime/collections.ts'
import { equal } from '../../runtime/equal.ts'
import { NO_ROUTES, type RouteTable } from '../../services/routes/table.ts'
import type { NetworkState } from '../network/types.ts'
import { effectiveEndpoints } from '../reachability/effective.ts'
import type { ReachSnapshot } from '../reachability/types.ts'
import { type RevisionProgress, RevisionMarks } from '../tables/revision-marks.ts'
import type { AgentEndpointTables } from '../tables/tables.ts'
import { applyRoutes } from './table.ts'
import type { NodeProxy, ProxyState } from './types.ts'
import { ingressTables } from '../../services/net/ingress.ts'

const NO_ENDPOINTS: readonly EndpointEntry[] = []

/**
 * Passes the route table and its servers to the proxy, and tracks which assignment revision the
 * proxy has in force. The table contains private keys, so the agent keeps it only in memory. After
 * a restart, the proxy therefore keeps its routes until the managers have sent a complete set.
 */
export class ProxyFeed {
  readonly #proxy: Pick<NodeProxy, 'update' | 'steer' | 'appliedRevision'>
  readonly #marks = new RevisionMarks()
  #state: ProxyState | undefined
  #digest = ''
  #authPorts: NetworkState['authPorts']

  constructor(proxy: Pick<NodeProxy, 'update' | 'steer' | 'appliedRevision'>) {
    this.#proxy = proxy
  }

  /** The managers' digest of the table, with which they can avoid sending it again. */
  get digest(): string {
    return this.#digest
  }

  /** The state that was last passed to the proxy. */
  get state(): ProxyState | undefined {
    return this.#state
  }

  /** Keeps its identity until the ports change. */
  get authPorts(): NetworkState['authPorts'] {
    return this.#authPorts
  }

  sessionOpened(): void {
    this.#marks.reset()
  }

  /** @param tables the endpoint tables after `assignments` have been applied */
  apply(assignments: Assignments, tables: AgentEndpointTables, reach: ReachSnapshot): void {
    const table = applyRoutes(this.#state?.table ?? NO_ROUTES, assignments)
    if (assignments.complete || assignments.proxy) this.#digest = assignments.proxy?.digest ?? ''
    const authPorts = table === this.#state?.table ? this.#authPorts : authPortsOf(table)
    if (!equal(authPorts, this.#authPorts)) this.#authPorts = authPorts
    this.#update(table, tables, reach)
    this.#marks.mark(assignments.revision)
  }

  /** Updates the servers after a change in what this node can reach. */
  refresh(tables: AgentEndpointTables, reach: ReachSnapshot): void {
    if (this.#state) return this.#update(this.#state.table, tables, reach)
    const ingress = ingressTables(tables.networks)
    this.#proxy.steer?.(ingress.flatMap(each => effectiveEndpoints(each, reach, [], ingress)))
  }

  progress(): RevisionProgress {
    return this.#marks.progress(this.#proxy.appliedRevision())
  }

  #update(table: RouteTable, { networks }: AgentEndpointTables, reach: ReachSnapshot): void {
    const ingress = table.frame.serves ? ingressTables(networks) : []
    const lists = ingress.map(each =>
      effectiveEndpoints(each, reach, table.routes.values(), ingress),
    )
    const endpoints = lists.length > 1 ? lists.flat() : (lists[0] ?? NO_ENDPOINTS)
    if (table === this.#state?.table && areSame(endpoints, this.#state.endpoints)) return
    this.#state = { revision: this.#marks.advance(), table, endpoints }
    this.#proxy.update(this.#state)
  }
}

function authPortsOf({ routes }: RouteTable): NetworkState['authPorts'] {
  const ports = new Map<string, number[]>()
  for (const { route, authOwnerId, authFallbacks } of routes.values()) {
    if (route?.forwardAuth && authOwnerId !== '') addTo(ports, authOwnerId, route.forwardAuth.port)
    for (const { port } of authFallbacks?.tasks ?? []) addTo(ports, authOwnerId, port)
  }
  return ports
}

function areSame(a: readonly EndpointEntry[], b: readonly EndpointEntry[]): boolean {
  return a === b || (a.length === b.length && a.every((row, at) => Object.is(row, b[at])))
}
