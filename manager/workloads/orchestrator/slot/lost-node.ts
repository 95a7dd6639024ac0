// A node that is DOWN may still be running its tasks, and may return. These are the waits and the
// fallbacks that allow for that.
// @see docs/design/tasks.md#lost-nodes
import { NodeState, type Task } from '../../../../proto/index.ts'
import { keptVolumesOf } from '../../../../services/data/kept-volumes.ts'
import { overlapConflict } from '../../../../services/task/overlap.ts'
import { isFallbackTask } from '../../../../services/task/withdrawal.ts'
import { byAge, isDesired } from '../../../../services/task/task.ts'
import { CLOCK_TOLERANCE_MS } from '../../../controller/past-times.ts'
import type { PlanDraft } from '../draft.ts'
import { isRunning, mayBeRunning, type TaskSlot } from '../slots.ts'
import { hasTakenData } from './local-data.ts'
import { hasExclusiveVolume } from '../../../../services/data/fencing.ts'
import { isLostNode } from '../../../../services/node/node.ts'
import { mayUseVolumes } from '../../../data/volumes/exclusive.ts'
import { hasWritableMount } from '../../../data/unfenced.ts'

/** How long a node that has returned is given to report that a task stopped meanwhile. */
export const CONFIRMATION_MS = 10_000
/**
 * How long a slot with anonymous volumes waits before it gets a successor. This covers a network
 * pause or a daemon restart. The scheduler then decides whether the successor needs the volumes.
 */
export const ANONYMOUS_VOLUME_WAIT_MS = 30_000

/**
 * A task that stops before its replacement starts remains a fallback for traffic, in case its node
 * fails before stopping it. That ends for good once another task runs or has the slot's data. A
 * global task that leaves its node has no replacement, so it remains a fallback until it stops.
 */
export function endFallbacks(draft: PlanDraft, slot: TaskSlot, created: readonly Task[]): void {
  if (!slot.tasks.some(task => isFallbackTask(draft.latest(task)))) return
  const tasks = [...slot.tasks, ...created].map(task => draft.latest(task))
  for (const task of tasks.filter(isFallbackTask)) {
    const excludes = (next: Task): boolean =>
      mayBeRunning(next) &&
      next.nodeId !== task.nodeId &&
      overlapConflict(draft.service.spec, task, next) !== undefined
    const replaces = (other: Task): boolean =>
      (isRunning(other) && isDesired(other)) ||
      (byAge(task, other) < 0 && (hasTakenData(draft, task, other) || excludes(other)))
    const isGivenUp = slot.nodeId === '' && !tasks.some(isDesired)
    if (isGivenUp || tasks.some(replaces)) draft.endFallback(task)
  }
}

/** Whether a lost task's successor is delayed, because it would start without the slot's data. */
export function awaitsReturn(draft: PlanDraft, slot: TaskSlot, task: Task): boolean {
  return (
    keptVolumesOf(draft.service, slot)?.nodeId === task.nodeId &&
    !hasKeptStateFor(draft, task, ANONYMOUS_VOLUME_WAIT_MS)
  )
}

/** Whether another task of the slot may still be writing to network storage from a DOWN node. */
export function awaitsUnfencedWriter(draft: PlanDraft, slot: TaskSlot, task: Task): boolean {
  const isWriter = (other: Task) =>
    other.id !== task.id && draft.situation.unfencedWriterIds.has(other.id)
  return hasWritableMount(task) && [...slot.tasks, ...slot.leaving].some(isWriter)
}

/** Whether a task on a lost node still holds the slot's exclusive volume. */
export function awaitsFence(draft: PlanDraft, slot: TaskSlot): boolean {
  return slot.tasks.some(task => {
    const node = draft.node(task.nodeId)
    return hasExclusiveVolume(task) && isLostNode(node) && mayUseVolumes(task, node)
  })
}

/** Whether the task may have started or stopped without its node having reported that yet. */
export function isUnconfirmed(draft: PlanDraft, task: Task): boolean {
  if (!mayBeRunning(task)) return false
  const state = draft.node(task.nodeId)?.status?.state
  const hasSession = state === NodeState.NODE_READY || state === NodeState.UNABLE
  return !hasSession || !hasKeptStateFor(draft, task, CONFIRMATION_MS)
}

/** Whether the task's node has been in its state for `ms`. If not, plans to check again. */
function hasKeptStateFor(draft: PlanDraft, task: Task, ms: number): boolean {
  const sinceMs = draft.node(task.nodeId)?.status?.sinceMs ?? 0
  if (draft.nowMs >= sinceMs + ms || sinceMs > draft.nowMs + CLOCK_TOLERANCE_MS) return true
  draft.due(sinceMs + ms)
  return false
}
