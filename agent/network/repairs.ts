import type { Clock } from '../../runtime/clock.ts'

/** Differences repaired on one network without a change of its table. */
export interface Repair {
  readonly count: number
  /** Monotonic time of the last one. */
  readonly lastMs: number
}

/**
 * Repairs by network, since the agent started or the network came to this node. A repair of the
 * packet filter counts for every network.
 */
export class Repairs {
  readonly #clock: Clock
  readonly #byNetwork = new Map<string, Repair>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** @param networkIds one id for each repaired difference */
  note(networkIds: Iterable<string>): void {
    const lastMs = this.#clock.monotonic()
    for (const id of networkIds) {
      const count = (this.#byNetwork.get(id)?.count ?? 0) + 1
      this.#byNetwork.set(id, { count, lastMs })
    }
  }

  /** Discards the repairs of all other networks. */
  keepOnly(networkIds: ReadonlySet<string>): void {
    for (const id of this.#byNetwork.keys()) if (!networkIds.has(id)) this.#byNetwork.delete(id)
  }

  of(networkId: string): Repair | undefined {
    return this.#byNetwork.get(networkId)
  }
}
