import type { EndpointEntry, NetworkTable } from '../../../proto/index.ts'
import type { Random } from '../../../runtime/random.ts'
import {
  contains,
  ipToNumber,
  parseCidr,
  tryIpToNumber,
  type Cidr,
} from '../../../services/net/ip.ts'
import { addressOfPointer, ipv6Of } from './ipv6.ts'
import { NetworkNames, type NameFilter } from './names.ts'
import { shuffled } from './shuffle.ts'
import { parseSrvName, srvRecords, type SrvRecord } from './srv.ts'

// Resolves DNS queries. The result depends on the client, because a task can only resolve names on
// the networks that it is attached to.

/** The DNS names available on this node, by network. */
export interface NameTables {
  readonly nodeId: string
  /** Networks in the order in which Docker Engine searches them. */
  readonly networks: readonly NetworkNames[]
}

export interface DnsQuestion {
  readonly name: string
  /** DNS record type, such as `A`, `AAAA` or `PTR`. */
  readonly type: string
}

export type DnsAnswer =
  | { readonly kind: 'addresses'; readonly addresses: readonly string[] }
  | { readonly kind: 'pointer'; readonly name: string }
  | { readonly kind: 'srv'; readonly records: readonly SrvRecord[] }
  /** The name exists, but has no record of this type. */
  | { readonly kind: 'empty' }
  | { readonly kind: 'nxdomain' }
  /** The name is outside the cluster, so the query is forwarded to the host's DNS servers. */
  | { readonly kind: 'forward' }
  /**
   * This node does not have the tables needed to resolve the name. The client should try another
   * DNS server.
   */
  | { readonly kind: 'servfail' }
  /** The client is not attached to any of this node's networks. */
  | { readonly kind: 'refused' }

/**
 * @param before the previous name tables; if a network's only changes are added or removed
 * endpoints, its names are updated in place
 */
export function nameTables(
  nodeId: string,
  tables: Iterable<NetworkTable>,
  before?: NameTables,
): NameTables {
  const known = new Map(before?.networks.map(names => [names.id, names]))
  const networks: NetworkNames[] = []
  for (const table of tables) {
    const names = known.get(table.networkId)
    const cidrs = tryCidrs([table.subnet, ...table.addedSubnets])
    if (names?.follow(table) === true) networks.push(names)
    else if (cidrs !== undefined) networks.push(new NetworkNames(table, cidrs, names))
  }
  return { nodeId, networks: networks.sort((a, b) => (a.precedes(b) ? -1 : 1)) }
}

/**
 * Parses the subnets. Returns undefined instead of throwing if one is invalid, so that names on
 * other networks still resolve. The network plan reports the error.
 */
function tryCidrs(subnets: readonly string[]): readonly Cidr[] | undefined {
  try {
    return subnets.map(parseCidr)
  } catch {
    return undefined
  }
}

/**
 * Resolves `question` for the client at the IPv4 address `source`. Supports the same names as
 * Swarm: `service`, `tasks.service`, aliases, container names, hostnames, `service.slot`, and each
 * of these as `name.network`. As on a standalone engine, the first network that has the name
 * provides the answer. Names in the client's stack or Compose project take precedence on every
 * network, because other projects on a shared network may use the same aliases.
 */
export function answer(
  question: DnsQuestion,
  source: string,
  tables: NameTables,
  random: Random,
): DnsAnswer {
  const scope = scopeOf(source, tables)
  if (scope === undefined) return { kind: 'refused' }
  const name = linked(question.name.toLowerCase().replace(/\.$/, ''), scope)
  if (question.type === 'PTR') return pointer(name, scope)
  const srv = question.type === 'SRV' ? srvAnswer(name, scope, random) : undefined
  if (srv !== undefined) return srv
  const found = lookup(name, scope)
  if (found !== undefined) {
    if (!['A', 'AAAA', 'ANY'].includes(question.type)) return { kind: 'empty' }
    const addresses = question.type === 'AAAA' ? ipv6Of(found, scope.networks) : found
    return addresses.length === 0
      ? { kind: 'empty' }
      : { kind: 'addresses', addresses: shuffled(addresses, random) }
  }
  if (name.includes('.')) return { kind: 'forward' }
  return { kind: scope.complete ? 'nxdomain' : 'servfail' }
}

interface Scope {
  readonly networks: readonly NetworkNames[]
  /** The client's stack or Compose project. Empty if it has none. */
  readonly project: string
  /**
   * Whether this node has the endpoint tables for all of the client's networks. Only then can it
   * return NXDOMAIN.
   */
  readonly complete: boolean
  /** The client's container links, each in the form `container:alias`. */
  readonly links: readonly string[]
  readonly client?: EndpointEntry
}

/**
 * Returns the endpoint that sent a query. While a static address is moving between nodes, two
 * endpoints share the address, and the local one takes precedence.
 */
export function clientEndpoint(
  source: string,
  { nodeId, networks }: NameTables,
): EndpointEntry | undefined {
  const clients = networks.flatMap(network => network.at(source))
  return clients.find(row => row.nodeId === nodeId) ?? clients[0]
}

function scopeOf(source: string, tables: NameTables): Scope | undefined {
  const { nodeId, networks } = tables
  const client = clientEndpoint(source, tables)
  if (client !== undefined) {
    const own = networks.filter(network => network.hasTask(client.taskId))
    const { project, namedNetworks, links } = client
    // The node that runs the task has the endpoint tables for all of the task's networks. Other
    // nodes may have only some of them.
    const complete = client.nodeId === nodeId || own.length === namedNetworks
    return { networks: own, project, complete, links, client }
  }
  if (networks.some(network => network.hasGateway(source, nodeId)))
    return { networks, project: '', complete: true, links: [] }
  if (tryIpToNumber(source) === undefined) return undefined
  // A container that is on the network can resolve that network's names even if it is not (yet) in
  // the endpoint table.
  const around = networks.filter(network => network.cidrs.some(cidr => contains(cidr, source)))
  if (around.length === 0) return undefined
  return { networks: around, project: '', complete: false, links: [] }
}

