// Tasks of all stacks share the ingress network, where a task may talk only to the nodes' gateways.
// @see docs/design/network.md#isolation
import { macOf, parseCidr } from '../../../services/net/ip.ts'
import { ENTRANCE_MARK, INTERNAL_MARK } from '../plan/mesh.ts'
import { ingressPlans, type NetworkPlan } from '../plan/plan.ts'
import { upper } from './balance.ts'
import { chain, set, type NftObject } from './text.ts'

/** Exists while the node is on an ingress network. */
export const INGRESS_CHAIN = 'to_ingress'

/** The filter's part of the `ip` table. Its rules see only the first packet of a connection. */
export interface IngressFilter {
  readonly parts: readonly NftObject[]
  readonly forward: readonly string[]
  /** For the host's own connections. Must follow the DNAT rules, which accept the mesh's. */
  readonly output: readonly string[]
  readonly snat: readonly string[]
}

export function ingressFilter(networks: readonly NetworkPlan[]): IngressFilter {
  const meshes = ingressPlans(networks)
  if (meshes.length === 0) return { parts: [], forward: [], output: [], snat: [] }
  const proxied = meshes.flatMap(({ ingress }) => ingress.proxied)
  const addresses = proxied.map(({ address }) => address)
  const targets = proxied.flatMap(({ address, ports }) => ports.map(port => `${address} . ${port}`))
  return {
    parts: [
      set('gateways', 'ipv4_addr', meshes.flatMap(gatewaysOf)),
      set('proxied', 'ipv4_addr', addresses),
      set('proxied_ports', 'ipv4_addr . inet_service', targets),
      chain(INGRESS_CHAIN, '', [
        'ct status dnat return',
        `${upper(ENTRANCE_MARK)} return`,
        'ip saddr @gateways return',
        'ip daddr @gateways return',
        'drop',
      ]),
    ],
    forward: meshes.map(({ bridge }) => `oifname "${bridge}" jump ${INGRESS_CHAIN}`),
    output: [
      'ip daddr . tcp dport @proxied_ports accept',
      `${upper(INTERNAL_MARK)} accept comment "resets of stranded connections"`,
      'ip daddr @proxied meta l4proto != icmp drop comment "not a routed or published port"',
    ],
    // An engine without its userland proxy forwards host-mode ports from one task to another.
    snat: meshes.map(
      ({ main, gateway }) =>
        `ip saddr ${main.subnet} ip daddr ${main.subnet} ct status dnat snat to ${gateway}`,
    ),
  }
}

/**
 * Returns the bridge table's checks of the frames that containers send. They run before any address
 * is translated, and ignore conntrack, whose entries a container can forge. Not every kernel can
 * match the bridge's name here, so the network is recognized by its IP and MAC address ranges.
 */
export function ingressFrameParts(networks: readonly NetworkPlan[]): readonly NftObject[] {
  const meshes = ingressPlans(networks)
  if (meshes.length === 0) return []
  const ranges = meshes.map(({ main: { subnet } }) => {
    const { base, size } = parseCidr(subnet)
    return { subnet, macs: `${macOf(base)}-${macOf(base + size - 1)}` }
  })
  const gateways = meshes.flatMap(gatewaysOf)
  return [
    set('gateways', 'ipv4_addr', gateways),
    set('gateway_macs', 'ether_addr', gateways.map(macOf)),
    chain('from_containers', 'type filter hook prerouting priority dstnat - 10; policy accept;', [
      'iifname != "veth*" accept',
      ...ranges.flatMap(({ subnet, macs }) => [
        `ether daddr ${macs} ether daddr != @gateway_macs drop`,
        `meta protocol ip ip daddr ${subnet} ip daddr != @gateways drop`,
        `ether saddr ${macs} ether saddr @gateway_macs drop`,
        `meta protocol ip ip saddr ${subnet} ip saddr @gateways drop`,
      ]),
      // Receivers ignore a tag for VLAN 0, but it would hide a broadcast from the other rules.
      '@ll,7,1 1 @ll,96,16 { 0x8100, 0x88a8 } @ll,116,12 0 drop',
      'meta protocol ip accept',
      'meta protocol arp arp saddr ip @gateways drop',
      'meta protocol arp accept',
      ...ranges.flatMap(({ macs }) => [`ether saddr ${macs} drop`, `ether daddr ${macs} drop`]),
    ]),
  ]
}

function gatewaysOf({ gateway, ingress }: NetworkPlan): readonly string[] {
  return [gateway, ...(ingress?.entrances ?? []).map(({ address }) => address)]
}
