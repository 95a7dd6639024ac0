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

// Selects the answer to a question. It depends on the client: a task sees only the names of its own
// networks.

/** The names that this node knows, by network. */
export interface NameTables {
  readonly nodeId: string
  /** In the order in which an engine searches them. */
  readonly networks: readonly NetworkNames[]
}

export interface Question {
  readonly name: string
  /** `A`, `AAAA`, `PTR` … */
  readonly type: string
}

export type Answer =
  | { readonly kind: 'addresses'; readonly addresses: readonly string[] }
  | { readonly kind: 'pointer'; readonly name: string }
  | { readonly kind: 'srv'; readonly records: readonly SrvRecord[] }
  /** The name exists, but has no record of this type. */
  | { readonly kind: 'empty' }
  | { readonly kind: 'nxdomain' }
  /** The name is not the cluster's: ask the host's resolvers. */
  | { readonly kind: 'forward' }
  /** This node lacks the tables to decide; the client should ask another name server. */
  | { readonly kind: 'servfail' }
  /** The client is on no network of this node. */
  | { readonly kind: 'refused' }

/** @param before earlier names, updated in place where only rows were added or removed */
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
    else if (cidrs !== undefined) networks.push(new NetworkNames(table, cidrs))
  }
  return { nodeId, networks: networks.sort((a, b) => (a.precedes(b) ? -1 : 1)) }
}

/**
 * Returns undefined for a table with an invalid subnet, so that the other networks keep their
 * names. The plan reports the error.
 */
function tryCidrs(subnets: readonly string[]): readonly Cidr[] | undefined {
  try {
    return subnets.map(parseCidr)
  } catch {
    return undefined
  }
}

/**
 * Answers `question` from `source`, a dotted address. Valid names are Swarm's: `service`,
 * `tasks.service`, aliases, names of containers and hosts, `service.slot`, and each of these as
 * `name.network`.
 *
 * The first network that knows the name provides the answer, as with a single engine. Names of the
 * client's own stack or Compose project precede all others, on whichever network, since other
 * projects on a shared network may use the same aliases.
 */
export function answer(
  question: Question,
  source: string,
  tables: NameTables,
  random: Random,
): Answer {
  const scope = scopeOf(source, tables)
  if (scope === undefined) return { kind: 'refused' }
  const name = linked(question.name.toLowerCase().replace(/\.$/, ''), scope)
  if (question.type === 'PTR') return pointer(name, scope)
  const places = question.type === 'SRV' ? srvAnswer(name, scope, random) : undefined
  if (places !== undefined) return places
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
  /** Project of the client. Empty: none. */
  readonly project: string
  /**
   * Whether this node knows every network of the client, so that it can deny that a name exists.
   */
  readonly complete: boolean
  /** The client's own names for others: `other:alias`. */
  readonly links: readonly string[]
}

/**
 * The endpoint that sent a question. While a fixed address moves, two have it: the one on this node
 * counts.
 */
export function askerOf(
  source: string,
  { nodeId, networks }: NameTables,
): EndpointEntry | undefined {
  const askers = networks.flatMap(network => network.at(source))
  return askers.find(row => row.nodeId === nodeId) ?? askers[0]
}

function scopeOf(source: string, tables: NameTables): Scope | undefined {
  const { nodeId, networks } = tables
  const asker = askerOf(source, tables)
  if (asker !== undefined) {
    const own = networks.filter(network => network.hasTask(asker.taskId))
    const { project, namedNetworks, links } = asker
    // The task's own node knows all its networks; this one may know only some.
    const complete = asker.nodeId === nodeId || own.length === namedNetworks
    return { networks: own, project, complete, links }
  }
  if (networks.some(network => network.hasGateway(source, nodeId)))
    return { networks, project: '', complete: true, links: [] }
  if (tryIpToNumber(source) === undefined) return undefined
  // A container on the network that is not in the table (yet) sees the names of that network.
  const around = networks.filter(network => network.cidrs.some(cidr => contains(cidr, source)))
  if (around.length === 0) return undefined
  return { networks: around, project: '', complete: false, links: [] }
}

/** Replaces a link's alias, also in `alias.network`, by the other container's name or short id. */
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

/** The filters to search a name with, one after the other. */
function searches({ project, complete }: Scope): readonly NameFilter[] {
  const all: NameFilter = { includes: () => true, hasAliases: true }
  if (project === '') return [all]
  const own: NameFilter = { includes: named => named.project === project, hasAliases: true }
  // The project's own alias may be on a network that this node does not know, so skip aliases of
  // others.
  return [own, complete ? all : { ...all, hasAliases: false }]
}

/**
 * @returns addresses; empty when the name is known but has none at the moment; undefined when it is
 * unknown
 */
function lookup(name: string, scope: Scope): readonly string[] | undefined {
  for (const filter of searches(scope)) {
    const found = first(scope.networks, network => network.addresses(name, filter))
    if (found !== undefined) return found
  }
  for (const network of scope.networks) {
    const plain = withoutNetwork(name, network)
    if (plain === undefined) continue
    for (const filter of searches(scope)) {
      const found = network.addresses(plain, filter)
      if (found !== undefined) return found
    }
  }
  return undefined
}

/** The first non-empty result; empty when some networks know the name but have no result. */
function first<T>(
  networks: readonly NetworkNames[],
  look: (network: NetworkNames) => readonly T[] | undefined,
): readonly T[] | undefined {
  let known: readonly T[] | undefined
  for (const network of networks) {
    const found = look(network)
    if (found !== undefined && found.length > 0) return found
    known ??= found
  }
  return known
}

/** Removes the network from a name: `web.front` is `web` on the network `front`. */
function withoutNetwork(name: string, network: NetworkNames): string | undefined {
  return name.endsWith(`.${network.name}`) ? name.slice(0, -network.name.length - 1) : undefined
}

/** @returns undefined when the name is not that of a service's port */
function srvAnswer(name: string, scope: Scope, random: Random): Answer | undefined {
  const question = parseSrvName(name)
  if (question === undefined) return undefined
  const { service } = question
  for (const filter of searches(scope)) {
    const records = first(scope.networks, network => {
      const plain = withoutNetwork(service, network)
      const places =
        network.srvServices(service, filter) ??
        (plain === undefined ? undefined : network.srvServices(plain, filter))
      return places?.flatMap(each => srvRecords(question, each))
    })
    if (records === undefined) continue
    return records.length === 0
      ? { kind: 'empty' }
      : { kind: 'srv', records: shuffled(records, random) }
  }
  return undefined
}

function pointer(name: string, scope: Scope): Answer {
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
