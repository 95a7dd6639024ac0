import type { Task } from '../../proto/index.ts'
import { ownerId } from '../../services/task/task.ts'
import { demandOf } from '../../services/resource/demand.ts'
import { Branch, type BranchState, type RankedNode, type RankedBranch } from './branch.ts'
import { NO_SEAT } from './tournament.ts'
import { Heap } from './heap.ts'
import { FAILURES_MAX, type SchedulerNodeInfo } from './node-info.ts'
import type { Ranking } from './ranking.ts'

/**
 * A task of the service's group weighs this much, and a task of the service itself one more. The
 * service's own tasks therefore decide only between nodes with the same number of members.
 */
const MEMBER_WEIGHT = 1_024

/** Returns the node number of each active task of a service, or of all members of its group. */
export interface TaskLocations {
  nodesOf(serviceId: string): readonly number[]
  spreadOf(serviceId: string): readonly number[]
}

export interface NodeChooserOptions {
  readonly nowMs: number
  /**
   * Whether the node can accept one more task from the group. Once a node is rejected, it stays
   * rejected for the group's remaining tasks.
   */
  readonly fits: (info: SchedulerNodeInfo) => boolean
}

/**
 * Chooses nodes for a group of similar tasks, one task at a time. At each spread level, it picks
 * the branch with the fewest tasks of the service, and then the branch with the fewest tasks per
 * node. At the last level, it picks the node with the fewest tasks of the service, and then the
 * least utilized node.
 *
 * A ranking is independent of any service. If the best-ranked node already has tasks of this
 * service, it is moved from the ranking to a per-group heap, which is only consulted after all
 * nodes without such tasks. These heaps are small, because most nodes have no tasks of a given
 * service.
 *
 * One instance is reused for all groups of a ranking. When the last instance of a class is
 * garbage-collected, V8 discards the compiled code of its methods, and recompiling costs more than
 * placing the tasks of 500 lost nodes.
 */
export class NodeChooser {
  readonly #ranking: Ranking
  readonly #asideNodes: SchedulerNodeInfo[] = []
  readonly #asideBranches: Branch[] = []
  #last: SchedulerNodeInfo | undefined
  // The state of the task group that is currently being placed.
  #group = 0
  #owner = ''
  #specVersion = 0
  #usesOverlay = false
  #cpus = -Infinity
  #memory = -Infinity
  #nowMs = 0
  #fits: NodeChooserOptions['fits'] = () => false

  constructor(ranking: Ranking) {
    this.#ranking = ranking
  }

  /**
   * Starts placing a group of tasks that are similar to `task`. The ranking must be up to date and
   * must match these tasks. Call end() afterwards.
   */
  begin(task: Task, locations: TaskLocations, { nowMs, fits }: NodeChooserOptions): void {
    this.#group = this.#ranking.newGroup()
    this.#owner = ownerId(task)
    this.#specVersion = task.specVersion
    this.#usesOverlay = task.networks.length > 0
    this.#nowMs = nowMs
    this.#fits = fits
    const need = demandOf(task.spec)
    this.#cpus = need.nanoCpus > 0 ? need.nanoCpus : -Infinity
    this.#memory = need.memoryBytes > 0 ? need.memoryBytes : -Infinity
    for (const number of locations.spreadOf(task.serviceId)) this.#count(number, MEMBER_WEIGHT)
    for (const number of locations.nodesOf(task.serviceId)) this.#count(number, 1)
  }

  /**
   * Returns the node for the next task. The caller must place that task before calling next()
   * again.
   */
  next(): SchedulerNodeInfo | undefined {
    if (this.#last) this.#placed(this.#last)
    this.#last = this.#bestBelow(this.#ranking.root)
    return this.#last
  }

  /** Finishes placing the current task group and restores the shared node ranking. */
  end(): void {
    this.#last = undefined
    this.#ranking.follow()
    this.#ranking.putBack(this.#asideNodes, this.#asideBranches)
    this.#asideNodes.length = 0
    this.#asideBranches.length = 0
  }

  /**
   * Records a placed task on the chosen node and its branches. Nodes and branches that were removed
   * from the ranking are re-queued with their new values.
   */
  #placed(info: SchedulerNodeInfo): void {
    this.#ranking.follow()
    this.#count(info.number, MEMBER_WEIGHT + 1)
    if (this.#ranking.isAside(info)) this.#compete(info)
    for (let at = this.#ranking.branchAt(info.number); at; at = at.parent) {
      if (!at.parent?.isLarge) continue
      const state = this.#stateOf(at)
      // The shared ranking omits nodes that have been moved to a heap, so a branch with a non-empty
      // heap must also be ranked separately.
      if (at.isAside || state.nodes?.best || state.branches?.best) this.#competeBranch(at, state)
    }
  }

  /** Adds a task's weight to the node with the given index, and to its branches. */
  #count(number: number, weight: number): void {
    this.#ranking.tally.add(number, weight)
    for (let at = this.#ranking.branchAt(number); at; at = at.parent)
      this.#stateOf(at).ofService += weight
  }

  #ofService(info: SchedulerNodeInfo): number {
    return this.#ranking.tally.of(info.number)
  }

