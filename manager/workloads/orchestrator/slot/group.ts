// Finds the members that an update must repair without waiting for a turn.
import type { Task } from '../../../../proto/index.ts'
import { isWorkingMember } from '../../../../services/group/members.ts'
import type { PlanDraft } from '../draft.ts'
import { type TaskSlot, wanted } from '../slots.ts'

/**
 * Whether the slot, or one that joins its namespaces, is a member that does not work. The new
 * revision may be the repair that the other members are waiting for.
 */
export function isBrokenMember(draft: PlanDraft, slot: TaskSlot): boolean {
  const isBroken = (serviceId: string, tasks: readonly Task[]): boolean =>
    !tasks.some(task => isWorkingMember(task, draft.node(task.nodeId))) &&
    draft.situation.groupedServiceIds.has(serviceId)
  if (isBroken(draft.service.id, wanted(slot))) return true
  const joining = draft.situation.sidecars.filter(task => task.slot === slot.slot)
  return [...Map.groupBy(joining, task => task.serviceId)].some(([id, tasks]) =>
    isBroken(id, tasks),
  )
}
