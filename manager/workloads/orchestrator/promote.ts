import { type Task, TaskState } from '../../../proto/index.ts'
import { isEngineDown } from '../../../services/model/node.ts'
import { byAge, createdAtMs, isDesired, observedState } from '../../../services/model/task.ts'
import { displacedBy } from './displaced.ts'
import { type PlanDraft, isFromFuture, onLostNode } from './draft.ts'
import { stopDeadlineMs } from '../../../services/model/task-withdrawal.ts'
import { isStopped, type TaskSlot } from './slots.ts'
import { awaitsOriginal, whyExclusive } from './takeover.ts'

/** How long a prepared task waits for its predecessor to stop. */
export const PREDECESSOR_LIMIT_MS = 60_000

/**
 * Promotes prepared tasks from desired state READY to RUNNING (or COMPLETE for a job). A task is
 * promoted once its restart delay has expired and every older task in the slot has stopped, is on a
 * lost node, or has been stopping for a minute.
 */
export function promoteSlot(draft: PlanDraft, slot: TaskSlot): void {
  for (const task of slot.tasks) {
    if (task.desiredState !== TaskState.READY || isStopped(task)) continue
    // The task is started when its volume's data has arrived. See
    // manager/data/volumes/move/successors.ts.
    if (task.awaitsMove !== '' || awaitsOriginal(draft, slot, task)) continue
    if (displacedBy(draft, slot, task).length > 0) continue
    if (isFromFuture(draft, task)) {
      // No timeout applies here, because the timestamps are unreliable. The task only starts once
      // its predecessor is reported as stopped or the predecessor's node is lost.
      if (predecessors(draft, slot, task).length === 0) draft.setDesiredState(task, draft.goal)
      continue
    }
    const readyAtMs = Math.max(task.startAfterMs, 0)
    if (draft.nowMs < readyAtMs) {
      draft.due(readyAtMs)
      continue
    }
    const before = predecessors(draft, slot, task)
    // The timeout starts when the predecessors are allowed to stop.
    const sinceMs = Math.max(createdAtMs(task), readyAtMs, ...before.map(stopDeadlineMs))
    // A new leader restarts the timeout, because its clock may be ahead of the previous leader's.
    const { ledForMs = PREDECESSOR_LIMIT_MS } = draft.situation
    const limitMs = Math.max(sinceMs, draft.nowMs - ledForMs) + PREDECESSOR_LIMIT_MS
    if (draft.nowMs >= limitMs || before.length === 0) draft.setDesiredState(task, draft.goal)
    else draft.due(limitMs)
  }
}

function predecessors(draft: PlanDraft, slot: TaskSlot, task: Task): readonly Task[] {
  // A node cannot stop a task without its engine, so waiting would only stall the update.
  const isStalled = (other: Task): boolean =>
    isEngineDown(draft.node(other.nodeId)) && whyExclusive(draft, slot) === ''
  return [...slot.tasks, ...slot.leaving].filter(
    other =>
      other.id !== task.id &&
      byAge(other, task) < 0 &&
      !isDesired(other) &&
      !isStopped(other) &&
      observedState(other) >= TaskState.ASSIGNED &&
      !onLostNode(draft, other) &&
      !isStalled(other),
  )
}
