import assert from 'node:assert'
import pLimit from 'p-limit'
import { addTo } from '../../runtime/collections.ts'
import type {
  MemberAddress,
  Network,
  NetworkAttachment,
  Service,
  Task,
  VirtualIp,
} from '../../proto/index.ts'
import { memberAddresses } from '../../services/model/identity.ts'
import { nameOf } from '../../services/model/object-names.ts'
import { maxReplicas } from '../../services/model/service.ts'
import { isTerminal, observedState, taskName } from '../../services/model/task.ts'
import { subnetsOf } from '../../services/net/subnets.ts'
import { addressFor, hasStaticAddresses } from '../../services/template/expand.ts'
import type { LeaderLoop, LoopDeps } from '../loops/loop.ts'
import type { WriteWork } from '../loops/writer.ts'
import type { StoreChange, ReadTx, Tx } from '../state/store/types.ts'
import type { TransactionSize } from '../state/store/batch.ts'
import { AddressPool } from './ipam.ts'
import type { AddressHolder } from './address-ledger.ts'

/**
 * The address pools of all networks, kept in sync with the store. The allocator and the scheduler
 * both allocate addresses, and the store only detects conflicts between written objects. Both
 * therefore lock the pools (see `exclusive`), so that each sees the addresses that the other has
 * committed.
 */
export class Addresses implements LeaderLoop {
  readonly name = 'addresses'
  readonly #store: LoopDeps['store']
  readonly #pools = new Map<string, AddressPool>()
  /** The pools are built on first use: a new leader has more urgent work than reading all tasks. */
  #isBuilt = false
  #unwatch: (() => void) | undefined
  readonly #inTurn = pLimit(1)

  constructor(store: LoopDeps['store']) {
    this.#store = store
  }

