import { BlockList, isIPv6 } from 'node:net'
import { addTo } from '../../../runtime/collections.ts'
import {
  EndpointState,
  type EndpointEntry,
  type MemberEntry,
  type NetworkTable,
  type ServiceEntry,
} from '../../../proto/index.ts'
import type { Cidr } from '../../../services/net/ip.ts'
import { hasSameFrame, rowChanges } from '../../tables/changes.ts'
import { type LostAliases, lostAliases, reservedNamesOf } from './lost-aliases.ts'
import {
  addressesOf,
  isPeer,
  type MemberClient,
  serviceNames,
  type ServiceNames,
} from './service-names.ts'
import { srvHost, type SrvService } from './srv.ts'

/** Selects the names that a lookup considers. */
export interface NameFilter {
  readonly includes: (named: { readonly project: string }) => boolean
  /**
   * Whether the lookup also matches aliases. Several projects may use the same alias, whereas
   * service, container and task names are unique in the cluster.
   */
  readonly hasAliases: boolean
  /** The endpoint that sent the query. */
  readonly client?: EndpointEntry | undefined
}

/**
 * Index of the DNS names on one network. It is updated as the endpoint table changes, and names are
 * resolved on demand.
 */
export class NetworkNames {
  readonly id: string
  /** The network name. Like all names in this class, it is in lower case. */
  readonly name: string
  /** Subnets of the network. */
  readonly cidrs: readonly Cidr[]
  #table: NetworkTable
  #lost: LostAliases = new Map()
  #ranges: BlockList | undefined
  /** Services indexed by name (keys prefixed with `n`) and by alias (keys prefixed with `l`). */
  readonly #services = new Map<string, ServiceEntry[]>()
  readonly #byId = new Map<string, ServiceEntry>()
  /** The members of groups, indexed by address and by name like the endpoints. */
  readonly #members = new Map<string, (MemberEntry & { readonly project: string })[]>()
  /**
   * Endpoints indexed by task, address, service, alias and name. A one-letter prefix identifies the
   * type of key, as in `a10.1.0.2` or `nweb.2`.
   */
  readonly #rows = new Map<string, EndpointEntry[]>()

