// A change of constraints keeps the tasks whose node qualifies. The new constraints become their
// own, so a label that is removed later makes them unfit, and does not start an update.
import { make } from '../../../../proto/codec.ts'
import { type TaskSpec, v1 } from '../../../../proto/index.ts'
import { equal } from '../../../../runtime/equal.ts'
import { holdsResources, isDesired } from '../../../../services/task/task.ts'
import type { PlanDraft } from '../draft.ts'

export function adoptConstraints(draft: PlanDraft): void {
  if (draft.isHeld) return
  const constraints = draft.service.spec?.task?.placement?.constraints ?? []
  /** Tasks that share a spec object keep sharing one, which the log stores only once. */
  const adopted = new Map<TaskSpec, TaskSpec>()
  for (const task of draft.tasks) {
    const { spec } = task
    if (!spec || !isDesired(task) || !holdsResources(task) || draft.runsWorking(task)) continue
    if (equal(spec.placement?.constraints ?? [], constraints) || draft.isDirty(task)) continue
    const placement = make(v1.Placement, { ...spec.placement, constraints })
    const next = adopted.getOrInsertComputed(spec, () => ({ ...spec, placement }))
    draft.setSpec(task, next)
  }
}