  start(): void {
    this.#isBuilt = false
    this.#unwatch = this.#store.watch(batch => {
      if (batch.reset) this.#isBuilt = false
      else if (this.#isBuilt) for (const change of batch.changes) this.#notice(change)
      else for (const change of batch.changes) this.#noticeBeforeBuild(change)
    })
  }

  async stop(): Promise<void> {
    this.#unwatch?.()
    await this.#inTurn(() => undefined)
    this.#isBuilt = true
    this.#pools.clear()
  }

  /** Returns the network's address pool, or undefined if the network has no subnet yet. */
  pool(networkId: string): AddressPool | undefined {
    if (!this.#isBuilt) this.#build()
    return this.#pools.get(networkId)
  }

  /**
   * Runs `work` with exclusive access to the pools. Addresses that were allocated but not committed
   * are released when `work` finishes.
   */
  exclusive<T>(work: (reservation: AddressReservation) => Promise<T>): Promise<T> {
    const reservation = new AddressReservation({ get: id => this.pool(id) })
    return this.#inTurn(async () => {
      try {
        return await work(reservation)
      } finally {
        reservation.begin()
      }
    })
  }

  /**
   * Wraps a loop's work so that each transaction holds the pool lock and can allocate addresses.
   */
  locked<T, R>(work: LockedWork<T, R>): WriteWork<T, R> {
    let held: AddressReservation | undefined
    return {
      ...work,
      within: transaction =>
        this.exclusive(reservation => {
          held = reservation
          return transaction()
        }),
      begin: tx => {
        held?.begin()
        work.begin?.(tx)
      },
      change: (tx, item, load) => {
        assert(held, 'addresses must be allocated while holding the lock')
        return work.change(tx, item, held, load)
      },
    }
  }

  #build(): void {
    this.#isBuilt = true
    this.#pools.clear()
    this.#store.view(tx => {
      const attached = tasksByNetwork(tx.list('task'))
      for (const network of tx.list('network'))
        this.#network(undefined, network, tx, () => attached.get(network.id) ?? [])
    })
  }

  #notice(change: StoreChange): void {
    if (change.kind === 'task') {
      this.#task(change.before, change.after)
    } else if (change.kind === 'network') {
      this.#store.view(tx => this.#network(change.before, change.after, tx))
    } else if (change.kind === 'service') {
      this.#service(change.before, change.after)
      const ids = new Set([...networksOf(change.before), ...networksOf(change.after)])
      this.#store.view(tx => {
        for (const id of ids) this.#declare(id, tx)
      })
    }
  }

  /**
   * Records released virtual IPs immediately. The store does not track released addresses, so a
   * pool that is built later would otherwise reuse them first instead of last.
   */
  #noticeBeforeBuild(change: StoreChange): void {
    if (change.kind !== 'service' || !change.before) return
    const holder = virtualHolder(change.before.id)
    for (const { networkId, address } of releasedVirtualIps(change.before, change.after)) {
      const pool = this.pool(networkId)
      pool?.hold(address, holder)
      pool?.release(address, holder.id)
    }
  }

  #task(before: Task | undefined, after: Task | undefined): void {
    if (before && after && holdsSameAddresses(before, after)) return
    const kept = after && holdsAddresses(after) ? after.networks : []
    if (before && holdsAddresses(before))
      for (const attachment of before.networks) {
        const still = kept.filter(({ networkId }) => networkId === attachment.networkId)
        for (const address of addressesOf(attachment))
          if (!still.some(other => addressesOf(other).includes(address)))
            this.#pools.get(attachment.networkId)?.release(address, before.id)
      }
    if (after && holdsAddresses(after))
      for (const attachment of after.networks)
        for (const address of addressesOf(attachment))
          this.#pools.get(attachment.networkId)?.hold(address, holderOf(after))
  }

  #service(before: Service | undefined, after: Service | undefined): void {
    const id = (after ?? before)?.id ?? ''
    for (const { networkId, address } of releasedVirtualIps(before, after))
      this.#pools.get(networkId)?.release(address, virtualHolder(id).id)
    for (const { networkId, address } of virtualIpsOf(after))
      this.#pools.get(networkId)?.hold(address, virtualHolder(id))
    if (memberAddresses(before) === memberAddresses(after)) return
    for (const { networkId, address, holder } of memberHolds(before))
      this.#pools.get(networkId)?.release(address, holder.id)
    for (const { networkId, address, holder } of memberHolds(after))
      this.#pools.get(networkId)?.hold(address, holder)
  }

  /** @param tasks a function that returns a list that includes every task on the network */
  #network(
    before: Network | undefined,
    after: Network | undefined,
    tx: ReadTx,
    tasks = () => tx.list('task'),
  ): void {
    if (!after || after.subnet === '') {
      this.#pools.delete((after ?? before)?.id ?? '')
      return
    }
    let pool = this.#pools.get(after.id)
    if (!pool || !before || before.subnet !== after.subnet) {
      pool = new AddressPool(after)
      this.#pools.set(after.id, pool)
      const used: string[] = []
      for (const task of tasks()) {
        if (!task.networks.some(attachment => attachment.networkId === after.id)) continue
        const attached = task.networks.filter(({ networkId }) => networkId === after.id)
        for (const address of attached.flatMap(addressesOf)) {
          pool.hold(address, holderOf(task))
          if (task.serviceId !== '') used.push(address)
          if (!holdsAddresses(task)) pool.release(address, task.id)
        }
      }
      for (const service of tx.list('service'))
        for (const { networkId, address } of virtualIpsOf(service))
          if (networkId === after.id) pool.hold(address, virtualHolder(service.id))
      for (const { networkId, address, holder } of tx.list('service').flatMap(memberHolds))
        if (networkId === after.id) pool.hold(address, holder)
      this.#declare(after.id, tx)
      pool.releaseGaps(used)
    } else if (before && subnetsOf(before).length < subnetsOf(after).length) {
      pool.extend(after)
      this.#declare(after.id, tx)
    }
    for (const gateway of before?.gateways ?? [])
      if (!after.gateways.some(g => g.nodeId === gateway.nodeId && g.address === gateway.address))
        pool.release(gateway.address, gatewayHolder(gateway.nodeId).id)
    for (const gateway of after.gateways) pool.hold(gateway.address, gatewayHolder(gateway.nodeId))
  }

  #declare(networkId: string, tx: ReadTx): void {
    const pool = this.#pools.get(networkId)
    if (!pool) return
    pool.clearDeclared()
    for (const service of tx.list('service'))
      for (const address of declaredAddresses(service, networkId)) pool.declare(address)
  }
}

