import { type GenericResource, type Task, TaskState } from '../../proto/index.ts'
import { demandOf } from '../../services/resource/demand.ts'
import { claimGeneric } from '../../services/resource/generic.ts'
import type { Addresses } from '../allocator/addresses.ts'
import type { ClusterView } from './cluster-view.ts'
import { companionNodes } from './data-groups/containers.ts'
import type { Filter } from './filters/filter.ts'
import { filtersFor } from './filters.ts'
import type { PlacedTask, SchedulerNodeInfo, TaskPlacement } from './node-info.ts'
import { capacityFilters } from './filters/capacity-filters.ts'
import { dataGroupFilter } from './filters/data-group.ts'
import { preferredNodes } from './filters/volumes.ts'
import { statusIn } from '../state/task-status.ts'
import { boundNodes } from './filters/bound-nodes.ts'
import { isStandby } from '../../services/task/standby.ts'

export interface PlaceOptions {
  readonly nowMs: number
  readonly addresses?: Addresses
  /** Called with the number of nodes that a filter rejected, for metrics. */
  refused?(filter: string, nodes: number): void
  feasible?(nodes: number): void
}

/** Result of placing a group of tasks. */
export interface PlacementResult {
  readonly assigned: readonly TaskPlacement[]
  readonly unplaced: readonly Task[]
}

/**
 * Places a group of equivalent tasks one at a time. Each decision is added to `view` immediately,
 * so that later decisions account for it.
 * @param also a filter to apply in addition to the standard ones
 */
export function placeGroup(
  tasks: readonly Task[],
  view: ClusterView,
  options: PlaceOptions,
  also?: Filter,
): PlacementResult {
  const [model] = tasks
  if (!model) return { assigned: [], unplaced: [] }
  const own = capacityFilters(model, view, options.addresses)
  const filters = also ? [...own, also] : own
  const { ranking, choice } = view.rankings.of(model)
  for (const [filter, nodes] of ranking.refused) options.refused?.(filter, nodes)
  options.feasible?.(ranking.root.size)
  const fits = (info: SchedulerNodeInfo): boolean => passes(filters, info, options)
  choice.begin(model, view, { nowMs: options.nowMs, fits })
  const assigned: TaskPlacement[] = []
  try {
    for (const task of tasks) {
      const info = choice.next()
      if (!info) break
      assigned.push(assign(task, info, view))
    }
  } finally {
    choice.end()
  }
  return { assigned, unplaced: tasks.slice(assigned.length) }
}

/**
 * Places a task that has task-specific requirements. Nodes that hold its volumes' data are tried
 * first. Other nodes to which it is bound are tried last, because the ranking omits them if they
 * are nearly full or unstable.
 */
export function placeOne(task: Task, view: ClusterView, options: PlaceOptions): PlacementResult {
  const companions = companionNodes(task, view, options.nowMs)
  const preferred = placeOnFirst(
    task,
    [...preferredNodes(task, view), ...companions],
    view,
    options,
  )
  if (preferred) return preferred
  const ranked = placeGroup([task], view, options, dataGroupFilter(task, view))
  if (ranked.unplaced.length === 0) return ranked
  return (
    placeOnFirst(task, boundNodes(task, view), view, { ...options, refused: () => {} }) ?? ranked
  )
}

function placeOnFirst(
  task: Task,
  nodeIds: readonly string[],
  view: ClusterView,
  options: PlaceOptions,
): PlacementResult | undefined {
  if (nodeIds.length === 0) return undefined
  const filters = filtersFor(task, view, options.addresses)
  for (const nodeId of nodeIds) {
    const info = view.nodes.get(nodeId)
    if (info && passes(filters, info, options))
      return { assigned: [assign(task, info, view)], unplaced: [] }
  }
  return undefined
}

/** Confirms that a task can run on its preassigned node. */
export function confirm(task: Task, view: ClusterView, options: PlaceOptions): PlacementResult {
  return placeOnFirst(task, [task.nodeId], view, options) ?? { assigned: [], unplaced: [task] }
}

function passes(
  filters: readonly Filter[],
  info: SchedulerNodeInfo,
  options: PlaceOptions,
): boolean {
  for (const filter of filters) {
    if (filter.check(info) === undefined) continue
    options.refused?.(filter.name, 1)
    return false
  }
  return true
}

/** Records the placement decision in the cluster view. */
export function assign(task: Task, info: SchedulerNodeInfo, view: ClusterView): TaskPlacement {
  const placement = placementOn(task, info, isStandby(task) ? view.slots.others(task) : undefined)
  view.place(placement, info)
  return placement
}

/** @param predecessors tasks whose named resources, such as GPUs, are taken first */
export function placementOn(
  task: Task,
  info: SchedulerNodeInfo,
  predecessors?: readonly PlacedTask[],
): TaskPlacement {
  const wanted = demandOf(task.spec).generic
  const generic = wanted.length > 0 ? claimGeneric(wanted, offered(info, predecessors)) : undefined
  return { task, nodeId: info.node.id, generic }
}

function offered(
  { freeGeneric }: SchedulerNodeInfo,
  predecessors: readonly PlacedTask[] = [],
): readonly GenericResource[] {
  const own = predecessors.flatMap(({ reserved }) => reserved.generic.flatMap(({ names }) => names))
  if (own.length === 0) return freeGeneric
  const ownFirst = (a: string, b: string) => Number(own.includes(b)) - Number(own.includes(a))
  return freeGeneric.map(each => ({ ...each, names: each.names.toSorted(ownFirst) }))
}

/** Returns the task to store: a copy of `current` in state ASSIGNED on the chosen node. */
export function toAssignedTask(
  current: Task,
  { nodeId, generic }: TaskPlacement,
  nowMs: number,
): Task {
  const message =
    current.nodeId === ''
      ? 'scheduler assigned task to node'
      : 'scheduler confirmed task can run on preassigned node'
  return {
    ...current,
    nodeId,
    assignedGeneric: generic ? { nanoCpus: 0, memoryBytes: 0, generic } : null,
    explanation: null,
    status: statusIn(current, TaskState.ASSIGNED, message, nowMs),
  }
}
