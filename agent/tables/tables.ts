// Builds the endpoint tables for this node's networks from the managers' assignments.
import { addTo } from '../../runtime/collections.ts'
import type { Assignments, EndpointChange, NetworkTable, NodePeer } from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'
import {
  type EndpointEdit,
  type Endpoints,
  applyEndpointEdits,
} from '../../services/net/endpoint-list.ts'
import { patched } from '../../services/net/table-patch.ts'
import { tableSum } from '../../services/net/table-sum.ts'
import type { StoredNetworks } from '../storage.ts'

export interface AgentEndpointTables {
  readonly networks: ReadonlyMap<string, NetworkTable>
  readonly peers: ReadonlyMap<string, NodePeer>
}

export const NO_TABLES: AgentEndpointTables = { networks: new Map(), peers: new Map() }

/**
 * Applies `assignments` to the tables. Returns the same object if no network changed.
 * @throws if a patch does not apply to its table
 */
export function applyNetworks(
  before: AgentEndpointTables,
  assignments: Assignments,
): AgentEndpointTables {
  const { complete, keepsTables } = assignments
  if (complete && keepsTables) return withKnown(before, resumed(before, assignments))
  if (complete) return withKnown(before, changed(NO_TABLES, assignments))
  if (!concernsNetworks(assignments)) return before
  return changed(before, assignments)
}

/** Whether the tables match the endpoint checksums in `assignments`. */
export function hasSums({ networks }: AgentEndpointTables, { sums }: Assignments): boolean {
  return sums.every(
    ({ networkId, sum }) => tableSum(networks.get(networkId)?.endpoints ?? []) === sum,
  )
}

/**
 * Applies a complete assignment set that reuses the node's existing tables. Networks that the set
 * does not list are removed.
 */
function resumed({ networks }: AgentEndpointTables, assignments: Assignments): AgentEndpointTables {
  const kept = assignments.frames.flatMap(({ networkId }): [string, NetworkTable][] => {
    const table = networks.get(networkId)
    return table ? [[networkId, table]] : []
  })
  return changed({ networks: new Map(kept), peers: new Map() }, assignments)
}

function changed(before: AgentEndpointTables, assignments: Assignments): AgentEndpointTables {
  const networks = new Map(before.networks)
  for (const table of assignments.networks) networks.set(table.networkId, table)
  for (const id of assignments.removedNetworks) networks.delete(id)
  for (const frame of assignments.frames) {
    const endpoints = networks.get(frame.networkId)?.endpoints ?? []
    networks.set(frame.networkId, { ...frame, endpoints })
  }
  // Ignore changes to a table that the same message removes.
  for (const [id, edits] of editsByNetwork(assignments.endpoints)) {
    const table = networks.get(id)
    if (table) networks.set(id, { ...table, endpoints: applyEndpointEdits(table.endpoints, edits) })
  }
  for (const patch of assignments.patches) {
    const table = networks.get(patch.networkId)
    if (table) networks.set(patch.networkId, patched(table, patch))
  }
  return { networks, peers: peersAfter(before.peers, assignments) }
}

function peersAfter(
  before: AgentEndpointTables['peers'],
  assignments: Assignments,
): AgentEndpointTables['peers'] {
  if (assignments.peers.length + assignments.removedPeers.length === 0) return before
  const peers = new Map(before)
  for (const peer of assignments.peers) peers.set(peer.nodeId, peer)
  for (const id of assignments.removedPeers) peers.delete(id)
  return peers
}

export function tablesOf(stored: StoredNetworks): AgentEndpointTables {
  return {
    networks: new Map(stored.networks.map(table => [table.networkId, table])),
    peers: new Map(stored.peers.map(peer => [peer.nodeId, peer])),
  }
}

/**
 * Returns `after`, reusing objects from `before` wherever they are equal. A new session resends all
 * tables, which have usually changed very little. If there are no networks, the result is always a
 * new object, which triggers the removal of any networks that a previous process left in the
 * kernel.
 */
function withKnown(before: AgentEndpointTables, after: AgentEndpointTables): AgentEndpointTables {
  const networks = new Map<string, NetworkTable>()
  for (const [id, table] of after.networks)
    networks.set(id, withKnownRows(before.networks.get(id), table))
  const isSame =
    networks.size > 0 &&
    networks.size === before.networks.size &&
    [...networks].every(([id, table]) => table === before.networks.get(id)) &&
    equal([...before.peers.values()], [...after.peers.values()])
  return isSame ? before : { networks, peers: after.peers }
}

function withKnownRows(before: NetworkTable | undefined, after: NetworkTable): NetworkTable {
  if (before === undefined) return after
  const rows = before.endpoints
  const endpoints = after.endpoints === rows ? rows : applyEndpointEdits(rows, editsTo(rows, after))
  return endpoints === rows && hasEqualFrame(before, after) ? before : { ...after, endpoints }
}

/** Returns the edits that turn the rows in `before` into the given table's rows. */
function editsTo(before: Endpoints, { endpoints }: NetworkTable): readonly EndpointEdit[] {
  return [
    ...before.map(({ taskId }) => ({ taskId })),
    ...endpoints.map(entry => ({ taskId: entry.taskId, entry })),
  ]
}

function hasEqualFrame(a: NetworkTable, b: NetworkTable): boolean {
  const keys = Object.keys(b) as (keyof NetworkTable)[]
  return keys.every(key => key === 'endpoints' || equal(a[key], b[key]))
}

export function storedOf(tables: AgentEndpointTables): StoredNetworks {
  return { networks: [...tables.networks.values()], peers: [...tables.peers.values()] }
}

function concernsNetworks(assignments: Assignments): boolean {
  const { networks, removedNetworks, frames, endpoints, patches, peers, removedPeers } = assignments
  const lists = [networks, removedNetworks, frames, endpoints, patches, peers, removedPeers]
  return lists.some(list => list.length > 0)
}

function editsByNetwork(
  changes: readonly EndpointChange[],
): ReadonlyMap<string, readonly EndpointEdit[]> {
  const edits = new Map<string, EndpointEdit[]>()
  for (const { networkId, removed, entry } of changes)
    if (entry) addTo(edits, networkId, { taskId: entry.taskId, entry: removed ? undefined : entry })
  return edits
}
