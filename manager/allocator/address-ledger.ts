import type { IpamConfig } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'

/**
 * The task, gateway or virtual IP that owns an address. Tasks in the same slot form a group and may
 * share the slot's static address.
 */
export interface AddressHolder {
  /** A task ID, a member's `group`, `gateway:<node id>` or `vip:<service id>`. */
  readonly id: string
  /**
   * Identifies the group whose members may share a static address: `<service id>/<slot>`, or the
   * owner's ID if the address is not shared.
   */
  readonly group: string
  /** The name of the address's owner, as shown in error messages, for example `task web.1`. */
  readonly name: string
  readonly isGateway?: boolean
}

/** Records which addresses of an IPv4 or IPv6 subnet are reserved, declared or held. */
export abstract class AddressLedger<N extends number | bigint> {
  protected readonly reserved: Set<N>
  protected readonly declared = new Set<N>()
  protected readonly held = new Map<N, Map<string, AddressHolder>>()
  readonly #toNumber: (address: string) => N

  constructor({ gateway, reserved }: IpamConfig, toNumber: (address: string) => N) {
    this.#toNumber = toNumber
    this.reserved = new Set([gateway, ...Object.values(reserved)].filter(Boolean).map(toNumber))
  }

  /**
   * Marks the address as in use by `holder`, to reflect an allocation that was read from the store.
   */
  hold(address: string, holder: AddressHolder): void {
    const number = this.#toNumber(address)
    this.held.getOrInsertComputed(number, () => new Map()).set(holder.id, holder)
  }

  /** Reserves a static address requested by a spec, so that it is not allocated dynamically. */
  declare(address: string): void {
    this.declared.add(this.#toNumber(address))
  }

  clearDeclared(): void {
    this.declared.clear()
  }

  /** Returns an owner of the address that does not belong to `group`, if there is one. */
  heldByOthers(address: string, group: string): AddressHolder | undefined {
    const holders = this.held.get(this.#toNumber(address))
    for (const holder of holders?.values() ?? []) if (holder.group !== group) return holder
    return undefined
  }

  /**
   * @param label describes the network and address in error messages
   * @throws StatusError InvalidArgument if the address is reserved, ResourceExhausted if it is in
   * use
   */
  protected holdFixed(address: string, holder: AddressHolder, label: string): void {
    if (this.reserved.has(this.#toNumber(address)))
      throw new StatusError('InvalidArgument', `${label} is reserved`)
    const other = this.heldByOthers(address, holder.group)
    if (other)
      throw new StatusError('ResourceExhausted', `${label} is already in use by ${other.name}`)
    this.hold(address, holder)
  }

  /** Removes one holder of an address, and returns whether it was the last. */
  protected drop(number: N, holderId: string): boolean {
    const holders = this.held.get(number)
    return holders?.delete(holderId) === true && holders.size === 0 && this.held.delete(number)
  }

  protected isFree(number: N): boolean {
    return !this.held.has(number) && !this.reserved.has(number) && !this.declared.has(number)
  }
}
