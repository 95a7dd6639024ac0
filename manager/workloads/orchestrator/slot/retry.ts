// When a slot tries again after a task has terminated.
import { type Task, TaskState } from '../../../../proto/index.ts'
import { crashesAfter, restartDelayMs } from '../../../../services/task/crash.ts'
import { lackedData } from '../../../../services/data/missing-data.ts'
import { mayRestart } from '../../../../services/task/restart.ts'
import { hasCompleted, appliedAtMs, byAge, observedState } from '../../../../services/task/task.ts'
import { isFromFuture, type PlanDraft } from '../draft.ts'
import { onDrainedNode, onLostNode } from '../task-node.ts'
import { isExcluded } from '../global.ts'
import type { SlotState } from './state.ts'

/** Gives the managers time to confirm that data is missing, after which the next task waits. */
const MISSING_DATA_DELAY_MS = 2_000
/** Lets a node open its streams, and nodes that connect together cause only one attempt. */
const CONNECTION_DELAY_MS = 5_000

/** Whether a terminated task stays in its slot, because the next attempt is not due. */
export function awaitsRetry(state: SlotState, task: Task): boolean {
  const { draft, slot, predecessor } = state
  if (state.successor || state.hasTurn || onDrainedNode(draft, task)) return false
  if (!state.acceptsTasks) return !isExcluded(draft, slot)
  if (task !== state.members.at(-1)?.task) return false
  if (onLostNode(draft, task) || isFromFuture(draft, task)) return false
  if (predecessor && !(isOfCurrentSpec(draft, task) && triesAgain(state, task))) return false
  // Without a predecessor, the next task is created immediately, and prepared during its delay. If
  // that fails, the delay is waited out here.
  const endMs = predecessor ? appliedAtMs(task) + backoffMs(state, task) : task.startAfterMs
  const dueMs = Math.min(endMs, earlyRetryMs(draft, task))
  if (draft.nowMs < dueMs) draft.due(dueMs)
  return draft.nowMs < dueMs
}

/** A node that has just connected may have the image or files for which a task was rejected. */
function earlyRetryMs(draft: PlanDraft, task: Task): number {
  if (!failedToPrepare(task) || (task.spec?.restart?.maxAttempts ?? 0) > 0) return Infinity
  const atMs = draft.lastConnectionMs + CONNECTION_DELAY_MS
  return atMs > appliedAtMs(task) ? atMs : Infinity
}

/** Whether the task has been prepared although the one before it could not be. */
export function hasOvercomeRejection({ slot }: SlotState, task: Task): boolean {
  if (observedState(task) !== TaskState.READY) return false
  const previous = slot.tasks.findLast(other => byAge(other, task) < 0)
  return previous !== undefined && failedToPrepare(previous)
}

function failedToPrepare(task: Task): boolean {
  return observedState(task) === TaskState.REJECTED && !task.status?.runningAtMs
}

/** Whether a successor that ended before it took over is followed by another one. */
export function triesAgain(state: SlotState, task: Task): boolean {
  const { draft, slot, predecessor } = state
  if (predecessor?.cause !== 'update') return isFreeAttempt(state, task)
  return !draft.isPausedAt(slot) && !draft.isDirty(task) && mayRestart(task, slot.tasks)
}

/** A task that has to leave its node or address does not pay for failed successors with attempts. */
export function isFreeAttempt({ predecessor }: SlotState, task: Task): boolean {
  if (!predecessor || byAge(predecessor.task, task) >= 0) return false
  const { cause, task: old } = predecessor
  return cause === 'drain' || cause === 'unfit' || (cause === 'move' && old.displaced)
}

/** Whether an up-to-date task has just completed work that is not meant to be repeated. */
export function hasFinished({ draft, slot, members }: SlotState): boolean {
  return members.some(
    ({ task }) => hasCompleted(task) && !draft.isDirty(task) && !mayRestart(task, slot.tasks),
  )
}

export function backoffMs(state: SlotState, task: Task): number {
  if (lackedData(task)) return MISSING_DATA_DELAY_MS
  const policy = task.spec?.restart
  const unlimited = isFreeAttempt(state, task) && policy ? { ...policy, maxAttempts: 0 } : policy
  return restartDelayMs(unlimited, crashesSoFar(state.draft, task), task.id)
}

/** Returns the number of consecutive failures. Those of another spec version are not counted. */
export function crashesSoFar(draft: PlanDraft, task: Task): number {
  return isOfCurrentSpec(draft, task) ? crashesAfter(task, appliedAtMs(task)) : 0
}

function isOfCurrentSpec(draft: PlanDraft, task: Task): boolean {
  return task.specVersion === (draft.serviceOf(task).meta?.specVersion ?? 0)
}
