// Decides when a task with desired state READY is started.
import { type Task, TaskState } from '../../../../proto/index.ts'
import { isEngineDown } from '../../../../services/node/node.ts'
import { overlapConflict } from '../../../../services/task/overlap.ts'
import { stopDeadlineMs } from '../../../../services/task/withdrawal.ts'
import { byAge, createdAtMs, holdsResources, isDesired } from '../../../../services/task/task.ts'
import { isWrittenOff, orderOf } from '../../../gate/handover.ts'
import { isFromFuture } from '../draft.ts'
import { isStopped } from '../slots.ts'
import type { SlotMember, SlotState } from './state.ts'
import { awaitsUnfencedWriter } from './lost-node.ts'
import { hasOvercomeRejection } from './retry.ts'

/** How long a slot waits for a stopping task with which its next task may overlap. */
const OVERLAP_AFTER_MS = 60_000

/** @param kept the members that the decision has not stopped */
export function mayStart(state: SlotState, kept: readonly SlotMember[], task: Task): boolean {
  const { draft } = state
  // The volume mover starts such a task. See manager/data/volumes/move/successors.ts.
  if (task.desiredState !== TaskState.READY || isStopped(task) || task.awaitsMove) return false
  const isDelayed = draft.nowMs < task.startAfterMs && !isFromFuture(draft, task)
  if (isDelayed && !hasOvercomeRejection(state, task)) {
    draft.due(task.startAfterMs)
    return false
  }
  if (awaitsUnfencedWriter(draft, state.slot, task)) return false
  const holders = kept.filter(
    other => other.task !== task && other.task !== state.successor && other.cause !== 'exit',
  )
  if (!holders.every(holder => mayStartBeside(state, holder, task))) return false
  return !awaitsStop(state, task, holders.length > 0)
}

function mayStartBeside(state: SlotState, holder: SlotMember, successor: Task): boolean {
  const { task: predecessor, cause } = holder
  if (!cause || !orderOf({ cause, predecessor, successor }, state.gate).overlaps) return false
  // A stored task may be placed in its predecessor's room, and a lost node may return first.
  const isNew = !state.members.some(({ task }) => task === successor)
  return holdsResources(successor) || (isNew && cause !== 'lost')
}

/** @param overlaps whether the task starts beside its predecessor anyway */
function awaitsStop({ draft, gate, slot }: SlotState, task: Task, overlaps: boolean): boolean {
  const stopping = [...slot.tasks, ...slot.leaving]
    .map(other => draft.latest(other))
    .filter(other => !isDesired(other) && holdsResources(other))
    .filter(other => other.nodeId === task.nodeId || !isWrittenOff(other, draft.node(other.nodeId)))
  if (stopping.some(other => overlapConflict(gate.spec, other, task))) return true
  // A node cannot stop a task without its engine, so waiting would only stall the slot. Waiting is
  // also pointless once a newer task has run beside the stopping one.
  const awaited = stopping
    .filter(other => !isEngineDown(draft.node(other.nodeId)))
    .filter(other => !slot.tasks.some(next => byAge(other, next) < 0 && hasStarted(next)))
  if (overlaps || awaited.length === 0) return false
  if (isFromFuture(draft, task)) return true
  // A new leader restarts the timeout, because its clock may be ahead of the previous leader's.
  const ledSinceMs = draft.nowMs - draft.situation.ledForMs
  // The timeout belongs to the stopping task, unless that has no record of when it began to stop.
  const sinceMs = awaited.every(({ leaving }) => leaving) ? 0 : createdAtMs(task)
  const times = [sinceMs, ledSinceMs, ...awaited.map(stopDeadlineMs)]
  const limitMs = Math.max(...times) + OVERLAP_AFTER_MS
  if (draft.nowMs < limitMs) draft.due(limitMs)
  return draft.nowMs < limitMs
}

function hasStarted({ status }: Task): boolean {
  return Boolean(status?.runningAtMs) || status?.state === TaskState.FAILED
}
