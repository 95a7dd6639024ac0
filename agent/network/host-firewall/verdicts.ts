// Estimates what another program's chains do with a packet. The patterns cover the syntax of both
// nftables and iptables.
import type { FilterChain, FilterRule, FilterTable } from './ruleset.ts'
import { WIREGUARD_PORT } from '../../../services/net/reserved-ports.ts'

/** The parts of a rule that do not depend on who sends a packet or where it goes. */
const UNSPECIFIC = [
  /\b(counter|log( (prefix "[^"]*"|level \w+|flags \w+))*)(?= |$)/g,
  /\blimit rate \S+( burst \d+ \w+)?|\b(meta )?pkttype host|\bct state new(?= )/g,
  /\b(meta l4proto|ip protocol) (tcp|udp)(?= )|^-p (tcp|udp)(?= )/g,
]
const DENY = /^(drop|reject( with .*)?|-j (DROP|REJECT)( --reject-with \S+)?)$/
const JUMP = /(?:^| )(?:jump|goto|-j|-g) ([^\s,]+)/g
const ONLY_JUMP = /^(?:jump|goto|-j|-g) (\S+)$/
const ACCEPT = /(^| )(accept|-j ACCEPT)\b/
const RETURN = /(^| )(return|-j RETURN)$/
/** Matches rules that never apply to a new connection from another host. */
const UNRELATED = [
  /(?<!! )(-p|ip protocol|l4proto) (?!tcp|udp|all|vmap)\w/,
  /(ct state|--ctstate|--state) (?!.*\b(new|untracked)\b)/i,
  /--mark |\b(ct status|ct mark|ip6 [sd]addr|nfproto ipv6)\b|(?<!with )\b(icmp|icmpv6|igmp)\b/,
]
/** The groups are the negation in iptables, the negation in nftables, and the values. */
const INTERFACES = /(! )?(?<!\S)(?:iif|iifname|-i) (!= )?(\{[^}]*\}|(?!vmap |[@.])\S+)/
const SOURCE_PORTS = /(! )?(?:--)?sports? (!= )?(\{[^}]*\}|[\d,:-]+)(?= |$)/
const DESTINATION_PORTS = /(! )?(?:--)?dports? (!= )?(\{[^}]*\}|[\d,:-]+)(?= |$)/
const LOCAL_INTERFACE = /^(lo\b|ov[bw]|docker|br-[0-9a-f]{12})/
/** Stands for the source port that the kernel chooses for a connection or a VXLAN packet. */
const EPHEMERAL_PORT = 50_001

/**
 * Whether a base chain drops or rejects the packets that none of its rules mention, either by its
 * policy or with a catch-all rule.
 */
export function deniesByDefault(table: FilterTable, chain: FilterChain): boolean {
  return chain.hasDropPolicy || catchAllRule(table, chain) !== undefined
}

/** Returns the first rule that denies all remaining packets, directly or in another chain. */
export function catchAllRule(table: FilterTable, chain: FilterChain): FilterRule | undefined {
  // The kernel rejects loops between chains, so the recursion ends.
  return chain.rules.find(({ text }) => {
    const verdict = UNSPECIFIC.reduce((rest, part) => rest.replace(part, ''), text).trim()
    const target = table.chains.get(ONLY_JUMP.exec(verdict)?.[1] ?? '')
    if (target === undefined) return DENY.test(verdict)
    return !target.rules.some(rule => RETURN.test(rule.text)) && !!catchAllRule(table, target)
  })
}

/**
 * Whether any rule may accept a new connection from another host to a port such as `2377/tcp`. A
 * rule that is restricted to some sources counts, so only a result of false is certain.
 * @param device the interface on which the connection arrives, if known
 */
export function mayAccept(
  table: FilterTable,
  chain: FilterChain,
  port: string,
  device: string | undefined,
): boolean {
  const reached = new Set([chain])
  for (const each of reached)
    for (const { text } of reachableRules(table, each)) {
      if (!mayArriveOn(text, device)) continue
      if (UNRELATED.some(pattern => pattern.test(text)) || !mayMatch(text, port)) continue
      if (ACCEPT.test(text) || text.includes('vmap @')) return true
      for (const [, name = ''] of text.matchAll(JUMP)) {
        const target = table.chains.get(name)
        if (target !== undefined) reached.add(target)
      }
    }
  return false
}

function reachableRules(table: FilterTable, chain: FilterChain): readonly FilterRule[] {
  const last = catchAllRule(table, chain)
  // A rule for one protocol, or with a rate limit, lets other packets continue.
  if (last === undefined || /\b(tcp|udp|limit)\b/.test(last.text)) return chain.rules
  return chain.rules.slice(0, chain.rules.indexOf(last) + 1)
}

function mayArriveOn(text: string, device: string | undefined): boolean {
  const [, not, unequal, listed] = INTERFACES.exec(text) ?? []
  if (listed === undefined) return true
  const isNegated = Boolean(not ?? unequal)
  const names: readonly string[] = listed.match(/[^\s{},"]+/g) ?? []
  if (device === undefined) return isNegated || names.some(name => !LOCAL_INTERFACE.test(name))
  const matches = (name: string): boolean =>
    /[*+]$/.test(name) ? device.startsWith(name.slice(0, -1)) : name === device
  return names.some(matches) !== isNegated
}

function mayMatch(text: string, port: string): boolean {
  const [number, protocol] = port.split('/')
  const protocols: readonly string[] = text.match(/\b(tcp|udp)\b/g) ?? []
  if (protocols.length > 0 && !protocols.includes(protocol ?? '')) return false
  // WireGuard sends from the port on which it listens.
  const source = Number(number) === WIREGUARD_PORT ? WIREGUARD_PORT : EPHEMERAL_PORT
  return (
    allowsPort(text, DESTINATION_PORTS, Number(number)) && allowsPort(text, SOURCE_PORTS, source)
  )
}

function allowsPort(text: string, condition: RegExp, port: number): boolean {
  const [, not, unequal, listed] = condition.exec(text) ?? []
  if (listed === undefined) return true
  const isListed = [...listed.matchAll(/(\d+)(?:[-:](\d+))?/g)].some(
    ([, from, to = from]) => Number(from) <= port && port <= Number(to),
  )
  return isListed !== Boolean(not ?? unequal)
}
