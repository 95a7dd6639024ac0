import { Tournament, NO_SEAT } from './tournament.ts'
import type { Heap } from './heap.ts'
import type { SchedulerNodeInfo } from './node-info.ts'

/**
 * A node that already runs tasks of the service, and is therefore ranked separately instead of
 * through the shared ranking. Lower values are better, except with the binpack strategy.
 */
export interface RankedNode {
  readonly info: SchedulerNodeInfo
  /**
   * The number of recent failures of this service version on the node, or 0 if that number is below
   * the threshold.
   */
  readonly failures: number
  /** See SchedulerNodeInfo.brokenPaths. 0 if the task uses no overlay network. */
  readonly brokenPaths: number
  readonly ofService: number
  readonly total: number
  /**
   * The node's utilization: the reserved fraction of its resources for the binpack strategy, or its
   * `fullness` value for the spread strategy.
   */
  readonly load: number
}

/**
 * A branch that already runs tasks of the service, and is therefore ranked separately instead of
 * through the shared ranking.
 */
export interface RankedBranch {
  readonly branch: Branch
  readonly ofService: number
  readonly mean: number
}

/**
 * The state of a branch while one group of tasks is being placed. The object is reset and reused
 * for the next group.
 */
export class BranchState {
  group = 0
  /**
   * The weighted number of the service's tasks on all nodes of the branch, including nodes that
   * cannot accept more.
   */
  ofService = 0
  /** True if no node in the branch can accept another task from the group being placed. */
  isSpent = false
  /**
   * Children that were removed from the ranking but are still candidates. A leaf branch uses
   * `nodes`, and an inner branch uses `branches`.
   */
  nodes: Heap<RankedNode> | undefined = undefined
  branches: Heap<RankedBranch> | undefined = undefined

  begin(group: number): this {
    if (this.group === group) return this
    this.group = group
    this.ofService = 0
    this.isSpent = false
    this.nodes = undefined
    this.branches = undefined
    return this
  }
}

/**
 * Branches with up to this many children use a linear scan to find the best child. Larger branches
 * use a tournament tree.
 */
export const FEW_BRANCHES = 32

/**
 * A subtree of the placement tree. It represents one value of a spread preference (such as one
 * zone) or, at the root, the whole cluster. Leaf branches contain cluster nodes.
 */
export class Branch {
  readonly key: string
  readonly parent: Branch | undefined
  readonly depth: number
  readonly children = new Map<string, Branch>()
  /**
   * The tournament tree that ranks a leaf branch's nodes. For an inner branch with many children,
   * it ranks the child branches.
   */
  readonly tournament = new Tournament()
  /** Nodes and child branches, indexed by their position in the tournament tree. */
  readonly nodes: SchedulerNodeInfo[] = []
  readonly branches: Branch[] = []
  readonly seat: number
  readonly state = new BranchState()
  /** The number of nodes that pass all filters, and the number of tasks on those nodes. */
  size = 0
  total = 0
  isAside = false

  constructor(key: string, parent?: Branch) {
    this.key = key
    this.parent = parent
    this.depth = parent ? parent.depth + 1 : 0
    this.seat = parent ? parent.tournament.join(key) : NO_SEAT
    if (parent) {
      parent.children.set(key, this)
      parent.branches[this.seat] = this
    }
  }

  get isLast(): boolean {
    return this.branches.length === 0
  }

  /** Whether the branch has enough children to use a tournament tree for ranking them. */
  get isLarge(): boolean {
    return this.branches.length > FEW_BRANCHES
  }

  /** The average number of tasks per node. */
  get mean(): number {
    return this.size === 0 ? 0 : this.total / this.size
  }

  /** Whether the branch contains no candidate nodes. */
  get isEmpty(): boolean {
    return this.isLast || this.isLarge ? this.tournament.isEmpty : this.size === 0
  }

  /**
   * Adds a node to this leaf branch's tournament tree and returns the node's position in the tree.
   */
  seatNode(info: SchedulerNodeInfo): number {
    const seat = this.tournament.join(info.node.id)
    this.nodes[seat] = info
    return seat
  }

  /**
   * The largest amount of free CPU on any node in the branch, in nanoCPUs. Infinity if it is not
   * known without a search.
   */
  get cpus(): number {
    return this.isLast || this.isLarge ? this.tournament.cpus : Infinity
  }

  /**
   * The largest amount of free memory on any node in the branch, in bytes. Infinity if it is not
   * known without a search.
   */
  get memory(): number {
    return this.isLast || this.isLarge ? this.tournament.memory : Infinity
  }
}

/** Adds to the node and task counts of a branch and all of its ancestors. */
export function count(branch: Branch, nodes: number, tasks: number): void {
  for (let at: Branch | undefined = branch; at; at = at.parent) {
    at.size += nodes
    at.total += tasks
  }
}
