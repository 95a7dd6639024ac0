import { JobResult, type JobRun, type Task, TaskState } from '../../../proto/index.ts'
import { hasCrashed } from '../../../services/task/crash.ts'
import { mayRestart } from '../../../services/task/restart.ts'
import { runDeadlineMs } from '../../../services/service/service.ts'
import {
  hasCompleted,
  isIgnoredFailure,
  appliedAtMs,
  isVacating,
  isDesired,
  observedState,
  taskName,
} from '../../../services/task/task.ts'
import { recordRunEnd } from '../schedules/runs.ts'
import type { PlanDraft } from './draft.ts'
import { stopDeadlineMs } from '../../../services/task/withdrawal.ts'
import { isStopped, newest, type TaskSlot, wanted } from './slots.ts'
import { errorExcerpt } from '../../../services/logs/crash-output.ts'

/**
 * The number of trailing output lines that the job history stores for each run, and the maximum
 * length of each line.
 */
const LINES_KEPT = 5
const LINE_CHARACTERS = 200
/** How long to wait, after the stop grace period, for a node to report that a task has stopped. */
const REPORT_LIMIT_MS = 30_000

export function isComplete(slot: TaskSlot): boolean {
  return slot.tasks.some(task => hasCompleted(task))
}

/**
 * Finishes the job's run once every task has either completed or can no longer be restarted.
 * @param slots the slots of the current run
 */
export function endRun(draft: PlanDraft, slots: readonly TaskSlot[]): void {
  if (!draft.service.runs?.current) return
  if (isOver(draft, slots)) recordResult(draft, slots, verdictOf(slots))
  else awaitDeadline(draft)
}

export function awaitDeadline(draft: PlanDraft): void {
  const deadlineMs = runDeadlineMs(draft.service)
  if (deadlineMs < Infinity) draft.due(deadlineMs)
}

export function isOverdue(draft: PlanDraft): boolean {
  return draft.nowMs >= runDeadlineMs(draft.service)
}

/**
 * Stops the tasks of a run that has exceeded its deadline. The run finishes once their nodes have
 * reported the exit codes and last log lines, which are stored in the run history.
 */
export function expireRun(draft: PlanDraft, slots: readonly TaskSlot[]): void {
  const unfinished = slots.flatMap(({ tasks }) => tasks.filter(task => !isStopped(task)))
  const active = unfinished.filter(isDesired)
  if (active.length > 0) {
    noteUnplaced(draft, active)
    for (const task of active) draft.stop(task, { cause: 'request' })
    return expireRun(
      draft,
      slots.map(slot => draft.reread(slot)),
    )
  }
  const limitMs = unfinished
    .filter(task => isVacating(task, draft.node(task.nodeId)))
    .reduce((latestMs, task) => Math.max(latestMs, reportedByMs(draft, task)), 0)
  if (draft.nowMs < limitMs) return draft.due(limitMs)
  const wasCut = slots.some(slot => !isComplete(slot) && !hasCrashed(newest(slot) as Task))
  recordResult(
    draft,
    slots,
    isOver(draft, slots) && !wasCut ? verdictOf(slots) : JobResult.RUN_EXPIRED,
  )
}

/**
 * If a task could not be scheduled, copies the reason to the job run, because stopping the task
 * clears that reason.
 */
function noteUnplaced(draft: PlanDraft, tasks: readonly Task[]): void {
  const { service } = draft
  const task = tasks.find(each => observedState(each) < TaskState.ASSIGNED)
  if (!task || !service.runs?.current) return
  const reason = task.explanation?.summary || task.status?.error || 'no node was assigned'
  const error = `${taskName(task)} never started: ${reason}`.slice(0, LINE_CHARACTERS)
  const current = { ...service.runs.current, error }
  draft.setService({ ...service, runs: { ...service.runs, current } })
}

/** Returns the deadline for the node to report that the task has stopped, in Unix milliseconds. */
function reportedByMs(draft: PlanDraft, task: Task): number {
  const signalledMs = Math.max(runDeadlineMs(draft.service), stopDeadlineMs(task))
  return signalledMs + (task.spec?.container?.stopGraceMs ?? 0) + REPORT_LIMIT_MS
}

function isOver(draft: PlanDraft, slots: readonly TaskSlot[]): boolean {
  return slots.length >= completionsOf(draft) && slots.every(hasEnded)
}

function verdictOf(slots: readonly TaskSlot[]): JobResult {
  return slots.every(hasSucceeded) ? JobResult.RUN_COMPLETE : JobResult.RUN_FAILED
}

/** An ignored error completes a slot, but the history still shows that its run has failed. */
function hasSucceeded(slot: TaskSlot): boolean {
  return isComplete(slot) && !slot.tasks.some(isIgnoredFailure)
}

export function recordResult(
  draft: PlanDraft,
  slots: readonly TaskSlot[],
  result: JobResult,
): void {
  const tasks = Math.max(slots.length, completionsOf(draft))
  const completed = slots.filter(hasSucceeded).length
  const { error = '', ...output } = resultOf(slots, result)
  const how = { result, tasks, completed, ...output, ...(error !== '' && { error }) }
  draft.setService(recordRunEnd(draft.service, how, draft.nowMs))
}

/**
 * Returns the number of slots that the run requires. This is 0 for a global job, which has one task
 * per node instead.
 */
function completionsOf({ service: { spec } }: PlanDraft): number {
  return spec?.mode === 'replicatedJob' ? spec.replicatedJob.totalCompletions : 0
}

/** Whether the slot has completed, or has failed and the restart policy allows no more attempts. */
export function hasEnded(slot: TaskSlot): boolean {
  if (isComplete(slot)) return true
  const last = newest(slot)
  const isIdle = slot.tasks.every(isStopped) && wanted(slot).length === 0
  return isIdle && last !== undefined && !mayRestart(last, slot.tasks)
}

/**
 * Returns the exit code and output of the task that finished last. If the job's run did not
 * complete, only tasks in unfinished slots are considered. Tasks that were stopped before they
 * started are ignored.
 */
function resultOf(slots: readonly TaskSlot[], result: JobResult): Partial<JobRun> {
  const relevant =
    result === JobResult.RUN_COMPLETE ? slots : slots.filter(slot => !hasSucceeded(slot))
  const last = relevant
    .flatMap(({ tasks }) => tasks)
    .filter(task => (result === JobResult.RUN_COMPLETE ? hasCompleted(task) : wasAttempted(task)))
    .toSorted(byEnd)
    .at(-1)
  if (!last) return {}
  const { container, error = '' } = last.status ?? {}
  const lines = container?.lastLogLines ?? []
  const kept = container?.exitCode ? errorExcerpt(lines, LINES_KEPT) : lines.slice(-LINES_KEPT)
  return {
    exitCode: container?.exitCode ?? 0,
    error: error.slice(0, LINE_CHARACTERS),
    nodeId: last.nodeId,
    lastLines: kept.map(line => line.slice(0, LINE_CHARACTERS)),
  }
}

function wasAttempted(task: Task): boolean {
  const { runningAtMs = 0, container } = task.status ?? {}
  return hasCrashed(task) || runningAtMs > 0 || (container?.exitCode ?? 0) !== 0
}

const byEnd = (a: Task, b: Task): number => appliedAtMs(a) - appliedAtMs(b)
