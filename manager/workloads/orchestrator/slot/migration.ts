// A running migration is not moved, because a second copy would work on the same database.
import type { Task } from '../../../../proto/index.ts'
import { isExecuting } from '../../../../services/model/migrations.ts'
import type { PlanDraft } from '../draft.ts'
import { onLostNode } from '../task-node.ts'

export function isRunningMigration(draft: PlanDraft, task: Task): boolean {
  const runsOnce = draft.isJob || task.spec?.restart?.condition
  if (!runsOnce || draft.service.spec?.schedule) return false
  return isExecuting(task) && !onLostNode(draft, task) && draft.situation.isMigration
}
