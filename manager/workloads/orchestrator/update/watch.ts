// Decides when the watch of a new revision ends, after which the revision has worked.
// @see docs/design/fallback.md
import type { Service, Task } from '../../../../proto/index.ts'
import { hasCrashed, isShortageVictim } from '../../../../services/task/crash.ts'
import { appliedAtMs, isDesired } from '../../../../services/task/task.ts'
import { isPaused, isUpdating } from '../../../../services/release/update.ts'
import {
  NO_WATCH,
  WATCH_MS,
  watchConfig,
  mayFailRevision,
} from '../../../../services/release/working-revision.ts'
import { hasDefaultMonitor } from '../../../../services/spec/default-monitor.ts'
import type { PlanDraft } from '../draft.ts'
import { onLostNode } from '../task-node.ts'
import { isRunning } from '../slots.ts'
import { runTimeMs } from '../../rollout/working.ts'
import { isOfNewRevision, isUnproven } from './blame.ts'

/** Whether crashes after the monitoring period can fail the revision. */
export function watchesCrashes(service: Service): boolean {
  const config = watchConfig(service)
  return config !== null && mayFailRevision(service) && hasDefaultMonitor(config)
}

/** Starts the last minute of the watch when the update has completed, and ends the watch. */
export function advanceWatch(draft: PlanDraft): void {
  const { service, nowMs } = draft
  const { watch } = service
  if (!watch || draft.isHeld || isPaused(service)) return
  if (watch.ended) return endWatch(draft)
  let { completedAtMs } = watch
  if (completedAtMs === 0) {
    if (isUpdating(service) || draft.isReturning) return
    // Scaling a failed revision to zero does not show that it works.
    if (service.rollbackVersion && service.spec?.replicated?.replicas === 0) return
    const desired = draft.tasks.filter(isDesired)
    const tasks = desired.filter(task => isOfNewRevision(draft, task))
    // A global update skips unavailable nodes, which is all of them after a leader change.
    if (tasks.length === 0 && desired.some(task => draft.runsWorking(task) && isRunning(task)))
      return
    if (tasks.length === 0) return draft.setService({ ...service, ...NO_WATCH })
    if (!watchesCrashes(service)) return endWatch(draft)
    if (!tasks.some(isRunning)) return
    completedAtMs = nowMs
  }
  completedAtMs = Math.max(completedAtMs, restartAfterExcuseMs(draft))
  const lacksProof = watchesCrashes(service) && isUnproven(draft)
  if (lacksProof) completedAtMs = Math.max(completedAtMs, runningSinceMs(draft))
  if (completedAtMs !== watch.completedAtMs)
    draft.setService({ ...service, watch: { ...watch, completedAtMs } })
  const endMs = completedAtMs + WATCH_MS
  if (nowMs < endMs) draft.due(endMs)
  // A node that returns resumes a global update, whose excused failures must stay excused.
  else if (!isUpdating(service) && !lacksProof) endWatch(draft)
}

/**
 * A revision that returns mostly errors, such as a maintenance page, is not undone after its watch.
 * But it does not replace the working revision until it serves requests.
 */
function endWatch(draft: PlanDraft): void {
  const { service, nowMs } = draft
  const { watch, workingSpec, spec } = service
  if (!watch?.doubtful || !workingSpec || !spec?.routes.length)
    return draft.setService({ ...service, ...NO_WATCH })
  if (watch.ended) return
  const completedAtMs = watch.completedAtMs || nowMs
  draft.setService({ ...service, watch: { ...watch, completedAtMs, ended: true } })
}

/**
 * Returns the latest restart of a new revision that a shortage of memory or a dependency's outage
 * has hit, or 0. The watch lasts for a minute from then, so that it cannot run out meanwhile.
 */
function restartAfterExcuseMs(draft: PlanDraft): number {
  const excusedAtMs = draft.service.watch?.excusedAtMs ?? 0
  const isHit = (task: Task): boolean =>
    (isShortageVictim(task) || (hasCrashed(task) && appliedAtMs(task) <= excusedAtMs)) &&
    isOfNewRevision(draft, task) &&
    runTimeMs(task, draft.nowMs) < WATCH_MS
  if (!draft.tasks.some(isHit)) return 0
  return draft.tasks
    .filter(task => isDesired(task) && task.crashCount > 0)
    .reduce((atMs, task) => Math.max(atMs, task.startAfterMs, task.status?.runningAtMs ?? 0), 0)
}

/** Returns when the longest-running task of the new revision started, or 0 if none is running. */
function runningSinceMs(draft: PlanDraft): number {
  const times = draft.tasks
    .filter(task => isRunning(task) && isOfNewRevision(draft, task) && !onLostNode(draft, task))
    .map(task => Math.max(task.status?.runningAtMs ?? 0, task.refreshedAtMs))
  return times.length > 0 ? times.reduce((a, b) => Math.min(a, b)) : 0
}
