import { addTo } from '../../../runtime/collections.ts'
import {
  EncryptionStep,
  EndpointState,
  type EndpointEntry,
  type NetworkTable,
  type NodePeer,
} from '../../../proto/index.ts'
import { StatusError, toStatusError } from '../../../runtime/errors.ts'
import { ipToNumber, macOf, numberToIp, canonicalIp } from '../../../services/net/ip.ts'
import {
  formatIpv6Cidr,
  ipv6ToNumber,
  numberToIpv6,
  parseIpv6Cidr,
} from '../../../services/net/ipv6.ts'
import { containerMtu, WIREGUARD_OVERHEAD_BYTES } from '../../../services/net/mtu.ts'
import { virtualServices, type VirtualService } from './balance.ts'
import { ingressOf, type Ingress } from './ingress.ts'
import { HOP_ADDRESS, HOP_MAC } from './mesh.ts'
import { planSubnets, type SubnetPlans } from './subnets.ts'
import type { NetworkState } from '../types.ts'
import type { TunnelPeer, TunnelPlan } from '../wireguard/config.ts'
import { isKey } from '../wireguard/key.ts'
import { ENCRYPTED_VXLAN_PORT, VXLAN_PORT } from '../../../services/net/reserved-ports.ts'

// The desired kernel state of this node, as plain data. Every value that appears on a command line
// (addresses, MAC addresses and VNIs) is built from numbers in this module, so user input never
// reaches a command line.

export const BRIDGE_PREFIX = 'ovb'
export const VXLAN_PREFIX = 'ovx'

/** An address on the network that belongs to another node. */
export interface RemoteEndpoint {
  readonly address: string
  readonly mac: string
  /**
   * Data-path address of the remote node. Empty if no node has the address, in which case the
   * bridge rewrites the frame's MAC address.
   */
  readonly via: string
  /** The container's IPv6 address, which maps to the same MAC address as its IPv4 address. */
  readonly ipv6?: string
}

/**
 * A container's two MAC addresses: `known` is the address that other nodes send to, and `real` is
 * the address that the engine assigned.
 */
export interface MacRewrite {
  readonly known: string
  readonly real: string
}

export interface Ipv6Plan {
  /** Canonical CIDR. */
  readonly subnet: string
  readonly prefix: number
  /**
   * The bridge's address. It is the same on every node, so containers always use their own node as
   * the gateway.
   */
  readonly gateway: string
}

/** The settings of a VXLAN device that depend on the network's encryption. */
export type VxlanPlan = Pick<NetworkPlan, 'vxlan' | 'local' | 'port' | 'encrypted' | 'bound'>

/** One overlay on this node. */
export interface NetworkPlan extends SubnetPlans {
  /** Undefined if the network is IPv4 only. */
  readonly ipv6: Ipv6Plan | undefined
  readonly id: string
  readonly name: string
  readonly vni: number
  readonly bridge: string
  readonly vxlan: string
  /** This node's address in the network's main subnet. */
  readonly gateway: string
  /**
   * The gateway address that is shown to users. Every node responds on this address. Empty if the
   * network has none.
   */
  readonly sharedGateway: string
  readonly mac: string
  readonly mtu: number
  /** Underlay address from which frames are sent. */
  readonly local: string
  readonly port: number
  /** Whether this network's traffic between nodes goes only through WireGuard. */
  readonly encrypted: boolean
  /**
   * Whether the network is encrypted and does not use VXLAN, so that task packets are routed
   * directly into the tunnel.
   */
  readonly routed: boolean
  /** Whether the network uses the tunnel device. See withoutTunnel() for when it does not. */
  readonly bound: boolean
  /**
   * While the network is being encrypted, a second VXLAN device that only receives, from the nodes
   * that are one step ahead or behind.
   */
  readonly receiver?: VxlanPlan
  readonly internal: boolean
  /** Set if its containers reach only each other. Lists the gateways of all nodes. */
  readonly sealed?: { readonly gateways: readonly string[] }
  /**
   * Whether the network has load-balanced services, or is sealed. Bridge filtering and hairpin mode
   * are only enabled in these cases, because both cost CPU time.
   */
  readonly balanced: boolean
  /** Virtual IPs of the network's services, sorted by address. */
  readonly virtual: readonly VirtualService[]
  /** Addresses of the tasks on this node, sorted. */
  readonly own: readonly string[]
  /**
   * Local tasks whose container's MAC address differs from the one derived from its IP address.
   * Sorted by the derived MAC address.
   */
  readonly renamed: readonly MacRewrite[]
  /** Only set for the ingress network, which carries published ports. */
  readonly ingress: Ingress | undefined
  /** The network's addresses on other nodes, sorted. */
  readonly stations: readonly RemoteEndpoint[]
}

