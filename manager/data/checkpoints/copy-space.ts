// Finds the nodes on which a sealed copy may be the cause of disk pressure.
// @see docs/design/clones.md#when-a-copy-yields
import type { Clock } from '../../../runtime/clock.ts'
import { copiesOnNode } from '../../../services/status/copies.ts'
import type { ReadTx } from '../../state/store/types.ts'

/** How long a node may take to report the space that the removal of a copy has freed. */
const SETTLE_MS = 60_000

export class CopySpace {
  readonly #clock: Clock
  /** By node ID, the monotonic time until which a copy counts. */
  #untilMs = new Map<string, number>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Returns the IDs of the nodes whose disk pressure must not cost other stacks anything yet. */
  heldNodes(tx: ReadTx): ReadonlySet<string> {
    const nowMs = this.#clock.monotonic()
    const earlier = this.#untilMs
    this.#untilMs = new Map()
    for (const { id, description } of tx.list('node')) {
      if (!description?.diskPressure || description.diskExhausted) continue
      const hasCopy = copiesOnNode(tx, id).length > 0
      const untilMs = hasCopy ? Infinity : Math.min(earlier.get(id) ?? nowMs, nowMs + SETTLE_MS)
      if (untilMs > nowMs) this.#untilMs.set(id, untilMs)
    }
    return new Set(this.#untilMs.keys())
  }
}
