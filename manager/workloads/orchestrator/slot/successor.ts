// Decides whether a slot gets a new task.
import { type Task, TaskState } from '../../../../proto/index.ts'
import { lastHolder, willBeReplaced } from '../../../../services/task/restart.ts'
import { observedState } from '../../../../services/task/task.ts'
import type { PlanDraft } from '../draft.ts'
import type { NewTask } from '../new-task.ts'
import { onDrainedNode, onLostNode } from '../task-node.ts'
import type { RestartCause } from '../plan.ts'
import { isRunning, mayBeRunning } from '../slots.ts'
import { awaitsReturn } from './lost-node.ts'
import { backoffMs, crashesSoFar, hasFinished, triesAgain } from './retry.ts'
import type { SlotMember, SlotState } from './state.ts'
import { isUndoneMigration } from './migration.ts'

/** @param kept the members that the decision has not stopped */
export function needsSuccessor(state: SlotState, kept: readonly SlotMember[]): boolean {
  const { draft, slot, members, predecessor } = state
  if (!state.acceptsTasks || kept.some(({ cause }) => !cause || cause === 'exit')) return false
  const last = members.at(-1)?.task ?? lastHolder(slot.tasks)
  if (last && isUndoneMigration(draft, last)) return false
  if (state.hasTurn) return true
  const stopped = members.filter(member => !kept.includes(member))
  const holder = kept.find(member => member === predecessor) ?? kept.at(-1)
  if (!holder) return isRestarted(state, hasFinished(state) ? [] : stopped)
  if (holder.cause === 'lost')
    return !kept.some(({ task }) => awaitsReturn(draft, slot, task)) && isRestarted(state, stopped)
  if (holder.cause === 'move') return isRunning(holder.task)
  if (holder.cause !== 'update') return true
  // A slot whose successor has just ended is still in its turn.
  return stopped.some(({ task, cause }) =>
    cause === 'exit' ? triesAgain(state, task) : !draft.isDirty(task) && !draft.isPausedAt(slot),
  )
}

/** The restart policy does not apply to a task that was never allowed to start. */
function isRestarted({ draft, slot }: SlotState, stopped: readonly SlotMember[]): boolean {
  if (stopped.some(({ task, cause }) => cause !== 'exit' && !mayBeRunning(task))) return true
  const { tasks } = draft.reread(slot)
  const last = stopped.map(({ task }) => draft.latest(task)).concat(lastHolder(tasks) ?? [])
  return last.some(task => willBeReplaced(task, tasks))
}

/** Describes the slot's next task, which is only prepared until start.ts starts it. */
export function successorOf(state: SlotState): NewTask {
  const { draft, slot, members, predecessor, hasTurn } = state
  const last = members.at(-1)?.task ?? slot.tasks.at(-1)
  const hasExited = last && members.at(-1)?.cause === 'exit' && !predecessor && !hasTurn
  const isDelayed = hasExited && !onLostNode(draft, last) && !onDrainedNode(draft, last)
  const delayMs = isDelayed ? backoffMs(state, last) : 0
  const move = predecessor?.cause === 'move' ? predecessor.task.move : null
  return {
    slot: slot.slot,
    nodeId: move?.nodeId ?? slot.nodeId,
    desired: TaskState.READY,
    startAfterMs: delayMs === 0 ? 0 : draft.nowMs + delayMs,
    crashCount: last && !move ? crashesSoFar(draft, last) : 0,
    awaitsMove: move?.volumeMove ?? '',
  }
}

/** Returns the label with which the new task is counted in `skein_task_restarts_total`, if it is. */
export function restartLabel({
  draft,
  slot,
  members,
  hasTurn,
}: SlotState): RestartCause | undefined {
  const last = members.at(-1)
  if (!last) return slot.tasks.at(-1)?.eviction ? 'eviction' : hasTurn ? 'update' : 'exit'
  if (last.cause === 'exit') return exitLabel(draft, last.task)
  if (last.cause === 'move') return last.task.move?.volumeMove ? undefined : 'rebalance'
  return last.cause && LABELS[last.cause]
}

const LABELS = {
  joined: 'joined_task',
  lost: 'node_down',
  drain: 'drain',
  unfit: 'rejected',
  update: 'update',
} as const

function exitLabel(draft: PlanDraft, task: Task): RestartCause {
  if (observedState(task) === TaskState.ORPHANED) return 'node_down'
  if (onDrainedNode(draft, task)) return 'drain'
  if (observedState(task) === TaskState.REJECTED) return 'rejected'
  if (task.status?.container?.oomKilled) return 'oom'
  return task.status?.container?.health === 'unhealthy' ? 'unhealthy' : 'exit'
}
