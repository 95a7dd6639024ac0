import assert from 'node:assert'
import pLimit from 'p-limit'
import type { Network, Service, Task } from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'
import { memberAddresses } from '../../services/task/identity.ts'
import { subnetsOf } from '../../services/net/subnets.ts'
import type { LeaderLoop, LoopDeps } from '../controller/loop.ts'
import type { WriteWork } from '../controller/writer.ts'
import type { StoreChange, ReadTx, Tx } from '../state/store/types.ts'
import type { TransactionSize } from '../state/store/batch.ts'
import { AddressPool } from './ipam.ts'
import { AddressReservation } from './address-reservation.ts'
import {
  addressesOf,
  declaredAddresses,
  gatewayHolder,
  holderOf,
  holdsAddresses,
  holdsSameAddresses,
  memberHolds,
  networksOf,
  releasedVirtualIps,
  tasksByNetwork,
  virtualHolder,
  virtualIpsOf,
} from './held-addresses.ts'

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
    if (!pool || !before || !keepsSubnets(before, after)) {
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

/** Whether the network still has its subnets, with the same ranges and reserved addresses. */
function keepsSubnets(before: Network, after: Network): boolean {
  const had = subnetsOf(before)
  return had.length > 0 && equal(had, subnetsOf(after).slice(0, had.length))
}

interface LockedWork<T, R> extends Omit<WriteWork<T, R>, 'change' | 'within'> {
  change(tx: Tx, item: T, reservation: AddressReservation, load: TransactionSize): R
}
