// Builds the rules that separate stacks on the engine's default bridge.
import { addTo } from '../../../runtime/collections.ts'
import { type NftTables, TABLE } from '../nft/tables.ts'
import { chain } from '../nft/text.ts'

export const STACKS_TABLE = `${TABLE}_stacks`

/** A running container on the default bridge. */
export interface BridgeMember {
  readonly name: string
  /** Empty if the container is in no stack. Undefined if Skein does not manage it. */
  readonly stack: string | undefined
  readonly port: string
  readonly mac: string
  readonly address: string
  /** Empty if the bridge has no IPv6. */
  readonly ipv6Address: string
  /** Names of the containers that it has a `--link` to. */
  readonly links: readonly string[]
}

/**
 * Senders are identified by their bridge port, which they cannot forge. The rules list the allowed
 * ports, because a container sends its first packets before the agent knows its port.
 */
export function stackTables(members: readonly BridgeMember[]): NftTables {
  const managed = members.filter(({ stack }) => stack !== undefined)
  if (managed.length === 0) return { ip: undefined, bridge: undefined }
  const byPeers = new Map<string, BridgeMember[]>()
  for (const member of managed) {
    const peers = members.filter(other => mayTalk(member, other))
    addTo(byPeers, listOf(peers, 'port'), member)
  }
  // Destinations are checked before DNAT, so that published ports stay reachable.
  const sent = ['iifname != "veth*" accept']
  const bridged = ['meta protocol arp accept']
  for (const [peers, group] of byPeers) {
    const addresses = listOf(group, 'address')
    const withIpv6 = group.filter(({ ipv6Address }) => ipv6Address !== '')
    const stranger = `iifname != ${peers}`
    sent.push(`meta protocol ip ip daddr ${addresses} ${stranger} drop`)
    if (withIpv6.length > 0)
      sent.push(`meta protocol ip6 ip6 daddr ${listOf(withIpv6, 'ipv6Address')} ${stranger} drop`)
    // An unknown port may belong to a new container, to which the engine gave a freed address.
    const forger = `iifname ${listOf(managed, 'port')} ${stranger}`
    sent.push(`ether saddr ${listOf(group, 'mac')} ${forger} drop`)
    sent.push(`meta protocol arp arp saddr ip ${addresses} ${forger} drop`)
    const toGroup = `oifname ${listOf(group, 'port')} ${stranger}`
    bridged.push(`${toGroup} meta protocol ip ip daddr ${addresses} accept`, `${toGroup} drop`)
  }
  const all = listOf(managed, 'address')
  // An engine without its userland proxy forwards host-mode ports within the bridge.
  const hairpin = chain('postrouting', 'type nat hook postrouting priority srcnat - 10;', [
    `ip saddr ${all} ip daddr ${all} ct status dnat masquerade`,
  ])
  const parts = [
    chain('prerouting', 'type filter hook prerouting priority filter;', sent),
    chain('forward', 'type filter hook forward priority filter;', bridged),
  ]
  return {
    ip: { family: 'ip', name: STACKS_TABLE, parts: [hairpin] },
    bridge: { family: 'bridge', name: STACKS_TABLE, parts },
  }
}

/** A link on the default bridge requires host access, so it may cross stacks. */
function mayTalk(member: BridgeMember, other: BridgeMember): boolean {
  const isLinked = member.links.includes(other.name) || other.links.includes(member.name)
  return other.stack === undefined || other.stack === member.stack || isLinked
}

function listOf(
  members: readonly BridgeMember[],
  field: 'port' | 'mac' | 'address' | 'ipv6Address',
): string {
  const values = members.map(member => (field === 'port' ? `"${member.port}"` : member[field]))
  return `{ ${[...new Set(values)].sort().join(', ')} }`
}
