import { StatusError } from '../../runtime/errors.ts'
import type { Network } from '../../proto/index.ts'
import { displayName } from '../../services/kinds/object-names.ts'
import { ipToNumber, tryIpToNumber } from '../../services/net/ip.ts'
import { isIpv6Text } from '../../services/net/ipv6.ts'
import { ipv6SubnetOf, subnetsOf } from '../../services/net/subnets.ts'
import type { AddressHolder } from './address-ledger.ts'
import { Ipv6Pool } from './ipv6-pool.ts'
import { SubnetPool } from './subnet-pool.ts'

/**
 * The address pool of one network. Addresses are allocated from the first subnet that has a free
 * one.
 */
export class AddressPool {
  readonly networkName: string
  readonly #isIngress: boolean
  readonly #subnets: SubnetPool[] = []
  /** The network's IPv6 address pool, or undefined if IPv6 is not enabled. */
  readonly #ipv6: Ipv6Pool | undefined

  /** @throws StatusError InvalidArgument if a subnet is malformed */
  constructor(network: Network) {
    this.networkName = displayName(network)
    this.#isIngress = network.spec?.ingress ?? false
    const ipv6 = ipv6SubnetOf(network)
    this.#ipv6 = ipv6 && new Ipv6Pool(ipv6)
    this.extend(network)
  }

  /** Adds any new subnets of the network to the pool. Existing allocations are not affected. */
  extend(network: Network): void {
    for (const config of subnetsOf(network).slice(this.#subnets.length))
      this.#subnets.push(new SubnetPool(config))
  }

  /** Number of usable addresses in all subnets. */
  get capacity(): number {
    return this.#subnets.reduce((sum, subnet) => sum + subnet.capacity, 0)
  }

  get used(): number {
    return this.#subnets.reduce((sum, subnet) => sum + subnet.used, 0)
  }

  /** Whether the subnet that contains `address` has a free address for a gateway. */
  hasFreeInSubnet(address: string): boolean {
    return this.#subnetOf(address)?.hasFree ?? false
  }

  /**
   * Whether any subnet has a free address for a task, plus one for the node's gateway if the node
   * has none in that subnet.
   */
  hasRoomFor(gateways: readonly string[]): boolean {
    return this.#roomFor(gateways) !== undefined
  }

  /** Like SubnetPool.hold(), but ignores an address that is outside all subnets. */
  hold(address: string, holder: AddressHolder): void {
    this.#poolOf(address)?.hold(address, holder)
  }

  release(address: string, holderId: string): void {
    this.#poolOf(address)?.release(address, holderId)
  }

  /** See SubnetPool.releaseGaps(). */
  releaseGaps(taskAddresses: readonly string[]): void {
    for (const subnet of this.#subnets) subnet.releaseGaps(taskAddresses)
  }

  undo(address: string, holderId: string): void {
    this.#poolOf(address)?.undo(address, holderId)
  }

  /**
   * Reserves a static address requested by a spec, so that it is not allocated dynamically.
   * Malformed addresses are ignored.
   */
  declare(address: string): void {
    this.#poolOf(address)?.declare(address)
  }

  clearDeclared(): void {
    this.#ipv6?.clearDeclared()
    for (const subnet of this.#subnets) subnet.clearDeclared()
  }

  /**
   * Allocates a static address.
   * @throws StatusError InvalidArgument if the address is reserved or outside the subnets,
   * ResourceExhausted if it is in use
   */
  takeFixed(address: string, holder: AddressHolder): string {
    const label = `network ${this.networkName}: address ${address}`
    const subnet = this.#poolOf(address)
    if (subnet !== undefined) return subnet.takeFixed(address, holder, label)
    if (this.#ipv6 === undefined && isIpv6Text(address))
      throw new StatusError(
        'InvalidArgument',
        `${label} cannot be used because IPv6 is not enabled on the network`,
      )
    const whose = this.#subnets.length > 1 ? 'any of its subnets' : 'its subnet'
    throw new StatusError('InvalidArgument', `${label} is not a host address of ${whose}`)
  }

  /** Returns an owner of the address that does not belong to `group`, if there is one. */
  heldByOthers(address: string, group: string): AddressHolder | undefined {
    return this.#poolOf(address)?.heldByOthers(address, group)
  }

  /**
   * Allocates the next dynamic address.
   * @param gateways the gateway addresses of the task's node, if known. The node needs a gateway in
   * the same subnet as the task.
   * @throws StatusError ResourceExhausted, with the subnets in the message
   */
  takeDynamic(holder: AddressHolder, gateways?: readonly string[]): string {
    const roomy = gateways && this.#roomFor(gateways)
    return this.#first(roomy ? [roomy] : this.#subnets, subnet => subnet.takeDynamic(holder))
  }

  /**
   * Allocates the next dynamic IPv6 address. Returns undefined on an IPv4-only network.
   * @throws StatusError ResourceExhausted
   */
  takeIpv6(holder: AddressHolder): string | undefined {
    if (this.#ipv6 === undefined) return undefined
    const address = this.#ipv6.takeDynamic(holder)
    if (address !== undefined) return address
    throw new StatusError(
      'ResourceExhausted',
      `network ${this.networkName}: no free IPv6 address; create a network with a larger subnet or IP range`,
    )
  }

  /**
   * Allocates the highest free address as a node's gateway.
   * @param subnetAddress any address in the subnet to allocate from. By default, all subnets are
   * tried.
   * @throws StatusError ResourceExhausted, with the subnets that were tried in the message
   */
  takeGateway(holder: AddressHolder, subnetAddress?: string): string {
    const subnet = subnetAddress === undefined ? undefined : this.#subnetOf(subnetAddress)
    return this.#first(subnet ? [subnet] : this.#subnets, each => each.takeHighest(holder))
  }

  /**
   * Allocates a virtual IP for a service.
   * @throws StatusError ResourceExhausted, with a message that lists the subnets
   */
  takeVirtual(holder: AddressHolder): string {
    return this.#first(this.#subnets, subnet => subnet.takeVirtual(holder))
  }

  #roomFor(gateways: readonly string[]): SubnetPool | undefined {
    const numbers = gateways.map(ipToNumber)
    return this.#subnets.find(subnet => subnet.offers(numbers.some(n => subnet.covers(n)) ? 0 : 1))
  }

  /** Returns the IPv4 or IPv6 pool that contains the address. */
  #poolOf(address: string): SubnetPool | Ipv6Pool | undefined {
    return this.#ipv6?.covers(address) ? this.#ipv6 : this.#subnetOf(address)
  }

  #subnetOf(address: string): SubnetPool | undefined {
    const number = tryIpToNumber(address)
    return number === undefined ? undefined : this.#subnets.find(subnet => subnet.covers(number))
  }

  #first(subnets: readonly SubnetPool[], take: (subnet: SubnetPool) => string | undefined): string {
    for (const subnet of subnets) {
      const address = take(subnet)
      if (address !== undefined) return address
    }
    const remedy = this.#isIngress
      ? ''
      : `; to add a subnet, run: skein network update ${this.networkName} --add-subnet CIDR`
    throw new StatusError(
      'ResourceExhausted',
      `network ${this.networkName}: no free address in ${subnets.map(subnet => subnet.describe()).join(', ')}${remedy}`,
    )
  }
}
