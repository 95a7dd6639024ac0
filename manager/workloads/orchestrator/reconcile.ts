import { isGlobal, isJob } from '../../../services/model/service.ts'
import { stopDisplaced } from './displaced.ts'
import { PlanDraft } from './draft.ts'
import type { ReconcilePlan, ReconcileInput } from './plan.ts'
import { reconcileGlobal, isServiceable } from './global.ts'
import { runJob } from './job.ts'
import { moveSlot } from './move.ts'
import { promoteSlot } from './promote.ts'
import { scale } from './replicated.ts'
import { restartSlot } from './restart.ts'
import { settleSlot } from './settle-slot.ts'
import { slotsOf } from './slots.ts'
import { awaitsStart, stopSlots } from './stopped.ts'
import { endFallbacks, resolveTakeovers } from './takeover.ts'
import { stepUpdate } from './update.ts'
import { reconcileKeptVolumes } from './kept-volumes.ts'
import { runOnce } from './one-off.ts'

const ROUNDS_MAX = 8

/**
 * Plans all changes to the tasks of one service: scaling, replacements, promotions and update
 * progress. This is a pure function. Once the plan has been applied, a second call with the same
 * timestamp returns an empty plan.
 */
export function reconcile(input: ReconcileInput): ReconcilePlan {
  const draft = new PlanDraft(input)
  const { spec } = draft.service
  // A service has no tasks while its first revision is waiting to be rolled out.
  if (!spec) return draft.plan()
  if (!draft.service.stopped && awaitsStart(draft)) return draft.plan()
  for (let round = 0; round < ROUNDS_MAX; round++) {
    const before = draft.writes
    draft.beginRound()
    reconcileKeptVolumes(draft)
    if (draft.service.oneOff) runOnce(draft, draft.service.oneOff)
    else if (draft.service.stopped) stopSlots(draft)
    else if (isJob(spec)) runJob(draft, isGlobal(spec))
    else runRound(draft, isGlobal(spec))
    if (draft.writes === before || draft.rolledBack) break
  }
  return draft.plan()
}

function runRound(draft: PlanDraft, global: boolean): void {
  if (global) reconcileGlobal(draft)
  else {
    scale(draft)
    for (const slot of slotsOf(draft, false)) resolveTakeovers(draft, slot)
  }
  const changeable = () =>
    slotsOf(draft, global).filter(slot => !global || isServiceable(draft, slot))
  for (const slot of changeable())
    if (global || !moveSlot(draft, slot)) restartSlot(draft, slot, global)
  if (!draft.isHeld) stepUpdate(draft, changeable())
  // A rollback changes the spec version in the store, so the tasks for the restored spec are
  // created in the next reconciliation.
  if (draft.rolledBack) return
  for (const slot of changeable()) stopDisplaced(draft, slot)
  for (const slot of slotsOf(draft, global)) settleSlot(draft, slot)
  for (const slot of slotsOf(draft, global)) {
    endFallbacks(draft, slot)
    promoteSlot(draft, slot)
  }
}
