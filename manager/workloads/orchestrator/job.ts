import { TaskState } from '../../../proto/index.ts'
import { isBetweenRuns } from '../../../services/model/service.ts'
import { isRunnable, observedState } from '../../../services/model/task.ts'
import { type PlanDraft, onLostNode } from './draft.ts'
import { reconcileGlobal, isServiceable } from './global.ts'
import { endRun, expireRun, isComplete, isOverdue } from './job-end.ts'
import { promoteSlot } from './promote.ts'
import { restartSlot } from './restart.ts'
import { isStopped, type TaskSlot, slotsOf } from './slots.ts'
import { resolveTakeovers } from './takeover.ts'

/**
 * Runs one reconciliation round for a job. Only tasks of the current iteration are considered, and
 * tasks of earlier iterations are removed. Each slot represents one completion. A failed task is
 * replaced according to the restart policy, with `any` treated as `on-failure`. A slot that has
 * used up its restart attempts stays failed.
 *
 * Slots are numbered from 1, not from 0 as in Swarm, because slot 0 marks tasks that are named
 * after their node.
 *
 * A scheduled job has no running tasks between runs (docs/design/jobs.md).
 */
export function runJob(draft: PlanDraft, global: boolean): void {
  const iteration = draft.service.jobStatus?.iteration ?? 0
  for (const task of draft.tasks)
    if (task.jobIteration !== iteration) draft.end(task, TaskState.REMOVE)
  if (isBetweenRuns(draft.service)) {
    for (const task of draft.tasks) if (!isStopped(task)) draft.end(task, TaskState.SHUTDOWN)
    return
  }
  if (isOverdue(draft)) return expireRun(draft, slotsOf(draft, global))
  if (!global) for (const slot of slotsOf(draft, false)) resolveTakeovers(draft, slot)
  for (const slot of slotsOf(draft, global)) {
    if (isComplete(slot)) endDuplicates(draft, slot)
    else if (!global || isServiceable(draft, slot)) restartSlot(draft, slot, global)
  }
  if (global) reconcileGlobal(draft)
  else startSlots(draft)
  for (const slot of slotsOf(draft, global)) promoteSlot(draft, slot)
  endRun(draft, slotsOf(draft, global))
}

/** Starts additional slots as long as fewer than `max_concurrent` slots are active. */
function startSlots(draft: PlanDraft): void {
  const spec = draft.service.spec
  if (spec?.mode !== 'replicatedJob') return
  const { maxConcurrent, totalCompletions } = spec.replicatedJob
  const begun = new Set(slotsOf(draft, false).map(slot => slot.slot))
  let available = maxConcurrent - activeSlotCount(draft)
  for (let slot = 1; slot <= totalCompletions && available > 0; slot++) {
    if (begun.has(slot)) continue
    draft.create({ slot, nodeId: '', desired: TaskState.RUNNING, startAfterMs: 0 })
    available -= 1
  }
}

/**
 * Returns the number of slots that have an active or starting task. Because `max_concurrent` is a
 * hard limit, a stopping task is included until it has stopped, even if it belongs to an earlier
 * iteration. Tasks on lost nodes are excluded because their state is unknown.
 */
function activeSlotCount(draft: PlanDraft): number {
  const atWork = draft.tasks.filter(
    task =>
      isRunnable(task) ||
      (!isStopped(task) && observedState(task) >= TaskState.ASSIGNED && !onLostNode(draft, task)),
  )
  return new Set(atWork.map(task => task.slot)).size
}

/**
 * Stops the remaining tasks of a completed slot. After a network partition, two tasks may be
 * running for the same slot.
 */
function endDuplicates(draft: PlanDraft, slot: TaskSlot): void {
  for (const task of slot.tasks) if (!isStopped(task)) draft.end(task, TaskState.SHUTDOWN)
}
