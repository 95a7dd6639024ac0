import { type Task, TaskState } from '../../../proto/index.ts'
import { crashesAfter, restartDelayMs } from '../../../services/model/crash.ts'
import { lackedData } from '../../../services/model/missing-data.ts'
import { exclusiveReason } from '../../../services/model/task-shutdown.ts'
import { willBeReplaced, mayRestart } from '../../../services/model/restart.ts'
import { appliedAtMs, isDesired, observedState, isSameSlot } from '../../../services/model/task.ts'
import { isPaused } from '../../../services/model/update.ts'
import {
  type PlanDraft,
  isFromFuture,
  onDrainedNode,
  onLostNode,
  onUnableNode,
  type NewTask,
} from './draft.ts'
import type { RestartCause } from './plan.ts'
import { isRunning, isStopped, newest, type TaskSlot, wanted } from './slots.ts'
import { awaitsReturn, isAbsent } from './takeover.ts'

/** Gives the managers time to confirm that data is missing, after which the next task waits. */
const MISSING_DATA_DELAY_MS = 2_000

/**
 * Creates replacements for a slot's stopped and unreachable tasks. Unlike in Swarm, a task on a
 * lost node is replaced without the restart delay, because the task itself did not fail, and it is
 * kept until its replacement has taken over (see takeover.ts).
 */
export function restartSlot(draft: PlanDraft, slot: TaskSlot, global: boolean): void {
  const absent = wanted(slot).filter(task => isAbsent(draft, slot, task))
  const live = wanted(slot).filter(task => !absent.includes(task))
  const dead = live.filter(
    task =>
      isStopped(task) ||
      draft.situation.hasLostJoinedTask(task) ||
      (!global && (onLostNode(draft, task) || isStuck(draft, slot, task))),
  )
  const moving = global ? [] : live.filter(t => !dead.includes(t) && onDrainedNode(draft, t))
  const healthy = live.filter(task => !dead.includes(task) && !moving.includes(task))
  if (live.length === 0) {
    if (absent.some(task => awaitsReturn(draft, slot, task))) return
    revive(draft, slot, absent.length > 0 ? 'node_down' : 'exit')
    return
  }
  for (const task of dead) retireDead(draft, slot, task, healthy)
  for (const task of moving) move(draft, slot, task, healthy)
}

/**
 * Whether a task should be rescheduled because its node cannot start it. If the slot's tasks are
 * mutually exclusive, the task waits instead.
 */
function isStuck(draft: PlanDraft, slot: TaskSlot, task: Task): boolean {
  return (
    onUnableNode(draft, task) &&
    exclusiveReason(draft.serviceOf(task).spec) === '' &&
    mayRestart(task, slot.tasks)
  )
}

/**
 * If none of a slot's reachable tasks is meant to be running, restarts the slot, provided that the
 * restart policy allows it. This happens when a node is lost, or a drained node is reactivated.
 */
function revive(draft: PlanDraft, slot: TaskSlot, cause: RestartCause): void {
  const last = newest(slot)
  if (!last || !willBeReplaced(last, slot.tasks)) return
  const how = { desired: TaskState.READY, startAfterMs: 0 }
  replace(draft, slot, last, { ...how, cause: last.eviction ? 'eviction' : cause })
}

function retireDead(draft: PlanDraft, slot: TaskSlot, task: Task, healthy: readonly Task[]): void {
  const isLost = onLostNode(draft, task) || onUnableNode(draft, task)
  const hasLostJoinedTask = !isLost && !isStopped(task) && draft.situation.hasLostJoinedTask(task)
  const gone = isLost || hasLostJoinedTask || onDrainedNode(draft, task)
  const isEarly = draft.nowMs < task.startAfterMs && !isFromFuture(draft, task)
  if (!gone && isEarly && healthy.length === 0) {
    // If a task fails before its restart delay has elapsed, wait out the delay to avoid a tight
    // restart loop.
    draft.due(task.startAfterMs)
    return
  }
  const covered = healthy.some(other => !draft.isDirty(other))
  const replaceIt =
    !covered &&
    (hasLostJoinedTask || mayRestart(task, slot.tasks)) &&
    !(healthy.length > 0 && isPaused(draft.service))
  draft.end(
    task,
    TaskState.SHUTDOWN,
    hasLostJoinedTask ? 'the container whose namespaces it joins is stopping' : '',
  )
  if (!replaceIt || replacedAlready(draft, slot, task)) return
  const crashes = crashesBefore(draft, task)
  const backoffMs = lackedData(task)
    ? MISSING_DATA_DELAY_MS
    : restartDelayMs(task.spec?.restart, crashes, task.id)
  const delayMs = gone ? 0 : backoffMs
  const hasOriginal = wanted(slot).some(other => isAbsent(draft, slot, other))
  const mayStart = delayMs === 0 && (isLost || isStopped(task)) && !hasOriginal
  replace(draft, slot, task, {
    desired: mayStart ? TaskState.RUNNING : TaskState.READY,
    startAfterMs: delayMs === 0 ? 0 : draft.nowMs + delayMs,
    cause: hasLostJoinedTask ? 'joined_task' : causeOf(draft, task),
  })
}

