// Stops the tasks that a service still has from its former mode. They belong to none of its slots,
// so they leave together: after the update has completed or, if they cannot overlap with the new
// tasks, once those are prepared.
// @see docs/design/replacement.md#a-change-of-mode
import { type Task, TaskState, type Wait, WaitReason } from '../../../proto/index.ts'
import { modeConflict } from '../../../services/model/mode-change.ts'
import { isEngineUp } from '../../../services/model/node.ts'
import { nodeName } from '../../../services/model/object-names.ts'
import { releasedService } from '../../../services/model/rollout.ts'
import { isImageKnown } from '../../../services/model/standby.ts'
import {
  hasCompleted,
  holdsResources,
  isDesired,
  isJobTask,
  isRunnable,
  observedState,
  taskLabel,
} from '../../../services/model/task.ts'
import { isPaused, isUpdating } from '../../../services/model/update.ts'
import { isWrittenOff } from '../../gate/handover.ts'
import type { PlanDraft } from './draft.ts'
import type { ReconcileInput } from './plan.ts'
import { fitsOnlyInstead } from './slot/room.ts'
import { isUnschedulable, mayBeRunning } from './slots.ts'
import { onDrainedNode, onLostNode } from './task-node.ts'
import { migrationWait, isMigrating, reportWait } from './update/wait.ts'
import { desiredReplicas, isBetweenRuns } from '../../../services/model/service.ts'

const RECHECK_MS = 1_000
const LEAVES = { cause: 'scale', removes: true } as const

/** Whether new tasks may only be prepared, because a former task has their data or ports. */
export function awaitsFormerTasks(input: ReconcileInput, former: readonly Task[]): boolean {
  const mayRun = (task: Task): boolean =>
    holdsResources(task) &&
    (!isWrittenOff(task, input.nodes.get(task.nodeId)) || input.unfencedWriterIds.has(task.id))
  return former.some(task => mayRun(task) && conflictOf(input, task) !== '')
}

export function stopFormerTasks(draft: PlanDraft): void {
  const staying: Task[] = []
  for (const task of draft.formerTasks)
    if (mayStay(draft, task)) staying.push(task)
    else draft.stop(task, LEAVES)
  if (staying.length === 0 || draft.rolledBack || isPaused(draft.service)) return
  draft.due(draft.nowMs + RECHECK_MS)
  const successors = draft.tasks.filter(
    task => isDesired(task) && !onLostNode(draft, task) && !draft.isDirty(task),
  )
  const stopFirst = stopFirstReason(draft, staying, successors)
  if (stopFirst === '') return stopAfterUpdate(draft, staying, successors)
  const wait = gapObstacle(draft, staying, successors)
  if (isUpdating(draft.service)) reportWait(draft, wait)
  if (!wait) for (const task of staying) draft.stop(task, { ...LEAVES, stopFirst })
}

function mayStay(draft: PlanDraft, task: Task): boolean {
  if (draft.service.stopped || !draft.node(task.nodeId) || onDrainedNode(draft, task)) return false
  return mayBeRunning(task)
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
    const node = draft.node(task.nodeId)
    if (isMigrating(draft, task)) return migrationWait(draft, task)
    if (node && !isEngineUp(node) && !isWrittenOff(task, node))
      return draft.waitFor(WaitReason.WAIT_NODE, {
        subject: nodeName(node),
        detail: 'cannot stop the old task',
      })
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
