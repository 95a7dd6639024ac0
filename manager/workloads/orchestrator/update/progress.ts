// Derives from a slot's tasks how far the update has got there, so that a new leader can continue.
import { Monitoring, RestartCondition, type Task, TaskState } from '../../../../proto/index.ts'
import { restartCondition } from '../../../../services/task/completion.ts'
import { isHealthOverdue } from '../../../../services/data/first-health.ts'
import { hasFailedToListen } from '../../../../services/task/listening.ts'
import { lackedData } from '../../../../services/data/missing-data.ts'
import { isMonitored } from '../../../../services/release/monitor.ts'
import { hasOldFiles } from '../../../../services/task/outdated.ts'
import { isFailure, lastHolder, mayRestart } from '../../../../services/task/restart.ts'
import {
  appliedAtMs,
  createdAtMs,
  hasCompleted,
  isRunnable,
  isUnschedulable,
  observedState,
} from '../../../../services/task/task.ts'
import { isRollback } from '../../../../services/release/update.ts'
import type { PlanDraft } from '../draft.ts'
import { onLostNode } from '../task-node.ts'
import { isRunning, isStopped, mayBeRunning, type TaskSlot, wanted } from '../slots.ts'
import { isInGap } from './gaps.ts'
import { isExcused } from './blame.ts'
import { hasWaited } from '../slot/room.ts'
import { LOOP_FROM } from '../../../../services/task/crash.ts'
import { hasMovedPort } from '../../../../services/routes/moving.ts'

/**
 * How long an agent has to replace the files in a running container. After this timeout, the task
 * is replaced instead.
 */
const REFRESH_LIMIT_MS = 30_000

/** The progress of an update in one slot. */
export interface SlotProgress {
  readonly slot: TaskSlot
  readonly dirty: boolean
  /**
   * The time at which the slot's new task first ran or exited, or undefined if it has done neither.
   */
  readonly doneAtMs: number | undefined
  readonly underWay: boolean
  /** Whether no node can run the slot's tasks, and the update has not stopped one for them. */
  readonly isUnplaced: boolean
  /** Whether an outdated task still holds the slot, because no new task runs. */
  readonly keepsOldTask: boolean
  readonly failed: Task | undefined
  /** The slot's new task, if it has failed and the restart policy allows no other. */
  readonly givenUp: Task | undefined
  /**
   * The slot's new task. Cleared once the agent confirms that the task's monitoring period has
   * passed.
   */
  readonly monitored: Task | undefined
  /** Tasks that only need updated file contents, which can be delivered without a restart. */
  readonly refreshable: readonly Task[]
}

export function progressOf(draft: PlanDraft, slot: TaskSlot): SlotProgress {
  const version = draft.service.meta?.specVersion ?? 0
  const live = wanted(slot)
  const overdue = live.filter(task => isRefreshOverdue(draft, task))
  // A task that was stopped before it ran reveals nothing about the new version.
  const made = slot.tasks
    .filter(task => task.specVersion === version && !overdue.includes(task))
    .filter(task => !hasMovedPort(task, draft.service))
    .filter(task => isRunnable(task) || isFailure(task) || task.status?.runningAtMs)
    .filter(task => !isExcused(draft, slot, task))
  const refreshable = live.filter(
    task => !isStopped(task) && !draft.isDirty(task) && hasOldFiles(task, draft.serviceOf(task)),
  )
  const doneTimes = made.map(reachedAtMs).filter(atMs => atMs !== undefined)
  const isStarting = made.some(t => live.includes(t) && !isStopped(t))
  const isReplacing = awaitsSuccessor(draft, slot) && !made.some(isFailure)
  const isHeldUp =
    live.some(task => (lackedData(task) || isExcused(draft, slot, task)) && !draft.isDirty(task)) ||
    isRecovering(draft, live)
  // After a joint stop, the slot's new task is yet to be created.
  const isSuspended = live.length === 0 && slot.tasks.at(-1)?.leaving?.suspended === true
  const underWay = isReplacing || isHeldUp || isSuspended || (doneTimes.length === 0 && isStarting)
  const others = live.filter(
    task => draft.isDirty(task) || refreshable.includes(task) || overdue.includes(task),
  )
  const current = live.some(
    task => !others.includes(task) && (!isStopped(task) || isFailure(task) || others.length === 0),
  )
  const last = live.length === 0 ? lastHolder(slot.tasks) : undefined
  // An update restarts slots that have stopped permanently, but a rollback only regenerates files.
  const ended =
    live.length === 0 &&
    (!isRollback(draft.service) || draft.situation.generatesFiles) &&
    last !== undefined &&
    (last.isMigration === true || !mayRestart(last, slot.tasks))
  const dirty = live.length > 0 ? !current : ended && last !== undefined && draft.isDirty(last)
  const first = made.find(task => reachedAtMs(task) !== undefined) ?? made[0]
  const monitorMs = draft.updateConfig?.monitorMs ?? 0
  const lastMade = made.at(-1)
  const isPending = live.length > 0 && live.every(isUnschedulable)
  const hasOutdated = dirty || live.some(task => draft.isDirty(task))
  const isFailed =
    first &&
    hasFailed(first, monitorMs) &&
    (hasOutdated || !isFinishedOneOff(draft, first, slot, monitorMs))
  // A resumed update keeps a task that may be recovering, although an earlier version created it.
  const stuck =
    made.find(task => live.includes(task) && hasFailedToListen(task)) ??
    live.find(
      task => isHealthOverdue(task) && !draft.isDirty(task) && !isExcused(draft, slot, task),
    )
  return {
    slot,
    dirty,
    underWay,
    doneAtMs: doneTimes.length > 0 ? Math.min(...doneTimes) : undefined,
    keepsOldTask: others.some(isRunning) && live.filter(isRunning).every(t => others.includes(t)),
    isUnplaced: isPending && !isInGap(draft, slot),
    givenUp:
      lastMade && isFailure(lastMade) && !mayRestart(lastMade, slot.tasks) ? lastMade : undefined,
    failed: isFailed ? first : stuck,
    monitored: first && isMonitored(first) && !onLostNode(draft, first) ? first : undefined,
    refreshable,
  }
}

