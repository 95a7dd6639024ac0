// Begins, pauses, rolls back and completes rolling updates. An update stops and creates no tasks.
// It gives slots their turn.
import {
  WaitReason,
  RolloutCode,
  RolloutStage,
  type Task,
  type UpdateConfig,
} from '../../../../proto/index.ts'
import { CONFIRM_LIMIT_MS } from '../../../../services/release/monitor.ts'
import { rolloutOf } from '../../../../services/release/rollout-record.ts'
import { reasonOf } from '../../../../services/release/rollout-text.ts'
import { isRunnable, isDesired, taskName } from '../../../../services/task/task.ts'
import { isPaused, isRollback, isUpdating } from '../../../../services/release/update.ts'
import { revertTarget } from '../../../../services/release/revert-target.ts'
import {
  type ReleaseCause,
  releaseCauseText,
  taskOfCause,
} from '../../../../services/release/cause.ts'
import { judge } from '../../../../services/release/judge.ts'
import { RELEASE_POLICIES } from '../../../../services/release/policies.ts'
import { type RolloutEvent, transition } from '../../rollout/machine.ts'
import type { PlanDraft } from '../draft.ts'
import { isServiceable, skippedNodesText } from '../global.ts'
import { type TaskSlot, wanted } from '../slots.ts'
import { excludedTasks } from './excluded.ts'
import { awaitsSuccessor, progressOf, reachedAtMs, type SlotProgress } from './progress.ts'
import { chooseTurns, type UpdateTurns } from './turns.ts'
import { completionObstacle, fileRollbackWait, reportWait } from './wait.ts'
import { updateEvidence } from './evidence.ts'
import { failsHealthCheck } from '../../../../services/group/health.ts'
import { hasMovedPort } from '../../../../services/routes/moving.ts'
import { rollsBackOnFailure } from '../../rollout/failure-action.ts'

const FILES_RECHECK_MS = 500

/** Returns undefined unless the update has slots left to change, and may change them. */
export function stepUpdate(draft: PlanDraft, all: readonly TaskSlot[]): UpdateTurns | undefined {
  if (draft.isHeld || isPaused(draft.service)) return undefined
  const hasFormer = draft.formerTasks.some(isRunnable)
  // The tasks of a former mode belong to no slot, so no slot's progress would begin the update.
  if (hasFormer && rolloutOf(draft.service).stage === RolloutStage.STAGE_IDLE)
    raise(draft, { kind: 'replace' })
  if (isUpToDate(draft, all)) return undefined
  const progress = all.filter(slot => isServiceable(draft, slot)).map(s => progressOf(draft, s))
  // A crashed task counts, because the working revision restarts there until the node's turn.
  const hasExcluded = excludedTasks(draft).some(task => isDesired(task) && draft.isDirty(task))
  if (!isUpdating(draft.service) && (hasExcluded || needsUpdate(draft, progress)))
    raise(draft, { kind: 'replace' })
  const cause = judge(updateEvidence(draft, progress), RELEASE_POLICIES.update)
  if (cause) fail(draft, cause)
  if (cause || !isUpdating(draft.service)) return undefined
  if (hasFormer && progress.length === 0 && draft.service.spec?.mode === 'global')
    reportWait(draft, draft.waitFor(WaitReason.WAIT_CONSTRAINTS))
  else if (!hasExcluded && isDone(progress)) complete(draft, progress, draft.updateConfig)
  else if (draft.situation.awaitsFileRollback) {
    draft.due(draft.nowMs + FILES_RECHECK_MS)
    reportWait(draft, fileRollbackWait(draft))
  } else return chooseTurns(draft, progress)
  return undefined
}

/** Whether there is no update to begin, continue or judge, so that no slot's progress matters. */
function isUpToDate({ service }: PlanDraft, slots: readonly TaskSlot[]): boolean {
  if (isUpdating(service) || service.watch) return false
  const isCurrent = (task: Task): boolean =>
    task.specVersion === service.meta?.specVersion &&
    task.refreshedAtMs === 0 &&
    !hasMovedPort(task, service)
  return slots.map(wanted).every(live => live.length > 0 && live.every(isCurrent))
}

