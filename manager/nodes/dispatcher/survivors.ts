// A node that connects to restored managers loses its paths to the nodes that have not, so the
// survivors that share a network connect together.
// @see docs/design/dispatcher.md#after-a-restore
import type { Node } from '../../../proto/index.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { StatusError } from '../../../runtime/errors.ts'
import {
  asSurvivor,
  SURVIVOR_REMEDY,
  survivorWaitMessage,
  withoutRestoreHold,
} from '../../../services/node/restore-hold.ts'
import type { ReadTx, Store } from '../../state/store/types.ts'

/** A waiting agent retries every second. After this long, its daemon is presumed to be down. */
const ATTEMPT_VALID_MS = 15_000

interface SurvivorAttempt {
  readonly peerIds: readonly string[]
  readonly atMs: number
}

/** Tracks the survivors that are ready to connect. Their retries rebuild this on a new leader. */
export class SurvivorBarrier {
  readonly #store: Pick<Store, 'view' | 'update'>
  readonly #clock: Clock
  readonly #waiting = new Map<string, SurvivorAttempt>()
  /** The nodes whose group has started to connect. */
  readonly #admitted = new Set<string>()

  constructor(store: Pick<Store, 'view' | 'update'>, clock: Clock) {
    this.#store = store
    this.#clock = clock
  }

  /**
   * Records that a node that is not held is ready to connect.
   * @throws StatusError FailedPrecondition with reason `awaiting-peers` if the node must wait
   */
  async requirePeers(nodeId: string, peerIds: readonly string[]): Promise<void> {
    if (this.#admitted.has(nodeId)) return
    this.#waiting.set(nodeId, { peerIds, atMs: this.#clock.monotonic() })
    const { group, missing } = this.#store.view(tx => this.#groupOf(tx, nodeId))
    if (missing.length > 0) {
      const message = survivorWaitMessage(missing)
      await this.#storeWait(nodeId, message)
      throw new StatusError(
        'FailedPrecondition',
        `this node ${message}; ${SURVIVOR_REMEDY}; lost or removed nodes are not awaited`,
        {
          reason: 'awaiting-peers',
        },
      )
    }
    for (const id of group) {
      this.#admitted.add(id)
      this.#waiting.delete(id)
    }
  }

  /** Follows the peers of peers, and stops at the first node with peers that are not ready. */
  #groupOf(tx: ReadTx, nodeId: string): { group: ReadonlySet<string>; missing: readonly Node[] } {
    const oldestMs = this.#clock.monotonic() - ATTEMPT_VALID_MS
    const group = new Set([nodeId])
    const missing: Node[] = []
    for (const member of group) {
      for (const id of this.#waiting.get(member)?.peerIds ?? []) {
        if (group.has(id) || this.#admitted.has(id)) continue
        const peer = tx.get('node', id)
        if (!peer?.status?.leftBehind) continue
        if ((this.#waiting.get(id)?.atMs ?? -Infinity) >= oldestMs) group.add(id)
        else missing.push(peer)
      }
      if (missing.length > 0) break
    }
    return { group, missing }
  }

  async #storeWait(nodeId: string, message: string): Promise<void> {
    if (this.#store.view(tx => tx.get('node', nodeId))?.status?.message === message) return
    await this.#store.update(
      tx => {
        const node = tx.get('node', nodeId)
        if (!node?.status?.leftBehind) return
        const status = { ...node.status, message }
        tx.update('node', asSurvivor({ ...withoutRestoreHold(node), status }))
      },
      { author: nodeId },
    )
  }
}
