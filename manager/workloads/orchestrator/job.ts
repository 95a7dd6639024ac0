import { TaskState } from '../../../proto/index.ts'
import { migrationDeadlineMs } from '../../../services/release/migrations.ts'
import { isBetweenRuns } from '../../../services/service/service.ts'
import { isRunnable, isVacating, observedState } from '../../../services/task/task.ts'
import { unblockRun } from './blocked-run.ts'
import type { PlanDraft } from './draft.ts'
import { onLostNode } from './task-node.ts'
import { coverNodes } from './global.ts'
import { awaitDeadline, endRun, expireRun, isComplete, isOverdue } from './job-end.ts'
import { decideSlots } from './slot/decide.ts'
import { isStopped, type TaskSlot, slotsOf, wanted } from './slots.ts'
import { isMigrating, migrationWait } from './update/wait.ts'

/**
 * Plans the changes to the tasks of a job. Only tasks of the current iteration are considered, and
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
  if (!endEarlierRuns(draft)) return
  if (isBetweenRuns(draft.service)) {
    for (const task of draft.tasks) if (!isStopped(task)) draft.stop(task, { cause: 'request' })
    return
  }
  if (isOverdue(draft)) return expireRun(draft, slotsOf(draft, global))
  if (draft.service.runs?.current?.dependencies) return awaitDeadline(draft)
  if (draft.service.spec?.schedule) unblockRun(draft, global)
  if (global) coverNodes(draft)
  const slots = slotsOf(draft, global)
  for (const slot of slots.filter(isComplete)) endDuplicates(draft, slot)
  decideSlots(
    draft,
    slots.filter(slot => !isComplete(slot)),
  )
  if (!global) startSlots(draft)
  endRun(draft, slotsOf(draft, global))
}

/** Returns false while the current run has to wait, because an earlier one is migrating data. */
function endEarlierRuns(draft: PlanDraft): boolean {
  const iteration = draft.service.jobStatus?.iteration ?? 0
  const earlier = draft.tasks.filter(task => task.jobIteration !== iteration)
  const migrating = earlier.filter(task => isMigrating(draft, task))
  for (const task of earlier)
    if (!migrating.includes(task)) draft.stop(task, { cause: 'request', removes: true })
  for (const task of migrating) {
    draft.setWait(task, migrationWait(draft, task))
    draft.due(migrationDeadlineMs(task))
  }
  return migrating.length === 0
}

/** Starts additional slots as long as fewer than `max_concurrent` slots are active. */
function startSlots(draft: PlanDraft): void {
  const spec = draft.service.spec
  if (spec?.mode !== 'replicatedJob') return
  const { maxConcurrent, totalCompletions } = spec.replicatedJob
  const begun = new Set(slotsOf(draft, false).map(slot => slot.slot))
  const stopping = new Set(
    draft.tasks.filter(task => isVacating(task, draft.node(task.nodeId))).map(task => task.slot),
  )
  let available = maxConcurrent - activeSlotCount(draft)
  // A `pre_start` step runs in the place of one of its service's slots.
  const borrowed = draft.service.rollout?.borrowed
  const { slot: first = 1, nodeId = '' } = borrowed ?? {}
  for (let slot = first; slot < first + totalCompletions && available > 0; slot++) {
    if (begun.has(slot)) continue
    const desired = stopping.has(slot) ? TaskState.READY : TaskState.RUNNING
    const task = draft.create({ slot, nodeId, desired, startAfterMs: 0 })
    // A task that never starts must not leave the slot new anonymous volumes.
    if (borrowed && !draft.service.rollout?.preparesOnly)
      draft.setStorage(task, { keepsVolumes: true, inheritedVolumes: borrowed.anonymousVolumes })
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
  // A slot that waits out a backoff restarts without asking for room again.
  const unfinished = slotsOf(draft, false).filter(s => !isComplete(s) && wanted(s).length > 0)
  return new Set([...atWork, ...unfinished].map(({ slot }) => slot)).size
}

/**
 * Stops the remaining tasks of a completed slot. After a network partition, two tasks may be
 * running for the same slot.
 */
function endDuplicates(draft: PlanDraft, slot: TaskSlot): void {
  for (const task of slot.tasks) if (!isStopped(task)) draft.stop(task, { cause: 'request' })
}
