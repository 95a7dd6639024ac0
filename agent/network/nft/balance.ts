import { ipToNumber } from '../../../services/net/ip.ts'
import { ClientIp } from '../../../proto/index.ts'
import { isRelayed, type MeshPort, type VirtualService } from '../plan/balance.ts'
import { ENTRANCE_MARK, HOP_MAC, MARK, MARK_MASK, MASQUERADE_MARK } from '../plan/mesh.ts'
import { TO_GATEWAY } from './nat.ts'
import { chain, backendChain, hex, map, set, type NftChain, type NftObject } from './text.ts'
import { ingressPlans, vxlansOf, type NetworkPlan } from '../plan/plan.ts'
import { subnetsOn } from '../plan/subnets.ts'

// Load-balancing rules that select a task for each connection. They only see the first packet;
// conntrack applies the same choice to later packets.

/** Returns a statement that sets the upper half of the conntrack mark. */
export const marking = (mark: number): string =>
  `ct mark set ct mark and ${hex(~MARK_MASK)} or ${hex(mark)}`
/** Marks a connection as NATed by Skein, so that it is accepted in the engine's firewall chains. */
export const MARKED = marking(MARK)
/** All of 127.0.0.0/8 except 127.0.0.1. */
const OTHER_LOOPBACK = '127.0.0.2-127.255.255.255'
/** Returns an nftables expression that matches the upper half of a conntrack mark. */
export const upper = (mark: number): string => `ct mark and ${hex(MARK_MASK)} == ${hex(mark)}`

/**
 * The nftables sets, maps and chains used for load balancing, plus the load-balancing rules for
 * shared chains.
 */
export interface BalanceRules {
  readonly parts: readonly NftObject[]
  /** DNAT rules for incoming packets. */
  readonly dnat: readonly string[]
  /** DNAT rules for packets that originate on this host. */
  readonly dnatLocal: readonly string[]
  /**
   * Rules that reject packets to services with no ready task. Such packets reach the host's input
   * chain untranslated.
   */
  readonly reject: readonly string[]
  /** SNAT rules. */
  readonly snat: readonly string[]
}

export function balanceRules(networks: readonly NetworkPlan[]): BalanceRules {
  const [mesh] = ingressPlans(networks)
  const all = [
    ...(networks.some(network => network.virtual.length > 0) ? [virtualRules(networks)] : []),
    ...(mesh === undefined ? [] : [meshRules(networks, mesh.ingress.ports)]),
  ]
  return {
    parts: all.flatMap(rules => rules.parts),
    dnat: all.flatMap(rules => rules.dnat),
    dnatLocal: all.flatMap(rules => rules.dnatLocal),
    reject: all.flatMap(rules => rules.reject),
    snat: all.flatMap(rules => rules.snat),
  }
}

function virtualRules(networks: readonly NetworkPlan[]): BalanceRules {
  const services = networks.flatMap(({ bridge, virtual }) => virtual.map(v => ({ ...v, bridge })))
  const open = services.filter(service => service.backends.length > 0)
  const own = networks.filter(network => network.virtual.length > 0).flatMap(n => n.own)
  const addresses = services.map(({ address }) => address)
  const chains = open.map(vipChooser)
  // Also match on the device, so that a task cannot be used to cross from one overlay into another.
  const there = open.map(
    ({ bridge, address }) => `"${bridge}" . ${address} : goto ${vipChain(address)}`,
  )
  const here = open.map(({ address }) => `${address} : goto ${vipChain(address)}`)
  const toItself = own.map(address => `${address} . ${address}`)
  return {
    parts: [
      ...chains,
      map('vips', 'ifname . ipv4_addr : verdict', there),
      map('vips_here', 'ipv4_addr : verdict', here),
      set('vipset', 'ipv4_addr', addresses),
      set('self', 'ipv4_addr . ipv4_addr', toItself),
    ],
    dnat: ['iifname . ip daddr vmap @vips'],
    dnatLocal: ['ip daddr vmap @vips_here'],
    reject: [
      'ip daddr @vipset icmp type echo-request accept',
      'ip daddr @vipset meta l4proto tcp reject with tcp reset comment "virtual IPs are not served by the host"',
      'ip daddr @vipset reject',
    ],
    snat: [
      `ip saddr . ip daddr @self jump ${TO_GATEWAY} comment "hairpin: task was load-balanced to itself"`,
    ],
  }
}

