// A slot whose task has stopped first is in a gap until its successor runs. Turns limit how many
// successors an update creates, but those may all become prepared at once, so gaps are limited too.
import { type Task, UpdateOrder, WaitReason } from '../../../../proto/index.ts'
import { stopFirstCause, wasStoppedFirst } from '../../../../services/task/stop-cause.ts'
import { isFailure } from '../../../../services/task/restart.ts'
import { appliedAtMs, byAge, isDesired, taskLabel } from '../../../../services/task/task.ts'
import {
  mayFailRevision,
  servesErrors,
  VERDICT_WAIT_MS,
} from '../../../../services/release/working-revision.ts'
import { type GateContext, gapLimit, isStopFirstMove } from '../../../gate/handover.ts'
import type { PlanDraft } from '../draft.ts'
import { isServiceable } from '../global.ts'
import { isPaused } from '../../../../services/release/update.ts'
import { isRunning, type TaskSlot, wanted } from '../slots.ts'
import { isWorkingMember } from '../../../../services/group/members.ts'
import { runTimeMs } from '../../rollout/working.ts'
import { isOfNewRevision } from './blame.ts'
import { fileRollbackWait } from './wait.ts'

const RECHECK_MS = 500

/** Returns the check that precedes the group check. Each gap that it permits counts against the later ones. */
export function gapKeeper(
  draft: PlanDraft,
  slots: readonly TaskSlot[],
): GateContext['gapObstacle'] {
  let free: number | undefined
  let permitted: Task | undefined
  return handover => {
    const { cause, predecessor, successor } = handover
    const subject = taskLabel(successor, draft.node(successor.nodeId))
    const isDataMissing = draft.situation.missingDataIds.has(successor.id)
    if (isDataMissing || draft.situation.awaitsFileRollback) {
      draft.due(draft.nowMs + RECHECK_MS)
      return isDataMissing
        ? draft.waitFor(WaitReason.WAIT_MISSING_DATA, { subject })
        : fileRollbackWait(draft)
    }
    if (isStopFirstMove(handover, draft.service.spec, draft.situation.isFromFile))
      return mayMove(draft, slots, predecessor)
        ? undefined
        : draft.waitFor(WaitReason.WAIT_TURN, { subject })
    if (cause !== 'update') return undefined
    if (draft.isPausedAt(successor)) return draft.waitFor(WaitReason.WAIT_PAUSE)
    if (!isWorkingMember(predecessor, draft.node(predecessor.nodeId))) return undefined
    if (servesErrors(draft.service)) return undefined
    if (awaitsVerdict(draft)) return draft.waitFor(WaitReason.WAIT_VERDICT)
    free ??=
      gapLimit(draft.updateConfig) -
      slots.filter(slot => isServiceable(draft, slot) && isInGap(draft, slot)).length
    // The task that was permitted last may have been kept for its group.
    if (permitted && !isDesired(draft.latest(permitted))) free--
    permitted = free > 0 ? predecessor : undefined
    return permitted ? undefined : draft.waitFor(WaitReason.WAIT_TURN, { subject })
  }
}

/** A drain replaces all of a node's tasks at once, so the replicas that stop first take turns. */
function mayMove(draft: PlanDraft, slots: readonly TaskSlot[], task: Task): boolean {
  if (!draft.serves(task)) return true
  const gaps = slots.filter(slot => {
    const tasks = slot.tasks.map(each => draft.latest(each))
    // A slot that no node can run would hold up the others indefinitely.
    const placed = tasks.filter(each => isDesired(each) && each.nodeId !== '')
    if (placed.length === 0 || placed.some(each => draft.serves(each))) return false
    const stopped = tasks.findLast(wasStoppedFirst)
    // A slot whose successor has run and then ended is no longer waiting for this handover.
    const hasEnded = (each: Task): boolean => !isDesired(each) && Boolean(each.status?.runningAtMs)
    return stopped && !tasks.some(each => byAge(stopped, each) < 0 && hasEnded(each))
  })
  return gaps.length < gapLimit(draft.service.spec?.update)
}

/** While the first new tasks return mostly errors, the old ones are the only ones that work. */
function awaitsVerdict(draft: PlanDraft): boolean {
  const { service, nowMs } = draft
  if (!service.watch?.doubtful || isPaused(service) || !mayFailRevision(service)) return false
  const updated = draft.tasks.filter(task => isRunning(task) && isOfNewRevision(draft, task))
  if (updated.length === 0 || updated.some(task => runTimeMs(task, nowMs) >= VERDICT_WAIT_MS))
    return false
  draft.due(nowMs + RECHECK_MS)
  return true
}

export function parallelismOf({ updateConfig }: PlanDraft): number {
  return updateConfig?.parallelism === 0 ? Infinity : (updateConfig?.parallelism ?? 1)
}

/** A failure also ends a gap, because the update's failure action then decides. */
export function isInGap(draft: PlanDraft, slot: TaskSlot): boolean {
  const stopped = slot.tasks.findLast(task => stopFirstCause(task) === 'update')
  if (!stopped) return false
  const outdated = wanted(slot).filter(task => draft.isDirty(task))
  if (outdated.length === wanted(slot).length || outdated.some(isRunning)) return false
  return !slot.tasks
    .filter(task => byAge(stopped, task) < 0)
    .some(task => {
      if (isDesired(task) && isRunning(task)) return !startsFirst(draft) || draft.serves(task)
      const hasTried = isFailure(task) || Boolean(task.status?.runningAtMs)
      return hasTried && appliedAtMs(task) >= (stopped.leaving?.sinceMs ?? 0)
    })
}

function startsFirst({ updateConfig }: PlanDraft): boolean {
  return updateConfig?.order === UpdateOrder.START_FIRST
}