/**
 * Replaces a link alias with the linked container's name or short ID. Also handles `alias.network`.
 */
function linked(name: string, { links, networks }: Scope): string {
  if (links.length === 0) return name
  for (const alias of [name, ...networks.flatMap(each => withoutNetwork(name, each) ?? [])]) {
    const link = links.find(each => each.toLowerCase().endsWith(`:${alias}`))
    if (link === undefined) continue
    const other = link.slice(0, link.lastIndexOf(':')).replace(/^\//, '').toLowerCase()
    return (/^[0-9a-f]{64}$/.test(other) ? other.slice(0, 12) : other) + name.slice(alias.length)
  }
  return name
}

/** Returns the filters to apply to a name lookup, in order. */
function searches(
  name: string,
  { project, complete, client, networks }: Scope,
): readonly NameFilter[] {
  const all: NameFilter = { includes: () => true, hasAliases: true, client }
  if (project === '') return [all]
  const own: NameFilter = { ...all, includes: named => named.project === project }
  const names = [name, ...networks.flatMap(each => withoutNetwork(name, each) ?? [])]
  const isReserved = networks
    .flatMap(each => (client ? each.reservedNames(client) : []))
    .some(each => names.includes(each) || names.includes(`tasks.${each}`))
  if (isReserved) return [own]
  // The client's project may define the alias on a network for which this node has no endpoint
  // table. In that case, do not fall back to other projects' aliases.
  return [own, complete ? all : { ...all, hasAliases: false }]
}

/**
 * @returns the addresses that the name resolves to, an empty list if it currently has none, or
 * undefined if the name does not exist
 */
function lookup(name: string, scope: Scope): readonly string[] | undefined {
  for (const filter of searches(name, scope)) {
    const networks = withoutUnserved(scope.networks, name, filter)
    const found = first(networks, network => network.addresses(name, filter))
    if (found !== undefined) return found
  }
  for (const network of scope.networks) {
    const plain = withoutNetwork(name, network)
    if (plain === undefined) continue
    for (const filter of searches(name, scope)) {
      const found = network.addresses(plain, filter)
      if (found !== undefined) return found
    }
  }
  return undefined
}

/**
 * During an update, a service has a virtual IP on the networks of both revisions. Skips those on
 * which it has no task or is losing the alias, if the name leads to its tasks on another one.
 */
function withoutUnserved(
  networks: readonly NetworkNames[],
  name: string,
  filter: NameFilter,
): readonly NetworkNames[] {
  if (networks.length < 2) return networks
  const rank = (network: NetworkNames, id: string): number => {
    if (!network.hasListeningTask(id) || !network.serviceIds(name, filter).includes(id)) return 0
    return network.serviceEntry(id)?.aliases.some(each => each.toLowerCase() === name) ? 2 : 1
  }
  return networks.filter(network => {
    const ids = network.serviceIds(name, filter)
    return (
      ids.length === 0 ||
      ids.some(id => networks.every(each => rank(each, id) <= rank(network, id)))
    )
  })
}

/**
 * Returns the first non-empty lookup result, or an empty result if the name exists but has no
 * records on any network.
 */
function first<T>(
  networks: readonly NetworkNames[],
  find: (network: NetworkNames) => readonly T[] | undefined,
): readonly T[] | undefined {
  let known: readonly T[] | undefined
  for (const network of networks) {
    const found = find(network)
    if (found !== undefined && found.length > 0) return found
    known ??= found
  }
  return known
}

/** Strips the network suffix from a name: `web.front` becomes `web` on the network `front`. */
function withoutNetwork(name: string, network: NetworkNames): string | undefined {
  return name.endsWith(`.${network.name}`) ? name.slice(0, -network.name.length - 1) : undefined
}

/** @returns undefined if the name is not the SRV name of a service port */
function srvAnswer(name: string, scope: Scope, random: Random): DnsAnswer | undefined {
  const question = parseSrvName(name)
  if (question === undefined) return undefined
  const { service } = question
  for (const filter of searches(service, scope)) {
    const records = first(scope.networks, network => {
      const plain = withoutNetwork(service, network)
      const srv =
        network.srvServices(service, filter) ??
        (plain === undefined ? undefined : network.srvServices(plain, filter))
      return srv?.flatMap(each => srvRecords(question, each))
    })
    if (records === undefined) continue
    return records.length === 0
      ? { kind: 'empty' }
      : { kind: 'srv', records: shuffled(records, random) }
  }
  return undefined
}

function pointer(name: string, scope: Scope): DnsAnswer {
  const digits = /^(\d+)\.(\d+)\.(\d+)\.(\d+)\.in-addr\.arpa$/.exec(name)
  if (digits === null) {
    const ipv6 = addressOfPointer(name)
    const owner = ipv6 && scope.networks.flatMap(network => network.nameOf(ipv6) ?? [])[0]
    return owner ? { kind: 'pointer', name: owner } : { kind: 'forward' }
  }
  const address = digits.slice(1).reverse().join('.')
  if (tryIpToNumber(address) === undefined) return { kind: 'nxdomain' }
  for (const network of scope.networks) {
    const found = network.nameOf(address)
    if (found !== undefined) return { kind: 'pointer', name: found }
    if (network.cidrs.some(cidr => contains(cidr, ipToNumber(address))))
      return { kind: scope.complete ? 'nxdomain' : 'servfail' }
  }
  return { kind: 'forward' }
}