export interface DataPlanePlan {
  /** Overlay networks, sorted by VNI. */
  readonly networks: readonly NetworkPlan[]
  /**
   * Underlay addresses of the other nodes. Only these addresses may send VXLAN packets to this
   * node.
   */
  readonly peers: readonly string[]
  /** This node's WireGuard configuration. Undefined without an encrypted network or a peer. */
  readonly tunnel: TunnelPlan | undefined
  /** Networks that this node must not configure, each mapped to the error that explains why. */
  readonly refused: ReadonlyMap<string, StatusError>
  /** Warnings about missing information that does not prevent a network from being set up. */
  readonly warnings: readonly string[]
}

export type IngressPlan = NetworkPlan & { readonly ingress: Ingress }

/** Returns the ingress networks, of which there are two while one is retiring. */
export function ingressPlans(networks: readonly NetworkPlan[]): readonly IngressPlan[] {
  return networks.filter((network): network is IngressPlan => network.ingress !== undefined)
}

export function bridgeName(vni: number): string {
  return BRIDGE_PREFIX + vni.toString(16)
}

export function vxlanName(vni: number): string {
  return VXLAN_PREFIX + vni.toString(16)
}

/** Names of the devices that a network needs. */
export function devicesOf(network: NetworkPlan): readonly string[] {
  return [network.bridge, ...vxlansOf(network)]
}

export function vxlansOf({ vxlan, routed, receiver }: NetworkPlan): readonly string[] {
  if (routed) return []
  return receiver ? [vxlan, receiver.vxlan] : [vxlan]
}

/** Whether the network sends or receives through WireGuard. */
export function usesTunnel({ encrypted, receiver }: NetworkPlan): boolean {
  return encrypted || receiver !== undefined
}

/**
 * Whether a device belongs to Skein. This includes bridges that the engine created because Skein's
 * bridge was missing.
 */
export function isSkeinDevice(name: string): boolean {
  return /^ov[bx][0-9a-f]{1,6}(_[0-9]{1,2})?$/.test(name)
}

/**
 * Returns a node's first address on a network, or undefined if the managers have not assigned one
 * yet.
 */
export function gatewayOf(table: NetworkTable, nodeId: string): string | undefined {
  return table.gateways.find(gateway => gateway.nodeId === nodeId)?.address
}

/**
 * Plans every network that has a gateway for this node.
 * @param underlayMtu MTU in bytes of the device that has the node's data-path address
 * @param own addresses of the host
 */
export function planNetworks(
  state: NetworkState,
  underlayMtu: number,
  own: readonly string[] = [],
): DataPlanePlan {
  const networks: NetworkPlan[] = []
  const rejected = new Map<string, StatusError>()
  const unknownPeers = new Map<string, string>()
  for (const table of state.networks.values()) {
    if (gatewayOf(table, state.nodeId) === undefined) continue
    try {
      networks.push(planNetwork(table, state, underlayMtu, own, unknownPeers))
    } catch (error) {
      const { code, message } = toStatusError(error)
      rejected.set(
        table.networkId,
        new StatusError(code, `network ${table.name}: ${message}`, { cause: error }),
      )
    }
  }
  const peers = [...state.peers.values()].filter(peer => peer.nodeId !== state.nodeId)
  const plan = {
    networks: networks.sort((a, b) => a.vni - b.vni),
    tunnel:
      state.checksTunnel || networks.some(usesTunnel)
        ? {
            mtu: underlayMtu - WIREGUARD_OVERHEAD_BYTES,
            peers: tunnelPeers(peers, state.natAddress ?? state.address, networks),
            ...(state.natAddress !== undefined && { natAddress: canonicalIp(state.natAddress) }),
          }
        : undefined,
    peers: [...new Set(peers.map(peer => canonicalIp(peer.address)))].sort(),
    refused: rejected,
    warnings: [...unknownPeers.values()],
  }
  return peers.length === 0 ? withoutTunnel(plan) : plan
}

/**
 * Confines the encrypted networks to this node, where they work without WireGuard. They have no
 * route or forwarding entry to another node, so nothing can be sent unencrypted.
 */
