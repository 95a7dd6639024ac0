// Simulates the load balancing rules that an agent programs into its host's kernel. The rules
// survive agent restarts, but not a power loss.
import type { NetworkTable } from '../../proto/index.ts'
import { meshPorts, portName, virtualServices } from '../../agent/network/plan/balance.ts'
import { gatewayOf } from '../../agent/network/plan/plan.ts'

/**
 * Backends that receive new connections, keyed by virtual IP or published port. Each backend is
 * written as `network/address`.
 */
export type Ways = ReadonlyMap<string, readonly string[]>

export function placeOf(networkId: string, address: string): string {
  return `${networkId}/${address}`
}

/** Returns the load balancing rules that the agent plans for one network on the node. */
export function waysOf(table: NetworkTable, nodeId: string): Ways {
  const ways = new Map<string, readonly string[]>()
  if (gatewayOf(table, nodeId) === undefined) return ways
  const place = ({ address }: { readonly address: string }): string =>
    placeOf(table.networkId, address)
  if (table.ingress)
    for (const port of meshPorts(table, nodeId)) ways.set(portName(port), port.backends.map(place))
  else
    for (const { address, backends } of virtualServices(table, nodeId))
      ways.set(
        placeOf(table.networkId, address),
        backends.map(address => placeOf(table.networkId, address)),
      )
  return ways
}

export class Balancer {
  readonly #ways = new Map<string, readonly string[]>()
  readonly #sends: (places: readonly string[]) => void
  /** Whether an agent has configured any network since the host was powered on. */
  isProgrammed = false

  /** @param sends called with the backends that may receive connections from now on */
  constructor(sends: (places: readonly string[]) => void) {
    this.#sends = sends
  }

  /**
   * Updates the simulated kernel from the `before` rules to the `after` rules. Rules that are the
   * same in both are not touched.
   */
  change(before: Ways, after: Ways): void {
    this.isProgrammed = true
    for (const way of before.keys()) if (!after.has(way)) this.#ways.delete(way)
    for (const [way, places] of after) {
      const old = before.get(way)
      if (old !== undefined && old.join() === places.join()) continue
      this.#ways.set(way, places)
      this.#sends(places)
    }
  }

  /** Returns the rules that are in the kernel. An agent reads them when it starts. */
  read(): Ways {
    return new Map(this.#ways)
  }

  /**
   * Returns the backends of a virtual IP or published port, or undefined if this host has no rule
   * for it.
   */
  placesOf(way: string): readonly string[] | undefined {
    return this.#ways.get(way)
  }

  leadsTo(place: string): boolean {
    for (const places of this.#ways.values()) if (places.includes(place)) return true
    return false
  }

  powerLoss(): void {
    this.isProgrammed = false
    this.#ways.clear()
  }
}
