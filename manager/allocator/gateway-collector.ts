import { addTo } from '../../runtime/collections.ts'
import type { LoopDeps } from '../controller/loop.ts'
import type { LoopWriter } from '../controller/writer.ts'
import type { Addresses } from './addresses.ts'
import { GATEWAY_IDLE_MS, idleGateways, releaseGateways } from './gateways.ts'

/** Minimum interval between scans for unused gateways. Each scan reads the tasks of every node. */
const GATEWAY_SCAN_MIN_MS = 1_000
/**
 * Maximum interval between scans for unused gateways. Periodic scans are needed because stopping a
 * task does not trigger one.
 */
const GATEWAY_SCAN_MAX_MS = GATEWAY_IDLE_MS / 2

/** Releases the gateways that have been unused for GATEWAY_IDLE_MS, or whose node was removed. */
export class GatewayCollector {
  readonly #deps: LoopDeps
  readonly #addresses: Addresses
  /**
   * The time at which each gateway became unused, keyed by "network/address". This uses the
   * monotonic clock so that a clock jump cannot release a gateway early. An early release would be
   * unsafe because, when a task's endpoints are withdrawn, the leader does not wait for nodes that
   * have no gateway.
   */
  readonly #idle = new Map<string, number>()
  /** Time of the last gateway scan, in monotonic milliseconds. */
  #examinedMs = -Infinity

  constructor(deps: LoopDeps, addresses: Addresses) {
    this.#deps = deps
    this.#addresses = addresses
  }

  /** Makes the next call to `release` scan, however recent the last scan is. */
  requestScan(): void {
    this.#examinedMs = -Infinity
  }

  /** Returns the wall-clock time at which to call this again. */
  async release(writer: LoopWriter): Promise<number> {
    const { store, clock } = this.#deps
    const nowMs = clock.monotonic()
    const wallTimeOf = (dueMs: number): number => clock.now() + Math.ceil(dueMs - nowMs)
    if (nowMs < this.#examinedMs + GATEWAY_SCAN_MIN_MS)
      return wallTimeOf(this.#examinedMs + GATEWAY_SCAN_MIN_MS)
    this.#examinedMs = nowMs
    const due = new Map<string, string[]>()
    const seen = new Set<string>()
    store.view(tx => {
      for (const network of tx.list('network'))
        for (const { nodeId, address } of idleGateways(tx, network)) {
          const key = `${network.id}/${address}`
          seen.add(key)
          const sinceMs = this.#idle.getOrInsert(key, nowMs)
          if (nowMs - sinceMs < GATEWAY_IDLE_MS && tx.get('node', nodeId)) continue
          addTo(due, network.id, address)
        }
    })
    for (const key of this.#idle.keys()) if (!seen.has(key)) this.#idle.delete(key)
    const work = this.#addresses.locked<[string, readonly string[]], void>({
      subject: ([id]) => ({ kind: 'network', id }),
      change: (tx, [id, idleAddresses]) => releaseGateways(tx, id, idleAddresses),
    })
    await writer.all([...due], work)
    const releaseMs = Math.min(...this.#idle.values()) + GATEWAY_IDLE_MS + 1
    return wallTimeOf(Math.min(releaseMs, nowMs + GATEWAY_SCAN_MAX_MS))
  }
}
