// Virtual IP invariants: each virtual IP belongs to one service, is not used by a task or gateway,
// and is not reused while other addresses are free.
import { storedOwner } from '../../manager/state/owner.ts'
import { aliasKey, dnsNamesOf } from '../../manager/workloads/stack/handover/names.ts'
import type { Network, Service } from '../../proto/index.ts'
import { parseCidr } from '../../services/net/ip.ts'

/**
 * A subnet with this prefix length is large enough that it never runs out of addresses in the
 * simulation.
 */
const ROOMY_PREFIX = 24

function namesOf(service: Service): readonly string[] {
  const declared = (service.spec?.task?.networks ?? []).flatMap(({ target, aliases }) =>
    aliases.map(name => ({ networkId: target, name })),
  )
  return [...declared, ...dnsNamesOf(service)].map(it => `${storedOwner(service)} ${aliasKey(it)}`)
}

export class VirtualIps {
  readonly #networks: ReadonlyMap<string, Network>
  /** The ID of the service that holds each virtual IP, keyed by `network/address`. */
  readonly #holders = new Map<string, string>()
  /**
   * The service that released each address, keyed by `network/address`. Includes only releases that
   * the current leader has seen.
   */
  readonly #freed = new Map<string, string>()
  /** The last known names of each service, by its ID. An address may follow a name. */
  readonly #names = new Map<string, readonly string[]>()

  constructor(networks: ReadonlyMap<string, Network>) {
    this.#networks = networks
  }

  /** Records a service change and describes any invariant that it violates. */
  changed(before: Service | undefined, after: Service | undefined): string | undefined {
    for (const vip of before?.endpoint?.virtualIps ?? []) {
      // Its heir may come earlier in the same transaction.
      if (this.#holders.get(`${vip.networkId}/${vip.address}`) !== before?.id) continue
      this.#holders.delete(`${vip.networkId}/${vip.address}`)
      this.#freed.set(`${vip.networkId}/${vip.address}`, before?.id ?? '')
    }
    if (after) this.#names.set(after.id, namesOf(after))
    const isInherited = (id: string): boolean =>
      this.#names.get(id)?.some(name => after && namesOf(after).includes(name)) ?? false
    for (const vip of after?.endpoint?.virtualIps ?? []) {
      const key = `${vip.networkId}/${vip.address}`
      const other = this.#holders.get(key)
      if (other !== undefined && !isInherited(other))
        return `virtual address ${key} is held by ${other} and ${after?.id}`
      this.#holders.set(key, after?.id ?? '')
      const last = this.#freed.get(key)
      this.#freed.delete(key)
      if (
        last !== undefined &&
        last !== after?.id &&
        !isInherited(last) &&
        this.#isRoomy(vip.networkId)
      )
        return `virtual address ${key} goes from service ${last} to ${after?.id} while others are free`
    }
    return undefined
  }

  forget(): void {
    this.#freed.clear()
  }

  #isRoomy(networkId: string): boolean {
    const subnet = this.#networks.get(networkId)?.subnet ?? ''
    return subnet !== '' && parseCidr(subnet).prefix <= ROOMY_PREFIX
  }

  /** Describes a conflict if the address that `holder` uses is also a service's virtual IP. */
  fault(key: string, holder: string): string | undefined {
    const service = this.#holders.get(key)
    return service && `address ${key} is ${holder} and the virtual address of service ${service}`
  }

  gatewayFault(network: Network): string | undefined {
    for (const { nodeId, address } of network.gateways) {
      const fault = this.fault(`${network.id}/${address}`, `the gateway of ${nodeId}`)
      if (fault !== undefined) return fault
    }
    return undefined
  }
}
