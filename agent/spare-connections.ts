// Reconnecting to a new leader requires a TLS handshake. Half of the nodes need a second handshake,
// because they first reach a follower that redirects them. In a large cluster, agents therefore
// connect to the managers in advance.
import { Loop, type LoopContext } from '../runtime/loop.ts'
import type { Remotes } from './remotes.ts'

/**
 * Spare connections to managers are not needed if all nodes can reconnect within this time, which
 * is the case in clusters of up to about 120 nodes.
 */
const SHORT_RETURN_MS = 500
/**
 * Spare connections are spread over this time, so that their handshakes do not compete with those
 * of nodes that are joining or looking for a new leader.
 */
export const SPARE_SPREAD_MS = 20_000
/** Interval between checks that replace broken spare connections. */
const CHECK_MS = 300_000

export interface SpareConnectionsDeps extends LoopContext {
  readonly remotes: Pick<Remotes, 'addresses'>
  /** Opens connections to these managers and closes connections to any others. */
  readonly keepConnected?: ((addresses: readonly string[]) => void) | undefined
}

/**
 * Keeps a connection open to each manager, so that the next session does not have to establish one.
 */
export class SpareConnections {
  readonly #deps: SpareConnectionsDeps
  readonly #loop: Loop
  #isEnabled = false

  constructor(deps: SpareConnectionsDeps) {
    this.#deps = deps
    this.#loop = new Loop({
      ...deps,
      name: 'spare connections',
      pass: async () => deps.keepConnected?.(deps.remotes.addresses()),
      everyMs: CHECK_MS,
    })
  }

  /**
   * Enables spare connections to managers once the leader announces a reconnection window long
   * enough to indicate a large cluster.
   * @param returnWithinMs the time window over which nodes stagger their connections to a manager
   */
  sized(returnWithinMs: number): void {
    if (!this.#isEnabled) this.managersChanged(returnWithinMs)
  }

  /** Schedules connections to newly added managers at a random time. */
  managersChanged(returnWithinMs: number): void {
    if (returnWithinMs < SHORT_RETURN_MS) return
    this.#isEnabled = true
    this.#loop.triggerIn(
      Math.ceil(this.#deps.random.next() * Math.max(returnWithinMs, SPARE_SPREAD_MS)),
    )
  }

  stop(): Promise<void> {
    return this.#loop.stop()
  }
}