interface LockedWork<T, R> extends Omit<WriteWork<T, R>, 'change' | 'within'> {
  change(tx: Tx, item: T, reservation: AddressReservation, load: TransactionSize): R
}

type Pools = Pick<ReadonlyMap<string, AddressPool>, 'get'>

/**
 * The addresses that were allocated while the pool lock was held. They are released unless the
 * transaction commits.
 */
export class AddressReservation {
  readonly #pools: Pools
  #taken: { pool: AddressPool; address: string; id: string }[] = []

  constructor(pools: Pools) {
    this.#pools = pools
  }

  /**
   * Releases all addresses allocated so far. Call this at the start of a transaction callback,
   * which may run several times.
   */
  begin(): void {
    for (const { pool, address, id } of this.#taken) pool.undo(address, id)
    this.#taken = []
  }

  pool(networkId: string): AddressPool | undefined {
    return this.#pools.get(networkId)
  }

  /**
   * Allocates a dynamic IPv4 address.
   * @param gateways the gateway addresses of the task's node, if known
   * @throws StatusError if the pool is exhausted
   */
  dynamic(networkId: string, task: Task, gateways?: readonly string[]): string | undefined {
    return this.#take(networkId, holderOf(task), (pool, h) => pool.takeDynamic(h, gateways))
  }

  /**
   * Allocates an IPv6 address. Returns undefined on an IPv4-only network.
   * @throws StatusError if the pool is exhausted
   */
  ipv6(networkId: string, task: Task): string | undefined {
    return this.#take(networkId, holderOf(task), (pool, h) => pool.takeIpv6(h))
  }

  /** @throws StatusError if the IPv4 or IPv6 address is not available */
  fixed(networkId: string, task: Task, address: string): string | undefined {
    return this.#take(networkId, holderOf(task), (pool, h) => pool.takeFixed(address, h))
  }

  /**
   * @param subnetAddress any address in the subnet from which to allocate the gateway
   * @throws StatusError if the pool is exhausted
   */
  gateway(networkId: string, nodeId: string, subnetAddress?: string): string | undefined {
    return this.#take(networkId, gatewayHolder(nodeId), (p, h) => p.takeGateway(h, subnetAddress))
  }

  /** @throws StatusError if the address pool is exhausted */
  virtual(networkId: string, serviceId: string): string | undefined {
    return this.#take(networkId, virtualHolder(serviceId), (p, h) => p.takeVirtual(h))
  }

  #take(
    networkId: string,
    holder: AddressHolder,
    take: (pool: AddressPool, holder: AddressHolder) => string | undefined,
  ): string | undefined {
    const pool = this.#pools.get(networkId)
    if (!pool) return undefined
    // Prefix the ID so that an uncommitted allocation does not replace a committed allocation that
    // has the same owner ID.
    const id = `tentative:${holder.id}`
    const address = take(pool, { ...holder, id })
    if (address !== undefined) this.#taken.push({ pool, address, id })
    return address
  }
}

/**
 * Returns the address owner record for a task. Tasks of the same slot or the same standalone
 * container form a group that may share addresses. Any other task is in a group of its own.
 */