export function withoutTunnel(plan: DataPlanePlan): DataPlanePlan {
  const networks = plan.networks.map(network => {
    const { bound, receiver, stations } = network
    if (bound)
      return { ...network, bound: false, stations: stations.filter(({ via }) => via === '') }
    return receiver ? { ...network, receiver: { ...receiver, bound: false } } : network
  })
  return { ...plan, networks, tunnel: undefined }
}

function tunnelPeers(
  peers: readonly NodePeer[],
  own: string,
  networks: readonly NetworkPlan[],
): TunnelPeer[] {
  const byNode = new Map<string, string[]>()
  for (const { stations } of networks.filter(({ routed }) => routed))
    for (const { via, address } of stations) addTo(byNode, via, address)
  return peers
    .filter(({ address, wireguardPublicKey }) => address !== '' && isKey(wireguardPublicKey))
    .map(({ address, wireguardPublicKey }) => ({
      publicKey: wireguardPublicKey,
      address: canonicalIp(address),
      stations: byNode.get(canonicalIp(address)) ?? [],
      isCalled: ipToNumber(own) < ipToNumber(address),
    }))
    .sort((a, b) => ipToNumber(a.address) - ipToNumber(b.address))
}

function planNetwork(
  table: NetworkTable,
  state: NetworkState,
  underlayMtu: number,
  own: readonly string[],
  unknownPeers: Map<string, string>,
): NetworkPlan {
  const { vni } = table
  if (!Number.isInteger(vni) || vni < 1 || vni > 0xffffff)
    throw new StatusError('InvalidArgument', `VXLAN ID ${vni} is out of range (1 to 16777215)`)
  const bridge = bridgeName(vni)
  const { main, added } = planSubnets(table, state.nodeId, bridge)
  const { gateway } = main
  const virtual = table.ingress ? [] : virtualServices(table, state.nodeId)
  return {
    id: table.networkId,
    name: table.name,
    vni,
    bridge,
    ...planVxlans(table, state),
    ipv6: ipv6Of(table),
    main,
    added,
    gateway,
    sharedGateway:
      table.ingress || table.sharedGateway === '' ? '' : canonicalIp(table.sharedGateway),
    mac: macOf(gateway),
    mtu: table.mtu > 0 ? table.mtu : containerMtu(underlayMtu, table),
    routed: table.routed,
    internal: table.internal,
    ...(table.sealed && {
      sealed: { gateways: table.gateways.map(({ address }) => canonicalIp(address)) },
    }),
    balanced: table.ingress || table.sealed === true || virtual.length > 0,
    virtual,
    own: table.endpoints
      .filter(entry => entry.nodeId === state.nodeId)
      .map(entry => canonicalIp(entry.address))
      .sort(),
    renamed: renamedOf(table, state.nodeId),
    ingress: table.ingress
      ? ingressOf(table, [...holders(table.endpoints)], state, own)
      : undefined,
    stations: remoteEndpointsOf(table, state, unknownPeers),
  }
}

/** @see docs/design/network.md#encrypting-a-network-in-place */
function planVxlans(
  { vni, encrypted, encryptionStep: step }: NetworkTable,
  { address, natAddress }: NetworkState,
): VxlanPlan & Pick<NetworkPlan, 'receiver'> {
  const name = vxlanName(vni)
  const plain = {
    vxlan: name,
    local: canonicalIp(address),
    port: VXLAN_PORT,
    encrypted: false,
    bound: false,
  }
  const tunnelled = {
    // The two devices exist together for a while, and older kernels cannot rename one that is up.
    vxlan: step ? `${name}_0` : name,
    // A NAT cannot translate packets inside the tunnel, so they carry the address that peers know.
    local: canonicalIp(natAddress ?? address),
    port: ENCRYPTED_VXLAN_PORT,
    encrypted: true,
    bound: true,
  }
  if (step === EncryptionStep.ENCRYPTION_RECEIVING) return { ...plain, receiver: tunnelled }
  if (step === EncryptionStep.ENCRYPTION_SENDING) return { ...tunnelled, receiver: plain }
  return encrypted ? tunnelled : plain
}

function ipv6Of({ ipv6Subnet, ipv6Gateway }: NetworkTable): Ipv6Plan | undefined {
  if (ipv6Subnet === '') return undefined
  const cidr = parseIpv6Cidr(ipv6Subnet)
  const gateway = numberToIpv6(ipv6ToNumber(ipv6Gateway))
  return { subnet: formatIpv6Cidr(cidr), prefix: cidr.prefix, gateway }
}