/**
 * Scaling and reverting a later revision reset the update status, and a global update may have to
 * skip every outdated task. The status must still show that outdated tasks are running.
 */
function needsUpdate(draft: PlanDraft, progress: readonly SlotProgress[]): boolean {
  const isIdle = rolloutOf(draft.service).stage === RolloutStage.STAGE_IDLE
  const hasOutdated = ({ slot }: SlotProgress): boolean => wanted(slot).some(t => draft.isDirty(t))
  if (isIdle && (progress.some(hasOutdated) || skippedNodesText(draft) !== '')) return true
  return progress.some(p => p.dirty || (p.underWay && awaitsSuccessor(draft, p.slot)))
}

/** A replica for which the cluster has no room does not hold up a revision that runs elsewhere. */
function isDone(progress: readonly SlotProgress[]): boolean {
  const runsSomewhere = progress.some(p => p.doneAtMs !== undefined)
  return progress.every(
    p => !p.dirty && !p.keepsOldTask && (!p.underWay || (p.isUnplaced && runsSomewhere)),
  )
}

/** Pauses or rolls back the update, even if it had already completed. */
function fail(draft: PlanDraft, cause: ReleaseCause): void {
  if (!isUpdating(draft.service) && !isRollback(draft.service)) raise(draft, { kind: 'replace' })
  const { service, updateConfig, situation } = draft
  const failure = {
    taskId: taskOfCause(cause)?.id ?? '',
    failure: releaseCauseText(cause),
    ...(cause.kind === 'failedPeer' && { name: cause.service }),
  }
  const mayRollBack = rollsBackOnFailure(service, updateConfig)
  const target = revertTarget(service)
  const missing = service.previousSpec
    ? 'another service has taken over what its previous spec needs'
    : 'the service has no previous spec'
  const obstacle = (): string | undefined => (target ? situation.portConflict(target) : missing)
  const detail = mayRollBack ? obstacle() : ''
  if (detail === undefined) {
    draft.rolledBack = true
    raise(draft, { kind: 'fail', reason: reasonOf(RolloutCode.ROLLED_BACK_BY_FAILURE, failure) })
  } else {
    const reason = reasonOf(RolloutCode.PAUSED_BY_FAILURE, { ...failure, detail })
    raise(draft, { kind: 'pause', reason })
  }
}

function raise(draft: PlanDraft, event: RolloutEvent): void {
  const next = transition(draft.service, event, draft.nowMs)
  if (next !== draft.service) draft.setService(next)
}

/**
 * Completes the update after a final monitoring period, once the agents have confirmed that the new
 * tasks ran for that long.
 */
function complete(
  draft: PlanDraft,
  progress: readonly SlotProgress[],
  config: UpdateConfig | null | undefined,
): void {
  const obstacle = completionObstacle(
    draft,
    progress.map(p => p.slot),
  )
  reportWait(draft, obstacle)
  if (obstacle) return
  const delayMs = config?.delayMs ?? 0
  const monitorMs = config?.monitorMs ?? 0
  const lastMs = Math.max(-Infinity, ...progress.flatMap(p => p.doneAtMs ?? []))
  const atMs = lastMs + (delayMs >= monitorMs && delayMs > 0 ? delayMs + 1_000 : monitorMs)
  if (draft.nowMs < atMs) return draft.due(atMs)
  const monitored = monitorMs > 0 ? progress.flatMap(p => p.monitored ?? []) : []
  // An unhealthy member of a group has yet to recover or fail.
  if (monitored.some(failsHealthCheck)) return draft.due(draft.nowMs + CONFIRM_LIMIT_MS)
  const limitMs = Math.max(0, ...monitored.map(confirmationLimitMs))
  if (monitored.length > 0 && draft.nowMs < limitMs) return draft.due(limitMs)
  const reason = reasonOf(RolloutCode.TASKS_REPLACED, {
    names: monitored.map(taskName),
    detail: skippedNodesText(draft),
  })
  raise(draft, { kind: 'complete', reason })
}

/**
 * Returns the deadline for the agent to confirm that the task ran for its whole monitoring period.
 */
function confirmationLimitMs(task: Task): number {
  return (reachedAtMs(task) ?? 0) + task.monitorMs + CONFIRM_LIMIT_MS
}