/**
 * Whether the slot is getting a task of the working revision, which a turn would discard. The new
 * revision may be the fix for that task, so this ends if it fails again or cannot be prepared.
 */
function isRecovering(draft: PlanDraft, live: readonly Task[]): boolean {
  const { watch } = draft.service
  const task = live.at(-1)
  if (!watch || task?.specVersion !== watch.workingVersion || !draft.isDirty(task)) return false
  if (createdAtMs(task) <= watch.startedAtMs || task.crashCount >= LOOP_FROM) return false
  if (isStopped(task) || (isRunning(task) && live.length === 1)) return false
  if (task.status?.error && observedState(task) < TaskState.READY) return !hasWaited(draft, task)
  return !mayBeRunning(task) || live.length > 1
}

/** Whether an outdated task is kept because its up-to-date replacement is not running yet. */
export function awaitsSuccessor(draft: PlanDraft, slot: TaskSlot): boolean {
  const live = wanted(slot).filter(task => !isStopped(task))
  if (live.length < 2) return false
  const current = live.filter(task => !draft.isDirty(task))
  return current.length > 0 && current.length < live.length && !current.some(isRunning)
}

/** Whether only a new task can bring the slot up to date. A job's run keeps its tasks. */
export function isOutdated(draft: PlanDraft, task: Task): boolean {
  return !draft.isJob && (draft.isDirty(task) || isRefreshOverdue(draft, task))
}

/** Whether the agent has failed to replace the task's files within the timeout. */
function isRefreshOverdue(draft: PlanDraft, task: Task): boolean {
  if (!awaitsFiles(task) || isStopped(task)) return false
  const limitMs = task.refreshedAtMs + REFRESH_LIMIT_MS
  if (draft.nowMs >= limitMs) return true
  draft.due(limitMs)
  return false
}

const awaitsFiles = (task: Task): boolean =>
  task.refreshedAtMs > 0 && task.status?.filesVersion !== task.specVersion

/**
 * Returns the time at which a task first reached RUNNING or a later state, or received the files of
 * its current spec.
 */
export function reachedAtMs(task: Task): number | undefined {
  if (!isStopped(task) && awaitsFiles(task)) return undefined
  if (task.refreshedAtMs > 0) return task.refreshedAtMs
  if (task.status?.runningAtMs) return task.status.runningAtMs
  return observedState(task) >= TaskState.RUNNING ? appliedAtMs(task) : undefined
}

/**
 * Whether the task exited before it started running, or within `monitorMs` of starting. Unlike in
 * Swarm, tasks that the managers stopped (SHUTDOWN) or that were on a lost node (ORPHANED) are not
 * failures, because they reveal nothing about the new version. Report timestamps are only used if
 * the agent has not monitored the task: it was created without a monitoring period, or has been
 * unhealthy since it started.
 */
function hasFailed(task: Task, monitorMs: number): boolean {
  const state = observedState(task)
  if (state <= TaskState.RUNNING || state === TaskState.SHUTDOWN || state === TaskState.ORPHANED)
    return false
  if (task.refreshedAtMs > 0) return appliedAtMs(task) - task.refreshedAtMs <= monitorMs
  const ranAtMs = task.status?.runningAtMs ?? 0
  const monitoring = task.status?.monitoring ?? Monitoring.UNMONITORED
  if (ranAtMs > 0 && monitorMs > 0 && monitoring !== Monitoring.UNMONITORED)
    return monitoring === Monitoring.MONITORED
  return ranAtMs === 0 || appliedAtMs(task) - ranAtMs <= monitorMs
}

/**
 * Whether the task is a one-off that exited with code 0 as intended. Swarm treats every early exit
 * as a failure, which makes one-off services impossible to update. Long-running servers also use
 * the `on-failure` restart condition, so the exit is still a failure if the task's predecessor had
 * been running for longer than `monitorMs` when the update stopped it.
 */
function isFinishedOneOff(
  draft: PlanDraft,
  task: Task,
  slot: TaskSlot,
  monitorMs: number,
): boolean {
  if (!hasCompleted(task)) return false
  const condition = restartCondition(task)
  if (condition !== RestartCondition.ON_FAILURE) return condition === RestartCondition.NONE
  const before = slot.tasks[slot.tasks.indexOf(task) - 1]
  if (!before?.status?.runningAtMs || observedState(before) !== TaskState.SHUTDOWN) return true
  if (draft.situation.isMigration) return true
  return appliedAtMs(before) - before.status.runningAtMs <= monitorMs
}
