import { addTo } from '../../../runtime/collections.ts'
import {
  ClientIp,
  EndpointState,
  PublishMode,
  type EndpointEntry,
  type NetworkTable,
  type Port,
  type ServiceEntry,
} from '../../../proto/index.ts'
import {
  bindsAllAddresses,
  bindsSubnet,
  hostAddressesOverlap,
  isPort,
} from '../../../services/net/port.ts'
import { ipToNumber, tryIpToNumber, canonicalIp } from '../../../services/net/ip.ts'
import { PROTOCOLS } from '../../../services/format/ports.ts'
import type { MeshMembers } from '../../../services/net/ingress.ts'

// Selects the tasks that receive new connections to a service, which are those in the READY state.
// Established connections stay with their task, because the kernel only consults these lists for
// the first packet.

export type L4 = (typeof PROTOCOLS)[number]

/** A service's virtual address on one network. */
export interface VirtualService {
  readonly address: string
  /** Addresses of the tasks that receive new connections. If empty, connections are refused. */
  readonly backends: readonly string[]
}

/** A port that is published through the routing mesh and open on this node. */
export interface MeshPort {
  readonly protocol: L4
  readonly published: number
  /** The local address that the port is bound to, or empty for all of the node's addresses. */
  readonly hostIp: string
  readonly clientIp: ClientIp
  readonly backends: readonly PortBackend[]
}

export interface PortBackend {
  readonly address: string
  /** Container port. It can differ between tasks during an update that changes it. */
  readonly target: number
}

/** Returns a network's virtual IPs, sorted by address. */
export function virtualServices(table: NetworkTable, nodeId: string): VirtualService[] {
  const ready = readyByService(table)
  return table.services
    .flatMap(({ serviceId, virtualIp: own, inheritedVirtualIps }) =>
      [own, ...inheritedVirtualIps].map(virtualIp => ({ serviceId, virtualIp })),
    )
    .filter(({ virtualIp }) => tryIpToNumber(virtualIp) !== undefined)
    .map(({ serviceId, virtualIp }) => ({
      address: canonicalIp(virtualIp),
      backends: backendsOf(ready, serviceId, nodeId).map(entry => canonicalIp(entry.address)),
    }))
    .sort((a, b) => ipToNumber(a.address) - ipToNumber(b.address))
}

/**
 * Returns the published ports of the ingress network, sorted. Ports in `local` mode route only to
 * this node's tasks. The managers never assign a port to two services; if that happens anyway, the
 * first service wins.
 * @param own the host's addresses; a port that is published on a CIDR is opened on every host
 * address within that CIDR
 */
export function meshPorts(
  table: MeshMembers,
  nodeId: string,
  own: readonly string[] = [],
): MeshPort[] {
  const ready = readyByService(table)
  const ports = new Map<string, MeshPort>()
  for (const service of table.services)
    for (const port of service.ports) {
      const mesh = meshPort(ready, service, port, nodeId)
      if (mesh === undefined) continue
      const hostIps = bindsSubnet(port)
        ? own.filter(hostIp => hostAddressesOverlap(port, { hostIp }))
        : [mesh.hostIp]
      for (const hostIp of hostIps) {
        const placed = { ...mesh, hostIp }
        if (!ports.has(portName(placed))) ports.set(portName(placed), placed)
      }
    }
  return [...ports.values()].sort(
    (a, b) =>
      a.published - b.published ||
      a.protocol.localeCompare(b.protocol) ||
      a.hostIp.localeCompare(b.hostIp),
  )
}

/** A port whose connections pass through the relay. `hostIp` may be a network in CIDR form. */
export type RelayedPort = Pick<MeshPort, 'published' | 'hostIp' | 'backends'>

export function relayedPorts(table: MeshMembers, nodeId: string): RelayedPort[] {
  const services = table.services.filter(({ ports }) => ports.some(isRelayed))
  if (services.length === 0) return []
  const ready = readyByService(table)
  return services.flatMap(service =>
    service.ports.filter(isRelayed).flatMap(port => {
      const mesh = meshPort(ready, service, port, nodeId)
      return mesh === undefined ? [] : { ...mesh, hostIp: port.hostIp }
    }),
  )
}

