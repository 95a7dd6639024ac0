// A node that is DOWN may still be running its tasks, so these "originals" are not stopped. Each
// gets a "standby": a replacement that is created with desired state READY. The original stops once
// the standby has taken over. If its node returns first, the standby is removed instead.
// @see docs/design/tasks.md#lost-nodes
import { NodeState, type Task, TaskState } from '../../../proto/index.ts'
import { hasExclusiveVolume } from '../../../services/model/fencing.ts'
import { keptVolumesOf } from '../../../services/model/kept-volumes.ts'
import { exclusiveReason, isMoving, writtenVolumes } from '../../../services/model/task-shutdown.ts'
import { isFallbackTask } from '../../../services/model/task-withdrawal.ts'
import { byAge, holdsResources, isDesired, observedState } from '../../../services/model/task.ts'
import { CLOCK_TOLERANCE_MS } from '../../loops/past-times.ts'
import { type PlanDraft, onDrainedNode, onLostNode } from './draft.ts'
import { isRunning, isStopped, type TaskSlot, wanted } from './slots.ts'

/** How long a node that has returned is given to report that an original stopped meanwhile. */
export const CONFIRMATION_MS = 10_000
/**
 * How long a slot with anonymous volumes waits before it is replaced without them. This covers a
 * network pause or a daemon restart, but not a lost host.
 */
export const ANONYMOUS_VOLUME_WAIT_MS = 30_000

export const ONE_WRITER = 'only one task at a time may write to its anonymous volumes'

/** Stops the originals whose standbys have taken over, and removes standbys that are not needed. */
export function resolveTakeovers(draft: PlanDraft, slot: TaskSlot): void {
  const live = wanted(slot)
  if (live.length < 2) return
  for (const [at, original] of live.entries()) {
    const isAway = isAbsent(draft, slot, original)
    const rivals = live.slice(at + 1).filter(task => isAway || standsBy(draft, task, original))
    const successor = rivals.find(task => hasTakenOver(draft, slot, task, original))
    if (successor)
      draft.supersede(original, successor, TaskState.SHUTDOWN, whyExclusive(draft, slot))
    else if (isAway) {
      // A standby that is lost has not been an attempt, so it leaves no history.
      for (const task of rivals)
        if (task.desiredState === TaskState.READY && onLostNode(draft, task))
          draft.end(task, TaskState.REMOVE)
    } else if (rivals.length > 0 && !isUnconfirmed(draft, original))
      for (const standby of rivals) draft.supersede(standby, original, TaskState.REMOVE)
  }
}

/**
 * A task that stops before its replacement starts remains a fallback for traffic, in case its node
 * fails before stopping it. That ends for good once another task runs or has the slot's data. A
 * global task that leaves its node has no replacement, so it remains a fallback until it stops.
 */
export function endFallbacks(draft: PlanDraft, slot: TaskSlot): void {
  for (const task of slot.tasks.filter(isFallbackTask)) {
    const isExclusive = whyExclusive(draft, slot) !== ''
    const replaces = (other: Task): boolean =>
      (isRunning(other) && isDesired(other)) ||
      (isExclusive && byAge(task, other) < 0 && isPlacedElsewhere(other, task))
    const isGivenUp = slot.nodeId === '' && wanted(slot).length === 0
    if (isGivenUp || slot.tasks.some(replaces)) draft.endFallback(task)
  }
}

function isPlacedElsewhere(task: Task, original: Task): boolean {
  return task.awaitsMove === '' && task.nodeId !== '' && task.nodeId !== original.nodeId
}

/** Whether the task is an original: it may be running on a DOWN node, and is kept for now. */
export function isAbsent(draft: PlanDraft, slot: TaskSlot, task: Task): boolean {
  if (slot.nodeId !== '' || draft.node(task.nodeId)?.status?.state !== NodeState.DOWN) return false
  if (!mayBeRunning(task) || draft.situation.hasLostJoinedTask(task)) return false
  // A drain stops such a task before it is replaced, wherever the replacement may run.
  if (onDrainedNode(draft, task) && whyExclusive(draft, slot) !== '') return false
  // A replacement that is lost before it has taken over leaves the slot to its predecessor.
  return !wanted(slot).some(
    other => byAge(other, task) < 0 && isRunning(other) && !onLostNode(draft, other),
  )
}

export function isStandby(draft: PlanDraft, slot: TaskSlot, task: Task): boolean {
  if (task.desiredState !== TaskState.READY) return false
  return wanted(slot).some(other => isAbsent(draft, slot, other) || standsBy(draft, task, other))
}

/** Whether a prepared task must not start yet, because the slot has an original. */
export function awaitsOriginal(draft: PlanDraft, slot: TaskSlot, task: Task): boolean {
  const originals = wanted(slot).filter(mayBeRunning)
  if (originals.length === 0) return false
  if (whyExclusive(draft, slot) !== '') return true
  if (originals.some(original => standsBy(draft, task, original))) return true
  return !holdsResources(task) && isStandby(draft, slot, task)
}

/** Whether the original's replacement is delayed, because it would start without the slot's data. */
export function awaitsReturn(draft: PlanDraft, slot: TaskSlot, original: Task): boolean {
  return (
    keptVolumesOf(draft.service, slot)?.nodeId === original.nodeId &&
    !hasKeptStateFor(draft, original, ANONYMOUS_VOLUME_WAIT_MS)
  )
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

/**
 * Whether `task` is the standby of an original whose node has returned. Updates, drains and moves
 * have their own reasons to replace a task, so their replacements are not standbys.
 */
function standsBy(draft: PlanDraft, task: Task, original: Task): boolean {
  return (
    task.desiredState === TaskState.READY &&
    task.awaitsMove === '' &&
    mayBeRunning(original) &&
    byAge(original, task) < 0 &&
    !onLostNode(draft, original) &&
    !onDrainedNode(draft, original) &&
    !isMoving(original) &&
    !draft.isDirty(original) &&
    !draft.isDirty(task)
  )
}

function hasTakenOver(draft: PlanDraft, slot: TaskSlot, task: Task, original: Task): boolean {
  if (task.awaitsMove !== '') return false
  if (whyExclusive(draft, slot) === '') return !onLostNode(draft, task) && draft.serves(task)
  // The two tasks must not run together, so the original is given up before the other one starts.
  if (task.desiredState > TaskState.READY) return true
  if (task.nodeId === original.nodeId || observedState(task) < TaskState.ASSIGNED) return false
  // The transaction that assigns a task also makes its node the home of the slot's data.
  if (writtenVolumes(task).length > 0 || hasExclusiveVolume(task)) return true
  const isPrepared = observedState(task) >= TaskState.READY && !isStopped(task)
  return isPrepared && onLostNode(draft, original)
}

/** Returns why two tasks of the slot must not run at the same time, or '' if they may. */
export function whyExclusive(draft: PlanDraft, slot: TaskSlot): string {
  const { spec } = draft.serviceOf(slot)
  const reason = exclusiveReason(spec)
  if (reason !== '') return reason
  if (hasExclusiveVolume({ spec: spec?.task ?? null })) return 'its volume is exclusive'
  return keptVolumesOf(draft.service, slot) ? ONE_WRITER : ''
}

/** Whether the task has a node, has been allowed to start, and is not known to have stopped. */
function mayBeRunning(task: Task): boolean {
  return isDesired(task) && task.desiredState > TaskState.READY && holdsResources(task)
}
