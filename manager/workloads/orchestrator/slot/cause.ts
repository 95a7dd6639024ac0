// Why a task has to be replaced. This is all that updates, drains and moves tell a slot.
import { NodeAvailability, type Task, TaskState } from '../../../../proto/index.ts'
import { exclusiveReason } from '../../../../services/task/overlap.ts'
import { mayRestart } from '../../../../services/task/restart.ts'
import type { ReplacementCause } from '../../../../services/task/stop-cause.ts'
import { meetsOwnConstraints } from '../../../../services/task/constraints.ts'
import { isMoving } from '../../../../services/task/shutdown.ts'
import { holdsResources } from '../../../../services/task/task.ts'
import type { PlanDraft } from '../draft.ts'
import { onDrainedNode, onLostNode, onUnableNode } from '../task-node.ts'
import { isRunning, isStopped, type TaskSlot, wanted } from '../slots.ts'
import { isOutdated } from '../update/progress.ts'
import { missedSlotData } from '../kept-volumes.ts'
import { isRunningMigration } from './migration.ts'

/** Returns the first cause that applies to a desired task, or undefined if the task can stay. */
export function causeOf(
  draft: PlanDraft,
  slot: TaskSlot,
  task: Task,
): ReplacementCause | undefined {
  if (isStopped(task)) return 'exit'
  if (draft.situation.lostJoinIds.has(task.id)) return 'joined'
  // A global task cannot run elsewhere, so it waits for its node.
  if (slot.nodeId === '' && (onLostNode(draft, task) || isStuck(draft, slot, task))) return 'lost'
  if (isMoving(task) && task.move?.volumeMove) return 'move'
  const move = moveCauseOf(draft, task)
  if (move && !isRunningMigration(draft, task)) return move
  if (isOutdated(draft, task)) return 'update'
  return task.displaced && !isRunningMigration(draft, task) ? 'move' : undefined
}

function moveCauseOf(draft: PlanDraft, task: Task): ReplacementCause | undefined {
  if (onDrainedNode(draft, task)) return 'drain'
  if (violatesConstraints(draft, task) || draft.situation.unfitIds.has(task.id)) return 'unfit'
  return isMoving(task) || missedSlotData(draft, task) ? 'move' : undefined
}

/** Whether the task's node fails the constraints of its own revision. */
export function violatesConstraints(draft: PlanDraft, task: Task): boolean {
  const node = draft.node(task.nodeId)
  if (!node || !task.spec?.placement?.constraints.length) return false
  // A paused node keeps its replicas, and a move has its own time limit for placement.
  const isExempt = node.spec?.availability === NodeAvailability.PAUSE || !holdsResources(task)
  if (task.slot > 0 && isExempt) return false
  return !meetsOwnConstraints(task, draft.releasedFor(task), node)
}

/** Whether the task's node cannot start it, and another node can safely try instead. */
function isStuck(draft: PlanDraft, slot: TaskSlot, task: Task): boolean {
  if (!onUnableNode(draft, task) || task.awaitsMove !== '') return false
  if (task.desiredState === TaskState.READY && wanted(slot).some(isRunning)) return true
  return exclusiveReason(draft.service.spec, task.spec) === '' && mayRestart(task, slot.tasks)
}
