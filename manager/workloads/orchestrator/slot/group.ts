// Applies the group check to the decisions of one plan.
import type { Task, Wait } from '../../../../proto/index.ts'
import { isWorkingMember } from '../../../../services/model/group-members.ts'
import { groupBy } from '../../../../runtime/collections.ts'
import type { GroupCheckOptions } from '../../../gate/group.ts'
import type { PlanDraft } from '../draft.ts'
import { type TaskSlot, wanted } from '../slots.ts'

/** A change in another service of the group does not wake this one. */
const RECHECK_MS = 500

/** Returns why the task's group or dependents cannot spare it now, or undefined if they can. */
export function awaitGroup(
  draft: PlanDraft,
  task: Task,
  options: GroupCheckOptions = {},
): Wait | undefined {
  if (!isWorkingMember(task, draft.node(task.nodeId))) return undefined
  // A task whose successor serves matters only to the members that join its namespaces.
  if (options.overlaps && !draft.situation.sidecars?.length) return undefined
  const latest = (each: Task): Task => draft.latest(each)
  const wait = draft.situation.groupObstacle?.(task, { ...options, latest })
  if (!wait) return options.overlaps ? undefined : awaitDependents(draft, task)
  draft.due(draft.nowMs + RECHECK_MS)
  // Otherwise the pending successor would be reported as the reason why the drain is waiting.
  return options.staysDown ? { ...wait, progressAtMs: 0 } : wait
}

function awaitDependents(draft: PlanDraft, task: Task): Wait | undefined {
  const wait = draft.situation.dependentWait?.(task)
  if (!wait) return undefined
  draft.due(draft.nowMs + RECHECK_MS)
  return wait
}

/**
 * Whether the slot, or one that joins its namespaces, is a member that does not work. The new
 * revision may be the repair that the other members are waiting for.
 */
export function isBrokenMember(draft: PlanDraft, slot: TaskSlot): boolean {
  const isBroken = (serviceId: string, tasks: readonly Task[]): boolean =>
    !tasks.some(task => isWorkingMember(task, draft.node(task.nodeId))) &&
    draft.situation.isInGroup?.(serviceId) === true
  if (isBroken(draft.service.id, wanted(slot))) return true
  const joining = draft.situation.sidecars?.filter(task => task.slot === slot.slot) ?? []
  return [...groupBy(joining, task => task.serviceId)].some(([id, tasks]) => isBroken(id, tasks))
}