  #bestBelow(branch: Branch): SchedulerNodeInfo | undefined {
    if (branch.isLast) return this.#bestOfNodes(branch)
    return branch.isLarge ? this.#bestOfMany(branch) : this.#bestOfFew(branch)
  }

  #bestOfFew(parent: Branch): SchedulerNodeInfo | undefined {
    for (;;) {
      let best: Branch | undefined
      for (const branch of parent.branches)
        if (branch.size > 0 && !this.#stateOf(branch).isSpent)
          if (!best || this.#isEmptier(branch, best)) best = branch
      if (!best) return undefined
      const found = this.#bestBelow(best)
      if (found) return found
      this.#stateOf(best).isSpent = true
    }
  }

  #isEmptier(a: Branch, b: Branch): boolean {
    const more = a.state.ofService - b.state.ofService
    if (more !== 0) return more < 0
    const fuller = a.mean - b.mean
    return fuller !== 0 ? fuller < 0 : a.key < b.key
  }

  #bestOfMany(parent: Branch): SchedulerNodeInfo | undefined {
    for (;;) {
      const seat = parent.tournament.best(this.#cpus, this.#memory)
      const branch = seat === NO_SEAT ? undefined : parent.branches[seat]
      if (!branch) break
      const state = this.#stateOf(branch)
      if (state.ofService > 0) this.#competeBranch(branch, state)
      else {
        const found = this.#bestBelow(branch)
        if (found) return found
        this.#setAside(branch)
      }
    }
    const heap = this.#stateOf(parent).branches
    for (let ranked = heap?.pop(); ranked; ranked = heap?.pop()) {
      const found = this.#bestBelow(ranked.branch)
      if (found) return found
    }
    return undefined
  }

  #bestOfNodes(leaf: Branch): SchedulerNodeInfo | undefined {
    for (;;) {
      const seat = leaf.tournament.best(this.#cpus, this.#memory)
      const info = seat === NO_SEAT ? undefined : leaf.nodes[seat]
      if (!info) break
      if (this.#isLater(info)) this.#compete(info)
      else if (this.#fits(info)) return info
      else this.#setAside(info)
    }
    const heap = this.#stateOf(leaf).nodes
    for (let rank = heap?.pop(); rank; rank = heap?.pop())
      if (this.#fits(rank.info)) return rank.info
    return undefined
  }

  /**
   * Whether the node ranks below every node on which the service has no tasks and no failures, and
   * that has no broken paths, regardless of utilization.
   */
  #isLater(info: SchedulerNodeInfo): boolean {
    const isSpread = !this.#ranking.isPacked && this.#ofService(info) > 0
    return isSpread || this.#failures(info) > 0 || this.#brokenPaths(info) > 0
  }

  /**
   * Moves the node from the shared ranking into the heap for its branch of the spread preference
   * tree.
   */
  #compete(info: SchedulerNodeInfo): void {
    if (!this.#ranking.isAside(info)) this.#setAside(info)
    const branch = this.#ranking.branchAt(info.number)
    if (!branch) return
    const state = this.#stateOf(branch)
    state.nodes ??= new Heap(this.#ranking.isPacked ? fuller : better)
    state.nodes.push({
      info,
      failures: this.#failures(info),
      brokenPaths: this.#brokenPaths(info),
      ofService: this.#ofService(info),
      total: info.activeTotal,
      load: this.#ranking.isPacked ? info.load : info.fullness,
    })
  }

  #competeBranch(branch: Branch, { ofService }: BranchState): void {
    const { parent, mean } = branch
    if (!parent?.isLarge) return
    if (!branch.isAside) this.#setAside(branch)
    const state = this.#stateOf(parent)
    state.branches ??= new Heap(emptier)
    state.branches.push({ branch, ofService, mean })
  }

  #setAside(what: SchedulerNodeInfo | Branch): void {
    if (what instanceof Branch) this.#asideBranches.push(what)
    else this.#asideNodes.push(what)
    this.#ranking.setAside(what)
  }

  #stateOf(branch: Branch): BranchState {
    return branch.state.begin(this.#group)
  }

  #brokenPaths(info: SchedulerNodeInfo): number {
    return this.#usesOverlay ? info.brokenPaths : 0
  }

  #failures(info: SchedulerNodeInfo): number {
    const failures = info.failures(this.#owner, this.#specVersion, this.#nowMs)
    return failures >= FAILURES_MAX ? failures : 0
  }
}

function better(a: RankedNode, b: RankedNode): boolean {
  if (a.failures !== b.failures) return a.failures < b.failures
  if (a.brokenPaths !== b.brokenPaths) return a.brokenPaths < b.brokenPaths
  if (a.ofService !== b.ofService) return a.ofService < b.ofService
  if (a.load !== b.load) return a.load < b.load
  if (a.total !== b.total) return a.total < b.total
  return a.info.node.id < b.info.node.id
}

/**
 * The binpack strategy prefers the fullest node. Among nodes without reservations, that is the node
 * with the most tasks.
 */
function fuller(a: RankedNode, b: RankedNode): boolean {
  if (a.failures !== b.failures) return a.failures < b.failures
  if (a.brokenPaths !== b.brokenPaths) return a.brokenPaths < b.brokenPaths
  if (a.load !== b.load) return a.load > b.load
  if (a.total !== b.total) return a.total > b.total
  return a.info.node.id < b.info.node.id
}

function emptier(a: RankedBranch, b: RankedBranch): boolean {
  if (a.ofService !== b.ofService) return a.ofService < b.ofService
  if (a.mean !== b.mean) return a.mean < b.mean
  return a.branch.key < b.branch.key
}
