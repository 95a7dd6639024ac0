// Whether the failure of a new task says anything about its revision.
import { type Task, TaskState } from '../../../../proto/index.ts'
import { isFailure, mayRestart } from '../../../../services/model/restart.ts'
import { appliedAtMs, createdAtMs, observedState } from '../../../../services/model/task.ts'
import type { PlanDraft } from '../draft.ts'
import type { TaskSlot } from '../slots.ts'
import { CONFIRMATION_MS } from '../slot/lost-node.ts'
import { hasCrashed } from '../../../../services/model/crash.ts'
import { publishedTcpPorts } from '../../../../services/model/listening.ts'
import { WATCH_MS } from '../../../../services/model/working-revision.ts'
import { runTimeMs } from '../../rollout/working.ts'

/** The exit codes of a command that is not executable, or was not found. */
const NOT_EXECUTED: readonly number[] = [126, 127]

/** Whether the task has failed, and its node or a dependency is, or may still be, the cause. */
export function isExcused(draft: PlanDraft, slot: TaskSlot, task: Task): boolean {
  const { watch } = draft.service
  // Without another attempt, only the working revision can fill the slot.
  if (!isFailure(task) || !mayRestart(task, slot.tasks)) return false
  const atMs = appliedAtMs(task)
  // Only the node's latest change is stored, so it stands for the earlier ones too.
  const changedAtMs = draft.node(task.nodeId)?.status?.sinceMs ?? 0
  if (createdAtMs(task) < changedAtMs && atMs < changedAtMs + CONFIRMATION_MS) return true
  if (!watch || observedState(task) === TaskState.REJECTED) return false
  if (NOT_EXECUTED.includes(task.status?.container?.exitCode ?? 0)) return false
  if (atMs <= watch.checkedAtMs) return atMs <= watch.excusedAtMs
  return draft.situation.hasDependencies?.() === true
}

/** Whether a task of the new revision has failed through its own fault soon after starting. */
export function isCrash(draft: PlanDraft, slot: TaskSlot, task: Task): boolean {
  if (!isFailure(task) || appliedAtMs(task) < (draft.service.watch?.startedAtMs ?? 0)) return false
  // Workers may exit with code 0 to be recycled, but clients depend on a server.
  const isServer = task.routePorts.length + publishedTcpPorts(task).length > 0
  if (!(hasCrashed(task) || isServer) || runTimeMs(task, draft.nowMs) >= WATCH_MS) return false
  return isOfNewRevision(draft, task) && !isExcused(draft, slot, task)
}

export function isOfNewRevision(draft: PlanDraft, task: Task): boolean {
  return task.specVersion > (draft.service.watch?.workingVersion ?? 0) && !draft.isDirty(task)
}