/**
 * Whether this plan has already created a replacement for the slot. After a partition, several
 * tasks of one slot may stop at the same time.
 */
function replacedAlready(draft: PlanDraft, slot: TaskSlot, task: Task): boolean {
  const known = new Set(slot.tasks.map(other => other.id))
  return draft.tasks.some(
    other => !known.has(other.id) && isSameSlot(task, other) && isDesired(other),
  )
}

/**
 * Moves a task off a drained node. The old task only stops once its replacement is running and is
 * in every node's endpoint table, so that the service stays at full capacity. If the slot's tasks
 * are mutually exclusive (see exclusiveReason), the replacement instead waits for the old task to
 * stop, without a restart delay. Swarm always stops the old task first.
 */
function move(draft: PlanDraft, slot: TaskSlot, task: Task, healthy: readonly Task[]): void {
  const isReplaced = replacedAlready(draft, slot, task)
  const restarts = mayRestart(task, slot.tasks) && !isReplaced
  const exclusive = exclusiveReason(draft.serviceOf(task).spec)
  if (healthy.length > 0) {
    const server = healthy.find(other => draft.serves(other))
    if (server) draft.supersede(task, server)
    else if (!isRunning(task)) draft.end(task, TaskState.SHUTDOWN)
    // The task's node was lost and has since reconnected. The replacement task is waiting for
    // exclusive resources that the old task still holds.
    else if (exclusive !== '') draft.end(task, TaskState.SHUTDOWN, exclusive)
    // This task was created by an update, which now considers the slot to be up to date. The slot's
    // other task has the old spec, so it cannot serve as the replacement.
    const isNew = (other: Task): boolean => !draft.isDirty(other)
    if (isNew(task) && !healthy.some(isNew) && restarts && !isPaused(draft.service))
      replace(draft, slot, task, { desired: TaskState.RUNNING, startAfterMs: 0, cause: 'drain' })
    return
  }
  // The first replacement task was on a node that was lost, and that task has since been replaced
  // too. Wait for the new replacement.
  if (exclusive === '' && isReplaced && isRunning(task)) return
  if (exclusive === '' && restarts && isRunning(task)) {
    replace(draft, slot, task, { desired: TaskState.RUNNING, startAfterMs: 0, cause: 'drain' })
    return
  }
  draft.end(task, TaskState.SHUTDOWN, restarts ? exclusive : '')
  if (restarts)
    replace(draft, slot, task, { desired: TaskState.READY, startAfterMs: 0, cause: 'drain' })
}

function replace(
  draft: PlanDraft,
  slot: TaskSlot,
  task: Task,
  { cause, ...how }: Pick<NewTask, 'desired' | 'startAfterMs'> & { readonly cause: RestartCause },
): void {
  const crashCount = crashesBefore(draft, task)
  draft.create({ ...how, slot: task.slot, nodeId: slot.nodeId, crashCount })
  draft.causes.push(cause)
}

/**
 * Returns the number of consecutive failures so far. Failures of a different spec version are not
 * counted.
 */
function crashesBefore(draft: PlanDraft, task: Task): number {
  if (task.specVersion !== (draft.serviceOf(task).meta?.specVersion ?? 0)) return 0
  return crashesAfter(task, appliedAtMs(task))
}

function causeOf(draft: PlanDraft, task: Task): RestartCause {
  if (!isStopped(task) || observedState(task) === TaskState.ORPHANED) return 'node_down'
  if (onDrainedNode(draft, task)) return 'drain'
  if (observedState(task) === TaskState.REJECTED) return 'rejected'
  if (task.status?.container?.oomKilled) return 'oom'
  return task.status?.container?.health === 'unhealthy' ? 'unhealthy' : 'exit'
}
