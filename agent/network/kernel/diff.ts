import { equal } from '../../../runtime/equal.ts'
import { macOf } from '../../../services/net/ip.ts'
import { diffMeshRules } from './mesh-rules.ts'
import { BRIDGE_FILTER, bridgesToKeep } from './bridge-filter.ts'
import {
  ROUTE_PROTOCOL,
  type BridgePort,
  type DeviceAddress,
  type FdbState,
  type KernelState,
  type LinkState,
  type ManagedRoute,
  type VxlanState,
  vxlanAlias,
} from './kernel.ts'
import { HOP_ADDRESS, MESH_TABLE, RETIRING_TABLE } from '../plan/mesh.ts'
import { devicesOf, isSkeinDevice, type NetworkPlan } from '../plan/plan.ts'
import { occupiedSubnets } from '../plan/subnets.ts'
import { announcements, isMet, type Sysctl, desiredSysctls } from './sysctls.ts'
import { WIREGUARD_DEVICE } from '../wireguard/config.ts'
import { diffTunnelled, tunnelledNow, tunnelledOn } from '../wireguard/routes.ts'

// Computes the difference between the kernel state and the plan, as commands for `ip -batch` and
// `bridge -batch`. Every pass compares every property, because a VXLAN device with one wrong flag
// looks healthy but carries no traffic.

const VXLAN_TTL = 64
/**
 * Hairpin mode allows a frame to leave through the port that it arrived on. This is needed when the
 * load balancer sends a task's connection back to the same task.
 */
const HAIRPIN = ' hairpin on'
/** `ip link set` arguments that make a bridge pass its frames through the packet filter. */
const FILTERED = ' type bridge nf_call_iptables 1'
const NO_FDB: FdbState = { self: new Map(), master: new Set(), sticky: new Set() }

/**
 * One command in a batch, with the ID of the network that a failure is attributed to. The ID is
 * empty for cleanup commands.
 */
export interface BatchCommand {
  readonly networkId: string
  readonly text: string
}

/** Kernel changes, listed in the order in which they must be applied. */
export interface KernelChanges {
  readonly ip: readonly BatchCommand[]
  readonly bridge: readonly BatchCommand[]
  readonly sysctls: readonly Sysctl[]
}

export function changeCount(changes: KernelChanges): number {
  return changes.ip.length + changes.bridge.length + changes.sysctls.length
}

/**
 * Returns the changes that repair drift caused by other programs. Two cases do not count as drift:
 * a new container's bridge port that lacks the hairpin flag, and bridges that are filtered because
 * the engine enabled filtering globally.
 */
export function driftOf({ ip, bridge, sysctls }: KernelChanges): readonly BatchCommand[] {
  const settings = sysctls
    .filter(({ key }) => key !== BRIDGE_FILTER)
    .map(({ networkId, key, value }) => ({ networkId, text: `${key}=${value}` }))
  return [
    ...ip.filter(({ networkId, text }) => networkId !== '' || !text.endsWith(FILTERED)),
    ...bridge.filter(({ text }) => !text.endsWith(HAIRPIN)),
    ...settings,
  ]
}

/**
 * Returns the changes needed for the kernel to have exactly the overlays in `networks`.
 * @param held devices of removed networks whose containers are still running; these are left
 * unchanged
 */
export function diffKernel(
  have: KernelState,
  networks: readonly NetworkPlan[],
  held: ReadonlySet<string> = new Set(),
): KernelChanges {
  const ip: BatchCommand[] = diffMeshRules(have.markRules, networks)
  const bridge: BatchCommand[] = []
  const wanted = new Set(networks.flatMap(devicesOf))
  for (const name of have.links.keys())
    if (isSkeinDevice(name) && !wanted.has(name) && !held.has(name))
      ip.push({ networkId: '', text: `link del ${name}` })
  for (const network of networks) {
    const diff = diffNetwork(have, network)
    ip.push(...diff.ip.map(text => ({ networkId: network.id, text })))
    bridge.push(...diff.bridge.map(text => ({ networkId: network.id, text })))
  }
  ip.push(...diffTunnelled(tunnelledNow(have.routes), tunnelledOn(networks)))
  const sysctls = desiredSysctls(networks).filter(
    wanted => !isMet(wanted, have.sysctls.get(wanted.key)),
  )
  sysctls.push(...announcements(have, networks))
  const kept = bridgesToKeep(have, networks)
  if (kept !== undefined) {
    ip.push(...kept.map(name => ({ networkId: '', text: `link set ${name}${FILTERED}` })))
    sysctls.push({ networkId: '', key: BRIDGE_FILTER, value: '0' })
  }
  return { ip, bridge, sysctls }
}

