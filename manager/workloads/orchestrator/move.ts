import { type Move, type Task, TaskState } from '../../../proto/index.ts'
import { isMoving } from '../../../services/task/shutdown.ts'
import { isDesired, observedState } from '../../../services/task/task.ts'
import { acceptsTasks } from '../../../services/node/node.ts'
import type { PlanDraft } from './draft.ts'
import { onDrainedNode, onLostNode } from './task-node.ts'
import { isRunning, isStopped, type TaskSlot, wanted } from './slots.ts'
import { exclusiveReason } from '../../../services/task/overlap.ts'

/** How long a replacement task may wait to be scheduled on its target node. */
export const PLACE_LIMIT_MS = 10_000
/**
 * Like PLACE_LIMIT_MS, but for a task that moves with its volume. The timeout is longer because a
 * volume move survives brief disconnections.
 */
const FOLLOWER_PLACE_LIMIT_MS = 30_000
/** Maximum time from the start of a move until the replacement task is running. */
export const MOVE_LIMIT_MS = 600_000

/** Cancels the move that is recorded in `Task.move` if anything blocks it. The task then stays. */
export function cancelBlockedMove(draft: PlanDraft, slot: TaskSlot): void {
  const mover = slot.tasks.find(task => isMoving(task) && isDesired(task))
  if (!mover) return
  // The successor of a task that follows its volume has to be prepared on the volume's new node.
  if (mover.move?.volumeMove)
    for (const task of wanted(slot).filter(isUnrelatedSuccessor))
      draft.stopIfSpared(task, { cause: 'surplus', removes: true })
  const others = wanted(draft.reread(slot)).filter(task => task.id !== mover.id)
  const obstacle = obstacleOf(draft, mover, others)
  if (obstacle === '') return
  draft.cancelMove(mover, obstacle)
  // These successors would wait for ever, for the volume's data or for the target node.
  for (const task of others)
    if (task.awaitsMove !== '' || (task.nodeId !== '' && observedState(task) < TaskState.ASSIGNED))
      draft.stopIfSpared(task, { cause: 'surplus', removes: true })
}

/** An update may have created it, or even placed it, before the move was recorded. */
function isUnrelatedSuccessor(task: Task): boolean {
  return task.nodeId === '' || (task.desiredState === TaskState.READY && task.awaitsMove === '')
}

/** Returns the reason why the move must be cancelled, or '' if it may continue. */
function obstacleOf(draft: PlanDraft, mover: Task, others: readonly Task[]): string {
  if (isStopped(mover)) return 'the task has stopped'
  // A drain or an update may be the reason why the volume is moving.
  const followsVolume = mover.move?.volumeMove !== ''
  if (onLostNode(draft, mover) || (onDrainedNode(draft, mover) && !followsVolume))
    return "the task's node is down or being drained"
  if (draft.isDirty(mover) && !followsVolume) return 'the service was updated'
  const exclusive = followsVolume ? '' : exclusiveReason(draft.serviceOf(mover).spec)
  if (exclusive !== '') return exclusive
  const { move } = mover
  if (!move) return ''
  const { obstacle, dueAtMs } = delayOf(move, others, draft.nowMs)
  if (obstacle !== '' || dueAtMs === undefined) return obstacle
  if (!followsVolume && !acceptsTasks(draft.node(move.nodeId)))
    return 'the target node no longer accepts tasks'
  draft.due(dueAtMs)
  return ''
}

/**
 * Returns the reason why the replacements of a moving task cannot take over, or '' if they still
 * might. `dueAtMs` is the deadline for replacements that are not ready yet.
 */
export function delayOf(
  { volumeMove, sinceMs }: Move,
  successors: readonly Task[],
  nowMs: number,
): { readonly obstacle: string; readonly dueAtMs?: number } {
  const failed = successors.find(isStopped)
  if (failed)
    return {
      obstacle: `the replacement task failed: ${failed.status?.error || 'it stopped unexpectedly'}`,
    }
  const followsVolume = volumeMove !== ''
  const isDone = (task: Task): boolean =>
    isRunning(task) || (followsVolume && observedState(task) === TaskState.READY)
  if (successors.some(isDone)) return { obstacle: '' }
  const waits = successors.find(task => observedState(task) < TaskState.ASSIGNED)
  const placeLimitMs = followsVolume ? FOLLOWER_PLACE_LIMIT_MS : PLACE_LIMIT_MS
  const dueAtMs = sinceMs + (waits ? placeLimitMs : MOVE_LIMIT_MS)
  if (nowMs < dueAtMs) return { obstacle: '', dueAtMs }
  return { obstacle: waits?.status?.error || 'timed out waiting for the replacement task to start' }
}
