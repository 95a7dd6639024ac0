// Ends the wait of a restored cluster's volumes for the nodes to report their copies, and that
// of its network storage for them to stop their newer containers.
import type { Node } from '../../../proto/index.ts'
import { INVENTORY_WAIT_MS } from '../../../services/data/restored-copy.ts'
import type { LoopDeps } from '../../controller/loop.ts'
import type { LoopWriter } from '../../controller/writer.ts'
import { homeNodeIds } from './restore/state.ts'
import { isEngineUp } from '../../../services/node/node.ts'
import { isAbsentSurvivor } from '../../../services/node/restore-hold.ts'

export class InventoryWait {
  readonly #deps: LoopDeps
  readonly #listed = new Set<string>()
  /** When each volume's wait ends, in monotonic time. A new leader starts the wait again. */
  readonly #endsMs = new Map<string, number>()

  constructor(deps: LoopDeps) {
    this.#deps = deps
  }

  /** Call this once the node's copies are stored. */
  listed(nodeId: string): void {
    this.#listed.add(nodeId)
  }

  reset(): void {
    this.#listed.clear()
    this.#endsMs.clear()
  }

  /** @returns when the remaining waits end, in Unix milliseconds */
  async release(writer: LoopWriter): Promise<readonly number[]> {
    await this.#releaseNodes(writer)
    return this.#releaseVolumes(writer)
  }

  /** An absent node is awaited until it is removed: it may only lack the managers' address. */
  async #releaseNodes(writer: LoopWriter): Promise<void> {
    const { store } = this.#deps
    const nodes = store.view(tx => tx.list('node')).filter(node => node.lostChanges?.mayWrite)
    const isOver = (node: Node): boolean =>
      node.description?.settledRestoreMs === node.lostChanges?.untilMs
    await writer.all(nodes.filter(isOver), {
      subject: ({ id }) => ({ kind: 'node', id }),
      change(tx, { id }) {
        const node = tx.get('node', id)
        if (node?.lostChanges && isOver(node))
          tx.update('node', { ...node, lostChanges: { ...node.lostChanges, mayWrite: false } })
      },
    })
  }

  async #releaseVolumes(writer: LoopWriter): Promise<readonly number[]> {
    const { store, clock } = this.#deps
    const waiting = store.view(tx =>
      tx
        .list('volume')
        .filter(({ awaitsInventory }) => awaitsInventory)
        .filter(volume => homeNodeIds(volume).some(id => isEngineUp(tx.get('node', id)))),
    )
    if (waiting.length === 0) return []
    // A held node cannot report its copies, and may still be writing to them.
    if (store.view(tx => tx.list('node').some(isAbsentSurvivor))) {
      this.#endsMs.clear()
      return []
    }
    const isComplete = store.view(tx => tx.list('node').every(({ id }) => this.#listed.has(id)))
    const nowMs = clock.monotonic()
    const waits = waiting.map(({ id }) => {
      const endMs = this.#endsMs.getOrInsert(id, nowMs + INVENTORY_WAIT_MS)
      return { id, leftMs: isComplete ? 0 : Math.ceil(endMs - nowMs) }
    })
    await writer.all(
      waits.filter(({ leftMs }) => leftMs <= 0),
      {
        subject: ({ id }) => ({ kind: 'volume', id }),
        change(tx, { id }) {
          const volume = tx.get('volume', id)
          if (volume) tx.update('volume', { ...volume, awaitsInventory: false })
        },
      },
    )
    return waits.flatMap(({ leftMs }) => (leftMs > 0 ? clock.now() + leftMs : []))
  }
}
