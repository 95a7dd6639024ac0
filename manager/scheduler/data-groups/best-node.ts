// Chooses the node for a data group, based on the combined capacity that its members need.
import { make } from '../../../proto/codec.ts'
import { type Resources, type Task, v1 } from '../../../proto/index.ts'
import { demandOf } from '../../../services/resource/demand.ts'
import { genericAmount } from '../../../services/resource/generic.ts'
import { addResources, fits, NO_RESOURCES } from '../../../services/resource/resource.ts'
import type { ClusterView } from '../cluster-view.ts'
import { boundPorts } from '../../../services/net/host-ports.ts'
import type { SchedulerNodeInfo } from '../node-info.ts'
import type { DataGroup } from './group.ts'
import type { DataGroupMember } from './member.ts'

/**
 * Returns the best ready node for the group, according to the ranking for `task`. Nodes with
 * capacity for all members are preferred, followed by nodes with capacity for all members except
 * jobs and hooks, which only need capacity temporarily.
 * @param accepts additional conditions, such as the filters of the task being placed
 */
export function bestNode(
  group: DataGroup,
  task: Task,
  view: ClusterView,
  {
    nowMs,
    accepts,
  }: { readonly nowMs: number; readonly accepts: (info: SchedulerNodeInfo) => boolean },
): SchedulerNodeInfo | undefined {
  const allowed = new Set(group.nodes)
  const unplaced = group.members.filter(member => missingTasks(member, view) > 0)
  const ports = unplaced.flatMap(({ model }) => boundPorts(model))
  const hasPorts = (info: SchedulerNodeInfo): boolean =>
    ports.every(port => !info.holdersOfPort(port))
  const peak = sumOf(unplaced, member => missingTasks(member, view) + Number(member.hasAfterHook))
  const steadyState = sumOf(unplaced, member => (member.isJob ? 0 : missingTasks(member, view)))
  const tiers: readonly ((info: SchedulerNodeInfo) => boolean)[] = [
    info => hasPorts(info) && fits(peak, info.available),
    info => hasPorts(info) && fits(steadyState, info.available),
    hasPorts,
    () => true,
  ]
  // The task used to rank the nodes has no resource reservations, so that full nodes are not
  // skipped.
  const probe = { ...task, spec: make(v1.TaskSpec, {}) }
  const { choice } = view.rankings.of(task)
  for (const hasCapacity of tiers) {
    const isFit = (info: SchedulerNodeInfo): boolean =>
      allowed.has(info) && hasCapacity(info) && accepts(info)
    choice.begin(probe, view, { nowMs, fits: isFit })
    const found = choice.next()
    choice.end()
    if (found) return found
  }
  return undefined
}

/** Returns how many of the group member's tasks have no node yet. */
export function missingTasks({ id, replicas }: DataGroupMember, view: ClusterView): number {
  return Math.max(0, replicas - view.nodesOf(id).length)
}

/** Returns the combined resource demand of `count` copies of the task. */
export function demandTimes({ spec }: Task, count: number): Resources {
  if (count === 0) return NO_RESOURCES
  const { nanoCpus, memoryBytes, generic } = demandOf(spec)
  return {
    nanoCpus: nanoCpus * count,
    memoryBytes: memoryBytes * count,
    generic: generic.map(each => ({ ...each, count: genericAmount(each) * count, names: [] })),
  }
}

function sumOf(
  members: readonly DataGroupMember[],
  count: (member: DataGroupMember) => number,
): Resources {
  return members.reduce(
    (sum, member) => addResources(sum, demandTimes(member.model, count(member))),
    NO_RESOURCES,
  )
}
