// A program may advertise any of its container's addresses, and the engine attaches networks in
// random order. A container's ingress address is therefore an alias, for its peers, of its address
// on a network that they share. The peer translates it in its own namespace, so the nodes see and
// filter an ordinary connection on that network.
// @see docs/decisions/0008-the-client-address-through-the-mesh.md#advertised-addresses
import type { NetworkTable } from '../../../proto/index.ts'
import { addTo } from '../../../runtime/collections.ts'
import { ingressTables } from '../../../services/net/ingress.ts'
import { canonicalIp } from '../../../services/net/ip.ts'
import { TABLE } from '../nft/tables.ts'
import { chain, map, type NftTable, set } from '../nft/text.ts'
import type { NetworkState, RunningContainer } from '../types.ts'

/**
 * The conntrack zone of translated connections. A client that began before its alias existed has an
 * untranslated entry in the default zone, which its retransmissions would otherwise keep using.
 */
const ZONE = 4790

/** Addresses on shared networks, by ingress address. */
export type Aliases = ReadonlyMap<string, string>

interface Alias {
  readonly taskId: string
  readonly ingress: string
  readonly address: string
}

/** Returns the aliases that each of this node's containers needs, by task ID. */
export function planAliases(
  { networks, nodeId }: Pick<NetworkState, 'networks' | 'nodeId'>,
  containers: ReadonlyMap<string, RunningContainer>,
): ReadonlyMap<string, Aliases> {
  const planned = new Map<string, Map<string, string>>()
  const offer = (client: string, aliases: readonly Alias[]): void => {
    const own = planned.getOrInsertComputed(client, () => new Map())
    for (const { taskId, ingress, address } of aliases)
      if (taskId !== client && !own.has(ingress)) own.set(ingress, address)
  }
  const ingressOf = new Map<string, string[]>()
  for (const { endpoints } of ingressTables(networks))
    for (const { taskId, address } of endpoints) addTo(ingressOf, taskId, canonicalIp(address))
  if (ingressOf.size === 0) return planned

  for (const { endpoints } of [...networks.values()].filter(it => !it.ingress).sort(byPreference)) {
    const aliases = endpoints.flatMap(({ taskId, address }) =>
      (ingressOf.get(taskId) ?? []).map(ingress => ({
        taskId,
        ingress,
        address: canonicalIp(address),
      })),
    )
    for (const entry of endpoints) if (entry.nodeId === nodeId) offer(entry.taskId, aliases)
  }

  // The tables do not list the default bridge and node-local networks.
  const local = new Map<string, Alias[]>()
  for (const [taskId, { addresses }] of containers)
    for (const ingress of ingressOf.get(taskId) ?? [])
      for (const [name, address] of addresses) addTo(local, name, { taskId, ingress, address })
  for (const [taskId, { addresses }] of containers)
    for (const name of addresses.keys()) offer(taskId, local.get(name) ?? [])
  return planned
}

/** Encrypted networks come first, because the user expects such peers' traffic to be encrypted. */
function byPreference(a: NetworkTable, b: NetworkTable): number {
  return Number(b.encrypted) - Number(a.encrypted) || a.name.localeCompare(b.name)
}

/** Matches the container's addresses, so it has no effect if the process ID has been reused. */
export function aliasTable({ addresses, ingress }: RunningContainer, aliases: Aliases): NftTable {
  const elements = [...aliases].map(([alias, address]) => `${alias} : ${address}`)
  const parts = [
    set('own', 'ipv4_addr', [...addresses.values(), ...ingress]),
    set('aliases', 'ipv4_addr', [...aliases.keys()]),
    map('addresses', 'ipv4_addr : ipv4_addr', elements),
    chain('select', 'type filter hook output priority raw;', [
      `ip daddr @aliases ip saddr @own ct original zone set ${ZONE}`,
    ]),
    chain('destination', 'type nat hook output priority -110;', [
      `ct original zone ${ZONE} dnat to ip daddr map @addresses`,
    ]),
    // The kernel chose the source address for the route to the alias.
    chain('source', 'type nat hook postrouting priority srcnat - 10;', [
      `ct original zone ${ZONE} masquerade`,
    ]),
  ]
  return { family: 'ip', name: `${TABLE}_aliases`, parts }
}
