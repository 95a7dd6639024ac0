// A task's shutdown needs the managers. If a node loses them after it has taken the task out of its
// balancers, the task may keep running, and no manager can tell the node to use it again.
import { type EndpointEntry, EndpointState, type NetworkTable } from '../../proto/index.ts'
import type { AgentEndpointTables } from '../tables/tables.ts'

/** How long a node must be without a session. This covers an ordinary change of leader. */
export const LOCAL_FALLBACK_DELAY_MS = 1_000

/** Returns the tables with every UNREPLACED endpoint as FALLBACK. */
export function withLocalFallbacks(tables: AgentEndpointTables): AgentEndpointTables {
  const changed = [...tables.networks.values()]
    .filter(({ endpoints }) => endpoints.some(isUnreplaced))
    .map((table): [string, NetworkTable] => [
      table.networkId,
      { ...table, endpoints: table.endpoints.map(asFallback) },
    ])
  if (changed.length === 0) return tables
  return { ...tables, networks: new Map([...tables.networks, ...changed]) }
}

const isUnreplaced = ({ state }: EndpointEntry): boolean =>
  state === EndpointState.ENDPOINT_UNREPLACED

const asFallback = (row: EndpointEntry): EndpointEntry =>
  isUnreplaced(row) ? { ...row, state: EndpointState.ENDPOINT_FALLBACK } : row