function renamedOf(table: NetworkTable, nodeId: string): MacRewrite[] {
  return [
    ...holders(table.endpoints.filter(entry => entry.nodeId === nodeId && MAC.test(entry.mac))),
  ]
    .map(({ address, mac }) => ({ known: macOf(address), real: mac.toLowerCase() }))
    .filter(({ known, real }) => known !== real)
    .sort((a, b) => (a.known < b.known ? -1 : 1))
}

/**
 * Returns the gateways and tasks of the other nodes. For the ingress network, also includes the
 * dummy next hop for replies.
 */
function remoteEndpointsOf(
  table: NetworkTable,
  state: NetworkState,
  unknownPeers: Map<string, string>,
): RemoteEndpoint[] {
  const stations = new Map<number, RemoteEndpoint>()
  if (table.ingress)
    stations.set(ipToNumber(HOP_ADDRESS), { address: HOP_ADDRESS, mac: HOP_MAC, via: '' })
  const vias = new Map<string, string | undefined>()
  const viaOf = (nodeId: string): string | undefined => {
    if (!vias.has(nodeId)) vias.set(nodeId, dataPathOf(nodeId, table, state, unknownPeers))
    return vias.get(nodeId)
  }
  const add = (address: string, nodeId: string, mac?: string, ipv6 = ''): void => {
    const via = viaOf(nodeId)
    if (via === undefined) return
    const value = ipToNumber(address)
    const station = { address: numberToIp(value), mac: mac ?? macOf(value), via }
    const isReached = ipv6 !== '' && table.ipv6Subnet !== ''
    stations.set(
      value,
      isReached ? { ...station, ipv6: numberToIpv6(ipv6ToNumber(ipv6)) } : station,
    )
  }
  // A node's bridge has a single MAC address, derived from its first address.
  const macs = new Map<string, string>()
  for (const { nodeId, address } of table.gateways) {
    const mac = macs.getOrInsertComputed(nodeId, () => macOf(address))
    add(address, nodeId, mac)
  }
  // Use the MAC address derived from the IP address. The MAC address that the engine assigns
  // changes on every start, and local containers would cache the old address for up to a minute.
  // The task's node rewrites the derived MAC address to the real one.
  for (const entry of holders(table.endpoints))
    add(entry.address, entry.nodeId, undefined, entry.ipv6Address)
  return [...stations].sort(([a], [b]) => a - b).map(([, station]) => station)
}

/**
 * Returns the data-path address of another node, or undefined if the node is the local node or
 * cannot be reached.
 */
function dataPathOf(
  nodeId: string,
  table: NetworkTable,
  state: NetworkState,
  unknownPeers: Map<string, string>,
): string | undefined {
  if (nodeId === state.nodeId) return undefined
  const peer = state.peers.get(nodeId)
  const warnMissing = (what: string, key: string): undefined =>
    void unknownPeers.set(key, `node ${nodeId} has ${what} cannot be reached`)
  if (peer === undefined || peer.address === '')
    return warnMissing('no data-path address yet, so its tasks', nodeId)
  const lacksKey = table.encrypted && !isKey(peer.wireguardPublicKey)
  // A joining node is on the ingress network before it has connected, and has no tasks yet.
  if (lacksKey && table.ingress) return undefined
  if (lacksKey)
    return warnMissing(
      'not announced a WireGuard key yet, so its tasks on encrypted networks',
      `${nodeId} key`,
    )
  return canonicalIp(peer.address)
}

const MAC = /^[0-9a-f]{2}(:[0-9a-f]{2}){5}$/i

/**
 * Returns one endpoint per address. Duplicates occur while a static address is moving to a new
 * task, because both tasks then have the address.
 */
function holders(entries: readonly EndpointEntry[]): Iterable<EndpointEntry> {
  const byAddress = new Map<string, EndpointEntry>()
  for (const entry of entries) {
    const other = byAddress.get(entry.address)
    if (other === undefined || claim(entry) >= claim(other)) byAddress.set(entry.address, entry)
  }
  return byAddress.values()
}

function claim(entry: EndpointEntry): number {
  if (entry.state === EndpointState.ENDPOINT_READY) return 3
  if (entry.state === EndpointState.ENDPOINT_UNCONFIRMED) return 2
  return entry.state === EndpointState.ENDPOINT_STARTING ? 1 : 0
}
