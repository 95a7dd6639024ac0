import { type EndpointEntry, EndpointState } from '../../../proto/index.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { DRAIN_WAIT_MS } from '../../../services/task/shutdown.ts'
import { rowChanges } from '../../tables/changes.ts'
import type { NetworkState } from '../types.ts'
import { TTL_S } from './message.ts'

type TableRevision = Pick<NetworkState, 'revision' | 'networks'>

/**
 * Delays the acknowledgement of a withdrawal while a client may have cached the task's address.
 *
 * A task behind a virtual IP stops as soon as it is idle, but clients can still look up its own
 * address, for example as `tasks.web`. Only the node that responded to the query can know that.
 */
export class CachedAddresses {
  readonly #clock: Clock
  /** The monotonic time at which the last response with each address expires. */
  readonly #expiries = new Map<string, number>()
  #holds: readonly { readonly revision: number; readonly untilMs: number }[] = []

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Records the addresses of a DNS response. */
  served(addresses: readonly string[]): void {
    const expiresMs = this.#clock.monotonic() + TTL_S * 1_000
    for (const address of addresses) this.#expiries.set(address, expiresMs)
  }

  tablesChanged(before: TableRevision, after: TableRevision): void {
    const nowMs = this.#clock.monotonic()
    for (const [address, expiresMs] of this.#expiries)
      if (expiresMs <= nowMs) this.#expiries.delete(address)
    if (this.#expiries.size === 0) return
    const expiresMs = withdrawnBehindVip(before, after)
      .flatMap(row => [row.address, row.ipv6Address])
      .reduce((latest, address) => Math.max(latest, this.#expiries.get(address) ?? nowMs), nowMs)
    const hold = { revision: before.revision, untilMs: Math.min(expiresMs, nowMs + DRAIN_WAIT_MS) }
    this.#holds = [...this.#holds, hold].filter(({ untilMs }) => untilMs > nowMs)
  }

  /** The latest revision that the node may acknowledge. */
  get revisionLimit(): number {
    const nowMs = this.#clock.monotonic()
    return this.#holds.find(({ untilMs }) => untilMs > nowMs)?.revision ?? Infinity
  }
}

/** Tasks without a virtual IP are left out, because they always get the full drain wait. */
function withdrawnBehindVip(before: TableRevision, after: TableRevision): readonly EndpointEntry[] {
  return [...after.networks].flatMap(([id, { endpoints, services }]) => {
    const previous = before.networks.get(id)?.endpoints ?? endpoints
    if (previous === endpoints) return []
    const { removed, added } = rowChanges(previous, endpoints)
    const serving = new Set(removed.filter(row => !isWithdrawn(row)).map(row => row.taskId))
    return added
      .filter(row => isWithdrawn(row) && serving.has(row.taskId))
      .filter(row => services.some(each => each.serviceId === row.serviceId && each.virtualIp))
  })
}

function isWithdrawn({ state }: EndpointEntry): boolean {
  return state === EndpointState.ENDPOINT_DRAINING || state === EndpointState.ENDPOINT_UNREPLACED
}
