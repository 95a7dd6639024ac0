import type { IpamConfig } from '../../proto/index.ts'
import {
  containsIpv6,
  ipv6ToNumber,
  type Ipv6Cidr,
  numberToIpv6,
  parseIpv6Cidr,
  tryIpv6ToNumber,
} from '../../services/net/ipv6.ts'
import { type AddressHolder, AddressLedger } from './address-ledger.ts'

/**
 * The IPv6 address pool of one network. Dynamic addresses are allocated in ascending order and wrap
 * around at the end of the range, so that a released address is not reused soon. Memory use depends
 * on the number of allocated addresses, not on the subnet size.
 */
export class Ipv6Pool extends AddressLedger<bigint> {
  readonly #subnet: Ipv6Cidr
  readonly #first: bigint
  readonly #last: bigint
  #next: bigint

  /** @throws StatusError InvalidArgument if the subnet is malformed */
  constructor(config: IpamConfig) {
    super(config, ipv6ToNumber)
    this.#subnet = parseIpv6Cidr(config.subnet)
    const range = config.range === '' ? this.#subnet : parseIpv6Cidr(config.range)
    this.#first = range.base
    this.#last = range.last
    this.#next = range.base
    // The first address of a subnet is the Subnet-Router anycast address (RFC 4291, 2.6.1).
    this.reserved.add(this.#subnet.base)
  }

  covers(address: string): boolean {
    const number = tryIpv6ToNumber(address)
    return number !== undefined && containsIpv6(this.#subnet, number)
  }

  release(address: string, holderId: string): void {
    this.drop(ipv6ToNumber(address), holderId)
  }

  /**
   * Undoes an allocation that was not committed, so that the address is the next to be allocated.
   */
  undo(address: string, holderId: string): void {
    this.release(address, holderId)
    const number = ipv6ToNumber(address)
    if (!this.held.has(number) && number === this.#next - 1n) this.#next = number
  }

  /** Allocates a static address as holdFixed() does, and returns it in canonical form. */
  takeFixed(address: string, holder: AddressHolder, label: string): string {
    this.holdFixed(address, holder, label)
    return numberToIpv6(ipv6ToNumber(address))
  }

  /** Allocates the next dynamic address. Returns undefined if none is free. */
  takeDynamic(holder: AddressHolder): string | undefined {
    // If N addresses are in use, any N + 1 consecutive addresses include a free address, provided
    // that the range is at least that large.
    const occupied = this.held.size + this.reserved.size + this.declared.size
    for (let tries = 0; tries <= occupied; tries++) {
      const number = this.#next > this.#last ? this.#first : this.#next
      this.#next = number + 1n
      if (!this.isFree(number)) continue
      const address = numberToIpv6(number)
      this.hold(address, holder)
      return address
    }
    return undefined
  }
}
