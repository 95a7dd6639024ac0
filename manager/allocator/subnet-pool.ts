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
import { type AddressHolder, AddressLedger } from './address-ledger.ts'

/**
 * The address pool of one subnet. Static addresses are allocated as requested, dynamic addresses
 * upwards from the low end, and gateways and virtual IPs downwards from the high end. Released
 * addresses are reused last, so that stale neighbour entries and DNS records for the previous owner
 * do no harm.
 */
export class SubnetPool extends AddressLedger<number> {
  /**
   * Number of usable addresses: all except the network, broadcast, gateway and reserved addresses.
   */
  readonly capacity: number
  readonly #subnet: Cidr
  readonly #range: Cidr
  /** Released addresses, oldest first. */
  readonly #freed = new Set<number>()
  readonly #gateways = new Set<string>()
  /**
   * The lowest address that may be free. All lower addresses are allocated, reserved or in
   * `#freed`.
   */
  #low: number

  /** @throws StatusError InvalidArgument if the subnet is malformed */
  constructor(config: IpamConfig) {
    super(config, ipToNumber)
    this.#subnet = parseCidr(config.subnet)
    this.#range = config.range === '' ? this.#subnet : parseCidr(config.range)
    this.capacity = subnetCapacity(config)
    this.#low = Math.max(this.#subnet.first, this.#range.base)
  }

  get used(): number {
    return this.held.size
  }

  /** Whether the subnet has a free address for a node's gateway. */
  get hasFree(): boolean {
    return this.#left() > 0
  }

  /** Whether a dynamic address can be allocated while leaving at least `more` addresses free. */
  offers(more: number): boolean {
    return this.#left() > more && this.#lowest() !== undefined
  }

  covers(address: number): boolean {
    return contains(this.#subnet, address)
  }

  override hold(address: string, holder: AddressHolder): void {
    super.hold(address, holder)
    this.#freed.delete(ipToNumber(address))
    if (holder.isGateway) this.#gateways.add(holder.id)
  }

  release(address: string, holderId: string): void {
    const number = ipToNumber(address)
    this.#gateways.delete(holderId)
    if (this.drop(number, holderId)) this.#freed.add(number)
  }

  /**
   * Marks the free addresses below the highest dynamic one as released. They have been used before,
   * and a host whose daemon is down may still send requests to them.
   */
  releaseGaps(taskAddresses: readonly string[]): void {
    let highest = 0
    for (const number of taskAddresses.map(address => tryIpToNumber(address) ?? 0))
      if (this.covers(number) && !this.declared.has(number)) highest = Math.max(highest, number)
    for (let number = this.#low; number < highest; number++)
      if (this.isFree(number)) this.#freed.add(number)
  }

  /**
   * Undoes an allocation that was not committed, without marking the address as recently released.
   */
  undo(address: string, holderId: string): void {
    const number = ipToNumber(address)
    this.#gateways.delete(holderId)
    if (this.drop(number, holderId))
      this.#low = Math.min(this.#low, Math.max(number, this.#range.base))
  }

  override clearDeclared(): void {
    super.clearDeclared()
    this.#low = Math.max(this.#subnet.first, this.#range.base)
  }

  /**
   * Allocates a static address.
   * @param label describes the network and address in error messages
   * @throws StatusError InvalidArgument if the address is reserved or is not a host address,
   * ResourceExhausted if it is in use
   */
  takeFixed(address: string, holder: AddressHolder, label: string): string {
    const number = tryIpToNumber(address) ?? -1
    if (number < this.#subnet.first || number > this.#subnet.last)
      throw new StatusError('InvalidArgument', `${label} is not a host address of its subnet`)
    this.holdFixed(address, holder, label)
    return address
  }

  /**
   * Allocates the next dynamic address, or returns undefined if none is free. If the subnet has no
   * gateway yet, the last free address is reserved for a gateway, because tasks cannot run without
   * one.
   */
  takeDynamic(holder: AddressHolder): string | undefined {
    const number = this.#gateways.size === 0 && this.#left() <= 1 ? undefined : this.#lowest()
    return number === undefined ? undefined : this.#take(number, holder)
  }

  /**
   * Allocates the highest free address as a service's virtual IP, unless that would leave too few
   * addresses to run a task. A task needs one address, plus one for a gateway if the subnet has
   * none yet.
   */
  takeVirtual(holder: AddressHolder): string | undefined {
    return this.#left() <= (this.#gateways.size === 0 ? 2 : 1)
      ? undefined
      : this.takeHighest(holder)
  }

  /**
   * Allocates the highest address that has never been used, or failing that the least recently
   * released address. Returns undefined if none is free.
   */
  takeHighest(holder: AddressHolder): string | undefined {
    for (let number = this.#subnet.last; number >= this.#subnet.first; number--)
      if (this.isFree(number) && !this.#freed.has(number)) return this.#take(number, holder)
    for (const number of this.#freed) if (this.isFree(number)) return this.#take(number, holder)
    return undefined
  }

  /** Describes the pool for error messages, for example `10.0.0.0/29 (6 of 6 in use)`. */
  describe(): string {
    const { base, prefix } = this.#subnet
    const used = this.used + this.#keptFree()
    const kept = this.#gateways.size === 0 ? ', 1 reserved for a node gateway' : ''
    return `${numberToIp(base)}/${prefix} (${used} of ${this.capacity} in use${kept})`
  }

  #take(number: number, holder: AddressHolder): string {
    const address = numberToIp(number)
    this.hold(address, holder)
    return address
  }

  #left(): number {
    return this.capacity - this.used - this.#keptFree()
  }

  #lowest(): number | undefined {
    const last = Math.min(this.#subnet.last, this.#range.base + this.#range.size - 1)
    while (this.#low <= last && (!this.isFree(this.#low) || this.#freed.has(this.#low)))
      this.#low += 1
    if (this.#low <= last) return this.#low
    for (const number of this.#freed)
      if (this.isFree(number) && number <= last && number >= this.#range.base) return number
    return undefined
  }

  /** Returns the number of static addresses that specs request but no task currently holds. */
  #keptFree(): number {
    let count = 0
    for (const number of this.declared) if (!this.held.has(number)) count += 1
    return count
  }
}
