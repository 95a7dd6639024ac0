// Classifies a slot's tasks, once for each decision.
import { type Task, TaskState } from '../../../../proto/index.ts'
import type { ReplacementCause } from '../../../../services/task/stop-cause.ts'
import { holdsResources } from '../../../../services/task/task.ts'
import type { GateContext } from '../../../gate/handover.ts'
import type { PlanDraft } from '../draft.ts'
import { isServiceable } from '../global.ts'
import { isRunning, mayBeRunning, type TaskSlot, wanted } from '../slots.ts'
import { causeOf } from './cause.ts'

/** A desired task, and why it has to be replaced, if it has. */
export interface SlotMember {
  readonly task: Task
  readonly cause: ReplacementCause | undefined
}

export interface SlotState {
  readonly draft: PlanDraft
  readonly gate: GateContext
  readonly slot: TaskSlot
  /** Oldest first. */
  readonly members: readonly SlotMember[]
  /** The newest task without a cause. In a slot that needs no change, it is the only task. */
  readonly successor: Task | undefined
  /** The task on a reachable node that holds the slot until the successor takes over. */
  readonly predecessor: SlotMember | undefined
  /** Whether the update may begin with this slot now. */
  readonly hasTurn: boolean
  /** False for a global slot whose node does not accept the service's tasks. */
  readonly acceptsTasks: boolean
}

export function classify(
  draft: PlanDraft,
  gate: GateContext,
  slot: TaskSlot,
  hasTurn: boolean,
): SlotState {
  // A resumed update also has turns for slots that are up to date, but have failed.
  const otherwise = hasTurn ? 'update' : undefined
  const members = wanted(slot).map(
    (task): SlotMember => ({ task, cause: causeOf(draft, slot, task) ?? otherwise }),
  )
  const successor = members.findLast(({ cause }) => cause === undefined)?.task
  const predecessor = members
    .filter(member => member.task !== successor && canHoldSlot(member, successor))
    .sort((a, b) => rankOf(draft, a) - rankOf(draft, b))
    .at(-1)
  const acceptsTasks = isServiceable(draft, slot)
  return { draft, gate, slot, members, successor, predecessor, hasTurn, acceptsTasks }
}

function canHoldSlot({ task, cause }: SlotMember, successor: Task | undefined): boolean {
  switch (cause) {
    case 'exit':
    case 'joined':
    case 'lost':
      return false
    case 'drain':
      return isRunning(task)
    case 'unfit':
      return mayBeRunning(task)
    case 'move':
    case 'update':
      return successor && mayBeRunning(successor) ? mayBeRunning(task) : holdsResources(task)
    case undefined:
      return isRunning(task) || (mayBeRunning(task) && successor?.desiredState === TaskState.READY)
  }
}

/** Prefers the task that is closer to serving, and then the one with less reason to leave. */
function rankOf(draft: PlanDraft, { task, cause }: SlotMember): number {
  // A running task is about to serve, so it is not given up for one that has to leave.
  const keepsServing = cause !== 'drain' && cause !== 'unfit' && draft.serves(task)
  const progress = [mayBeRunning(task), isRunning(task), keepsServing].filter(Boolean).length
  return (
    4 * progress + (cause === undefined ? 3 : cause === 'update' ? 2 : Number(cause !== 'unfit'))
  )
}
