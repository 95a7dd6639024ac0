// Which failures of new tasks count against an update.
import { type Task } from '../../../../proto/index.ts'
import { isFailure, mayRestart } from '../../../../services/task/restart.ts'
import { hasCompleted, appliedAtMs, isDesired, byAge } from '../../../../services/task/task.ts'
import type { PlanDraft } from '../draft.ts'
import { onLostNode } from '../task-node.ts'
import { isRunning, type TaskSlot } from '../slots.ts'
import { blameFor, NODE_REPORT_MS } from '../../../../services/release/excuses.ts'
import { hasCrashed } from '../../../../services/task/crash.ts'
import { publishedTcpPorts } from '../../../../services/task/listening.ts'
import { WATCH_MS } from '../../../../services/release/working-revision.ts'
import { runTimeMs } from '../../rollout/working.ts'

/**
 * Whether the task has failed, and its node or a dependency is, or may still be, the cause. Only a
 * migration's last attempt counts, because any success releases the services that wait for it.
 */
export function isExcused(draft: PlanDraft, slot: TaskSlot, task: Task): boolean {
  const { watch } = draft.service
  if (task.isMigration && hasCrashed(task))
    return slot.tasks.some(next => byAge(task, next) < 0) || mayRestart(task, slot.tasks)
  // Without another attempt, only the working revision can fill the slot.
  if (!isFailure(task) || !mayRestart(task, slot.tasks)) return false
  const blame = blameFor(task, {
    watch,
    node: draft.node(task.nodeId),
    troubledUntilMs: () => draft.situation.troubledUntilMs,
  })
  if (blame === 'revision') return false
  if (watch) return true
  // There is no revision to return to, so the pause must protect the old tasks that are left.
  if (draft.tasks.some(each => isDesired(each) && isRunning(each) && draft.isDirty(each)))
    return blame === 'excused'
  const dueAtMs = appliedAtMs(task) + NODE_REPORT_MS
  if (draft.nowMs < dueAtMs) draft.due(dueAtMs)
  return blame === 'excused' || draft.nowMs < dueAtMs
}

/** Whether a task of the new revision has failed through its own fault soon after starting. */
export function isCrash(draft: PlanDraft, slot: TaskSlot, task: Task): boolean {
  if (!isFailure(task) || appliedAtMs(task) < (draft.service.watch?.startedAtMs ?? 0)) return false
  if (!(hasCrashed(task) || hasRouteOrPort(task)) || runTimeMs(task, draft.nowMs) >= WATCH_MS)
    return false
  return isOfNewRevision(draft, task) && !isExcused(draft, slot, task)
}

export function isOfNewRevision(draft: PlanDraft, task: Task): boolean {
  return task.specVersion > (draft.service.watch?.workingVersion ?? 0) && !draft.isDirty(task)
}

/** Whether the new revision should run, but none of its tasks has run for a minute or finished. */
export function isUnproven(draft: PlanDraft): boolean {
  // No number of crashes would fail the revision.
  if ((draft.updateConfig?.maxFailureRatio ?? 0) >= 1) return false
  const tasks = draft.tasks.filter(task => isOfNewRevision(draft, task))
  const isProof = (task: Task): boolean =>
    (runTimeMs(task, draft.nowMs) >= WATCH_MS && !onLostNode(draft, task)) ||
    (hasCompleted(task) && !hasRouteOrPort(task))
  return (tasks.some(isDesired) || draft.isReturning) && !tasks.some(isProof)
}

/** Workers may exit with code 0 to be recycled, but clients depend on a server. */
function hasRouteOrPort(task: Task): boolean {
  return task.routePorts.length + publishedTcpPorts(task).length > 0
}
