// Whether the failure of a new task says anything about its revision.
import { type Task, TaskState } from '../../../../proto/index.ts'
import { isFailure, mayRestart } from '../../../../services/model/restart.ts'
import { appliedAtMs, createdAtMs, observedState } from '../../../../services/model/task.ts'
import type { PlanDraft } from '../draft.ts'
import type { TaskSlot } from '../slots.ts'
import { CONFIRMATION_MS } from '../slot/lost-node.ts'

/** Whether the task has failed, and its node or a dependency is, or may still be, the cause. */
export function isExcused(draft: PlanDraft, slot: TaskSlot, task: Task): boolean {
  const { watch } = draft.service
  // Without another attempt, only the working revision can fill the slot.
  if (!watch || !isFailure(task) || !mayRestart(task, slot.tasks)) return false
  const atMs = appliedAtMs(task)
  // Only the node's latest change is stored, so it stands for the earlier ones too.
  const changedAtMs = draft.node(task.nodeId)?.status?.sinceMs ?? 0
  if (createdAtMs(task) < changedAtMs && atMs < changedAtMs + CONFIRMATION_MS) return true
  if (observedState(task) === TaskState.REJECTED) return false
  if (atMs <= watch.checkedAtMs) return atMs <= watch.excusedAtMs
  return draft.situation.hasDependencies?.() === true
}
