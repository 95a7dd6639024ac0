// The packet filter rules that let two hosts have the floating address during a move.
// @see docs/design/proxy.md#floating-address

const ARP = 'arp skein_floating'
const IP = 'ip skein_floating'
/** Both cover at least one missed announcement. */
const ANNOUNCING_S = 7
const REPLACED_S = 10
/** The TTL of a forwarded packet, which is not forwarded again if it returns. */
const FORWARDED_TTL = 8
/** Packets of another host's connections. Other invalid packets may belong to this host's own. */
const UNTRACKED = [
  'ct state new tcp flags & syn == 0',
  'ct state invalid tcp flags & (fin | rst) != 0',
]

export const REMOVE_RULES = [ARP, IP].map(it => `add table ${it}\ndelete table ${it}\n`).join('')

export interface FloatingRules {
  readonly address: string
  readonly device: string
  /** The host's own address on that device. */
  readonly own: string
  readonly isAnnouncing: boolean
  /** The own address of the host that still serves earlier connections, or ''. */
  readonly previous: string
}

/** Returns an nft script that replaces the rules, and keeps what they have observed. */
export function floatingRules({
  address,
  device,
  own,
  isAnnouncing,
  previous,
}: FloatingRules): string {
  const rule = `add rule ${IP} handover iifname "${device}" ip daddr ${address}`
  const forward = `ip ttl > ${FORWARDED_TTL} ip ttl set ${FORWARDED_TTL} dup to ${previous} device "${device}" drop`
  return `add table ${ARP}
flush table ${ARP}
table ${ARP} {
  set announcing { type ipv4_addr; flags timeout; }
  set replaced { type ipv4_addr; size 8; flags dynamic,timeout; timeout ${REPLACED_S}s; }
  chain input {
    type filter hook input priority 0; policy accept;
    arp saddr ip ${address} arp daddr ip ${address} update @replaced { arp saddr ip }
    arp daddr ip @announcing accept
    arp operation request arp daddr ip @replaced drop
  }
  chain output {
    type filter hook output priority 0; policy accept;
    arp operation request arp saddr ip ${address} arp saddr ip set ${own}
  }
}
flush set ${ARP} announcing
${isAnnouncing ? `add element ${ARP} announcing { ${address} timeout ${ANNOUNCING_S}s }` : ''}
add table ${IP}
flush table ${IP}
add chain ${IP} handover { type filter hook prerouting priority mangle; policy accept; }
${previous && UNTRACKED.map(match => `${rule} ${match} ${forward}`).join('\n')}
`
}
