// Configures a running container's interface on the ingress network. The kernel discards these
// settings together with the container.
import { canonicalIp, macOf } from '../../../services/net/ip.ts'
import type { Commands } from '../../tools/commands.ts'
import { runOrThrow } from '../nft/own-table.ts'
import { TABLE } from '../nft/tables.ts'
import { chain, type NftChain, type NftTable, tableText } from '../nft/text.ts'
import { inNamespace, interfaceWith } from './namespace.ts'

export interface IngressInterface {
  readonly pid: number
  readonly address: string
  readonly mac: string
  /** The container's addresses on its other networks. */
  readonly others: readonly string[]
}

/** Matches if a socket listens on the packet's destination address and port. */
const HAS_LISTENER = 'socket transparent 0'

export async function configureIngressInterface(
  commands: Commands,
  { pid, address, mac, others }: IngressInterface,
): Promise<void> {
  const found = await interfaceWith(commands, pid, address)
  if (found === undefined) return
  const run = (argv: readonly string[], input?: string): Promise<string> =>
    runOrThrow(commands, argv, input)
  // Tie the MAC address to the port, so that no container receives another's frames. An address
  // that a user chose could belong to another task.
  const pin = `fdb replace ${mac} dev ${found.port} master static sticky
link set dev ${found.port} learning off flood off
`
  const ingress = canonicalIp(address)
  const parts = [listenerChain(ingress, others.map(canonicalIp)), clientChain(ingress, found.name)]
  const table: NftTable = { family: 'ip', name: TABLE, parts }
  const noIpv6 = `net/ipv6/conf/${found.name}/disable_ipv6=1`
  await Promise.all([
    mac === macOf(address) && run(['bridge', '-batch', '-'], pin),
    others.length > 0 && run(inNamespace(pid, 'nft', '-f', '-'), tableText(table)),
    found.hasIpv6 && run(inNamespace(pid, 'sysctl', '-q', '-w', noIpv6)),
  ])
}

/**
 * A server that listens on a single address expects both its routes and its own networks there. If
 * nothing listens on a connection's destination, these rules try the address on the other side.
 * They never connect two of the container's own networks.
 */
function listenerChain(ingress: string, others: readonly string[]): NftChain {
  const attempt = (from: string, to: string): readonly string[] => [
    `ct original ip daddr ${from} ip daddr set ${to} ${HAS_LISTENER} dnat to ${to}`,
    `ct original ip daddr ${from} ip daddr set ${from}`,
  ]
  return chain('listeners', 'type nat hook prerouting priority dstnat + 10;', [
    `${HAS_LISTENER} accept`,
    ...others.flatMap(other => [...attempt(ingress, other), ...attempt(other, ingress)]),
  ])
}

/**
 * A program may send from the address that it advertises. Peers could not reply to the ingress
 * address, so they see the container's address on their own network.
 */
function clientChain(ingress: string, device: string): NftChain {
  return chain('clients', 'type nat hook postrouting priority srcnat + 10;', [
    `ip saddr ${ingress} oifname != { "lo", "${device}" } masquerade`,
  ])
}
