// Applies the group check to the decisions of one plan.
import type { Task } from '../../../../proto/index.ts'
import { isWorkingMember, lastingText } from '../../../../services/model/group-members.ts'
import type { GateWait } from '../../../gate/handover.ts'
import type { PlanDraft } from '../draft.ts'
import { type TaskSlot, wanted } from '../slots.ts'

/** A change in another service of the group does not wake this one. */
const RECHECK_MS = 500

/** Returns why the task's group cannot spare it now, or undefined if it can. */
export function awaitGroup(draft: PlanDraft, task: Task, parallelism = 1): GateWait | undefined {
  const latest = (each: Task): Task => draft.latest(each)
  const wait = draft.situation.groupObstacle?.(task, { parallelism, latest })
  if (!wait) return undefined
  draft.due(draft.nowMs + RECHECK_MS)
  return { waitsFor: lastingText(wait, draft.nowMs), isForGroup: true }
}

/** The new revision may be the repair that the other members are waiting for. */
export function isBrokenMember(draft: PlanDraft, slot: TaskSlot): boolean {
  const works = wanted(slot).some(task => isWorkingMember(task, draft.node(task.nodeId)))
  return !works && draft.situation.isInGroup?.() === true
}
