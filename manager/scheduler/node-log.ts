import type { SchedulerNodeInfo } from './node-info.ts'

const LENGTH_MIN = 1_024
/**
 * Number of log entries retained per node. Reading this many entries costs about as much as
 * applying the filters to one node.
 */
const ENTRIES_PER_NODE = 4

/**
 * An ordered log of nodes that were added, removed or changed, including changes to their tasks.
 * Each ranking resumes reading from its last position. If that position has been discarded, the
 * ranking is rebuilt, which costs no more than reading all nodes. A node is not logged again until
 * its previous entry has been read.
 */
export class NodeLog {
  readonly #nodes: ReadonlyMap<string, SchedulerNodeInfo>
  #entries: SchedulerNodeInfo[] = []
  /** Number of log entries that have been discarded. */
  #gone = 0
  /** The furthest position that any reader has reached. Later entries are unread. */
  #read = 0

  constructor(nodes: ReadonlyMap<string, SchedulerNodeInfo>) {
    this.#nodes = nodes
  }

  /** Marks all existing entries as read and returns the position of the next entry. */
  readUp(): number {
    this.#read = this.#gone + this.#entries.length
    return this.#read
  }

  touched(info: SchedulerNodeInfo): void {
    if (info.loggedAt >= this.#read) return
    const kept = Math.max(LENGTH_MIN, ENTRIES_PER_NODE * this.#nodes.size)
    if (this.#entries.length >= 2 * kept) {
      this.#gone += this.#entries.length - kept
      this.#entries = this.#entries.slice(-kept)
    }
    info.loggedAt = this.#gone + this.#entries.length
    this.#entries.push(info)
  }

  /** Whether the log still contains every entry from the given position onwards. */
  reaches(from: number): boolean {
    return from >= this.#gone
  }

  at(entry: number): SchedulerNodeInfo | undefined {
    return this.#entries[entry - this.#gone]
  }
}
