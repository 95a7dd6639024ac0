import { MARKED } from '../nft/balance.ts'
import { chain, map, set, type NftObject } from '../nft/text.ts'
import { type NetworkPlan, usesTunnel } from '../plan/plan.ts'
import { subnetsOn } from '../plan/subnets.ts'
import { WIREGUARD_DEVICE } from './config.ts'
import { ENCRYPTED_VXLAN_PORT } from '../../../services/net/reserved-ports.ts'

// Packet filter rules for encrypted networks.

/**
 * Name of the nftables set of bridges and subnets that are routed through the tunnel. The set only
 * exists while it has elements.
 */
export const ROUTED_SET = 'routed'

/** Encryption rules for the shared firewall chains, and the sets that those rules reference. */
export interface EncryptionRules {
  readonly parts: readonly NftObject[]
  /** Firewall rules for incoming encapsulated packets. */
  readonly guardIn: readonly string[]
  /** Firewall rules for outgoing encapsulated packets. */
  readonly guardOut: readonly string[]
  /**
   * Rules for the first packet of connections that are routed into or out of the tunnel without
   * VXLAN. They run before the engine's rules.
   */
  readonly pass: readonly string[]
  /** Forward chain rules for connections that are routed into or out of the tunnel. */
  readonly forward: readonly string[]
  /** SNAT rules that preserve the task's source address. */
  readonly keep: readonly string[]
}

const NOTHING: EncryptionRules = {
  parts: [],
  guardIn: [],
  guardOut: [],
  pass: [],
  forward: [],
  keep: [],
}

export function encryptionRules(networks: readonly NetworkPlan[]): EncryptionRules {
  if (!networks.some(usesTunnel)) return NOTHING
  // These rules apply as soon as any network is encrypted, because packets on this port are never
  // valid outside the tunnel.
  const guard = (direction: 'iifname' | 'oifname', comment: string): string[] => [
    `udp dport ${ENCRYPTED_VXLAN_PORT} ${direction} != "${WIREGUARD_DEVICE}" drop comment "${comment}"`,
    `udp dport ${ENCRYPTED_VXLAN_PORT} notrack accept`,
  ]
  return {
    ...routedRules(networks),
    guardIn: guard('iifname', 'encrypted networks take nothing in the clear'),
    guardOut: guard('oifname', 'and send nothing in the clear'),
  }
}

function routedRules(all: readonly NetworkPlan[]): EncryptionRules {
  const networks = all.filter(({ routed }) => routed)
  if (networks.length === 0) return NOTHING
  const places = networks.flatMap(network =>
    subnetsOn(network).map(subnet => `"${network.bridge}" . ${subnet}`),
  )
  const keep = all.flatMap(subnetsOn).map(subnet => `ip saddr ${subnet} snat to ip saddr`)
  const [into, outOf] = [`oifname "${WIREGUARD_DEVICE}"`, `iifname "${WIREGUARD_DEVICE}"`]
  return {
    ...NOTHING,
    parts: [
      set(ROUTED_SET, 'ifname . ipv4_addr', places, 'interval'),
      chain('keep_source', '', keep),
    ],
    pass: [`${into} ${MARKED}`, `${outOf} ${MARKED}`],
    forward: [
      `${into} iifname . ip daddr != @routed drop comment "drop outside traffic to an encrypted network"`,
      `${outOf} oifname . ip saddr != @routed drop comment "drop traffic that leaves an encrypted network"`,
      `${outOf} accept`,
    ],
    keep: [`${into} jump keep_source comment "skip engine masquerading for task traffic"`],
  }
}

/**
 * Returns the bridge table rules that hand frames to the host for routing if their destination task
 * is reached through the tunnel. Tasks keep the MAC addresses derived from their IP addresses, so a
 * container that has cached a task's MAC address can reach the task on any node.
 */
export function tunnelRedirectRules(networks: readonly NetworkPlan[]): {
  readonly parts: readonly NftObject[]
  readonly rules: readonly string[]
} {
  const routed = networks.filter(network => network.routed)
  if (routed.length === 0) return { parts: [], rules: [] }
  const elements = routed.flatMap(({ mac: own, stations }) =>
    stations.map(({ mac }) => `${mac} : ${own}`),
  )
  return {
    parts: [map('lifted', 'ether_addr : ether_addr', elements)],
    rules: ['ether daddr set ether daddr map @lifted meta pkttype set host'],
  }
}
