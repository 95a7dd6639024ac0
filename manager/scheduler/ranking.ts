import { type Node, PlacementStrategy, type Task } from '../../proto/index.ts'
import { labelValue } from '../../services/constraint/match.ts'
import { parseLabelDescriptor } from '../../services/constraint/parse.ts'
import { Branch, count, FEW_BRANCHES } from './branch.ts'
import { NO_SEAT } from './tournament.ts'
import { type NodeFilter, nodeFilters, nodeInputs } from './filters/node-filters.ts'
import type { SchedulerNodeInfo } from './node-info.ts'
import type { NodeLog } from './node-log.ts'
import { Candidates } from './candidates.ts'

const LENGTH_MIN = 1_024

/** Counters indexed by small integers, which can all be reset in constant time. */
class CounterArray {
  #round = 0
  #rounds = new Uint32Array(LENGTH_MIN)
  #counts = new Uint32Array(LENGTH_MIN)

  /**
   * Resets all counts to 0.
   * @param round a number that must be greater than the one passed to any previous call
   */
  begin(round: number): void {
    this.#round = round
  }

  add(number: number, amount: number): void {
    if (number >= this.#counts.length) this.#grow(2 * number)
    this.#counts[number] = this.of(number) + amount
    this.#rounds[number] = this.#round
  }

  of(number: number): number {
    return this.#rounds[number] === this.#round ? (this.#counts[number] ?? 0) : 0
  }

  #grow(length: number): void {
    const [rounds, counts] = [this.#rounds, this.#counts]
    this.#rounds = new Uint32Array(length)
    this.#counts = new Uint32Array(length)
    this.#rounds.set(rounds)
    this.#counts.set(counts)
  }
}

/**
 * Tasks with the same key share a ranking: they require the same node properties and spread over
 * the same labels.
 */
export function rankingKey(task: Task): string {
  const placement = task.spec?.placement
  let key = `${placement?.strategy ?? PlacementStrategy.SPREAD}\n${nodeInputs(task)}`
  for (const { spread } of placement?.preferences ?? []) key += `\t${spread}`
  return key
}

/**
 * All nodes in order of preference for one kind of task. A ranking is a tree with one level per
 * spread preference. Tournament trees order the children of each inner branch and the nodes of each
 * leaf branch. The ranking is cached between passes and updated incrementally, so placing a task
 * reads only a few nodes regardless of cluster size.
 *
 * Nodes are compared by utilization, then by task count: lowest first, or highest first when bin
 * packing. Branches are compared by their average number of tasks per node. `NodeChooser` applies
 * the per-service criteria on top of this order.
 */
export class Ranking {
  readonly root = new Branch('')
  readonly isPacked: boolean
  /** Number of rejected nodes, by filter name. */
  readonly refused = new Map<string, number>()
  /** Per-node weighted task counts for the service being placed. */
  readonly tally = new CounterArray()
  readonly #log: NodeLog
  /** The position up to which this ranking has read the node log. */
  #seen: number
  readonly #candidates: Candidates
  readonly #filters: readonly NodeFilter[]
  #groups = 0
  readonly #levels: readonly { readonly key: 'node.labels' | 'engine.labels'; label: string }[]