interface Batches {
  readonly ip: string[]
  readonly bridge: string[]
}

function diffNetwork(have: KernelState, want: NetworkPlan): Batches {
  const out: Batches = { ip: [], bridge: [] }
  const bridge = diffBridge(have, want, out)
  if (!want.routed) {
    const vxlan = diffVxlan(have, want, out)
    diffRemoteEndpoints(entriesOf(have, want, bridge !== undefined, vxlan !== undefined), want, out)
  }
  if (want.receiver) diffVxlan(have, { ...want, ...want.receiver }, out)
  diffRoutes(bridge === undefined ? [] : have.routes, want, out)
  out.bridge.push(...diffPorts([...have.links.values()], want))
  return out
}

/** Returns the commands that set missing hairpin flags on container ports. */
export function diffPorts(
  ports: readonly BridgePort[],
  { balanced, bridge }: NetworkPlan,
): string[] {
  if (!balanced) return []
  return ports
    .filter(({ master, name, port }) => master === bridge && !isSkeinDevice(name) && !port?.hairpin)
    .map(({ name }) => `link set dev ${name}${HAIRPIN}`)
}

/** @returns the existing bridge, or undefined if a new one has to be created */
function diffBridge(have: KernelState, want: NetworkPlan, { ip }: Batches): LinkState | undefined {
  const name = want.bridge
  let link = have.links.get(name)
  if (link !== undefined && link.kind !== 'bridge') {
    ip.push(`link del ${name}`)
    link = undefined
  }
  if (link === undefined) ip.push(`link add ${name} type bridge`)
  if (link?.mac !== want.mac) ip.push(`link set ${name} address ${want.mac}`)
  if (link === undefined || link.nfCallIptables !== want.balanced)
    ip.push(`link set ${name} type bridge nf_call_iptables ${want.balanced ? 1 : 0}`)
  if (link?.mtu !== want.mtu) ip.push(`link set ${name} mtu ${want.mtu}`)
  if (link?.up !== true) ip.push(`link set ${name} up`)
  diffAddresses(link === undefined ? [] : (have.addresses.get(name) ?? []), want, ip)
  diffIpv6Address(link === undefined ? [] : (have.ipv6Addresses.get(name) ?? []), want, ip)
  for (const { bridge: other } of occupiedSubnets(want)) {
    if (other === name || link?.alternativeNames.includes(other) === true) continue
    // If the engine started before this bridge existed, it created its own bridge under the
    // alternative name. That bridge was deleted above.
    ip.push(`link property add dev ${name} altname ${other}`)
    for (const port of have.links.values())
      if (port.master === other) ip.push(`link set ${port.name} master ${name}`)
  }
  return link
}

/**
 * Preserves the order of the addresses, because the engine replaces the first address with its
 * configured gateway.
 */
function diffAddresses(have: readonly DeviceAddress[], want: NetworkPlan, ip: string[]): void {
  const textOf = ({ address, prefix }: DeviceAddress): string => `${address}/${prefix}`
  const wanted = occupiedSubnets(want).map(({ gateway, prefix }) => `${gateway}/${prefix}`)
  const wrong = have.findIndex((address, at) => textOf(address) !== wanted[at])
  const kept = wrong < 0 ? have.length : wrong
  for (const address of have.slice(kept)) ip.push(`addr del ${textOf(address)} dev ${want.bridge}`)
  for (const text of wanted.slice(kept)) ip.push(`addr replace ${text} brd + dev ${want.bridge}`)
}

/**
 * Sets the address without duplicate address detection (`nodad`), because every node's bridge has
 * the same address.
 */
function diffIpv6Address(
  have: readonly DeviceAddress[],
  { bridge, ipv6 }: NetworkPlan,
  ip: string[],
): void {
  if (ipv6 === undefined) return
  const wanted = `${ipv6.gateway}/${ipv6.prefix}`
  const present = have.map(({ address, prefix }) => `${address}/${prefix}`)
  for (const text of present) if (text !== wanted) ip.push(`addr del ${text} dev ${bridge}`)
  if (!present.includes(wanted)) ip.push(`addr replace ${wanted} dev ${bridge} nodad`)
}

