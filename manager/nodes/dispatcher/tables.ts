import { SetMap } from '../../../runtime/collections.ts'
import type { Network, NetworkTable, Node, Service, Task } from '../../../proto/index.ts'
import { isStopHeld } from '../../../services/task/shutdown.ts'
import { isFallbackTask } from '../../../services/task/withdrawal.ts'
import { nodeAddress, isEngineUp, isLostNode, isStaleHost } from '../../../services/node/node.ts'
import { memberAddresses } from '../../../services/task/identity.ts'
import { effectiveService } from '../../../services/release/rollout.ts'
import { isServing, isStandalone } from '../../../services/task/task.ts'
import { onlyExposedPort } from '../../../services/routes/servers.ts'
import { AddressHolders } from '../../allocator/address-holders.ts'
import { publishesMeshPorts } from '../../allocator/ingress.ts'
import { equal } from '../../../runtime/equal.ts'
import type { StoreChange, ReadTx } from '../../state/store/types.ts'
import { type AssignedNetwork, isLive } from './assignments.ts'
import { namedAttachments } from './aliases.ts'
import { EndpointRows } from './endpoint-rows.ts'
import { endpointAt, hasSameFrame, tableOf } from './network-table.ts'
import { peersOf } from './peers.ts'
import { lastGoodVersion } from '../../../services/release/working-revision.ts'
import { awaitsContainer } from '../../../services/routes/route-hold.ts'

/**
 * The endpoint tables of all networks. After a change, only the affected endpoints are rebuilt.
 * Unchanged networks, tables and endpoints keep their object identity.
 */
export class NetworkTables {
  readonly #networks = new Map<string, AssignedNetwork>()
  readonly #rows = new Map<string, EndpointRows>()
  /** Live tasks that are assigned to a node, indexed by network and address. */
  readonly #holders = new AddressHolders()
  /** IDs of the services that have a virtual IP, members or aliases, by network ID. */
  readonly #services = new SetMap<string>()
  /**
   * For each node, the networks on which it has an address. The node needs the endpoint tables of
   * these networks even if it runs no tasks on them. The ingress table is always needed. Other
   * tables are kept until the address is released, so that the next task starts faster.
   */
  readonly #networksByNode = new SetMap<string>()
  readonly #ingress = new Set<string>()
  /**
   * Addresses whose endpoints may have changed, by network. Networks that are not listed are up to
   * date.
   */
  readonly #stale = new Map<string, Set<string>>()

