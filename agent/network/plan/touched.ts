import type { EndpointEntry, NetworkTable, ServiceEntry } from '../../../proto/index.ts'
import { portKey } from '../../../services/net/port.ts'
import { hasSameFrame, type EndpointTableDiff, tableChanges } from '../../tables/changes.ts'
import type { NetworkState } from '../types.ts'
import { ingressTables } from '../../../services/net/ingress.ts'

/**
 * Reduces the old and new network states to the parts that a change affects. Diffing the plans of
 * the reduced states gives the same result as diffing the plans of the full states, but at a cost
 * proportional to the size of the change.
 * @returns undefined if a network was added or removed
 */
export function touched(
  before: NetworkState,
  after: NetworkState,
): readonly [NetworkState, NetworkState] | undefined {
  const [old, now] = [new Map<string, NetworkTable>(), new Map<string, NetworkTable>()]
  const changes = tableChanges(before.networks, after.networks)
  for (const { before: was, after: table, ...rows } of changes) {
    if (!was || !table) return undefined
    const parts = hasSameFrame(was, table) ? partsOf(was, table, rows, after.nodeId) : [was, table]
    old.set(table.networkId, parts[0])
    now.set(table.networkId, parts[1])
  }
  // A published port can have tasks on both ingress networks.
  if (ingressTables(after.networks).length > 1) return [before, after]
  // A change to the list of peer nodes affects every network.
  if (!hasSame(before.peers, after.peers)) return [before, after]
  if (before.authPorts !== after.authPorts || before.openToHost !== after.openToHost)
    return [before, after]
  return [
    { ...before, networks: old },
    { ...after, networks: now },
  ]
}

/**
 * Selects the added and removed endpoints, plus all other endpoints with the same address or
 * service, because forwarding is planned per address and load balancing per service. One virtual IP
 * and one local task are also included, because their presence affects the plan.
 */
function partsOf(
  before: NetworkTable,
  after: NetworkTable,
  { removed, added }: Pick<EndpointTableDiff, 'removed' | 'added'>,
  nodeId: string,
): readonly [NetworkTable, NetworkTable] {
  const rows = [...removed, ...added]
  const addresses = new Set(rows.map(row => row.address))
  const serviceIds = new Set(rows.map(row => row.serviceId))
  // Standalone containers all have an empty service ID, but are unrelated to each other.
  serviceIds.delete('')
  const isRemoved = new Set(removed)
  const own = before.endpoints.find(row => row.nodeId === nodeId && !isRemoved.has(row))
  const balanced = before.services.find(({ virtualIp }) => virtualIp !== '')
  if (before.ingress) addSharers(before.services, serviceIds)
  const services = before.services.filter(
    service => service === balanced || serviceIds.has(service.serviceId),
  )
  const gateways = before.gateways.filter(gateway => gateway.nodeId === nodeId)
  const isTouched = (row: EndpointEntry): boolean =>
    serviceIds.has(row.serviceId) || addresses.has(row.address) || row === own
  const old = before.endpoints.filter(isTouched)
  const kept = old.filter(row => !isRemoved.has(row))
  // If several endpoints share an address, the last one may take precedence, so order matters. In
  // that case, filter the whole new table. Otherwise, reuse the endpoints already filtered from the
  // old table.
  const isShared = kept.some(row => addresses.has(row.address))
  const now = isShared ? after.endpoints.filter(isTouched) : [...kept, ...added]
  const partOf = (table: NetworkTable, endpoints: readonly EndpointEntry[]): NetworkTable => ({
    ...table,
    services,
    gateways,
    endpoints,
  })
  return [partOf(before, old), partOf(after, now)]
}

/**
 * Adds the services that share a published port with any service in `serviceIds`. They are affected
 * too, because if several services publish the same port, the first one gets it.
 */
function addSharers(services: readonly ServiceEntry[], serviceIds: Set<string>): void {
  const keysOf = ({ ports }: ServiceEntry): string[] => ports.map(portKey)
  const touchedPorts = new Set(
    services.filter(({ serviceId }) => serviceIds.has(serviceId)).flatMap(keysOf),
  )
  for (const service of services)
    if (keysOf(service).some(key => touchedPorts.has(key))) serviceIds.add(service.serviceId)
}

function hasSame<K, V>(a: ReadonlyMap<K, V>, b: ReadonlyMap<K, V>): boolean {
  return a === b || (a.size === b.size && [...a].every(([key, value]) => b.get(key) === value))
}
