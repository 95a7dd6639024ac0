// Collects the evidence on which an update is judged. @see docs/design/judge.md
import { UpdateFailureAction } from '../../../../proto/index.ts'
import { isWorkingMember } from '../../../../services/group/members.ts'
import { mayRestart } from '../../../../services/task/restart.ts'
import { isUpdating } from '../../../../services/release/update.ts'
import {
  isWatchOpen,
  mayFailRevision,
  servesErrors,
  watchEndMs,
} from '../../../../services/release/working-revision.ts'
import type { ReleaseEvidence, SlotEvidence } from '../../../../services/release/evidence.ts'
import type { PlanDraft } from '../draft.ts'
import type { TaskSlot } from '../slots.ts'
import { isCrash, isOfNewRevision, isUnproven } from './blame.ts'
import type { SlotProgress } from './progress.ts'
import { watchesCrashes } from './watch.ts'

export function updateEvidence(
  draft: PlanDraft,
  progress: readonly SlotProgress[],
): ReleaseEvidence {
  const { service, updateConfig, nowMs } = draft
  if (updateConfig?.failureAction === UpdateFailureAction.FAILURE_CONTINUE) return { slots: [] }
  const { watch } = service
  const isOpen = watch
    ? isWatchOpen(service) && (nowMs < (watchEndMs(service) ?? Infinity) || isUnproven(draft))
    : isUpdating(service)
  const mayFail = isOpen && mayFailRevision(service)
  const slots = mayFail && watch && watchesCrashes(service) ? progress.map(({ slot }) => slot) : []
  const isUpdated = ({ tasks }: TaskSlot): boolean =>
    tasks.some(task => isOfNewRevision(draft, task))
  return {
    slots: slots.map(slot => crashesIn(draft, slot)),
    update: {
      maxFailureRatio: updateConfig?.maxFailureRatio ?? 0,
      affectedSlots: progress.filter(p => p.dirty || p.underWay || p.doneAtMs !== undefined).length,
      updatedSlots: slots.filter(isUpdated).length,
      failedStarts: isUpdating(service) ? progress.flatMap(p => p.failed ?? []) : [],
      failedPeer: mayFail ? failedPeer(draft) : undefined,
      failingResponses: (mayFail && servesErrors(service) && watch?.responses) || undefined,
    },
  }
}

/** isCrash() applies the excuses itself, because it also chooses the slots that fall back. */
function crashesIn(draft: PlanDraft, slot: TaskSlot): SlotEvidence {
  const crashes = slot.tasks.filter(task => isCrash(draft, slot, task))
  return { crashes, abandoned: crashes.find(task => !mayRestart(task, slot.tasks)) }
}

/** A peer's failure stops the update only while that saves a working member of the old revision. */
function failedPeer(draft: PlanDraft): string | undefined {
  const name = draft.situation.failedPeer
  if (!name) return undefined
  const keepsOldMember = draft.tasks.some(
    task => isWorkingMember(task, draft.node(task.nodeId)) && draft.isDirty(task),
  )
  return keepsOldMember ? name : undefined
}
