// Stops all tasks that mount a volume with outdated driver options. A node can recreate the volume
// only when none of them runs there, so a rolling update would wait for its own later turns.
// @see docs/design/volumes.md#changed-driver-options
import { RolloutStage, type Task } from '../../../proto/index.ts'
import { rolloutOf } from '../../../services/model/rollout-record.ts'
import { isImageKnown } from '../../../services/model/standby.ts'
import { createdAtMs, isRunnable } from '../../../services/model/task.ts'
import { isPaused } from '../../../services/model/update.ts'
import { outdatedVolume } from '../../data/volumes/driver-options.ts'
import type { PlanDraft } from './draft.ts'
import { beginUpdate } from './update/step.ts'

/**
 * The slots are suspended as in a stopped stack, so that they start again in dependency order and
 * with the newest revision. Returns whether any task was stopped.
 */
export function releaseOutdatedVolumes(draft: PlanDraft): boolean {
  // A service whose rollout waits for a dependency must release the volume for that dependency.
  const { service, recreatedVolumes } = draft.situation
  if (recreatedVolumes.length === 0 || isPaused(service)) return false
  const spec = service.spec?.task ?? null
  const isOutdated = (task: Task): boolean =>
    outdatedVolume(task.spec, spec, recreatedVolumes) !== undefined
  // A later task with the old options is a deliberate return to the working revision.
  const sinceMs = changedAtMs(draft)
  const users = draft.tasks.filter(
    task => isRunnable(task) && createdAtMs(task) < sinceMs && isOutdated(task),
  )
  if (users.length === 0) return false
  const hasImage =
    isImageKnown({ spec }, users) ||
    draft.tasks.some(task => isRunnable(task) && task.status?.reason === 'awaiting-writer')
  if (!hasImage && !draft.isHeld) return false
  if (!draft.isJob) beginUpdate(draft)
  for (const task of users) {
    draft.stop(task, { cause: 'request' })
    draft.suspend(task)
  }
  return true
}

function changedAtMs({ situation, isHeld }: PlanDraft): number {
  const { stage, startedAtMs, updateStartedAtMs } = rolloutOf(situation.service)
  if (isHeld) return startedAtMs
  return stage === RolloutStage.STAGE_IDLE ? Infinity : updateStartedAtMs
}
