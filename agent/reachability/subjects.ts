// Derives from the endpoint tables what can be probed: the paths to other nodes, and single
// endpoints. A node has two paths, because encrypted and plain networks use different ports.
import { type EndpointEntry, EndpointState, type NetworkTable } from '../../proto/index.ts'
import type { AgentEndpointTables } from '../tables/tables.ts'
import { isOffered, isUnverified } from './effective.ts'
import type { ProbeTarget } from './types.ts'

export interface ProbeSubject {
  readonly key: string
  /** For an endpoint, the key of the path to its node. Empty for a path. */
  readonly via: string
  readonly nodeId: string
  readonly encrypted: boolean
  /** A response from any of these proves that the subject is reachable. */
  readonly targets: readonly ProbeTarget[]
  /** The addresses under which traffic to the subject is recorded. */
  readonly addresses: readonly string[]
  readonly hasReady: boolean
  readonly hasUnconfirmed: boolean
}

export function pathKey(
  { encrypted }: NetworkTable,
  { nodeId }: Pick<EndpointEntry, 'nodeId'>,
): string {
  return encrypted ? `${nodeId} encrypted` : nodeId
}

export function endpointKey({ networkId }: NetworkTable, { taskId }: EndpointEntry): string {
  return `${networkId}/${taskId}`
}

interface PathDraft extends ProbeSubject {
  targets: ProbeTarget[]
  addresses: string[]
  hasReady: boolean
  hasUnconfirmed: boolean
}

/**
 * Returns the paths to the nodes with endpoints that may have connections. A path has two targets:
 * the node's gateway, and a task, on another network if there is one. It therefore works even if
 * the host ignores pings, or if the other node has not yet heard that this node joined a network.
 * @param includesAll whether to include the nodes that only have a gateway
 */
export function pathSubjects(
  tables: AgentEndpointTables,
  self: string,
  includesAll = false,
): readonly ProbeSubject[] {
  const paths = new Map<string, PathDraft>()
  for (const [table, source] of joinedTables(tables, self)) {
    const gateways = new Map(table.gateways.toReversed().map(each => [each.nodeId, each.address]))
    const pathTo = (nodeId: string, address: string): PathDraft => {
      const key = pathKey(table, { nodeId })
      const path = paths.get(key) ?? {
        key,
        via: '',
        nodeId,
        encrypted: table.encrypted,
        targets: [{ source, address: gateways.get(nodeId) ?? address }],
        addresses: [tables.peers.get(nodeId)?.address ?? ''],
        hasReady: false,
        hasUnconfirmed: false,
      }
      paths.set(key, path)
      return path
    }
    if (includesAll)
      for (const [nodeId, address] of gateways) if (nodeId !== self) pathTo(nodeId, address)
    for (const row of table.endpoints) {
      const { nodeId, state, address } = row
      if (nodeId === self || state === EndpointState.ENDPOINT_STARTING) continue
      const path = pathTo(nodeId, address)
      if (isOffered(row)) path.targets[1] = { source, address }
      if (table.routed) path.addresses.push(address)
      path.hasReady ||= state === EndpointState.ENDPOINT_READY
      path.hasUnconfirmed ||= isUnverified(row)
    }
  }
  // Each node starts at a different peer, so that idle nodes do not all probe the same one.
  const sorted = [...paths.values()].sort((a, b) => (a.key < b.key ? -1 : 1))
  return [...sorted.filter(({ key }) => key > self), ...sorted.filter(({ key }) => key < self)]
}

/** Returns the endpoints that are unverified, or may get traffic at one of the addresses. */
export function endpointSubjects(
  tables: AgentEndpointTables,
  self: string,
  addresses: ReadonlySet<string>,
): readonly ProbeSubject[] {
  return joinedTables(tables, self).flatMap(([table, source]) =>
    table.endpoints
      .filter(row => isUnverified(row) || (mayGetTraffic(row) && addresses.has(row.address)))
      .map(row => ({
        key: endpointKey(table, row),
        via: pathKey(table, row),
        nodeId: row.nodeId,
        encrypted: table.encrypted,
        targets: [{ source, address: row.address }],
        addresses: [row.address],
        hasReady: row.state === EndpointState.ENDPOINT_READY,
        hasUnconfirmed: isUnverified(row),
      })),
  )
}

/** Whether any endpoint may have connections. */
export function hasStartedTasks({ networks }: AgentEndpointTables): boolean {
  return networks
    .values()
    .some(({ endpoints }) => endpoints.some(row => row.state !== EndpointState.ENDPOINT_STARTING))
}

/** An UNREPLACED endpoint is not offered, but stands in for unreachable ones. */
function mayGetTraffic(row: EndpointEntry): boolean {
  return isOffered(row) || row.state === EndpointState.ENDPOINT_UNREPLACED
}

/** Returns each table with this node's address on it. The ingress network comes first. */
function joinedTables(
  { networks }: AgentEndpointTables,
  self: string,
): readonly (readonly [NetworkTable, string])[] {
  return [...networks.values()]
    .sort((a, b) => Number(b.ingress) - Number(a.ingress))
    .flatMap(table => {
      const source = table.gateways.find(({ nodeId }) => nodeId === self)?.address
      return source === undefined ? [] : [[table, source] as const]
    })
}
