import type { Task } from '../../proto/index.ts'
import { NodeChooser } from './choice.ts'
import type { SchedulerNodeInfo } from './node-info.ts'
import type { NodeLog } from './node-log.ts'
import { Ranking, rankingKey } from './ranking.ts'

/**
 * Maximum total number of tournament tree entries across all rankings. Each node has one entry per
 * ranking.
 */
const SEATS_MAX = 160_000
const RANKINGS_MIN = 4

interface Ranked {
  readonly ranking: Ranking
  /** Chooses nodes from the ranking for one task group at a time. */
  readonly choice: NodeChooser
}

/** An LRU cache of rankings, keyed by task requirements. */
export class Rankings {
  readonly #nodes: ReadonlyMap<string, SchedulerNodeInfo>
  readonly #log: NodeLog
  readonly #refresh: () => void
  readonly #kept = new Map<string, Ranked>()
  #latest: Ranked | undefined

  /** @param refresh brings the nodes' utilization up to date */
  constructor(nodes: ReadonlyMap<string, SchedulerNodeInfo>, log: NodeLog, refresh: () => void) {
    this.#refresh = refresh
    this.#nodes = nodes
    this.#log = log
  }

  get isEmpty(): boolean {
    return this.#kept.size === 0
  }

  clear(): void {
    this.#kept.clear()
    this.#latest = undefined
  }

  /** Returns the up-to-date ranking for tasks with the same requirements as `task`. */
  of(task: Task): Ranked {
    this.#refresh()
    const key = rankingKey(task)
    let ranked = this.#kept.get(key)
    // Rebuild the ranking if it has fallen too far behind the log of node changes. Rebuilding costs
    // no more than reading all nodes.
    if (!ranked?.ranking.follow()) {
      const ranking = new Ranking(task, this.#nodes, this.#log)
      ranked = { ranking, choice: new NodeChooser(ranking) }
    }
    if (ranked === this.#latest) return ranked
    this.#latest = ranked
    // Move the ranking to the end of the map, so that it is evicted last.
    this.#kept.delete(key)
    this.#kept.set(key, ranked)
    const limit = Math.max(RANKINGS_MIN, Math.floor(SEATS_MAX / (this.#nodes.size + 1)))
    for (const oldest of this.#kept.keys()) {
      if (this.#kept.size <= limit) break
      this.#kept.delete(oldest)
    }
    return ranked
  }
}
