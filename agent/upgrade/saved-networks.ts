// Converts the endpoint tables that an earlier release saved, when the agent loads them.
// @see docs/design/store.md#older-state
import { byTaskId } from '../../services/net/endpoint-list.ts'
import type { StoredNetworks } from '../storage.ts'

/** Earlier releases saved added rows at the end. Edits and patches need them sorted by task ID. */
export function withSortedRows({ networks, peers }: StoredNetworks): StoredNetworks {
  return {
    networks: networks.map(table => ({ ...table, endpoints: table.endpoints.toSorted(byTaskId) })),
    peers,
  }
}
