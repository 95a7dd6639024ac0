import type { Task } from '../../proto/index.ts'
import type { Addresses } from '../allocator/addresses.ts'
import type { ClusterView } from './cluster-view.ts'
import { dataGroupFilter } from './filters/data-group.ts'
import type { Filter } from './filters/filter.ts'
import { nodeFilters } from './filters/node-filters.ts'
import { capacityFilters } from './filters/capacity-filters.ts'
import { boundNodes } from './filters/bound-nodes.ts'

/** Returns a task's filters in evaluation order, omitting filters that cannot reject any node. */
export function filtersFor(
  task: Task,
  view: ClusterView,
  addresses?: Addresses,
): readonly Filter[] {
  const all = [
    ...nodeFilters(task, boundNodes(task, view)),
    ...capacityFilters(task, view, addresses),
  ]
  const group = dataGroupFilter(task, view)
  if (group) all.push(group)
  return [
    ...all.filter(({ name }) => EVALUATED_FIRST.has(name)),
    ...all.filter(({ name }) => !EVALUATED_FIRST.has(name)),
  ]
}

const EVALUATED_FIRST: ReadonlySet<string> = new Set(['ready', 'resources'])
