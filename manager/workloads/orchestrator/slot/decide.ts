// Makes the decision for each slot: which tasks stop, whether one is created, and which start.
// @see docs/design/replacement.md
import type { GateContext } from '../../../gate/handover.ts'
import { awaitsPredecessor } from '../../../gate/predecessors.ts'
import type { PlanDraft } from '../draft.ts'
import { cancelBlockedMove } from '../move.ts'
import { needsSidecarOf } from '../port-wait.ts'
import { keyOf, type SlotKey, type TaskSlot } from '../slots.ts'
import { gapKeeper } from '../update/gaps.ts'
import { reportStopFirst } from '../update/wait.ts'
import { endFallbacks } from './lost-node.ts'
import { fitsOnlyAfterStop, hasWaited } from './room.ts'
import { verdictOf } from './rules.ts'
import { mayStart } from './start.ts'
import { classify, type SlotMember, type SlotState } from './state.ts'
import { needsSuccessor, restartLabel, successorOf } from './successor.ts'
import { type Wait, WaitReason } from '../../../../proto/index.ts'
import { taskName } from '../../../../services/task/task.ts'
import { isLasting } from '../../../../services/wait/wait.ts'

/** These waits also hold up drains and moves, which have no update to report them. */
const TASK_WAITS: ReadonlySet<WaitReason> = new Set([
  WaitReason.WAIT_GROUP,
  WaitReason.WAIT_GROUP_NODE,
  WaitReason.WAIT_DEPENDENT,
  WaitReason.WAIT_DRAINED_MIGRATION,
])

/**
 * Returns what the first outdated task that has to stay is waiting for, if that is lasting.
 * @param turns the slots with which the update may begin now
 */
export function decideSlots(
  draft: PlanDraft,
  slots: readonly TaskSlot[],
  turns: ReadonlySet<SlotKey> = new Set(),
): Wait | undefined {
  const gate = gateContext(draft, slots)
  const waits = slots.map(slot => {
    cancelBlockedMove(draft, slot)
    return decideSlot(classify(draft, gate, draft.reread(slot), turns.has(keyOf(slot))))
  })
  return waits.find(Boolean)
}

function decideSlot(state: SlotState): Wait | undefined {
  const { draft } = state
  const kept: SlotMember[] = []
  let first: Wait | undefined
  let lacksRoom = false
  for (const member of state.members) {
    const row = verdictOf(member, state)
    const verdict = ('cause' in row && draft.stopIfSpared(member.task, row)) || row
    const wait = 'reason' in verdict ? verdict : undefined
    draft.setWait(member.task, wait && TASK_WAITS.has(wait.reason) ? wait : undefined)
    if (!('cause' in verdict)) {
      kept.push(member)
      if (wait && isLasting(wait, draft.nowMs) && draft.isDirty(member.task)) first ??= wait
      continue
    }
    if (verdict.lacksRoom) reportStopFirst(draft, member.task)
    lacksRoom ||= verdict.lacksRoom === true
  }

  const created = needsSuccessor(state, kept) ? [draft.create(successorOf(state))] : []
  const label = created.length > 0 ? restartLabel(state) : undefined
  if (label) draft.causes.push(label)

  for (const task of [...kept.map(member => member.task), ...(lacksRoom ? [] : created)])
    if (mayStart(state, kept, task)) draft.start(task)
  endFallbacks(draft, state.slot, created)
  if (lacksRoom || !first) return undefined
  // Most waits end before a user could read their reason.
  return !state.successor || hasWaited(draft, state.successor) ? first : undefined
}

function gateContext(draft: PlanDraft, slots: readonly TaskSlot[]): GateContext {
  const { sidecars, predecessors, lastHeldVersion } = draft.situation
  const keepGaps = gapKeeper(draft, slots)
  return {
    spec: draft.service.spec,
    isFromFile: draft.situation.isFromFile,
    updateConfig: draft.updateConfig,
    node: id => draft.node(id),
    serves: task => draft.serves(task),
    awaitsSidecar: ({ predecessor, successor }) => needsSidecarOf(successor, predecessor, sidecars),
    givesWay: ({ specVersion }) => lastHeldVersion > 0 && specVersion <= lastHeldVersion,
    fitsOnlyAfterStop: ({ cause, predecessor, successor }) =>
      cause !== 'lost' && fitsOnlyAfterStop(draft, successor, [predecessor]),
    // The gap would last until another service has stopped.
    gapObstacle: handover =>
      handover.cause === 'update' && awaitsPredecessor(predecessors, handover.successor)
        ? draft.waitFor(WaitReason.WAIT_START, { subject: taskName(handover.successor) })
        : keepGaps(handover),
  }
}
