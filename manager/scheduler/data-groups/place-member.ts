// Places a task whose service shares data with other services.
import type { Task } from '../../../proto/index.ts'
import type { ClusterView } from '../cluster-view.ts'
import { capacityFilters } from '../filters/capacity-filters.ts'
import { nodeFilters } from '../filters/node-filters.ts'
import { preferredNodes } from '../filters/volumes.ts'
import { passesAll } from '../filters/filter.ts'
import type { SchedulerNodeInfo } from '../node-info.ts'
import { assign, type PlacementResult, placeGroup, placeOne, type PlaceOptions } from '../place.ts'
import { bestNode } from './best-node.ts'
import { groupOf } from './group.ts'
import type { DataGroupMember } from './member.ts'
import type { Placeholders } from './placeholders.ts'
import { boundNodes } from '../filters/bound-nodes.ts'

/**
 * The first task of a data group chooses the node for all members and reserves capacity for them.
 * Later tasks use that reservation, so the group's members are collected once instead of once per
 * task.
 */
export function placeMember(
  task: Task,
  member: DataGroupMember,
  view: ClusterView,
  options: PlaceOptions & { readonly placeholders: Placeholders },
): PlacementResult {
  const { placeholders, nowMs } = options
  const filters = [
    ...nodeFilters(task, boundNodes(task, view)),
    ...capacityFilters(task, view, options.addresses),
  ]
  const passes = (info: SchedulerNodeInfo): boolean => passesAll(filters, info)
  const on = (info: SchedulerNodeInfo): PlacementResult => ({
    assigned: [assign(task, info, view)],
    unplaced: [],
  })
  placeholders.release(member)
  const claimed = view.nodes.get(view.claims.nodeOf(member.id) ?? '')
  const withData = new Set(
    preferredNodes(task, view)
      .flatMap(id => view.nodes.get(id) ?? [])
      .filter(passes),
  )
  const accepts = (info: SchedulerNodeInfo): boolean =>
    withData.size > 0 ? withData.has(info) : passes(info)
  if (claimed && accepts(claimed)) {
    const result = on(claimed)
    placeholders.update(member)
    return result
  }
  if (withData.size === 0 && ![...view.nodes.values()].some(passes)) {
    placeholders.update(member)
    return placeGroup([task], view, options)
  }
  const group = groupOf(member, task, view)
  for (const each of group.members) placeholders.release(each)
  // If the group has no other members, the service's replicas may spread across nodes, each with
  // its own copy of the data.
  const isShared = group.members.length > 1 || task.serviceId !== member.id
  const info = isShared ? bestNode(group, task, view, { nowMs, accepts }) : undefined
  const result = info ? on(info) : placeOne(task, view, options)
  for (const each of group.members) {
    if (info && group.members.length > 1) view.claims.add(each, info.node.id, nowMs)
    placeholders.update(each)
  }
  return result
}