export function holderOf(task: Task): AddressHolder {
  const group =
    task.serviceId !== ''
      ? `${task.serviceId}/${task.slot || task.nodeId || task.id}`
      : task.containerWorkloadId || task.id
  return { id: task.id, group, name: `task ${taskName(task)}` }
}

function gatewayHolder(nodeId: string): AddressHolder {
  const id = `gateway:${nodeId}`
  return { id, group: id, name: `the gateway of node ${nodeId}`, isGateway: true }
}

function virtualHolder(serviceId: string): AddressHolder {
  const id = `vip:${serviceId}`
  return { id, group: id, name: `the virtual IP of service ${serviceId}` }
}

interface MemberHold {
  readonly networkId: string
  readonly address: string
  readonly holder: AddressHolder
}

/** A member holds its addresses between tasks, and shares them with the tasks of its slot. */
function memberHolds(service: Service | undefined): readonly MemberHold[] {
  if (!service) return []
  return memberAddresses(service).flatMap(each => {
    const group = `${service.id}/${each.slot}`
    const holder = { id: group, group, name: `member ${nameOf(service)}.${each.slot}` }
    return addressesOf(each).map(address => ({ networkId: each.networkId, address, holder }))
  })
}

/** Returns the attachment's IPv4 and IPv6 addresses. */
function addressesOf({
  address,
  ipv6Address,
}: NetworkAttachment | MemberAddress): readonly string[] {
  return [address, ipv6Address].filter(each => each !== '')
}

function virtualIpsOf(service: Service | undefined): readonly VirtualIp[] {
  return service?.endpoint?.virtualIps ?? []
}

function releasedVirtualIps(
  before: Service | undefined,
  after: Service | undefined,
): readonly VirtualIp[] {
  const kept = virtualIpsOf(after)
  return virtualIpsOf(before).filter(
    old => !kept.some(vip => vip.networkId === old.networkId && vip.address === old.address),
  )
}

/**
 * A task holds its addresses until it is reported as stopped, because its container may still be
 * using them.
 */
export function holdsAddresses(task: Task): boolean {
  return !isTerminal(observedState(task))
}

/**
 * Whether two versions of a task hold the same addresses. Comparing by identity is enough, because
 * most updates only change the status and versions share their unchanged fields.
 */
function holdsSameAddresses(before: Task, after: Task): boolean {
  return (
    before.networks === after.networks &&
    before.nodeId === after.nodeId &&
    before.slot === after.slot &&
    before.serviceName === after.serviceName &&
    holdsAddresses(before) === holdsAddresses(after)
  )
}

function tasksByNetwork(tasks: readonly Task[]): ReadonlyMap<string, readonly Task[]> {
  const attached = new Map<string, Task[]>()
  for (const task of tasks)
    for (const { networkId } of task.networks) addTo(attached, networkId, task)
  return attached
}

function networksOf(service: Service | undefined): readonly string[] {
  const attachments = service?.spec?.task?.networks ?? []
  return attachments.filter(hasStaticAddresses).map(a => a.target)
}

/**
 * Returns the static addresses that a service's spec requests on a network. Templates that cannot
 * be expanded are skipped.
 */
function declaredAddresses(service: Service, networkId: string): readonly string[] {
  const found: string[] = []
  for (const attachment of service.spec?.task?.networks ?? []) {
    if (attachment.target !== networkId) continue
    const slots = service.spec ? (maxReplicas(service.spec) ?? 0) : 0
    for (const addresses of [attachment.addresses, attachment.ipv6Addresses])
      found.push(...fixedAddresses(addresses, slots))
  }
  return found
}

function fixedAddresses(addresses: readonly string[], slots: number): readonly string[] {
  if (addresses.length === 0) return []
  const found: string[] = []
  for (let slot = 1; slot <= Math.max(slots, addresses.length); slot++) {
    try {
      found.push(addressFor({ addresses }, slot) ?? '')
    } catch {
      // Ignore the template error here, because it is reported on the slot's task.
      break
    }
  }
  return found
}
