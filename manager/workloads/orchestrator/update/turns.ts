// Chooses the slots with which an update continues. A slot counts towards `parallelism` until its
// new task has started or exited, and for the `delay` period after that.
import { taskLabel } from '../../../../services/task/task.ts'
import { crashText } from '../../../../services/task/crash.ts'
import type { PlanDraft } from '../draft.ts'
import { isRunning, keyOf, type SlotKey, wanted } from '../slots.ts'
import { excludedTurns, placementObstacle } from './excluded.ts'
import { parallelismOf } from './gaps.ts'
import type { SlotProgress } from './progress.ts'
import { earlierAttempt, isFailingSlot } from './retry.ts'
import { turnObstacle } from './wait.ts'
import { isBrokenMember } from '../slot/group.ts'
import { isLastResort } from '../../../../services/release/working-revision.ts'
import { type Task, type Wait, WaitReason } from '../../../../proto/index.ts'

export interface UpdateTurns {
  readonly turns: ReadonlySet<SlotKey>
  /** Why a slot cannot take its turn. */
  readonly wait: Wait | undefined
}

/** A slot that only needs new files gets them here, instead of a turn. */
export function chooseTurns(draft: PlanDraft, all: readonly SlotProgress[]): UpdateTurns {
  const progress = withEarlierAttempts(draft, all)
  const turns = new Set<SlotKey>(excludedTurns(draft))
  let free = parallelismOf(draft) - progress.filter(each => usesTurn(draft, each)).length
  let wait = placementObstacle(draft)
  for (const { slot, dirty, underWay, isUnplaced, givenUp, refreshable } of progress) {
    if (!dirty || underWay) continue
    if (givenUp) {
      wait ??= failureWait(draft, WaitReason.WAIT_NEXT_REVISION, givenUp)
      continue
    }
    if (!isUnplaced && free-- <= 0 && !isBrokenMember(draft, slot)) continue
    const obstacle = turnObstacle(draft, slot)
    if (refreshable.length > 0) for (const task of refreshable) draft.refresh(task)
    else if (obstacle) wait = obstacle
    else turns.add(keyOf(slot))
  }
  const failed = progress.find(p => p.keepsOldTask && p.failed)?.failed
  if (failed) wait ??= failureWait(draft, WaitReason.WAIT_NEW_TASK, failed)
  return { turns, wait }
}

function failureWait(draft: PlanDraft, reason: WaitReason, task: Task): Wait {
  const subject = taskLabel(task, draft.node(task.nodeId))
  return draft.waitFor(reason, { subject, detail: crashText(task) })
}

function usesTurn(draft: PlanDraft, progress: SlotProgress): boolean {
  const { dirty, underWay, isUnplaced, doneAtMs = -Infinity } = progress
  if (underWay) return !isUnplaced
  const restingUntilMs = doneAtMs + (draft.updateConfig?.delayMs ?? 0)
  if (dirty || draft.nowMs >= restingUntilMs) return false
  draft.due(restingUntilMs)
  return true
}

/** Adds the slots that an earlier attempt has left unfinished, and lists working slots last. */
function withEarlierAttempts(
  draft: PlanDraft,
  progress: readonly SlotProgress[],
): readonly SlotProgress[] {
  const all = progress.map(p => {
    if (p.dirty || p.underWay || isLastResort(draft.service)) return p
    const left = earlierAttempt(draft, p.slot)
    return left ? { ...p, dirty: left === 'failed', underWay: left === 'starting' } : p
  })
  const works = ({ slot }: SlotProgress): boolean =>
    wanted(slot).some(isRunning) && !isFailingSlot(slot)
  const working = Map.groupBy(all, works)
  return [...(working.get(false) ?? []), ...(working.get(true) ?? [])]
}
