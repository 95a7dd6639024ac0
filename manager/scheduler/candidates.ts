import type { Node } from '../../proto/index.ts'
import type { Branch } from './branch.ts'
import { longer } from './capacities.ts'

/**
 * The per-node state of a ranking, stored in arrays with one element per node. This way, 100,000
 * nodes need only a few allocations and add no garbage collection overhead.
 */
export class Candidates {
  /**
   * The node objects as they were last evaluated, by node index. An entry is undefined if no node
   * has that index.
   */
  readonly nodes: (Node | undefined)[] = []
  readonly branches: (Branch | undefined)[] = []
  /**
   * Each node's position in its branch's tournament tree, or NO_SEAT if a filter rejects the node.
   */
  seats: Int32Array
  /**
   * The 1-based index of the filter that rejects each node, or 0 if the node passes all filters.
   */
  rejections: Uint8Array
  /** The task count that each node currently contributes to its branch's total. */
  totals: Int32Array
  /**
   * An entry is 1 if the node has been temporarily removed from the ranking while the current task
   * group is being placed.
   */
  asides: Uint8Array

  constructor(length: number) {
    this.nodes.length = length
    this.branches.length = length
    this.seats = new Int32Array(length)
    this.rejections = new Uint8Array(length)
    this.totals = new Int32Array(length)
    this.asides = new Uint8Array(length)
  }

  /** Grows the arrays, if necessary, to make room for the node with this index. */
  ensureCapacity(number: number): void {
    if (number < this.seats.length) return
    const length = 2 * (number + 1)
    this.seats = longer(this.seats, new Int32Array(length))
    this.rejections = longer(this.rejections, new Uint8Array(length))
    this.totals = longer(this.totals, new Int32Array(length))
    this.asides = longer(this.asides, new Uint8Array(length))
  }
}
