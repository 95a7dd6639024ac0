// Places a group of equivalent tasks, some of which may replace other tasks.
// @see docs/design/scheduler.md#successors
import type { Task } from '../../proto/index.ts'
import type { ClusterView } from './cluster-view.ts'
import type { TaskPlacement } from './node-info.ts'
import { assign, placeGroup, type PlacementResult, type PlaceOptions } from './place.ts'
import { placeReturning } from './place-returning.ts'
import { filtersFor } from './filters.ts'
import { passesAll } from './filters/filter.ts'

/** Like placeGroup(), but each task is placed without its own predecessors (see SlotLedger). */
export function placeReplicas(
  tasks: readonly Task[],
  view: ClusterView,
  options: PlaceOptions,
): PlacementResult {
  const successors = tasks.filter(task => view.slots.predecessors(task).length > 0)
  if (successors.length === 0) return placeReturning(tasks, view, options)
  const mayTakeOthersRoom =
    tasks.length > 1 && successors.some(task => homesOf(task, view).length > 0)
  const known = tasks.map(({ id }) => view.task(id))
  const ideal = view.slots.vacate(successors, () => placeReturning(tasks, view, options))
  if (!mayTakeOthersRoom) return ideal
  for (const [at, { id }] of tasks.entries()) {
    const before = known[at]
    if (before) view.putTask(before)
    else view.removeTask(id)
  }
  return distribute(tasks, ideal.assigned, view, options)
}

/**
 * Gives each node of the ideal result to a task whose predecessor runs there, and the remaining
 * nodes to the other tasks. Ranking the nodes again for every task would take quadratic time.
 */
function distribute(
  tasks: readonly Task[],
  ideal: readonly TaskPlacement[],
  view: ClusterView,
  options: PlaceOptions,
): PlacementResult {
  const quotas = new Map<string, number>()
  for (const { nodeId } of ideal) quotas.set(nodeId, (quotas.get(nodeId) ?? 0) + 1)
  const assigned: TaskPlacement[] = []
  const filters = tasks[0] ? filtersFor(tasks[0], view, options.addresses) : []
  const attempt = (task: Task, place: () => TaskPlacement | undefined): boolean => {
    const placement = view.slots.vacate([task], place)
    if (placement) assigned.push(placement)
    return placement !== undefined
  }
  const attemptOn = (task: Task, nodeIds: readonly string[]): boolean =>
    nodeIds.some(id => {
      const info = view.nodes.get(id)
      return attempt(task, () =>
        info && passesAll(filters, info) ? assign(task, info, view) : undefined,
      )
    })
  const moving: Task[] = []
  for (const task of tasks) {
    const home = homesOf(task, view).find(id => quotas.get(id))
    if (home && attemptOn(task, [home])) quotas.set(home, (quotas.get(home) ?? 0) - 1)
    else moving.push(task)
  }
  const spare = [...quotas].flatMap(([id, count]) => Array.from({ length: count }, () => id))
  const unplaced: Task[] = []
  for (const [at, task] of moving.entries()) {
    if (attemptOn(task, spare.slice(at, at + 1))) continue
    // After one task has found no node, the others can only fit in their own slots' room.
    const isPlaced =
      unplaced.length > 0
        ? attemptOn(task, homesOf(task, view))
        : attempt(task, () => placeGroup([task], view, options).assigned[0])
    if (!isPlaced) unplaced.push(task)
  }
  return { assigned, unplaced }
}

/** Returns the nodes of the task's predecessors that accept tasks. */
function homesOf(task: Task, view: ClusterView): readonly string[] {
  return view.slots.predecessors(task).flatMap(({ info }) => (info?.isReady ? info.node.id : []))
}
