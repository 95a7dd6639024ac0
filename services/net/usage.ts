import type { IpamConfig, Network, Service, StandaloneContainer, Task } from '../../proto/index.ts'
import { memberAddresses } from '../task/identity.ts'
import { isTerminal, observedState } from '../task/task.ts'
import { parseCidr, tryIpToNumber } from './ip.ts'
import { subnetsOf } from './subnets.ts'

/**
 * The number of addresses in a network that are in use by services, by nodes, and by tasks that
 * have not been reported as stopped.
 */
export interface NetworkAddressUsage {
  readonly used: number
  /**
   * Number of assignable addresses, excluding the network address, the broadcast address and
   * addresses reserved by the user.
   */
  readonly capacity: number
}

/** A network is considered nearly full when this fraction of its addresses is in use. */
export const NEARLY_FULL = 0.75

/** Address usage by network ID, for each network that has a subnet. */
export function networkUses(
  networks: readonly Network[],
  tasks: readonly Task[],
  services: readonly Service[],
): ReadonlyMap<string, NetworkAddressUsage> {
  const taken = new UsedAddresses(networks)
  for (const task of tasks) taken.byTask(task)
  for (const service of services) taken.byService(service)
  return taken.uses()
}

/** Collects the addresses in use. Add each task and service once, in any order. */
export class UsedAddresses {
  readonly #networks: readonly Network[]
  readonly #taken: ReadonlyMap<string, Set<string>>

  constructor(networks: readonly Network[]) {
    this.#networks = networks
    this.#taken = new Map(networks.map(({ id }) => [id, new Set<string>()]))
    for (const { id, gateways } of networks)
      for (const { address } of gateways) this.#take(id, address)
  }

  byTask(task: Task): void {
    if (isTerminal(observedState(task))) return
    for (const { networkId, address } of task.networks) this.#take(networkId, address)
  }

  byService(service: Service): void {
    const addresses = [...(service.endpoint?.virtualIps ?? []), ...memberAddresses(service)]
    for (const { networkId, address } of addresses) this.#take(networkId, address)
  }

  /** Address usage by network ID, for each network that has a subnet. */
  uses(): ReadonlyMap<string, NetworkAddressUsage> {
    const withSubnet = this.#networks.filter(({ subnet }) => subnet !== '')
    return new Map(
      withSubnet.map(network => [
        network.id,
        { used: this.#taken.get(network.id)?.size ?? 0, capacity: addressCapacity(network) },
      ]),
    )
  }

  #take(networkId: string, address: string): void {
    if (address !== '') this.#taken.get(networkId)?.add(address)
  }
}

/**
 * The IDs of the networks used by a service, container or task. All other networks are dangling.
 */
export function networksInUse(users: {
  readonly services: readonly Service[]
  readonly containers: readonly StandaloneContainer[]
  readonly tasks: readonly Task[]
}): ReadonlySet<string> {
  return new Set([
    ...[...users.services, ...users.containers].flatMap(
      ({ spec }) => spec?.task?.networks.map(({ target }) => target) ?? [],
    ),
    ...users.tasks.flatMap(task => task.networks.map(({ networkId }) => networkId)),
  ])
}

/**
 * The total address capacity of the network's subnets.
 * @throws StatusError InvalidArgument if a subnet is invalid
 */
export function addressCapacity(network: Network): number {
  return subnetsOf(network).reduce((sum, config) => sum + subnetCapacity(config), 0)
}

/**
 * Returns the number of usable addresses in a subnet.
 * @throws StatusError InvalidArgument for an invalid subnet
 */
export function subnetCapacity({ subnet, gateway, reserved }: IpamConfig): number {
  const { first, last } = parseCidr(subnet)
  const inside = new Set(
    [gateway, ...Object.values(reserved)]
      .flatMap(address => tryIpToNumber(address) ?? [])
      .filter(address => address >= first && address <= last),
  )
  return last - first + 1 - inside.size
}
