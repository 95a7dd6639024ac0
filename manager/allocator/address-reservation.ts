import type { Task } from '../../proto/index.ts'
import type { AddressHolder } from './address-ledger.ts'
import { gatewayHolder, holderOf, virtualHolder } from './held-addresses.ts'
import type { AddressPool } from './ipam.ts'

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
