// A running migration is not moved, because a second copy would work on the same database.
import { RestartCondition, type Task } from '../../../../proto/index.ts'
import { isExecuting, migrationDeadlineMs } from '../../../../services/model/migrations.ts'
import { onDrainedNode, onLostNode, type PlanDraft } from '../draft.ts'
import type { Verdict } from './rules.ts'
import type { SlotMember, SlotState } from './state.ts'

export function isRunningMigration(draft: PlanDraft, task: Task): boolean {
  if (!task.spec?.restart?.condition || draft.service.spec?.schedule) return false
  return isExecuting(task) && !onLostNode(draft, task) && draft.situation.isMigration?.() === true
}

/** A drain waits for a migration, and then stops it before another copy can start. */
export function drainedMigration(
  { task, cause }: SlotMember,
  { draft, hasTurn }: SlotState,
): Verdict | undefined {
  if (
    hasTurn ||
    cause === 'lost' ||
    !onDrainedNode(draft, task) ||
    !isRunningMigration(draft, task)
  )
    return undefined
  if (draft.nowMs >= migrationDeadlineMs(task)) {
    const isFinal = task.spec?.restart?.condition === RestartCondition.NONE
    return { cause: 'drain', ...(!isFinal && { stopFirst: 'a migration must run only once' }) }
  }
  draft.due(migrationDeadlineMs(task))
  return { waitsFor: 'waiting up to ten minutes for this migration to end', isForGroup: true }
}
