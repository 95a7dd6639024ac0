// Tasks of all stacks share the ingress network, where a task may talk only to the nodes' gateways.
// @see docs/design/network.md#isolation
import { ipToNumber, macOf } from '../../../services/net/ip.ts'
import { ENTRANCE_MARK, INTERNAL_MARK } from '../plan/mesh.ts'
import type { NetworkPlan } from '../plan/plan.ts'
import { upper } from './balance.ts'
import { chain, set, type NftObject } from './text.ts'

/** The filter's part of the `ip` table. Its rules see only the first packet of a connection. */
export interface IngressFilter {
  readonly parts: readonly NftObject[]
  readonly forward: readonly string[]
  /** For the host's own connections. Must follow the DNAT rules, which accept the mesh's. */
  readonly output: readonly string[]
  readonly snat: readonly string[]
}

export function ingressFilter(networks: readonly NetworkPlan[]): IngressFilter {
  const network = networks.find(({ ingress }) => ingress !== undefined)
  if (network?.ingress === undefined) return { parts: [], forward: [], output: [], snat: [] }
  const { bridge, gateway, main, ingress } = network
  const addresses = ingress.proxied.map(({ address }) => address)
  const targets = ingress.proxied.flatMap(({ address, ports }) =>
    ports.map(port => `${address} . ${port}`),
  )
  return {
    parts: [
      set('gateways', 'ipv4_addr', gatewaysOf(network)),
      set('proxied', 'ipv4_addr', addresses),
      set('proxied_ports', 'ipv4_addr . inet_service', targets),
      chain('to_ingress', '', [
        'ct status dnat return',
        `${upper(ENTRANCE_MARK)} return`,
        'ip saddr @gateways return',
        'ip daddr @gateways return',
        'drop',
      ]),
    ],
    forward: [`oifname "${bridge}" jump to_ingress`],
    output: [
      'ip daddr . tcp dport @proxied_ports accept',
      `${upper(INTERNAL_MARK)} accept comment "resets of stranded connections"`,
      'ip daddr @proxied meta l4proto != icmp drop comment "not a routed or published port"',
    ],
    // An engine without its userland proxy forwards host-mode ports from one task to another.
    snat: [`ip saddr ${main.subnet} ip daddr ${main.subnet} ct status dnat snat to ${gateway}`],
  }
}

/**
 * Returns the bridge table's checks of the frames that containers send. They run before any address
 * is translated, and ignore conntrack, whose entries a container can forge. Not every kernel can
 * match the bridge's name here, so the network is recognized by its IP and MAC address ranges.
 */
export function ingressFrameParts(networks: readonly NetworkPlan[]): readonly NftObject[] {
  const network = networks.find(({ ingress }) => ingress !== undefined)
  if (network === undefined) return []
  const { subnet, prefix } = network.main
  const first = ipToNumber(subnet.slice(0, subnet.indexOf('/')))
  const macs = `${macOf(first)}-${macOf(first + 2 ** (32 - prefix) - 1)}`
  const gateways = gatewaysOf(network)
  return [
    set('gateways', 'ipv4_addr', gateways),
    set('gateway_macs', 'ether_addr', gateways.map(macOf)),
    chain('from_containers', 'type filter hook prerouting priority dstnat - 10; policy accept;', [
      'iifname != "veth*" accept',
      `ether daddr ${macs} ether daddr != @gateway_macs drop`,
      `meta protocol ip ip daddr ${subnet} ip daddr != @gateways drop`,
      `ether saddr ${macs} ether saddr @gateway_macs drop`,
      `meta protocol ip ip saddr ${subnet} ip saddr @gateways drop`,
      // Receivers ignore a tag for VLAN 0, but it would hide a broadcast from the other rules.
      '@ll,7,1 1 @ll,96,16 { 0x8100, 0x88a8 } @ll,116,12 0 drop',
      'meta protocol ip accept',
      'meta protocol arp arp saddr ip @gateways drop',
      'meta protocol arp accept',
      `ether saddr ${macs} drop`,
      `ether daddr ${macs} drop`,
    ]),
  ]
}

function gatewaysOf({ gateway, ingress }: NetworkPlan): readonly string[] {
  return [gateway, ...(ingress?.entrances ?? []).map(({ address }) => address)]
}