/** @returns the existing VXLAN device, or undefined if a new one has to be created */
function diffVxlan(have: KernelState, want: NetworkPlan, out: Batches): LinkState | undefined {
  const name = want.vxlan
  let link = have.links.get(name)
  if (link !== undefined && !equal(link.vxlan, tunnelOf(want))) {
    // Recreate the device, because these properties cannot be changed after creation.
    out.ip.push(`link del ${name}`)
    link = undefined
  }
  if (link === undefined)
    out.ip.push(
      `link add ${name} type vxlan id ${want.vni} local ${want.local}${boundTo(want)} dstport ${want.port} nolearning ttl ${VXLAN_TTL}`,
    )
  const alias = vxlanAlias(tunnelOf(want))
  if (link?.alias !== alias) out.ip.push(`link set ${name} alias ${alias}`)
  if (link?.mtu !== want.mtu) out.ip.push(`link set ${name} mtu ${want.mtu}`)
  if (link?.master !== want.bridge) out.ip.push(`link set ${name} master ${want.bridge}`)
  if (link?.up !== true) out.ip.push(`link set ${name} up`)
  const port = link?.master === want.bridge ? link.port : undefined
  if (port === undefined || port.learning || !port.neighSuppress)
    out.bridge.push(`link set dev ${name} learning off neigh_suppress on`)
  return link
}

/**
 * Binds the VXLAN device of an encrypted network to the tunnel, so that it cannot send if the
 * tunnel is missing.
 */
function boundTo({ bound }: NetworkPlan): string {
  return bound ? ` dev ${WIREGUARD_DEVICE}` : ''
}

/**
 * Formats a remote node as it appears in a forwarding entry. For encrypted networks the entry must
 * specify the tunnel device. Measurements show that the kernel otherwise bypasses the tunnel, even
 * if the VXLAN device is bound to it.
 */
export function remoteOf({ encrypted }: NetworkPlan, via: string): string {
  return encrypted && via !== '' ? `${via} via ${WIREGUARD_DEVICE}` : via
}

function tunnelOf({ vni, local, port, bound }: NetworkPlan): VxlanState {
  const device = bound ? WIREGUARD_DEVICE : ''
  return { vni, local, port, learning: false, ttl: VXLAN_TTL, device }
}

/** The static forwarding and neighbour entries for one network. */
interface Entries {
  readonly fdb: FdbState
  /** MAC addresses by IP address. */
  readonly neighbours: ReadonlyMap<string, string>
}

function entriesOf(
  have: KernelState,
  { bridge, vxlan }: NetworkPlan,
  bridgeStays: boolean,
  vxlanStays: boolean,
): Entries {
  const fdb = vxlanStays ? (have.fdb.get(vxlan) ?? NO_FDB) : NO_FDB
  const inBridge = bridgeStays && have.links.get(vxlan)?.master === bridge
  return {
    fdb: inBridge ? fdb : { ...NO_FDB, self: fdb.self },
    neighbours: (bridgeStays ? have.neighbours.get(bridge) : undefined) ?? new Map(),
  }
}

/**
 * Returns the changes needed to move the kernel from a network's old plan to its new plan. Both
 * plans must have the same devices.
 */
export function diffPlans(before: NetworkPlan, after: NetworkPlan): Batches {
  const out: Batches = { ip: [], bridge: [] }
  if (!after.routed) diffRemoteEndpoints(programmed(before), after, out)
  const tunnelled = diffTunnelled(tunnelledOn([before]).keys(), tunnelledOn([after]))
  out.ip.push(...tunnelled.map(({ text }) => text))
  diffRoutes(routesOf(before), after, out)
  return out
}

/** Returns the entries that the kernel should contain once `plan` has been applied. */
function programmed(plan: NetworkPlan): Entries {
  const { stations } = plan
  const remote = stations.filter(({ via }) => via !== '')
  const master = new Set(stations.map(({ mac }) => mac))
  return {
    fdb: {
      self: new Map(remote.map(({ mac, via }) => [mac, [remoteOf(plan, via)]])),
      master,
      sticky: master,
    },
    neighbours: neighboursOf(plan),
  }
}

/**
 * Updates static forwarding and neighbour entries. MAC learning and flooding are disabled, so a
 * missing entry causes packet loss, and a stale entry sends frames to a node that no longer runs
 * the task.
 */
