// Why a successor has no node: it needs what other tasks hold, or no node can run it.
import { NodeState, type Task, TaskState } from '../../../../proto/index.ts'
import { isImageKnown } from '../../../../services/model/standby.ts'
import { nodeMatches } from '../../../../services/model/task-constraints.ts'
import { createdAtMs, observedState } from '../../../../services/model/task.ts'
import { claimedPaths } from '../../../data/paths/record.ts'
import { isFromFuture, type PlanDraft } from '../draft.ts'
import { isUnschedulable } from '../slots.ts'

/** How long the scheduler has to place a successor before anything is stopped to make room. */
const CAPACITY_WAIT_MS = 5_000
const RECHECK_MS = 1_000

/** Whether a pending task would fit if `others` had stopped, and only then. */
export function fitsOnlyInstead(draft: PlanDraft, task: Task, others: readonly Task[]): boolean {
  return staysPending(draft, task) && draft.roomFor(task, others) === 'instead'
}

/** Whether `others` have to stop before the task can even be prepared, and that is safe. */
export function fitsOnlyAfterStop(draft: PlanDraft, task: Task, others: readonly Task[]): boolean {
  if (!staysPending(draft, task) || !isImageKnown(task, draft.situation.tasks)) return false
  const outlook = draft.roomFor(task, others)
  if (outlook !== 'none' || claimedPaths(task).length === 0) return outlook === 'instead'
  // A host directory is left behind only if it is still empty after its writer has stopped. A task
  // that is not stored is exempt from that check.
  const unchecked = { ...task, id: `${task.id}/unchecked`, meta: null }
  const isLeaving = others
    .flatMap(({ nodeId }) => draft.node(nodeId) ?? [])
    .every(node => !nodeMatches(draft.serviceOf(task), node))
  return isLeaving && draft.roomFor(unchecked, others) !== 'none'
}

/** Whether the scheduler has found no node for the task, and none is about to become available. */
export function fitsNowhere(draft: PlanDraft, task: Task): boolean {
  if (!isUnschedulable(task)) return false
  draft.due(draft.nowMs + RECHECK_MS)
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
