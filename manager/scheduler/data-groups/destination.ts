// Chooses the node for volumes that are moved, drained, restored or failed over, by placing the
// tasks that mount them with the scheduler's filters and ranking.
import { make } from '../../../proto/codec.ts'
import { type Node, type Task, v1, type Volume } from '../../../proto/index.ts'
import { taskName } from '../../../services/task/task.ts'
import type { Addresses } from '../../allocator/addresses.ts'
import { homeNodeIds } from '../../data/volumes/restore/state.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { ClusterView } from '../cluster-view.ts'
import { filtersFor } from '../filters.ts'
import type { Filter } from '../filters/filter.ts'
import { JOINED_SERVICE } from '../filters/joined-service.ts'
import { nodeFilters } from '../filters/node-filters.ts'
import type { SchedulerNodeInfo } from '../node-info.ts'
import { assign } from '../place.ts'
import { followersOf, unassignedTasks, type VolumeFollower } from './followers.ts'
import { hardFilters } from './group.ts'

/** Maximum number of nodes whose rejection is explained. */
const REASONS_MAX = 3
/** A task without requirements, which ranks the nodes for a volume that nothing mounts. */
const ANY_TASK: Task = make(v1.Task, { spec: {} })

export interface DestinationRequest {
  readonly volumes: readonly Volume[]
  readonly fromNodeId: string
  /** Returns the reason why the data cannot be transferred to the node, or ''. */
  obstacleOn(node: Node): string
  /** Restricts the candidates. By default, every other node is a candidate. */
  readonly accepts?: ((nodeId: string) => boolean) | undefined
  /** IDs of the nodes to try first. */
  readonly preferred?: readonly string[]
  /** The tasks to place. By default, all that use the volumes on the old node. */
  readonly followers?: readonly VolumeFollower[]
}

export interface VolumeDestination {
  /** Empty if no node is suitable. */
  readonly nodeId: string
  /** The reason why no node is suitable, or ''. */
  readonly problem: string
}

/** Plans destinations in a private copy of the scheduler's view. */
export class DestinationPlanner {
  readonly tx: ReadTx
  readonly view: ClusterView
  readonly unassigned: readonly Task[]
  readonly #nowMs: number
  readonly #addresses: Addresses | undefined

  /** @param view an earlier planner's view, to continue its work in another transaction */
  constructor(tx: ReadTx, nowMs: number, addresses?: Addresses, view = ClusterView.of(tx)) {
    this.tx = tx
    this.view = view
    this.unassigned = unassignedTasks(tx)
    this.#nowMs = nowMs
    this.#addresses = addresses
    // Unlike a move, a restore prepares no tasks that would hold the capacity of its destination.
    for (const volume of tx.list('volume')) {
      const { restore, fromNodeId = '', toNodeId = '' } = volume.move ?? {}
      if (restore && fromNodeId !== toNodeId) this.reserve([volume], fromNodeId, toNodeId)
    }
  }

  /** Nodes that have the tasks' other volumes rank first, and then the preferred nodes. */
  choose(request: DestinationRequest): VolumeDestination {
    const { volumes, fromNodeId, accepts, preferred = [] } = request
    const followers = request.followers ?? followersOf(this, volumes, fromNodeId)
    // The tasks may have a reservation from the restore of another volume.
    this.#withdraw(followers)
    const isCandidate = ({ node }: SchedulerNodeInfo): boolean =>
      node.id !== fromNodeId && (accepts?.(node.id) ?? true)
    const problemOn = (info: SchedulerNodeInfo): string =>
      request.obstacleOn(info.node) || this.#tryAll(followers, info)
    const lead = (followers.find(({ runs }) => runs) ?? followers[0])?.task ?? ANY_TASK
    const all = [...this.view.nodes.values()].filter(isCandidate)
    const among = (ids: readonly string[]) => all.filter(({ node }) => ids.includes(node.id))
    for (const tier of [among(this.#otherHomes(followers, volumes)), among(preferred), all]) {
      const first = this.#best(lead, tier)
      if (!first) continue
      const fits = (info: SchedulerNodeInfo): boolean => problemOn(info) === ''
      // The best node usually fits, which saves trying all the others.
      const best = fits(first) ? first : this.#best(lead, tier.filter(fits))
      if (best) return { nodeId: best.node.id, problem: '' }
    }
    const ready = all.filter(({ isReady }) => isReady)
    const reasons = (ready.length > 0 ? ready : all).slice(0, REASONS_MAX).map(problemOn)
    const problem = [...new Set(reasons)].join('; ') || 'the cluster has no other node'
    return { nodeId: '', problem }
  }

  /**
   * Holds capacity on a node for the volumes' tasks, so that later choices account for them.
   * @returns a function that releases the capacity
   */
  reserve(volumes: readonly Volume[], fromNodeId: string, toNodeId: string): () => void {
    const info = this.view.nodes.get(toNodeId)
    const followers = followersOf(this, volumes, fromNodeId)
    for (const { task, runs } of followers) if (runs && info) assign(task, info, this.view)
    return () => this.#withdraw(followers)
  }

  #best(task: Task, nodes: readonly SchedulerNodeInfo[]): SchedulerNodeInfo | undefined {
    if (nodes.length === 0) return undefined
    const allowed = new Set(nodes)
    const { choice } = this.view.rankings.of(task)
    const options = { nowMs: this.#nowMs, fits: (info: SchedulerNodeInfo) => allowed.has(info) }
    // The task's reservations are omitted, because it may not need capacity.
    choice.begin({ ...task, spec: ANY_TASK.spec }, this.view, options)
    const best = choice.next()
    choice.end()
    return best
  }

  /** Returns the reason why the tasks cannot all run on the node, or ''. */
  #tryAll(followers: readonly VolumeFollower[], info: SchedulerNodeInfo): string {
    const unavailable = rejection(nodeFilters(ANY_TASK), info)
    if (unavailable !== '') return `${info.hostname}: ${unavailable}`
    try {
      for (const { task, runs } of followers) {
        const filters = runs
          ? filtersFor(task, this.view, this.#addresses)
          : hardFilters(task, this.view)
        const reason = rejection(filters, info)
        if (reason !== '') return `${taskName(task)} cannot run on ${info.hostname}: ${reason}`
        if (runs) assign(task, info, this.view)
      }
      return ''
    } finally {
      this.#withdraw(followers)
    }
  }

  #withdraw(followers: readonly VolumeFollower[]): void {
    for (const { task } of followers) this.view.removeTask(task.id)
  }

  #otherHomes(followers: readonly VolumeFollower[], moving: readonly Volume[]): readonly string[] {
    return followers
      .flatMap(({ volumes }) => volumes.flatMap(name => this.tx.byName('volume', name)))
      .filter(({ id }) => !moving.some(volume => volume.id === id))
      .flatMap(volume => (volume.move ? [volume.move.toNodeId] : homeNodeIds(volume)))
  }
}

function rejection(filters: readonly Filter[], info: SchedulerNodeInfo): string {
  for (const filter of filters) {
    // The container that the task joins has not moved yet.
    const reason = filter.name === JOINED_SERVICE ? undefined : filter.check(info)
    if (reason === undefined) continue
    // The port's holder may belong to a stack that the user cannot view.
    return filter.name === 'host-port' ? 'a host port is already in use' : reason
  }
  return ''
}
