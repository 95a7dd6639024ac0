// An update that lowers a reservation releases the difference, and other tasks may take it. Holding
// it instead would stall a deploy that shrinks one service to make room for another.
// @see docs/design/fallback.md#which-revision-a-slot-runs
import { isRollback } from '../../../../services/release/update.ts'
import { demandOf } from '../../../../services/resource/demand.ts'
import { commonResources, fits } from '../../../../services/resource/resource.ts'
import type { PlanDraft } from '../draft.ts'
import { fitsNowhere, hasWaited } from '../slot/room.ts'
import { isRunning, type TaskSlot, wanted } from '../slots.ts'
import { isUnschedulable } from '../../../../services/task/task.ts'
import { isLastResort } from '../../../../services/release/working-revision.ts'

/** Gives a returning task that fits nowhere the CPU and memory reservations that its slot has. */
export function fitReturningTask(draft: PlanDraft, stored: TaskSlot): void {
  if (!stored.tasks.some(isUnschedulable)) return
  const slot = draft.reread(stored)
  const [task, others] = [wanted(slot).at(-1), wanted(slot).slice(0, -1)]
  const resources = task?.spec?.resources
  if (!task?.spec || !resources?.reservations || !isUnschedulable(task)) return
  if (task.specVersion !== draft.serviceOf(slot).meta?.specVersion) return
  // A stack's rollback deploys the earlier spec again.
  const hasRun = slot.tasks.some(each => each.status?.runningAtMs && !draft.isDirty(each))
  if (!hasRun && !draft.runsWorking(slot) && !isRollback(draft.service)) return
  // A rollback waits for room while a revision that works serves the slot.
  const isUrgent = draft.runsWorking(slot) || isLastResort(draft.service)
  if (!isUrgent && others.some(isRunning)) return
  const full = resources.reservations
  const last = slot.tasks.findLast(each => each !== task && each.nodeId !== '') ?? task
  const reservations = { ...commonResources(full, demandOf(last.spec)), generic: full.generic }
  if (fits(full, reservations) || !hasWaited(draft, task) || !fitsNowhere(draft, slot, task)) return
  const spec = { ...task.spec, resources: { ...resources, reservations } }
  const probe = { ...task, id: `${task.id}/lowered`, spec }
  if (draft.roomFor(task, others) === 'none' && draft.roomFor(probe, others) !== 'none')
    draft.setSpec(task, spec)
}
