// Why a successor has no node: it needs what other tasks hold, or no node can run it.
import { NodeState, type Task, TaskState } from '../../../../proto/index.ts'
import { isImageKnown } from '../../../../services/task/standby.ts'
import {
  createdAtMs,
  holdsResources,
  isDesired,
  isUnschedulable,
  observedState,
} from '../../../../services/task/task.ts'
import { isWrittenOff } from '../../../gate/handover.ts'
import { isFromFuture, type PlanDraft } from '../draft.ts'
import { type TaskSlot } from '../slots.ts'

/** How long the scheduler has to place a successor before anything is stopped to make room. */
const CAPACITY_WAIT_MS = 5_000
const RECHECK_MS = 1_000

/** Whether a pending task would fit if `others` had stopped, and only then. */
export function fitsOnlyInstead(draft: PlanDraft, task: Task, others: readonly Task[]): boolean {
  // The allocator gives a task that waits for its predecessor the same address on a full subnet.
  if (observedState(task) === TaskState.NEW) return isUnschedulable(task) && hasWaited(draft, task)
  return staysPending(draft, task) && draft.roomFor(task, others) === 'instead'
}

/** Whether `others` have to stop before the task can even be prepared, and that is safe. */
export function fitsOnlyAfterStop(draft: PlanDraft, task: Task, others: readonly Task[]): boolean {
  if (!staysPending(draft, task) || !isImageKnown(task, draft.situation.tasks)) return false
  return draft.roomFor(task, others) === 'instead'
}

/** Whether the scheduler has found no node for the task, and none is about to become available. */
export function fitsNowhere(draft: PlanDraft, slot: TaskSlot, task: Task): boolean {
  if (!isUnschedulable(task)) return false
  draft.due(draft.nowMs + RECHECK_MS)
  // An earlier successor may still hold the slot's exclusive volume.
  const isStopping = (other: Task): boolean =>
    !isDesired(other) && holdsResources(other) && !isWrittenOff(other, draft.node(other.nodeId))
  if ([...slot.tasks, ...slot.leaving].some(isStopping)) return false
  // Nodes reconnect after a leader change.
  const nodes = [...draft.situation.nodes.values()]
  return !task.claim && nodes.every(({ status }) => status?.state !== NodeState.UNKNOWN)
}

function staysPending(draft: PlanDraft, task: Task): boolean {
  return observedState(task) === TaskState.PENDING && hasWaited(draft, task)
}

/** Whether the scheduler has had its time for the task. Either way, plans to check again. */
export function hasWaited(draft: PlanDraft, task: Task): boolean {
  const checkAtMs = createdAtMs(task) + CAPACITY_WAIT_MS
  const isDue = draft.nowMs >= checkAtMs || isFromFuture(draft, task)
  draft.due(isDue ? draft.nowMs + CAPACITY_WAIT_MS : checkAtMs)
  return isDue
}