function meshRules(networks: readonly NetworkPlan[], ports: readonly MeshPort[]): BalanceRules {
  const meshes = ingressPlans(networks)
  const entrances = meshes.flatMap(({ ingress }) => ingress.entrances)
  // Ports without a backend are rejected, and relayed ports are handled by the relay's listeners.
  const served = ports.filter(port => port.backends.length > 0 && !isRelayed(port))
  const dnat = ['fib daddr type local jump to_ports']
  const subnets = networks.flatMap(subnetsOn)
  const exempt = [...subnets, OTHER_LOOPBACK]
  const fromOverlay = subnets.map(subnet => `ip saddr ${subnet} goto ${TO_GATEWAY}`)
  const marks = entrances.map(({ mac, mark }) => `${mac} : ${hex(mark)}`)
  return {
    parts: [
      // Published ports are not exposed on gateway addresses, which serve DNS, or on loopback
      // addresses other than 127.0.0.1, where some hosts run resolvers.
      set('exempt', 'ipv4_addr', exempt, 'interval'),
      ...served.map(port => portChooser(port)),
      map('ports', 'inet_proto . inet_service : verdict', verdicts(served, '')),
      map('ports_at', 'ipv4_addr . inet_proto . inet_service : verdict', verdicts(served, 'at')),
      chain('to_ports', '', [
        ...exempt.map(range => `ip daddr ${range} return`),
        'ip daddr . meta l4proto . th dport vmap @ports_at',
        'meta l4proto . th dport vmap @ports',
      ]),
      chain('from_overlay', '', fromOverlay),
      set('closed', 'inet_proto . inet_service', closed(ports, '')),
      set('closed_at', 'ipv4_addr . inet_proto . inet_service', closed(ports, 'at')),
      map('entrances', 'ether_addr : mark', marks),
      // Runs after the `mangle` chains, where Tailscale and others overwrite the whole packet mark.
      chain('mesh', 'type filter hook prerouting priority mangle + 10; policy accept;', [
        ...meshes.map(
          ({ bridge }) =>
            `ct direction original iifname "${bridge}" ip saddr != @overlays ct mark set ether saddr map @entrances comment "connection entered through another node"`,
        ),
        `ct direction reply ${upper(ENTRANCE_MARK)} iifname "ovb*" meta mark set ct mark comment "route replies back through the entry node"`,
      ]),
      // Drop ICMP redirects, which would make a task route its replies directly to the dummy next
      // hop. The per-device sysctl is not enough, because the host-wide setting would have to be
      // disabled too.
      chain('redirects', 'type filter hook output priority filter; policy accept;', [
        'icmp type redirect oifname "ovb*" drop',
      ]),
    ],
    dnat,
    dnatLocal: dnat,
    // Rejects connections to a closed port even if a host process later listens on it.
    reject: ['meta l4proto tcp reject with tcp reset', 'reject'].flatMap(rejection => [
      `fib daddr type local ip daddr != @exempt meta l4proto . th dport @closed ${rejection}`,
      `ip daddr . meta l4proto . th dport @closed_at ${rejection}`,
    ]),
    snat: meshes.flatMap(({ main, gateway }) => [
      `ip daddr ${main.subnet} ${upper(MASQUERADE_MARK)} snat to ${gateway} comment "published port with SNAT to this node"`,
      // Apply SNAT to the following clients, because replies to them would otherwise bypass this
      // node: a reply to a client on an overlay would go directly to that client, and a reply to
      // the task's own node would never leave that node.
      `ip daddr ${main.subnet} ${upper(MARK)} jump from_overlay comment "client on an overlay"`,
      `ip daddr ${main.subnet} ${upper(MARK)} ip saddr @peers snat to ${gateway} comment "client is another node"`,
    ]),
  }
}

/**
 * Returns the bridge table rules that redirect frames for the dummy next hop to the node where the
 * connection entered the cluster.
 */
export function meshParts(networks: readonly NetworkPlan[]): readonly NftObject[] {
  const meshes = ingressPlans(networks).map(network => ({
    // Both devices need the rule, because forwarding entries change before the packet filter does.
    vxlans: vxlansOf(network).toSorted(),
    name: network.ingress.isRetiring ? 'retiring_entrances' : 'entrances',
    macs: network.ingress.entrances.map(({ mac, mark }) => `${hex(mark)} : ${mac}`),
  }))
  if (meshes.length === 0) return []
  return [
    ...meshes.map(({ name, macs }) => map(name, 'mark : ether_addr', macs)),
    chain(
      'postrouting',
      'type filter hook postrouting priority 0; policy accept;',
      // Clear the mark, or the tunnel's outer packet would be routed to the dummy next hop again,
      // causing a loop.
      meshes.flatMap(({ vxlans, name }) =>
        vxlans.map(
          vxlan =>
            `ether daddr ${HOP_MAC} oifname "${vxlan}" ether daddr set meta mark map @${name} meta mark set 0`,
        ),
      ),
    ),
  ]
}

function choice(backends: readonly string[]): string {
  const elements = backends.map((backend, at) => `${at} : ${backend}`)
  return `numgen inc mod ${backends.length} map { ${elements.join(', ')} }`
}

export function vipChooser({ address, backends }: VirtualService): NftChain {
  return backendChain(vipChain(address), [MARKED], 'dnat to', choice(backends))
}

export function portChooser(port: MeshPort): NftChain {
  const targets = port.backends.map(({ address, target }) => `${address} . ${target}`)
  const rule = `meta l4proto ${port.protocol} dnat ip addr . port to`
  const mark = port.clientIp === ClientIp.MASQUERADE ? MASQUERADE_MARK : MARK
  return backendChain(portChain(port), [marking(mark)], rule, choice(targets))
}

/**
 * @param where `at` to select ports that are bound to one address, or an empty string to select
 * ports that are open on all addresses
 */
function verdicts(ports: readonly MeshPort[], where: 'at' | ''): string[] {
  return ports
    .filter(({ hostIp }) => (hostIp !== '') === (where === 'at'))
    .map(port => `${placed(port)} : goto ${portChain(port)}`)
}

/** Returns the ports that have no backend. @param where see verdicts() */
function closed(ports: readonly MeshPort[], where: 'at' | ''): string[] {
  return ports
    .filter(({ backends, hostIp }) => backends.length === 0 && (hostIp !== '') === (where === 'at'))
    .map(placed)
}

function placed({ protocol, published, hostIp }: MeshPort): string {
  return `${hostIp === '' ? '' : `${hostIp} . `}${protocol} . ${published}`
}

/** Returns the name of the chain for a virtual IP. */
export function vipChain(address: string): string {
  return `vip_${hexOf(address)}`
}

function portChain({ protocol, published, hostIp }: MeshPort): string {
  const where = hostIp === '' ? '' : `_${hexOf(hostIp)}`
  return `port_${protocol}_${published}${where}`
}

function hexOf(address: string): string {
  return ipToNumber(address).toString(16).padStart(8, '0')
}