  reset(tx: ReadTx): void {
    for (const index of [this.#holders, this.#services, this.#networksByNode, this.#ingress])
      index.clear()
    for (const service of tx.list('service')) this.#joinService(service)
    for (const network of tx.list('network')) this.#joinNetwork(network)
    for (const task of tx.list('task')) if (hasEndpoints(task)) this.#holders.add(task)
    for (const [id, { entries }] of this.#rows) {
      const addresses = entries.map(({ address }) => address)
      this.#stale.set(id, new Set([...addresses, ...this.#holders.addresses(id)]))
    }
  }

  /**
   * Updates the indexes from a change. Returns the networks whose tables may have changed.
   * @param tx the state after the change
   */
  notice(tx: ReadTx, change: StoreChange): Iterable<string> {
    if (change.kind === 'task') return this.#noticeTask(change.before, change.after)
    if (change.kind === 'network') return this.#noticeNetwork(change.before, change.after)
    if (change.kind === 'service') return this.#noticeService(tx, change.before, change.after)
    if (change.kind === 'node') return this.#noticeNode(tx, change.before, change.after)
    return []
  }

  /** Whether the node needs the network's table even if it has no task on that network. */
  needs(nodeId: string, networkId: string): boolean {
    return this.#networksByNode.get(nodeId)?.has(networkId) ?? false
  }

  /**
   * Returns the networks whose endpoint tables the node needs even if it runs no tasks on those
   * networks.
   */
  neededBy(nodeId: string): ReadonlySet<string> {
    return this.#networksByNode.get(nodeId) ?? NONE
  }

  /**
   * Rebuilds a limited number of the network's endpoints, so that a later get() blocks for less
   * time.
   * @returns whether more work may remain
   */
  prepare(tx: ReadTx, networkId: string): boolean {
    const network = tx.get('network', networkId)
    if (!network) return false
    if (!this.#rows.has(networkId)) {
      this.#rows.set(networkId, new EndpointRows())
      this.#stale.set(networkId, new Set(this.#holders.addresses(networkId)))
    }
    const stale = this.#stale.get(networkId)
    if (!stale || stale.size <= PREPARE_BATCH) return false
    const some = [...take(stale, PREPARE_BATCH)]
    for (const address of some) stale.delete(address)
    this.#updateRows(tx, network, some)
    return true
  }

  get(tx: ReadTx, networkId: string): AssignedNetwork | undefined {
    const before = this.#networks.get(networkId)
    const stale = this.#stale.get(networkId)
    if (before && !stale) return before
    this.#stale.delete(networkId)
    const network = tx.get('network', networkId)
    if (!network) {
      this.#networks.delete(networkId)
      this.#rows.delete(networkId)
      return undefined
    }
    const isBegun = this.#rows.has(networkId)
    const addresses = (isBegun && stale) || this.#holders.addresses(networkId)
    const rows = this.#updateRows(tx, network, addresses)
    const built = tableOf(tx, network, rows, this.#services.get(networkId) ?? NONE)
    const table = before ? reuseUnchangedParts(before.table, built) : built
    const peers = peersOf(tx, table, before?.peers, rows.nodes())
    if (before && before.table === table && before.peers === peers) return before
    const known = { table, peers }
    this.#networks.set(networkId, known)
    return known
  }

  /** Returns the IDs of the tasks that hold the address. */
  holders(networkId: string, address: string): readonly string[] {
    return this.#holders.of(networkId, address)
  }

  /** Addresses whose endpoints have changed since the tables were read, by network. */
  get stale(): ReadonlyMap<string, ReadonlySet<string>> {
    return this.#stale
  }

  #updateRows(tx: ReadTx, network: Network, addresses: Iterable<string>): EndpointRows {
    const rows = this.#rows.getOrInsertComputed(network.id, () => new EndpointRows())
    rows.update(addresses, address => {
      const holders = this.#holders.of(network.id, address).flatMap(id => tx.get('task', id) ?? [])
      return endpointAt(tx, network, address, holders)
    })
    return rows
  }

  #noticeTask(before: Task | undefined, after: Task | undefined): Iterable<string> {
    const had = before !== undefined && hasEndpoints(before)
    const has = after !== undefined && hasEndpoints(after)
    if (!had && !has) return []
    if (had && has && isSameEndpoint(before, after)) return []
    const networks = new Set<string>()
    for (const task of [had && before, has && after])
      if (task)
        for (const { networkId, address } of task.networks) {
          networks.add(networkId)
          this.#outdate(networkId, address)
        }
    if (had) this.#holders.remove(before)
    if (has) this.#holders.add(after)
    return networks
  }

  #noticeNetwork(before: Network | undefined, after: Network | undefined): Iterable<string> {
    if (before) this.#leaveNetwork(before)
    if (after) this.#joinNetwork(after)
    const id = (after ?? before)?.id ?? ''
    this.#outdate(id)
    return [id]
  }

