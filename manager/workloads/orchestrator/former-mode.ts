// Stops the tasks that a service still has from its former mode. They belong to none of its slots,
// so they leave together: after the update has completed or, if they cannot overlap with the new
// tasks, once those are prepared. The members of a group leave one at a time if they can.
// @see docs/design/replacement.md#a-change-of-mode
import { type Task, TaskState, type Wait, WaitReason } from '../../../proto/index.ts'
import { crashesAfter, restartDelayMs } from '../../../services/task/crash.ts'
import { changesByNode, modeConflict } from '../../../services/release/mode-change.ts'
import { isFailure, mayRestart } from '../../../services/task/restart.ts'
import { releasedService } from '../../../services/release/rollout.ts'
import { isImageKnown } from '../../../services/task/standby.ts'
import {
  appliedAtMs,
  hasCompleted,
  holdsResources,
  isDesired,
  isJobTask,
  isRunnable,
  isSameSlot,
  isUnschedulable,
  observedState,
  taskLabel,
} from '../../../services/task/task.ts'
import { isPaused, isRollback, isUpdating } from '../../../services/release/update.ts'
import { isWrittenOff, unstoppableWait } from '../../gate/handover.ts'
import type { PlanDraft } from './draft.ts'
import type { ReconcileInput } from './plan.ts'
import { fitsOnlyInstead } from './slot/room.ts'
import { isStopped, mayBeRunning } from './slots.ts'
import { onDrainedNode, onLostNode } from './task-node.ts'
import { migrationWait, isMigrating, reportWait } from './update/wait.ts'
import { desiredReplicas, isBetweenRuns } from '../../../services/service/service.ts'

const RECHECK_MS = 1_000
const LEAVES = { cause: 'scale', removes: true } as const

/** Returns the nodes on which new tasks may only be prepared, as a predicate, if there are any. */
export function awaitsFormerTasks(
  input: ReconcileInput,
  former: readonly Task[],
): ReconcileInput['awaitsFormerMode'] {
  const mayRun = (task: Task): boolean =>
    (holdsResources(task) || isHeld(input, task, former)) &&
    (!isWrittenOff(task, input.nodes.get(task.nodeId)) || input.unfencedWriterIds.has(task.id))
  const awaited = former.filter(task => mayRun(task) && conflictOf(input, task) !== '')
  if (awaited.length === 0) return undefined
  if (!isByMember(input, former) || awaited.some(({ id }) => input.unfencedWriterIds.has(id)))
    return () => true
  // A task without a node may yet be placed beside a former one.
  const nodeIds = new Set(['', ...awaited.map(({ nodeId }) => nodeId)])
  return nodeId => nodeIds.has(nodeId)
}

export function stopFormerTasks(draft: PlanDraft): void {
  const staying = draft.formerTasks.filter(task => mayStay(draft, task))
  const stayingIds = new Set(staying.map(({ id }) => id))
  // The restart policy counts the failures of a slot that is still held.
  const isCounted = (task: Task): boolean =>
    !isDesired(task) && isFailure(task) && staying.some(other => isSameSlot(other, task))
  for (const task of draft.formerTasks)
    if (!stayingIds.has(task.id) && !isCounted(task)) draft.stop(task, LEAVES)
  if (staying.length === 0 || draft.rolledBack) return
  if (!isPaused(draft.service)) advanceChange(draft, staying)
  for (const task of staying)
    if (isStopped(task) && isDesired(draft.latest(task))) restart(draft, task)
}

function advanceChange(draft: PlanDraft, staying: readonly Task[]): void {
  draft.due(draft.nowMs + RECHECK_MS)
  const successors = draft.tasks.filter(
    task => isDesired(task) && !onLostNode(draft, task) && !draft.isDirty(task),
  )
  const stopFirst = stopFirstReason(draft, staying, successors)
  if (stopFirst === '') return stopAfterUpdate(draft, staying, successors)
  let wait = gapObstacle(draft, staying, successors)
  if (!wait && isByMember(draft.situation, draft.formerTasks) && !wantsNoTask(draft))
    wait = stopMembers(draft, staying, successors, stopFirst)
  else if (!wait) for (const task of staying) draft.stop(task, { ...LEAVES, stopFirst })
  if (isUpdating(draft.service)) reportWait(draft, wait)
}

function isByMember(input: ReconcileInput, former: readonly Task[]): boolean {
  const { service, groupedServiceIds } = input
  return groupedServiceIds.has(service.id) && changesByNode(releasedService(service), former)
}

/** A member whose place no new task takes leaves last, because it never comes back. */
function stopMembers(
  draft: PlanDraft,
  staying: readonly Task[],
  successors: readonly Task[],
  stopFirst: string,
): Wait | undefined {
  const nodeIds = new Set(successors.map(({ nodeId }) => nodeId))
  const replaced = staying.filter(({ nodeId }) => nodeIds.has(nodeId))
  return (replaced.length > 0 ? replaced : staying)
    .map(task => draft.stopIfSpared(task, { cause: 'update', removes: true, stopFirst }))
    .find(Boolean)
}

