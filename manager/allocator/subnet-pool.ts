import { StatusError } from '../../runtime/errors.ts'
import type { IpamConfig } from '../../proto/index.ts'
import {
  type Cidr,
  contains,
  ipToNumber,
  numberToIp,
  parseCidr,
  tryIpToNumber,
} from '../../services/net/ip.ts'
import { subnetCapacity } from '../../services/net/usage.ts'

/**
 * The holder of an address. Tasks of one slot form a group and may share the slot's fixed address.
 */
export interface Holder {
  /** Task id, `gateway:<node id>` or `vip:<service id>`. */
  readonly id: string
  /** `<service id>/<slot>` for fixed addresses, otherwise the id. */
  readonly group: string
  /** Name in messages: `task web.1`. */
  readonly name: string
  readonly isGateway?: boolean
}

/**
 * The addresses of one subnet: fixed ones as requested, dynamic ones ascending from the low end,
 * gateways and virtual IPs descending from the high end. A released address is reused last, so that
 * stale neighbour entries and DNS answers of its last holder do not matter (row AL-02).
 */
export class SubnetPool {
  /**
   * Number of usable addresses: all except the network, broadcast, gateway and reserved addresses.
   */
  readonly capacity: number
  readonly #subnet: Cidr
  readonly #range: Cidr
  readonly #reserved = new Set<number>()
  readonly #declared = new Set<number>()
  readonly #held = new Map<number, Map<string, Holder>>()
  /** Released addresses, the earliest first. */
  readonly #freed = new Set<number>()
  readonly #gateways = new Set<string>()
  /** Lowest address that may be free: all below are held, reserved or in `#freed`. */
  #low: number

  /** @throws StatusError InvalidArgument when the subnet is malformed */
  constructor(config: IpamConfig) {
    this.#subnet = parseCidr(config.subnet)
    this.#range = config.range === '' ? this.#subnet : parseCidr(config.range)
    this.capacity = subnetCapacity(config)
    this.#low = Math.max(this.#subnet.first, this.#range.base)
    for (const address of [config.gateway, ...Object.values(config.reserved)])
      if (address !== '') this.#reserved.add(ipToNumber(address))
  }

  get used(): number {
    return this.#held.size
  }

  /** Whether an address is left for a node's gateway. */
  get hasFree(): boolean {
    return this.#left() > 0
  }

  /** Whether a dynamic address is free and `more` addresses beside it. */
  offers(more: number): boolean {
    return this.#left() > more && this.#lowest() !== undefined
  }

  covers(address: number): boolean {
    return contains(this.#subnet, address)
  }

  /** Registers a holder of the address, as read from the store. */
  hold(address: string, holder: Holder): void {
    const number = ipToNumber(address)
    const holders = this.#held.get(number) ?? new Map<string, Holder>()
    holders.set(holder.id, holder)
    this.#held.set(number, holders)
    this.#freed.delete(number)
    if (holder.isGateway) this.#gateways.add(holder.id)
  }

  release(address: string, holderId: string): void {
    const number = ipToNumber(address)
    const holders = this.#held.get(number)
    this.#gateways.delete(holderId)
    if (!holders?.delete(holderId) || holders.size > 0) return
    this.#held.delete(number)
    this.#freed.add(number)
  }

  /** Undoes a hold that was not committed: the address does not count as released. */
  undo(address: string, holderId: string): void {
    const number = ipToNumber(address)
    const holders = this.#held.get(number)
    this.#gateways.delete(holderId)
    if (!holders?.delete(holderId) || holders.size > 0) return
    this.#held.delete(number)
    this.#low = Math.min(this.#low, Math.max(number, this.#range.base))
  }

  /** Excludes an address that a spec names from dynamic allocation. */
  declare(address: number): void {
    this.#declared.add(address)
  }

  clearDeclared(): void {
    this.#declared.clear()
    this.#low = Math.max(this.#subnet.first, this.#range.base)
  }

  /**
   * Takes a fixed address.
   * @param place names network and address in messages
   * @throws StatusError InvalidArgument when it is no host address or is reserved,
   *   ResourceExhausted when others hold it
   */
  takeFixed(address: string, holder: Holder, place: string): string {
    const number = tryIpToNumber(address) ?? -1
    if (number < this.#subnet.first || number > this.#subnet.last)
      throw new StatusError('InvalidArgument', `${place} is not a host address of its subnet`)
    if (this.#reserved.has(number)) throw new StatusError('InvalidArgument', `${place} is reserved`)
    const other = this.heldByOthers(address, holder.group)
    if (other) throw new StatusError('ResourceExhausted', `${place} is held by ${other.name}`)
    this.hold(address, holder)
    return address
  }

  /** A holder of the address outside the group, if any. */
  heldByOthers(address: string, group: string): Holder | undefined {
    const holders = this.#held.get(ipToNumber(address))
    for (const holder of holders?.values() ?? []) if (holder.group !== group) return holder
    return undefined
  }

  /**
   * Takes the next dynamic address; undefined when none is free. In a subnet without a gateway the
   * last address is kept for one, because tasks cannot run without it.
   */
  takeDynamic(holder: Holder): string | undefined {
    const number = this.#gateways.size === 0 && this.#left() <= 1 ? undefined : this.#lowest()
    return number === undefined ? undefined : this.#take(number, holder)
  }

  /**
   * Takes the highest free address for a service, unless its tasks could not run then: they need
   * one address for a task and, without any gateway, one for that.
   */
  takeVirtual(holder: Holder): string | undefined {
    return this.#left() <= (this.#gateways.size === 0 ? 2 : 1)
      ? undefined
      : this.takeHighest(holder)
  }

  /**
   * Takes the highest unused address, or else the one that was released first; undefined when none
   * is free.
   */
  takeHighest(holder: Holder): string | undefined {
    for (let number = this.#subnet.last; number >= this.#subnet.first; number--)
      if (this.#isFree(number) && !this.#freed.has(number)) return this.#take(number, holder)
    for (const number of this.#freed) if (this.#isFree(number)) return this.#take(number, holder)
    return undefined
  }

  /** Text for messages: `10.0.0.0/29 (6 of 6 in use)`. */
  describe(): string {
    const { base, prefix } = this.#subnet
    const used = this.used + this.#keptFree()
    const kept = this.#gateways.size === 0 ? ', one is kept for the nodes' : ''
    return `${numberToIp(base)}/${prefix} (${used} of ${this.capacity} in use${kept})`
  }

  #take(number: number, holder: Holder): string {
    const address = numberToIp(number)
    this.hold(address, holder)
    return address
  }

  #left(): number {
    return this.capacity - this.used - this.#keptFree()
  }

  #isFree(number: number): boolean {
    return !this.#held.has(number) && !this.#reserved.has(number) && !this.#declared.has(number)
  }

  #lowest(): number | undefined {
    const last = Math.min(this.#subnet.last, this.#range.base + this.#range.size - 1)
    while (this.#low <= last && (!this.#isFree(this.#low) || this.#freed.has(this.#low)))
      this.#low += 1
    if (this.#low <= last) return this.#low
    for (const number of this.#freed)
      if (this.#isFree(number) && number <= last && number >= this.#range.base) return number
    return undefined
  }

  /** Number of fixed addresses in specs that no task holds at present. */
  #keptFree(): number {
    let count = 0
    for (const number of this.#declared) if (!this.#held.has(number)) count += 1
    return count
  }
}
