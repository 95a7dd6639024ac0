// Divides the tasks of a node into the units that an eviction can remove.
import type { Resources, Task } from '../../../proto/index.ts'
import { isStandby } from '../../../services/task/standby.ts'
import { isDesired } from '../../../services/task/task.ts'
import { addResources, NO_RESOURCES, resourcesBeyond } from '../../../services/resource/resource.ts'
import type { PlacedTask, SchedulerNodeInfo } from '../node-info.ts'
import { needsCapacity, slotKey } from './place.ts'

/** One task, or the tasks of a slot that share room, which is free only if all of them stop. */
export interface Tenant {
  /** One of the members. */
  readonly task: Task
  readonly members: readonly PlacedTask[]
  readonly held: Resources
}

/** Omits a stopping task whose standby is on the node, because the standby keeps what it needs. */
export function tenantsOf({ occupants }: SchedulerNodeInfo): readonly Tenant[] {
  const sharing = new Set(occupants.filter(({ shared }) => shared).map(({ task }) => slotKey(task)))
  const shares = (task: Task): boolean => sharing.size > 0 && sharing.has(slotKey(task))
  const holders = occupants.filter(
    ({ holds, task }) => holds && needsCapacity(task) && (isDesired(task) || !shares(task)),
  )
  const groups = Map.groupBy(holders, ({ task }) => (shares(task) ? slotKey(task) : task.id))
  return [...groups.values()].flatMap(members =>
    members[0] ? { task: members[0].task, members, held: heldTogether(members) } : [],
  )
}

function heldTogether(members: readonly PlacedTask[]): Resources {
  const running = members
    .filter(({ task }) => !isStandby(task))
    .reduce((sum, { reserved }) => addResources(sum, reserved), NO_RESOURCES)
  return members
    .filter(({ task }) => isStandby(task))
    .reduce((sum, { reserved }) => addResources(sum, resourcesBeyond(reserved, sum)), running)
}
