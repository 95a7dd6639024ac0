// Combines the managers' endpoint tables with what this node can reach. In the result, READY means
// "gets new connections from this node", so no balancer needs to know about reachability.
import {
  type EndpointEntry,
  EndpointState,
  type NetworkTable,
  type RouteEntry,
} from '../../proto/index.ts'
import { type Endpoints, forEachChange } from '../../services/net/endpoint-list.ts'
import type { ReachSnapshot, UnreachableEndpoint } from './types.ts'
import { ingressTables } from '../../services/net/ingress.ts'

const {
  ENDPOINT_READY: READY,
  ENDPOINT_UNCONFIRMED: UNCONFIRMED,
  ENDPOINT_FALLBACK: FALLBACK,
  ENDPOINT_UNREPLACED: UNREPLACED,
} = EndpointState

type Tables = ReadonlyMap<string, NetworkTable>

/** Changes are found by comparing references, so a row is copied only once. */
const toggledRows = new WeakMap<EndpointEntry, EndpointEntry>()

/** Whether the managers allow new connections to the endpoint. */
export function isOffered(row: EndpointEntry | undefined): boolean {
  return row !== undefined && (row.state === READY || isUnverified(row))
}

/** Whether the endpoint is offered although the managers cannot tell whether it still runs. */
export function isUnverified({ state }: EndpointEntry): boolean {
  return state === UNCONFIRMED || state === FALLBACK
}

/**
 * Returns the table's rows, with each offered endpoint READY if it is reachable, and UNCONFIRMED if
 * it is not. If none of a service's endpoints is reachable, its reachable fallbacks are READY, or
 * else all of its other endpoints. An UNREPLACED endpoint is a fallback for unreachable endpoints
 * only, so that requests still wait for the successor of a sole replica.
 * @param routes routes whose containers can stand in for each other, like the tasks of a service
 * @param group the tables whose endpoints share the traffic, including `table`
 */
export function effectiveEndpoints(
  table: NetworkTable,
  reach: ReachSnapshot,
  routes: Iterable<RouteEntry> = [],
  group: readonly NetworkTable[] = [table],
): Endpoints {
  const { endpoints } = table
  if (reach.isAllReachable && !endpoints.some(isUnverified)) return endpoints
  const poolOf = pools(routes)
  const isReached = (row: EndpointEntry): boolean => reach.of(table, row) === 'reachable'
  const reachable = group.flatMap(each =>
    each.endpoints.filter(row => reach.of(each, row) === 'reachable'),
  )
  const cutOff = new Set(group.flatMap(each => each.endpoints.filter(isRegular).map(poolOf)))
  for (const row of reachable) if (isOffered(row)) cutOff.delete(poolOf(row))
  const isUsable = (row: EndpointEntry): boolean =>
    isOffered(row) || (row.state === UNREPLACED && cutOff.has(poolOf(row)))
  const reached = reachable.filter(isUsable)
  const served = new Set(reached.map(poolOf))
  const servedNormally = new Set(reached.filter(isRegular).map(poolOf))
  const stateOf = (row: EndpointEntry): EndpointState => {
    if (!isRegular(row))
      return isReached(row) && !servedNormally.has(poolOf(row)) ? READY : row.state
    return isReached(row) || !served.has(poolOf(row)) ? READY : UNCONFIRMED
  }
  const rows = endpoints.map(row => (isUsable(row) ? withState(row, stateOf(row)) : row))
  return rows.every((row, at) => row === endpoints[at]) ? endpoints : rows
}

/** Whether any endpoint could take over the connections of another. */
export function hasStandIns(tables: Tables, routes: Iterable<RouteEntry>): boolean {
  const poolOf = pools(routes)
  const members = new Map<string, string>()
  return tables
    .values()
    .some(({ endpoints }) =>
      endpoints.some(row => members.getOrInsert(poolOf(row), row.taskId) !== row.taskId),
    )
}

/** Returns a function that gives the same key to endpoints that can stand in for each other. */
function pools(routes: Iterable<RouteEntry>): (row: EndpointEntry) => string {
  const owners = new Map<string, string>()
  for (const { ownerId, peerIds } of routes) for (const id of peerIds) owners.set(id, ownerId)
  // Standalone containers have no service, but may share a DNS alias.
  return ({ serviceId, project, aliases, taskId }) =>
    owners.get(serviceId) ?? (serviceId || (aliases[0] ? `${project} ${aliases[0]}` : taskId))
}

function isRegular({ state }: EndpointEntry): boolean {
  return state === READY || state === UNCONFIRMED
}

function withState(row: EndpointEntry, state: EndpointState): EndpointEntry {
  if (row.state === state) return row
  return toggledRows.getOrInsertComputed(row, () => ({ ...row, state }))
}

interface EffectiveTable {
  readonly reach: ReachSnapshot
  readonly table: NetworkTable
  readonly unreachable: readonly UnreachableEndpoint[]
}

/** Applies effectiveEndpoints() to all tables. Unchanged tables keep their identity. */
export class EffectiveTables {
  readonly #known = new WeakMap<NetworkTable, EffectiveTable>()
  /** The latest rows of each network, and how many of them are unverified. */
  readonly #counted = new Map<string, { readonly rows: Endpoints; readonly unverified: number }>()

  of(
    tables: Tables,
    reach: ReachSnapshot,
  ): { readonly networks: Tables; readonly unreachable: readonly UnreachableEndpoint[] } {
    for (const id of this.#counted.keys()) if (!tables.has(id)) this.#counted.delete(id)
    const ingress = ingressTables(tables)
    const all = [...tables.values()].map(table =>
      this.#tableOf(table, reach, table.ingress ? ingress : [table]),
    )
    return {
      networks: new Map(all.map(({ table }) => [table.networkId, table])),
      unreachable: all.flatMap(({ unreachable }) => unreachable),
    }
  }

  #tableOf(
    given: NetworkTable,
    reach: ReachSnapshot,
    group: readonly NetworkTable[],
  ): EffectiveTable {
    const known = this.#known.get(given)
    if (known?.reach === reach && group.length === 1) return known
    const isPlain = this.#unverifiedIn(given) === 0 && reach.isAllReachable
    const endpoints = isPlain ? given.endpoints : effectiveEndpoints(given, reach, [], group)
    const table = endpoints === given.endpoints ? given : { ...given, endpoints }
    const effective = { reach, table, unreachable: unreachableIn(table, reach) }
    if (group.length === 1) this.#known.set(given, effective)
    return effective
  }

  /** Reads only the changed rows, because a large table changes many times per second. */
  #unverifiedIn({ networkId, endpoints }: NetworkTable): number {
    const before = this.#counted.get(networkId)
    let unverified = before?.unverified ?? 0
    forEachChange(before?.rows ?? [], endpoints, (row, isAdded) => {
      if (isUnverified(row)) unverified += isAdded ? 1 : -1
    })
    this.#counted.set(networkId, { rows: endpoints, unverified })
    return unverified
  }
}

function unreachableIn(table: NetworkTable, snapshot: ReachSnapshot): UnreachableEndpoint[] {
  if (snapshot.isAllReachable) return []
  const { networkId, endpoints } = table
  return endpoints.flatMap(row => {
    const { taskId, address, state } = row
    const reach = snapshot.of(table, row)
    if (reach === 'reachable') return []
    return { networkId, taskId, address, reach, isAvoided: state !== READY }
  })
}