/** Formats a published port, such as `8080/tcp` or `10.0.0.5:8080/tcp`. */
export function portName({
  published,
  protocol,
  hostIp,
}: Pick<MeshPort, 'published' | 'protocol' | 'hostIp'>): string {
  return `${hostIp === '' ? '' : `${hostIp}:`}${published}/${protocol}`
}

/** Whether the port's IPv4 connections also pass through the relay. */
export function isRelayed({ clientIp }: Pick<MeshPort, 'clientIp'>): boolean {
  return clientIp === ClientIp.PROXY_PROTOCOL
}

function meshPort(
  ready: ReadyTasks,
  { serviceId }: ServiceEntry,
  port: Port,
  nodeId: string,
): MeshPort | undefined {
  const protocol = PROTOCOLS[port.protocol]
  const known = protocol !== undefined && isPort(port.published) && isPort(port.target)
  if (!known || port.mode === PublishMode.HOST) return undefined
  const hostIp = bindsAllAddresses(port) || bindsSubnet(port) ? '' : canonicalIp(port.hostIp)
  const tasks = backendsOf(ready, serviceId, nodeId).filter(
    entry => port.mode !== PublishMode.LOCAL || entry.nodeId === nodeId,
  )
  // During an update, the tasks of the other revision may not listen on the port.
  const declaring = tasks.filter(
    ({ ports }) =>
      ports.length === 0 ||
      ports.some(({ published, target }) => published === port.published || target === port.target),
  )
  const backends = (declaring.length > 0 ? declaring : tasks).map(({ address, ports }) => {
    const own = ports.find(
      other =>
        other.protocol === port.protocol &&
        other.published === port.published &&
        other.hostIp === port.hostIp,
    )
    return { address: canonicalIp(address), target: own?.target ?? port.target }
  })
  return { protocol, published: port.published, hostIp, clientIp: port.clientIp, backends }
}

/** READY tasks by service. */
type ReadyTasks = ReadonlyMap<string, readonly EndpointEntry[]>

/**
 * If a service has no READY task, its UNREPLACED tasks are used rather than refusing connections.
 * They keep running if their agent exits or their engine freezes before they are stopped.
 */
function readyByService({ endpoints }: MeshMembers): ReadyTasks {
  const ready = new Map<string, EndpointEntry[]>()
  const unreplaced: EndpointEntry[] = []
  for (const entry of endpoints) {
    if (entry.state === EndpointState.ENDPOINT_READY) addTo(ready, entry.serviceId, entry)
    if (entry.state === EndpointState.ENDPOINT_UNREPLACED) unreplaced.push(entry)
  }
  for (const entry of unreplaced.filter(({ serviceId }) => !ready.has(serviceId)))
    addTo(ready, entry.serviceId, entry)
  return ready
}

/**
 * Returns the READY tasks of a service, sorted by address and rotated by a hash of the node ID.
 * Each node does round-robin from the start of its list. Without the rotation, the first connection
 * on every node would go to the same task.
 */
function backendsOf(ready: ReadyTasks, serviceId: string, nodeId: string): EndpointEntry[] {
  const all = ready.get(serviceId) ?? []
  const listening = all.filter(({ weight }) => weight > 0)
  const entries = listening.length > 0 ? listening : all
  const byAddress = new Map(entries.map(entry => [ipToNumber(entry.address), entry]))
  const sorted = [...byAddress].sort(([a], [b]) => a - b).map(([, entry]) => entry)
  const first = sorted.length === 0 ? 0 : hash(nodeId) % sorted.length
  return [...sorted.slice(first), ...sorted.slice(0, first)]
}

/** Computes the 32-bit FNV-1a hash of a string. */
function hash(text: string): number {
  let value = 0x811c9dc5
  for (const char of text) value = Math.imul(value ^ (char.codePointAt(0) ?? 0), 0x01000193)
  return value >>> 0
}