  constructor(task: Task, nodes: ReadonlyMap<string, SchedulerNodeInfo>, log: NodeLog) {
    const placement = task.spec?.placement
    this.#log = log
    this.#seen = log.readUp()
    this.#filters = nodeFilters(task)
    this.#levels = (placement?.preferences ?? []).flatMap(
      preference => parseLabelDescriptor(preference.spread) ?? [],
    )
    this.isPacked = placement?.strategy === PlacementStrategy.BINPACK
    this.#candidates = new Candidates(nodes.size)
    // First assign every node its position in the tournament trees, so that each tree allocates
    // memory only once.
    nodes.forEach(info => this.#judge(info))
    nodes.forEach(info => this.#settle(info))
    this.#seatAll(this.root)
  }

  /**
   * Starts a new task group and returns its number. The branches and `tally` use the number to
   * discard state from earlier groups.
   */
  newGroup(): number {
    this.#groups += 1
    this.tally.begin(this.#groups)
    return this.#groups
  }

  /** Returns the branch that contains the node with the given index. */
  branchAt(number: number): Branch | undefined {
    return this.#candidates.branches[number]
  }

  /** Whether the node passes all node filters. */
  accepts({ number }: SchedulerNodeInfo): boolean {
    return this.branchAt(number) !== undefined && this.#candidates.rejections[number] === 0
  }

  /**
   * Applies the node changes logged since the last call.
   * @returns false if some of those changes have been discarded from the log, in which case the
   * ranking must be rebuilt
   */
  follow(): boolean {
    const log = this.#log
    if (!log.reaches(this.#seen)) return false
    const end = log.readUp()
    for (; this.#seen < end; this.#seen++) {
      const info = log.at(this.#seen)
      if (info) this.#refresh(info)
    }
    return true
  }

  #refresh(info: SchedulerNodeInfo): void {
    const before = this.branchAt(info.number)
    const after = this.#settle(info)
    if (before && before !== after) this.#climb(before)
    if (after) this.#climb(after)
  }

  isAside({ number }: SchedulerNodeInfo): boolean {
    return this.#candidates.asides[number] === 1
  }

  /**
   * Removes a node or branch from its tournament tree until the current task group has been placed.
   */
  setAside(what: SchedulerNodeInfo | Branch): void {
    if (what instanceof Branch) {
      what.isAside = true
      this.#seatBranch(what)
      return
    }
    this.#candidates.asides[what.number] = 1
    this.#refresh(what)
  }

  /** Restores the nodes and branches that were excluded by `setAside`. */
  putBack(nodes: readonly SchedulerNodeInfo[], branches: readonly Branch[]): void {
    for (const branch of branches) branch.isAside = false
    for (const info of nodes) {
      this.#candidates.asides[info.number] = 0
      this.#refresh(info)
    }
    for (const branch of branches.toSorted((a, b) => b.depth - a.depth)) this.#climb(branch)
  }

  /**
   * Updates the task counts and the node's entry in its tournament tree, but not the tournament
   * trees that compare branches.
   * @returns the node's branch
   */
  #settle(info: SchedulerNodeInfo): Branch | undefined {
    const { number, node, activeTotal } = info
    const candidates = this.#candidates
    if (info.isRemoved) {
      this.#leave(number)
      return undefined
    }
    if (candidates.nodes[number] !== node) this.#judge(info)
    const branch = candidates.branches[number]
    const seat = candidates.seats[number] ?? NO_SEAT
    if (!branch || seat === NO_SEAT) return branch
    const more = activeTotal - (candidates.totals[number] ?? 0)
    candidates.totals[number] = activeTotal
    if (more !== 0) count(branch, 0, more)
    const { freeCpus, freeMemory } = info
    if (candidates.asides[number] === 1) branch.tournament.clear(seat)
    else if (this.isPacked)
      branch.tournament.set(seat, -info.load, -activeTotal, freeCpus, freeMemory)
    else branch.tournament.set(seat, info.fullness, activeTotal, freeCpus, freeMemory)
    return branch
  }

  /**
   * Assigns the node to a branch, based on the node's properties, and to a position in that
   * branch's tournament tree.
   */
  #judge(info: SchedulerNodeInfo): void {
    const { number, node } = info
    const candidates = this.#candidates
    candidates.ensureCapacity(number)
    const branch = this.#branchOf(node)
    const rejectedBy = this.#refusalOf(info)
    if (candidates.branches[number] !== branch || candidates.rejections[number] !== rejectedBy) {
      this.#leave(number)
      candidates.branches[number] = branch
      candidates.rejections[number] = rejectedBy
      candidates.seats[number] = rejectedBy === 0 ? branch.seatNode(info) : NO_SEAT
      if (rejectedBy === 0) count(branch, 1, 0)
      this.#countRefused(rejectedBy, 1)
    }
    candidates.nodes[number] = node
  }

  /**
   * Returns the 1-based index of the first node filter that rejects the node, or 0 if none does.
   */
  #refusalOf(info: SchedulerNodeInfo): number {
    let at = 0
    for (const filter of this.#filters) {
      at += 1
      if (!filter.passes(info)) return at
    }
    return 0
  }

  #leave(number: number): void {
    const candidates = this.#candidates
    const branch = candidates.branches[number]
    if (!branch) return
    const seat = candidates.seats[number] ?? NO_SEAT
    if (seat !== NO_SEAT) {
      branch.tournament.leave(seat)
      count(branch, -1, -(candidates.totals[number] ?? 0))
      candidates.totals[number] = 0
    }
    this.#countRefused(candidates.rejections[number] ?? 0, -1)
    candidates.nodes[number] = undefined
    candidates.branches[number] = undefined
  }

  #countRefused(rejectedBy: number, more: number): void {
    const by = rejectedBy === 0 ? undefined : this.#filters[rejectedBy - 1]?.name
    if (by !== undefined) this.refused.set(by, (this.refused.get(by) ?? 0) + more)
  }

  #branchOf(node: Node): Branch {
    let at = this.root
    for (const { key, label } of this.#levels) {
      const value = labelValue(key, label, node)
      at = at.children.get(value) ?? this.#newBranch(value, at)
    }
    return at
  }

  #newBranch(key: string, parent: Branch): Branch {
    const made = new Branch(key, parent)
    // There are now too many branches for a linear scan, so add them to a tournament tree.
    if (parent.branches.length === FEW_BRANCHES + 1)
      for (const branch of parent.branches) this.#seatBranch(branch)
    return made
  }

  /** Updates the branch's entry in the tournament trees of all its ancestors. */
  #climb(from: Branch): void {
    for (let at = from; at.parent; at = at.parent) this.#seatBranch(at)
  }

  #seatBranch(branch: Branch): void {
    const { parent, seat } = branch
    if (!parent?.isLarge) return
    const { tournament } = parent
    if (branch.isAside || branch.isEmpty) tournament.clear(seat)
    else tournament.set(seat, branch.mean, 0, branch.cpus, branch.memory)
  }

  #seatAll(branch: Branch): void {
    for (const child of branch.children.values()) {
      this.#seatAll(child)
      this.#seatBranch(child)
    }
  }
}