function diffRemoteEndpoints({ fdb, neighbours }: Entries, want: NetworkPlan, out: Batches): void {
  const { bridge, vxlan, stations } = want
  // An address that is not assigned to any node needs only a bridge entry, because frames sent to
  // it have their destination MAC address rewritten before they reach the VXLAN device.
  const viaByMac = new Map(stations.map(({ mac, via }) => [mac, remoteOf(want, via)]))
  const isRemote = (mac: string): boolean => (viaByMac.get(mac) ?? '') !== ''
  for (const [mac, nodes] of fdb.self)
    for (const node of nodes)
      if (!isRemote(mac)) out.bridge.push(`fdb del ${mac} dev ${vxlan} dst ${node} self`)
  for (const mac of fdb.master)
    if (!viaByMac.has(mac)) out.bridge.push(`fdb del ${mac} dev ${vxlan} master`)
  const [present, flags] = want.ingress ? [fdb.sticky, 'static sticky'] : [fdb.master, 'static']
  for (const [mac, via] of viaByMac) {
    const nodes = fdb.self.get(mac) ?? []
    const self = isRemote(mac) && (nodes.length !== 1 || nodes[0] !== via) ? ` dst ${via} self` : ''
    const master = present.has(mac) ? '' : ' master'
    if (self + master !== '')
      out.bridge.push(`fdb replace ${mac} dev ${vxlan}${self}${master} ${flags}`)
  }
  const macByAddress = neighboursOf(want)
  for (const address of neighbours.keys())
    if (!macByAddress.has(address)) out.ip.push(`neigh del ${address} dev ${bridge}`)
  for (const [address, mac] of macByAddress)
    if (neighbours.get(address) !== mac)
      out.ip.push(`neigh replace ${address} lladdr ${mac} dev ${bridge} nud permanent`)
}

/**
 * Returns MAC addresses by IP address, for both IPv4 and IPv6. The ingress network includes local
 * tasks, so that another stack cannot claim their addresses with ARP.
 */
function neighboursOf({ stations, ingress, own, renamed }: NetworkPlan): Map<string, string> {
  const macs = new Map<string, string>()
  for (const address of ingress ? own : [])
    if (!renamed.some(({ known }) => known === macOf(address))) macs.set(address, macOf(address))
  for (const { address, ipv6, mac } of stations) {
    macs.set(address, mac)
    if (ipv6 !== undefined) macs.set(ipv6, mac)
  }
  return macs
}

/**
 * Returns a network's routes on this node: routes for virtual IPs, for subnets in which the node
 * has no address, and for replies in the routing mesh. Virtual IPs are `local` routes on the
 * bridge, so that the kernel replies to ARP requests for them and so that connections from the host
 * use the gateway as their source address. The shared gateway is also a `local` route.
 */
function routesOf(network: NetworkPlan): ManagedRoute[] {
  const { bridge, gateway, sharedGateway, added, virtual, ingress } = network
  const way = { device: bridge, source: gateway, via: '' }
  const routes = [
    ...virtual.map(({ address }) => ({ ...way, table: 'local', destination: address })),
    ...(sharedGateway === '' ? [] : [{ ...way, table: 'local', destination: sharedGateway }]),
    ...added
      .filter(subnet => subnet.gateway === '')
      .map(({ subnet }) => ({ ...way, table: 'main', destination: subnet })),
  ]
  if (ingress === undefined) return routes
  const table = String(ingress.isRetiring ? RETIRING_TABLE : MESH_TABLE)
  const mesh = { table, device: bridge, source: '', via: HOP_ADDRESS }
  return [...routes, { ...mesh, destination: 'default' }]
}

function diffRoutes(have: readonly ManagedRoute[], want: NetworkPlan, { ip }: Batches): void {
  const nameOf = ({ table, destination, source, via }: ManagedRoute): string =>
    `${table} ${destination} ${source} ${via}`
  const wanted = new Map(routesOf(want).map(route => [nameOf(route), route]))
  for (const route of have) {
    if (route.device !== want.bridge || wanted.delete(nameOf(route))) continue
    const type = route.table === 'local' ? 'local ' : ''
    // The route may have vanished with the bridge's old address. Without the protocol, this would
    // then delete the kernel's own route to the new address or its subnet.
    const where = `dev ${want.bridge} table ${route.table} proto ${ROUTE_PROTOCOL}`
    ip.push(`route del ${type}${route.destination} ${where}`)
  }
  for (const { table, destination, device, source, via } of wanted.values()) {
    const way = via === '' ? `dev ${device}` : `via ${via} dev ${device} onlink`
    const type = table === 'local' ? 'local ' : ''
    const from = source === '' ? '' : ` src ${source}`
    ip.push(
      `route replace ${type}${destination} ${way} table ${table} proto ${ROUTE_PROTOCOL}${from}`,
    )
  }
}