  #noticeService(
    tx: ReadTx,
    before: Service | undefined,
    after: Service | undefined,
  ): Iterable<string> {
    if (before)
      for (const networkId of networksOf(before)) this.#services.remove(networkId, before.id)
    if (after) this.#joinService(after)
    const networks = new Set([before, after].flatMap(s => (s ? networksOf(s) : [])))
    if ([before, after].some(service => service && publishesMeshPorts(service)))
      for (const id of this.#ingress) networks.add(id)
    for (const id of networks) this.#outdate(id)
    if (lastGoodVersion(before) !== lastGoodVersion(after))
      this.#outdateTasks(tx.tasksOfService((after ?? before)?.id ?? ''), networks)
    return networks
  }

  #noticeNode(tx: ReadTx, before: Node | undefined, after: Node | undefined): Iterable<string> {
    const moved =
      isLostNode(before) !== isLostNode(after) ||
      isStaleHost(before) !== isStaleHost(after) ||
      // Compare addresses without the port, because each session uses a different source port.
      (before && nodeAddress(before)) !== (after && nodeAddress(after)) ||
      before?.description?.dataPathAddress !== after?.description?.dataPathAddress ||
      before?.description?.wireguardPublicKey !== after?.description?.wireguardPublicKey
    if (!moved && isEngineUp(before) === isEngineUp(after)) return []
    const id = (after ?? before)?.id ?? ''
    const networks = new Set(moved ? this.neededBy(id) : NONE)
    for (const networkId of networks) this.#outdate(networkId)
    const tasks = tx.tasksOnNode(id).filter(each => moved || isFallbackTask(each))
    this.#outdateTasks(tasks, networks)
    return networks
  }

  /** Also adds the tasks' networks to `networks`. */
  #outdateTasks(tasks: readonly Task[], networks: Set<string>): void {
    for (const task of tasks.filter(hasEndpoints))
      for (const { networkId, address } of task.networks) {
        networks.add(networkId)
        this.#outdate(networkId, address)
      }
  }

  /**
   * @param address the address of an endpoint that may have changed; undefined if only other parts
   * of the table may have changed
   */
  #outdate(networkId: string, address?: string): void {
    const addresses = this.#stale.get(networkId) ?? new Set<string>()
    if (address !== undefined) addresses.add(address)
    this.#stale.set(networkId, addresses)
  }

  #joinService(service: Service): void {
    for (const networkId of addressedNetworks(service)) this.#services.add(networkId, service.id)
  }

  #joinNetwork(network: Network): void {
    for (const nodeId of nodesOn(network)) this.#networksByNode.add(nodeId, network.id)
    if (network.spec?.ingress) this.#ingress.add(network.id)
  }

  #leaveNetwork(network: Network): void {
    for (const nodeId of nodesOn(network)) this.#networksByNode.remove(nodeId, network.id)
    this.#ingress.delete(network.id)
  }
}

const NONE: ReadonlySet<string> = new Set()
/**
 * Number of endpoints that one call to prepare() builds. Building this many takes a few
 * milliseconds.
 */
const PREPARE_BATCH = 200

function* take<T>(items: Iterable<T>, count: number): Generator<T, void> {
  let left = count
  for (const item of items) {
    if (left-- === 0) return
    yield item
  }
}

function hasEndpoints(task: Task): boolean {
  return task.nodeId !== '' && task.networks.length > 0 && isLive(task)
}

/**
 * Returns whether two versions of a task agree on all the fields that its endpoint is derived from.
 */
function isSameEndpoint(before: Task, after: Task): boolean {
  const [old, now] = [before.status?.container, after.status?.container]
  return (
    before.status?.state === after.status?.state &&
    before.status?.reason === after.status?.reason &&
    before.desiredState === after.desiredState &&
    isStopHeld(before) === isStopHeld(after) &&
    isFallbackTask(before) === isFallbackTask(after) &&
    before.nodeId === after.nodeId &&
    before.specVersion === after.specVersion &&
    before.serviceName === after.serviceName &&
    awaitsContainer(before) === awaitsContainer(after) &&
    isServing(before) === isServing(after) &&
    (!isStandalone(after) || old?.containerId === now?.containerId) &&
    old?.onDefaultBridge === now?.onDefaultBridge &&
    onlyExposedPort(before) === onlyExposedPort(after) &&
    equal(before.routePorts, after.routePorts) &&
    equal(before.networks, after.networks) &&
    equal(before.endpoint, after.endpoint) &&
    equal(before.spec, after.spec) &&
    equal(old?.macs ?? NO_MACS, now?.macs ?? NO_MACS)
  )
}

const NO_MACS = {}

/** Returns the networks whose endpoint tables may list the service. */
function networksOf(service: Service): readonly string[] {
  const named = effectiveService(service).spec?.task?.networks.map(n => n.target) ?? []
  return [...named, ...addressedNetworks(service)]
}

function addressedNetworks(service: Service): readonly string[] {
  const addresses = [...(service.endpoint?.virtualIps ?? []), ...memberAddresses(service)]
  const named = namedAttachments(service).map(({ target }) => target)
  return [...addresses.map(({ networkId }) => networkId), ...named]
}

function nodesOn(network: Network): readonly string[] {
  return network.gateways.map(gateway => gateway.nodeId)
}

/**
 * Returns the new table, reusing the previous table's objects for the parts that have not changed.
 */
function reuseUnchangedParts(before: NetworkTable, built: NetworkTable): NetworkTable {
  if (!hasSameFrame(before, built)) return built
  return before.endpoints === built.endpoints ? before : { ...before, endpoints: built.endpoints }
}
