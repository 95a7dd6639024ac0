// A running migration is not moved, because a second copy would work on the same database, and a
// rollback runs none.
import type { Task } from '../../../../proto/index.ts'
import { isExecuting, runsOnce } from '../../../../services/release/migrations.ts'
import type { PlanDraft } from '../draft.ts'
import { onLostNode } from '../task-node.ts'
import { isRollback } from '../../../../services/release/update.ts'

export function isRunningMigration(draft: PlanDraft, task: Task): boolean {
  const mayEnd = draft.isJob || task.spec?.restart?.condition
  if (!mayEnd || draft.service.spec?.schedule) return false
  return isExecuting(task) && !onLostNode(draft, task) && draft.situation.isMigration
}

/** Whether a rollback leaves the task without a successor. Older code may not fit the schema. */
export function isUndoneMigration(draft: PlanDraft, task: Task): boolean {
  const { service, situation } = draft
  if (!situation.isMigration || situation.generatesFiles || draft.isJob) return false
  return isRollback(service) && runsOnce(service.spec) && draft.isDirty(task)
}