  constructor(table: NetworkTable, cidrs: readonly Cidr[], before?: NetworkNames) {
    this.id = table.networkId
    this.name = table.name.toLowerCase()
    this.cidrs = cidrs
    this.#table = table
    for (const service of table.services) {
      addTo(this.#services, `n${service.name.toLowerCase()}`, service)
      for (const alias of new Set(service.aliases.map(each => each.toLowerCase())))
        addTo(this.#services, `l${alias}`, service)
      this.#byId.set(service.serviceId, service)
      for (const member of service.group?.members ?? [])
        for (const key of [`a${member.address}`, ...member.names.map(it => `n${it.toLowerCase()}`)])
          addTo(this.#members, key, { ...member, project: service.project })
    }
    for (const row of table.endpoints) this.#add(row)
    if (before) this.#recordLosses(before, table)
  }

  get isSealed(): boolean {
    return this.#table.sealed === true
  }

  /** Whether the network's subnets contain an address, in any IPv4 or IPv6 notation. */
  covers(address: string): boolean {
    const familyOf = (ip: string): 'ipv4' | 'ipv6' => (isIPv6(ip) ? 'ipv6' : 'ipv4')
    if (this.#ranges === undefined) {
      this.#ranges = new BlockList()
      const { subnet, addedSubnets, ipv6Subnet } = this.#table
      for (const cidr of [subnet, ...addedSubnets, ipv6Subnet].filter(Boolean)) {
        const [base = '', prefix] = cidr.split('/')
        this.#ranges.addSubnet(base, Number(prefix), familyOf(base))
      }
    }
    return this.#ranges.check(address, familyOf(address))
  }

  /**
   * Updates the index with added and removed endpoints.
   * @returns false, without changing the index, if other parts of the table have also changed
   */
  follow(table: NetworkTable): boolean {
    if (!hasSameFrame(this.#table, table)) return false
    const { removed, added } = rowChanges(this.#table.endpoints, table.endpoints)
    for (const row of removed) this.#remove(row)
    for (const row of added) this.#add(row)
    this.#recordLosses(this, table)
    this.#table = table
    return true
  }

  #recordLosses(before: NetworkNames, table: NetworkTable): void {
    this.#lost = lostAliases(before.#lost, [before.#table, table], (project, alias) =>
      [this.#services, this.#rows].some(index =>
        index.get(`l${alias}`)?.some(each => each.project === project),
      ),
    )
  }

  /** Returns the names that the client resolves only within its project. */
  reservedNames({ serviceId, taskId }: EndpointEntry): readonly string[] {
    const service = this.#byId.get(serviceId)
    return service ? reservedNamesOf(this.#table, service) : (this.#lost.get(taskId) ?? [])
  }

  /**
   * Whether Docker Engine searches this network before `other`. Networks with external access come
   * before internal networks, and ties are broken by name.
   */
  precedes(other: NetworkNames): boolean {
    const [a, b] = [this.#table, other.#table]
    return a.internal === b.internal ? a.name < b.name : b.internal
  }

  /**
   * Returns the addresses that a name resolves to, an empty list if it currently has none, or
   * undefined if the name does not exist.
   * @param filter selects the tasks and services to consider
   */
  addresses(name: string, filter: NameFilter): readonly string[] | undefined {
    const service = this.#service(name, filter)
    if (service !== undefined) return service.addresses
    const tasks = name.startsWith('tasks.') && this.#service(name.slice('tasks.'.length), filter)
    if (tasks) return tasks.tasks
    const rows = (this.#rows.get(`n${name}`) ?? []).filter(filter.includes)
    const found = rows.length > 0 ? rows : this.#members.get(`n${name}`)?.filter(filter.includes)
    return found?.length ? addressesOf(found) : undefined
  }

  /** Returns the IDs of the services that have this name or alias, or whose tasks have the alias. */
  serviceIds(name: string, { includes, hasAliases }: NameFilter): readonly string[] {
    const aliased = hasAliases ? (this.#services.get(`l${name}`) ?? this.#rows.get(`l${name}`)) : []
    const named: readonly (ServiceEntry | EndpointEntry)[] =
      this.#services.get(`n${name}`) ?? aliased ?? []
    return named.filter(includes).map(({ serviceId }) => serviceId)
  }

  serviceEntry(serviceId: string): ServiceEntry | undefined {
    return this.#byId.get(serviceId)
  }

  hasListeningTask(serviceId: string): boolean {
    return this.#rows.get(`s${serviceId}`)?.some(row => isReady(row) && row.weight > 0) ?? false
  }

  /** Finds a service by its name, or the tasks that share an alias. */
  #service(name: string, { includes, hasAliases, client }: NameFilter): ServiceNames | undefined {
    const service = this.#services.get(`n${name}`)?.find(includes)
    if (service !== undefined)
      return serviceNames([service], this.#ready(`s${service.serviceId}`), this.#clientOf(client))
    if (!hasAliases) return undefined
    const named = (this.#services.get(`l${name}`) ?? []).filter(includes)
    const rows = (this.#rows.get(`l${name}`) ?? []).filter(includes)
    if (named.length === 0 && rows.length === 0) return undefined
    const services = new Set([
      ...named,
      ...rows.flatMap(row => this.#byId.get(row.serviceId) ?? []),
    ])
    // No task has an alias that its service has inherited from a renamed one.
    const ready =
      rows.length > 0
        ? rows.filter(isReady)
        : named.flatMap(({ serviceId }) => this.#ready(`s${serviceId}`))
    return serviceNames([...services], ready, this.#clientOf(client))
  }

  #clientOf(row: EndpointEntry | undefined): MemberClient | undefined {
    const group = row && this.#byId.get(row.serviceId)?.group
    return group ? { groupId: group.id, isReady: isReady(row) && row.weight > 0 } : undefined
  }

  /**
   * Returns the ports and hosts of the services that have this name or alias, or undefined if there
   * are none.
   */
  srvServices(
    name: string,
    { includes, hasAliases, client }: NameFilter,
  ): readonly SrvService[] | undefined {
    const named = this.#services.get(`n${name}`)?.filter(includes) ?? []
    const aliased = hasAliases ? (this.#services.get(`l${name}`)?.filter(includes) ?? []) : []
    const services = named.length > 0 ? named : aliased
    if (services.length === 0) return undefined
    const hasPeers = isPeer(this.#clientOf(client), services)
    return services.map(({ serviceId, ports, group }) => {
      const rows = [...this.#ready(`s${serviceId}`), ...(hasPeers && group ? group.members : [])]
      return {
        ports,
        hosts: [...new Set(rows.flatMap(row => srvHost(row, this.#table.name) ?? []))],
      }
    })
  }

  /** Returns the DNS name for an address. Used for reverse lookups. */
  nameOf(address: string): string | undefined {
    const service = this.#table.services.find(
      each => each.virtualIp === address || each.inheritedVirtualIps.includes(address),
    )
    const owner = this.memberAt(address) ?? this.at(address).findLast(row => row.names.length > 0)
    const name = service?.name ?? owner?.names[0]
    return name === undefined ? undefined : `${name}.${this.#table.name}`
  }

  /**
   * Returns the endpoints that have this address. There are two while a static address is moving
   * between nodes.
   */
  at(address: string): readonly EndpointEntry[] {
    return this.#rows.get(`a${address}`) ?? []
  }

  memberAt(address: string): MemberEntry | undefined {
    return this.#members.get(`a${address}`)?.[0]
  }

  hasTask(taskId: string): boolean {
    return this.#rows.has(`t${taskId}`)
  }

  hasGateway(address: string, nodeId: string): boolean {
    return this.#table.gateways.some(own => own.address === address && own.nodeId === nodeId)
  }

  #ready(key: string): readonly EndpointEntry[] {
    return (this.#rows.get(key) ?? []).filter(isReady)
  }

  #add(row: EndpointEntry): void {
    for (const key of keysOf(row)) addTo(this.#rows, key, row)
  }

  #remove(row: EndpointEntry): void {
    for (const key of keysOf(row)) {
      const rows = this.#rows.get(key) ?? []
      if (rows.length > 1) rows.splice(rows.indexOf(row), 1)
      else this.#rows.delete(key)
    }
  }
}

const isReady = ({ state }: EndpointEntry): boolean => state === EndpointState.ENDPOINT_READY

function keysOf(row: EndpointEntry): Set<string> {
  const { taskId, address, ipv6Address, serviceId, aliases, names } = row
  return new Set([
    `t${taskId}`,
    `a${address}`,
    ...(ipv6Address === '' ? [] : [`a${ipv6Address}`]),
    `s${serviceId}`,
    ...aliases.map(alias => `l${alias.toLowerCase()}`),
    ...names.map(name => `n${name.toLowerCase()}`),
  ])
}
