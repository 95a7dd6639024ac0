// Runs the job of a one-off command. The job gets one task, which is never replaced.
// @see docs/design/jobs.md#one-off-commands
import { JobResult, type OneOff, type Task, TaskState } from '../../../proto/index.ts'
import { isEngineDown } from '../../../services/node/node.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import { createdAtMs, isDesired, observedState } from '../../../services/task/task.ts'
import { formatDuration } from '../../../services/resource/parse.ts'
import { recordRunEnd } from '../schedules/runs.ts'
import type { PlanDraft } from './draft.ts'
import { onDrainedNode, onLostNode, onUnableNode } from './task-node.ts'
import { recordResult } from './job-end.ts'
import { isStopped, slotsOf } from './slots.ts'

/** Long enough for a stopping task to release its volumes and reservations. */
const PLACEMENT_LIMIT_MS = 15_000
/** Allows for the download of a large image. */
const START_LIMIT_MS = 15 * 60_000

export function runOnce(draft: PlanDraft, oneOff: OneOff): void {
  const [task] = draft.tasks
  if (draft.service.runs?.current) advance(draft, task, oneOff)
  if (task && !draft.service.runs?.current) draft.stop(task, { cause: 'request' })
}

function advance(draft: PlanDraft, task: Task | undefined, oneOff: OneOff): void {
  if (!task) return createTask(draft, oneOff)
  if (isStopped(task) && hasOwnResult(task)) {
    const isComplete = observedState(task) === TaskState.COMPLETE
    const result = isComplete ? JobResult.RUN_COMPLETE : JobResult.RUN_FAILED
    return recordResult(draft, slotsOf(draft, false), result)
  }
  const error = interruption(draft, task) ?? exceededLimit(draft, task, oneOff)
  if (error !== undefined) {
    const how = { result: JobResult.RUN_FAILED, tasks: 1, nodeId: task.nodeId, error }
    draft.setService(recordRunEnd(draft.service, how, draft.nowMs))
  } else if (oneOff.released) draft.start(task)
}

function createTask(draft: PlanDraft, { slot, nodeId, released, anonymousVolumes }: OneOff): void {
  const desired = released ? TaskState.RUNNING : TaskState.READY
  const task = draft.create({ slot, nodeId, desired, startAfterMs: 0 })
  if (Object.keys(anonymousVolumes).length > 0)
    draft.setStorage(task, { inheritedVolumes: anonymousVolumes })
}

function hasOwnResult(task: Task): boolean {
  const state = observedState(task)
  return state !== TaskState.SHUTDOWN && state !== TaskState.ORPHANED
}

/** Returns why the task cannot continue, or undefined if it can. */
function interruption(draft: PlanDraft, task: Task): string | undefined {
  const node = draft.node(task.nodeId)
  const host = nodeName(node ?? { id: task.nodeId })
  if (onLostNode(draft, task)) {
    const mayHaveStarted =
      task.desiredState > TaskState.READY && observedState(task) >= TaskState.ASSIGNED
    return `node ${host} ${node ? 'is down' : 'was removed'}${mayHaveStarted ? ', so the result of the command is unknown' : ''}`
  }
  if (draft.service.stopReason) return `the command was stopped: ${draft.service.stopReason}`
  if (onDrainedNode(draft, task)) return `node ${host} is drained`
  if (draft.situation.unfitIds.has(task.id))
    return 'the command was stopped: assigned node no longer meets constraints'
  if (onUnableNode(draft, task) || (isEngineDown(node) && task.status?.reason === 'engine-down'))
    return `node ${host} cannot run containers: ${node?.status?.message}`
  if (draft.situation.lostJoinIds.has(task.id))
    return 'the container whose namespaces the command joins has stopped'
  if (isDesired(task) && !isStopped(task)) return undefined
  const cause = task.leaving?.stopFirst || task.status?.error
  return `the command was stopped${cause ? `: ${cause}` : ''}`
}

/** Describes the time limit that the task has exceeded, or schedules a check for when it will. */
function exceededLimit(draft: PlanDraft, task: Task, { timeoutMs }: OneOff): string | undefined {
  const isPast = (limitMs: number): boolean => {
    if (draft.nowMs < limitMs) draft.due(limitMs)
    return draft.nowMs >= limitMs
  }
  const { runningAtMs = 0, error = '', message = '' } = task.status ?? {}
  if (runningAtMs > 0)
    return timeoutMs > 0 && isPast(runningAtMs + timeoutMs)
      ? `the command was stopped after ${formatDuration(timeoutMs)} (--timeout)`
      : undefined
  // A new leader first needs the nodes to connect.
  const sinceMs = Math.max(createdAtMs(task), draft.nowMs - draft.situation.ledForMs)
  const reason = task.explanation?.summary || error || message
  if (observedState(task) < TaskState.ASSIGNED)
    return isPast(sinceMs + PLACEMENT_LIMIT_MS) ? `the command cannot start: ${reason}` : undefined
  return isPast(sinceMs + START_LIMIT_MS)
    ? `the command did not start within ${formatDuration(START_LIMIT_MS)}: ${reason}`
    : undefined
}
