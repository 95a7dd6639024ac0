import { JobResult, type JobRun, type Task, TaskState } from '../../proto/index.ts'
import { mayRestart } from '../../services/model/restart.ts'
import { appliedAtMs, observedState } from '../../services/model/task.ts'
import { end } from '../schedules/runs.ts'
import { type Draft } from './draft.ts'
import { isStopped, newest, type Slot, wanted } from './slots.ts'

/** The history keeps so many last lines of a run's output, and so much of each. */
const LINES_KEPT = 5
const LINE_CHARACTERS = 200

export function isComplete(slot: Slot): boolean {
  return slot.tasks.some(task => observedState(task) === TaskState.COMPLETE)
}

/**
 * Ends the job's run once all tasks have completed or may not be restarted, or when its deadline
 * has passed.
 *
 * @param slots those of the run
 */
export function endRun(draft: Draft, slots: readonly Slot[]): void {
  const { service, nowMs } = draft
  const current = service.runs?.current
  // Changes of a service whose newest revision is held are not written.
  if (!current || draft.isHeld) return
  const deadlineMs = service.spec?.schedule?.deadlineMs ?? 0
  const endsAtMs = deadlineMs > 0 ? current.startedAtMs + deadlineMs : Infinity
  const isOver = slots.length >= completionsOf(draft) && slots.every(hasEnded)
  if (!isOver && nowMs < endsAtMs) {
    if (endsAtMs < Infinity) draft.due(endsAtMs)
    return
  }
  const completed = slots.filter(isComplete).length
  const isGood = completed === slots.length
  const result = !isOver
    ? JobResult.RUN_EXPIRED
    : isGood
      ? JobResult.RUN_COMPLETE
      : JobResult.RUN_FAILED
  const counts = { tasks: Math.max(slots.length, completionsOf(draft)), completed }
  draft.setService(end(service, { result, ...counts, ...resultOf(slots) }, nowMs))
}

/** Number of slots that the run has to have; 0 for a global job, whose nodes have their tasks. */
function completionsOf({ service: { spec } }: Draft): number {
  return spec?.mode === 'replicatedJob' ? spec.replicatedJob.totalCompletions : 0
}

/** Whether the slot's work is done, or given up by the restart policy. */
function hasEnded(slot: Slot): boolean {
  if (isComplete(slot)) return true
  const last = newest(slot)
  const isIdle = slot.tasks.every(isStopped) && wanted(slot).length === 0
  return isIdle && last !== undefined && !mayRestart(last, slot.tasks)
}

/** Exit code and output of the task that failed last, or else ended last. */
function resultOf(slots: readonly Slot[]): Partial<JobRun> {
  const ended = slots.flatMap(({ tasks }) => tasks.filter(isStopped))
  const failed = ended.filter(task => observedState(task) !== TaskState.COMPLETE)
  const isOpen = slots.some(slot => !isComplete(slot))
  const last = (isOpen && failed.length > 0 ? failed : ended).toSorted(byEnd).at(-1)
  if (!last) return {}
  const { container, error = '' } = last.status ?? {}
  return {
    exitCode: container?.exitCode ?? 0,
    error: error.slice(0, LINE_CHARACTERS),
    nodeId: last.nodeId,
    lastLines: (container?.lastLogLines ?? [])
      .slice(-LINES_KEPT)
      .map(line => line.slice(0, LINE_CHARACTERS)),
  }
}

const byEnd = (a: Task, b: Task): number => appliedAtMs(a) - appliedAtMs(b)