/** A change that waits for a long time must not lose the capacity that it was meant to replace. */
function restart(draft: PlanDraft, task: Task): void {
  const { situation, nowMs } = draft
  // New tasks may have started while the task's node was lost.
  const isOvertaken =
    conflictOf(situation, task) !== '' &&
    draft.tasks.some(
      other =>
        mayBeRunning(other) &&
        (other.nodeId === task.nodeId || !isByMember(situation, draft.formerTasks)),
    )
  if (isOvertaken) return draft.stop(task, LEAVES)
  const crashes = crashesAfter(task, appliedAtMs(task))
  const dueMs = appliedAtMs(task) + restartDelayMs(task.spec?.restart, crashes, task.id)
  if (nowMs < dueMs) return draft.due(dueMs)
  if (onLostNode(draft, task)) return
  draft.stop(task, { cause: 'exit' })
  draft.createFormer(task, crashes)
}

function mayStay(draft: PlanDraft, task: Task): boolean {
  if (draft.service.stopped || !draft.node(task.nodeId) || onDrainedNode(draft, task)) return false
  return isHeld(draft.situation, task, draft.formerTasks)
}

/** Whether the task has been allowed to start on a node, and runs or is going to be restarted. */
function isHeld({ service }: ReconcileInput, task: Task, former: readonly Task[]): boolean {
  if (!isDesired(task) || task.desiredState <= TaskState.READY || task.nodeId === '') return false
  if (!isStopped(task)) return true
  // The tasks of a change that has failed would only keep the restored ones from their room.
  if (isRollback(service) && !service.previousSpec) return false
  const siblings = former.filter(other => isSameSlot(other, task))
  return !isJobTask(task) && isFailure(task) && mayRestart(task, siblings)
}

function conflictOf({ service }: ReconcileInput, task: Task): string {
  if (isJobTask(task)) return 'a job must run only once'
  return modeConflict(releasedService(service), {
    spec: task.spec,
    endpoint: task.endpoint?.spec ?? null,
  })
}

function stopFirstReason(
  draft: PlanDraft,
  staying: readonly Task[],
  successors: readonly Task[],
): string {
  const conflict = staying.map(task => conflictOf(draft.situation, task)).find(Boolean)
  if (conflict) return conflict
  const hasNoRoom =
    successors.every(isUnschedulable) && successors.some(task => needsRoomOf(draft, task, staying))
  return hasNoRoom ? 'the new tasks fit on no node until the old ones have stopped' : ''
}

function needsRoomOf(draft: PlanDraft, task: Task, staying: readonly Task[]): boolean {
  return isImageKnown(task, staying) && fitsOnlyInstead(draft, task, staying)
}

/** Until the update has completed, it may still be rolled back to these tasks. */
function stopAfterUpdate(
  draft: PlanDraft,
  staying: readonly Task[],
  successors: readonly Task[],
): void {
  if (isUpdating(draft.service)) return
  const because = successors.find(task => draft.serves(task) || hasCompleted(task))
  if (because || wantsNoTask(draft)) for (const task of staying) draft.stop(task, LEAVES, because)
}

/** Returns why a gap that began now might not end soon. */
function gapObstacle(
  draft: PlanDraft,
  staying: readonly Task[],
  successors: readonly Task[],
): Wait | undefined {
  for (const task of staying) {
    if (isMigrating(draft, task)) return migrationWait(draft, task)
    const wait = unstoppableWait(task, draft.node(task.nodeId))
    if (wait) return wait
  }
  if (wantsNoTask(draft)) return undefined
  const live = successors.filter(isRunnable)
  const isPrepared = (task: Task): boolean =>
    observedState(task) >= TaskState.READY && !draft.situation.missingDataIds.has(task.id)
  // A task that has no node, or an error, does not hold up the others.
  const preparing = live.find(task => !isPrepared(task) && !task.status?.error)
  if (!preparing && live.some(task => isPrepared(task) || needsRoomOf(draft, task, staying)))
    return undefined
  const awaited = preparing ?? live[0]
  if (!awaited) return draft.waitFor(WaitReason.WAIT_CONSTRAINTS)
  const subject = taskLabel(awaited, draft.node(awaited.nodeId))
  const detail = awaited.status?.error ?? ''
  return draft.waitFor(detail ? WaitReason.WAIT_NEW_TASK : WaitReason.WAIT_START, {
    subject,
    detail,
  })
}

function wantsNoTask({ service }: PlanDraft): boolean {
  const { spec, scaling } = service
  return isBetweenRuns(service) || (spec !== null && desiredReplicas(spec, scaling) === 0)
}
