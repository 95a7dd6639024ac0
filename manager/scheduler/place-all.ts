// Makes the placement decisions for one scheduler pass.
import type { Task } from '../../proto/index.ts'
import type { ClusterView } from './cluster-view.ts'
import { placeMember } from './data-groups/place-member.ts'
import { Placeholders } from './data-groups/placeholders.ts'
import type { TaskPlacement } from './node-info.ts'
import { confirm, type PlacementResult, placeOne, type PlaceOptions } from './place.ts'
import { grouped, groupKey, shapeKey } from './shape.ts'
import { byAge } from '../../services/task/task.ts'
import { placeReplicas } from './place-replicas.ts'

export interface PlaceAllOptions extends PlaceOptions {
  /** Tasks that are known not to fit. They are only passed to `makeRoom`. */
  readonly parked?: readonly Task[]
  /** Called with the tasks of one priority that do not fit, before lower priorities are served. */
  makeRoom?(tasks: readonly Task[]): void
}

/** Places all pending tasks, from the highest priority to the lowest. */
export function placeAll(
  tasks: readonly Task[],
  view: ClusterView,
  options: PlaceAllOptions,
): PlacementResult {
  const { parked = [] } = options
  if (view.priorities.size === 0 && view.places.isEmpty && parked.length === 0)
    return placeAroundGroups(tasks, view, options)
  const results: PlacementResult[] = []
  const isParked = new Set(parked)
  const tiers = Map.groupBy([...parked, ...tasks], task => view.priorityOf(task))
  for (const [, tier] of [...tiers].sort(([a], [b]) => b - a)) {
    const open = tier.filter(task => !isParked.has(task))
    const holders = open.filter(task => view.places.of(task))
    const others = open.filter(task => !view.places.of(task))
    const own = [
      ...grouped(holders, groupKey, view.networks).map(group =>
        view.places.lend(group, () => placeAroundGroups(group, view, options)),
      ),
      placeAroundGroups(others, view, options),
    ]
    const left = [...tier.filter(task => isParked.has(task)), ...own.flatMap(each => each.unplaced)]
    options.makeRoom?.(left.sort(byAge))
    for (const result of own) results.push(result)
  }
  return {
    assigned: results.flatMap(({ assigned }) => assigned),
    unplaced: results.flatMap(({ unplaced }) => unplaced),
  }
}

/** Gives capacity that is reserved for data groups only to tasks that cannot run anywhere else. */
function placeAroundGroups(
  tasks: readonly Task[],
  view: ClusterView,
  options: PlaceOptions,
): PlacementResult {
  const placeholders = new Placeholders(view)
  const all = { ...options, placeholders }
  let first: PlacementResult
  placeholders.show(options.nowMs)
  try {
    first = placeInOrder(tasks, view, all)
  } finally {
    placeholders.hide()
  }
  if (first.unplaced.length === 0 || !placeholders.wereShown) return first
  const second = placeInOrder(first.unplaced, view, all)
  return { assigned: [...first.assigned, ...second.assigned], unplaced: second.unplaced }
}

/** Places tasks with a preassigned node first, then groups of tasks, oldest first. */
function placeInOrder(
  tasks: readonly Task[],
  view: ClusterView,
  options: PlaceOptions & { readonly placeholders: Placeholders },
): PlacementResult {
  const assigned: TaskPlacement[] = []
  const unplaced: Task[] = []
  const take = (result: PlacementResult): void => {
    for (const placement of result.assigned) assigned.push(placement)
    for (const task of result.unplaced) unplaced.push(task)
  }
  const alone = (task: Task, place: () => PlacementResult): void =>
    take(view.slots.vacate([task], place))
  const hasOwnRoom = (task: Task): boolean => view.slots.hasOwnRoom(task)
  for (const task of tasks) if (task.nodeId !== '') alone(task, () => confirm(task, view, options))
  /**
   * Keys (see shapeKey) of the task requirements that no node could satisfy. Later groups with the
   * same requirements are skipped, because free capacity can only shrink during a scheduling pass.
   */
  const full = new Set<string | undefined>()
  const free = tasks.filter(task => task.nodeId === '')
  for (const group of grouped(free, groupKey, view.networks)) {
    const [first] = group
    if (!first) continue
    const member = view.links.groupedMember(first)
    if (member)
      for (const task of group) alone(task, () => placeMember(task, member, view, options))
    else if (groupKey(first, view.networks) === undefined)
      alone(first, () => placeOne(first, view, options))
    else if (full.size > 0 && full.has(shapeKey(first, view.networks)) && !group.some(hasOwnRoom))
      take({ assigned: [], unplaced: group })
    else {
      const result = placeReplicas(group, view, options)
      if (result.unplaced.length > 0 && !view.isRestricted(first))
        full.add(shapeKey(first, view.networks))
      take(result)
    }
  }
  return { assigned, unplaced }
}
