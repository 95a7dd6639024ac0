import { balanceRules, MARKED, meshParts } from './balance.ts'
import { ingressFilter, ingressFrameParts } from './ingress-filter.ts'
import { internalParts, ISOLATION, MARK_INTERNAL } from './internal.ts'
import { gatewayChain, natChains, TO_GATEWAY } from './nat.ts'
import { chain, map, set, type NftObject, type NftTable } from './text.ts'
import { type NetworkPlan, type DataPlanePlan } from '../plan/plan.ts'
import { occupiedSubnets, subnetsOn } from '../plan/subnets.ts'
import { tunnelRedirectRules, encryptionRules } from '../wireguard/rules.ts'
import { VXLAN_PORT } from '../../../services/net/reserved-ports.ts'

// Builds Skein's nftables tables. Each table is updated in one transaction; nat.ts explains what
// new connections need at that moment. Every overlay frame passes through the filter chains, so
// each chain starts with a cheap condition that accepts most packets. Matching a device name is
// expensive, because the kernel copies the string.

export const TABLE = 'skein'

/** Filter chains only evaluate the first packet of a connection. */
const BEGINNING = 'ct state != new accept'
const UNTRACKED = 'ct state untracked accept comment "outer packets"'

/** Tables by address family. A table is undefined if the node does not need it. */
export interface NftTables {
  readonly ip: NftTable | undefined
  readonly bridge: NftTable | undefined
}

/**
 * Returns the tables that the node needs. A node without overlays needs none.
 * @param hasOthers whether devices of removed networks still exist and need the guard rules
 */
export function nftTables(plan: DataPlanePlan, hasOthers = false): NftTables {
  if (plan.networks.length === 0 && !hasOthers) return { ip: undefined, bridge: undefined }
  return { ip: ipTable(plan), bridge: bridgeTable(plan.networks) }
}

function bridgeTable(networks: readonly NetworkPlan[]): NftTable | undefined {
  const parts = [...meshParts(networks), ...ingressFrameParts(networks), ...arrivalParts(networks)]
  return parts.length === 0 ? undefined : { family: 'bridge', name: TABLE, parts }
}

/**
 * Rewrites the destination MAC address of incoming frames to the receiver's actual MAC address on
 * this node, before the bridge lookup.
 */
function arrivalParts(networks: readonly NetworkPlan[]): readonly NftObject[] {
  const lifted = tunnelRedirectRules(networks)
  const renamed = networks.flatMap(network => network.renamed)
  const [parts, rules] = [[...lifted.parts], [...lifted.rules]]
  if (renamed.length > 0) {
    const elements = renamed.map(({ known, real }) => `${known} : ${real}`)
    parts.unshift(map('renamed', 'ether_addr : ether_addr', elements))
    rules.unshift('ether daddr set ether daddr map @renamed')
  }
  return [...parts, ...chainIfNeeded('prerouting', 'filter hook prerouting priority dstnat', rules)]
}

/**
 * Returns a base chain, or nothing if there are no rules.
 * @param first rules to insert before `rules`
 */
function chainIfNeeded(
  name: string,
  hook: string,
  rules: readonly string[],
  ...first: readonly string[]
): readonly NftObject[] {
  return rules.length === 0
    ? []
    : [chain(name, `type ${hook}; policy accept;`, [...first, ...rules])]
}

function ipTable({ networks, peers }: DataPlanePlan): NftTable {
  const subnets = networks.flatMap(subnetsOn)
  const balance = balanceRules(networks)
  const added = addedRules(networks)
  const encryption = encryptionRules(networks)
  const filter = ingressFilter(networks)
  const output = [...balance.dnatLocal, ...filter.output]
  const pass = [...added.pass, ...encryption.pass]
  const parts: NftObject[] = [
    set('peers', 'ipv4_addr', peers),
    set('overlays', 'ipv4_addr', subnets, 'interval'),
    gatewayChain(networks),
    ...internalParts(networks),
    ...balance.parts,
    ...added.parts,
    ...encryption.parts,
    ...filter.parts,
    ...chainIfNeeded('pass', 'filter hook forward priority mangle', pass, BEGINNING),
    chain('guard', 'type filter hook prerouting priority raw; policy accept;', [
      'ip daddr 127.0.0.0/8 iifname != "lo" drop comment "restrict route_localnet to this host"',
      'meta l4proto != udp accept',
      `udp dport ${VXLAN_PORT} ip saddr != @peers drop comment "VXLAN only from nodes of the cluster"`,
      // A container can forge a node's source address.
      ...['ovb*', 'docker0'].map(name => `udp dport ${VXLAN_PORT} iifname "${name}" drop`),
      `udp dport ${VXLAN_PORT} notrack accept comment "outer packets need no connection tracking"`,
      ...encryption.guardIn,
    ]),
    chain('rawout', 'type filter hook output priority raw; policy accept;', [
      `udp dport ${VXLAN_PORT} notrack accept`,
      ...encryption.guardOut,
    ]),
    chain('forward', 'type filter hook forward priority filter; policy accept;', [
      BEGINNING,
      ...encryption.forward,
      // With gateway mode `nat-unprotected`, newer engines expose containers to any host that has a
      // route to them.
      'ct status and dnat == 0 iifname != "ovb*" oifname "ovb*" drop comment "overlay ingress only through published ports"',
      ...ISOLATION,
      ...filter.forward,
    ]),
    ...natChains('postrouting', [
      ...balance.snat,
      ...filter.snat,
      ...added.hide,
      ...encryption.keep,
      // Apply this SNAT rule even if the source address is already correct, so that the connection
      // counts as translated and bypasses the engine's masquerading.
      `fib saddr type local jump ${TO_GATEWAY} comment "host to overlay: SNAT so that replies are routed back"`,
    ]),
    ...natChains('prerouting', balance.dnat),
    ...natChains('output', output),
    // This priority makes the chain run before the host's firewall.
    chain('input', 'type filter hook input priority mangle; policy accept;', [
      UNTRACKED,
      MARK_INTERNAL,
      ...balance.reject,
    ]),
  ]
  return { family: 'ip', name: TABLE, parts }
}

/**
 * Returns rules that replace the engine's masquerading and published port rules on additional
 * subnets. The engine's rules work only for a network's first subnet. For other subnets, they refer
 * to the bridge by an alternative interface name, which firewall rules never match.
 */
function addedRules(networks: readonly NetworkPlan[]): {
  readonly parts: readonly NftObject[]
  readonly pass: readonly string[]
  readonly hide: readonly string[]
} {
  const subnets = networks
    .filter(({ internal }) => !internal)
    .flatMap(network => occupiedSubnets(network).slice(1))
    .map(({ subnet }) => subnet)
  if (subnets.length === 0) return { parts: [], pass: [], hide: [] }
  return {
    parts: [set('added', 'ipv4_addr', subnets, 'interval')],
    pass: [`ip daddr @added ct status dnat ${MARKED} comment "ports that the engine publishes"`],
    hide: subnets.map(subnet => `ip saddr ${subnet} oifname != "ovb*" masquerade`),
  }
}
