import { isGlobal } from '../../../services/service/service.ts'
import { hasYielded } from '../../gate/predecessors.ts'
import { PlanDraft } from './draft.ts'
import { coverNodes } from './global.ts'
import { runJob } from './job.ts'
import { reconcileKeptVolumes } from './kept-volumes.ts'
import { runOnce } from './one-off.ts'
import type { ReconcilePlan, ReconcileInput } from './plan.ts'
import { scale } from './replicated.ts'
import { decideSlots } from './slot/decide.ts'
import { slotsOf } from './slots.ts'
import { stopForSteps } from './step-stop.ts'
import { awaitsStart, stopSlots } from './stopped.ts'
import { adoptConstraints } from './update/constraints.ts'
import { withMigrations } from './update/migration.ts'
import { fitReturningTask } from './update/return-room.ts'
import { chooseRevisions } from './update/slot-revision.ts'
import { stepUpdate } from './update/step.ts'
import { advanceWatch } from './update/watch.ts'
import { reportWait } from './update/wait.ts'
import { hasFormerMode } from '../../../services/task/outdated.ts'
import { releasedService } from '../../../services/release/rollout.ts'
import { awaitsFormerTasks, stopFormerTasks } from './former-mode.ts'

const PREDECESSOR_RECHECK_MS = 250

/**
 * Plans all changes to the tasks of one service: which slots it has, which of them an update may
 * change, and one decision for each slot. This is a pure function.
 * @see docs/design/replacement.md
 */
export function reconcile(input: ReconcileInput): ReconcilePlan {
  const service = withMigrations(input)
  if (service === input.service) return planOf(draftOf(input))
  const plan = planOf(draftOf({ ...input, service }))
  return { ...plan, service: plan.service ?? service }
}

function draftOf(input: ReconcileInput): PlanDraft {
  const released = releasedService(input.service)
  const former = input.tasks.filter(task => hasFormerMode(task, released))
  if (former.length === 0) return new PlanDraft(input)
  const tasks = input.tasks.filter(task => !hasFormerMode(task, released))
  const awaitsFormerMode = awaitsFormerTasks(input, former)
  return new PlanDraft({ ...input, tasks, awaitsFormerMode }, former)
}

function planOf(draft: PlanDraft): ReconcilePlan {
  const { spec } = draft.service
  // A service has no tasks while its first revision is waiting to be rolled out.
  if (!spec) return draft.plan()
  if (!draft.service.stopped && stopForSteps(draft, isGlobal(spec))) return draft.plan()
  if (!draft.service.stopped && awaitsStart(draft)) return draft.plan()
  if (draft.isHeld && hasYielded(draft.service) && !draft.service.stopped) return draft.plan()
  const { predecessors, awaitsFormerMode } = draft.situation
  if (predecessors.length > 0 || awaitsFormerMode) draft.due(draft.nowMs + PREDECESSOR_RECHECK_MS)
  reconcileKeptVolumes(draft)
  if (draft.service.oneOff) runOnce(draft, draft.service.oneOff)
  else if (draft.service.stopped) stopSlots(draft)
  else if (draft.isJob) runJob(draft, isGlobal(spec))
  else runService(draft, isGlobal(spec))
  stopFormerTasks(draft)
  return draft.plan()
}

function runService(draft: PlanDraft, global: boolean): void {
  if (global) coverNodes(draft)
  else scale(draft)
  adoptConstraints(draft)
  const slots = slotsOf(draft, global)
  const update = stepUpdate(draft, slots)
  // A rollback changes the spec version in the store, so the tasks for the restored spec are
  // created in the next reconciliation.
  if (draft.rolledBack) return
  const wait = decideSlots(draft, slots, chooseRevisions(draft, slots, update?.turns))
  for (const slot of slots) fitReturningTask(draft, slot)
  if (update) reportWait(draft, update.wait ?? wait)
  advanceWatch(draft)
}
