// Decides whether a new revision has failed or has worked.
// @see docs/design/fallback.md#when-a-revision-fails
import { type Task, UpdateFailureAction } from '../../../../proto/index.ts'
import { pluralize } from '../../../../services/format/counted.ts'
import { hasCrashed, isShortageVictim, LOOP_FROM } from '../../../../services/model/crash.ts'
import { isWorkingMember } from '../../../../services/model/group-members.ts'
import { isHealthOverdue } from '../../../../services/model/first-health.ts'
import { hasFailedToListen } from '../../../../services/model/listening.ts'
import { mayRestart } from '../../../../services/model/restart.ts'
import { appliedAtMs, isDesired } from '../../../../services/model/task.ts'
import { isPaused, isUpdating } from '../../../../services/model/update.ts'
import {
  NO_WATCH,
  WATCH_MS,
  watchConfig,
  watchEndMs,
  mayFailRevision,
  servesErrors,
} from '../../../../services/model/working-revision.ts'
import { hasDefaultMonitor } from '../../../../services/spec/default-monitor.ts'
import type { PlanDraft } from '../draft.ts'
import { onLostNode } from '../task-node.ts'
import { isRunning, type TaskSlot } from '../slots.ts'
import { runTimeMs } from '../../rollout/working.ts'
import { isCrash, isOfNewRevision, isUnproven } from './blame.ts'
import type { SlotProgress } from './progress.ts'
import { failureText } from '../../../../services/model/failure-text.ts'

export interface RevisionFailure {
  /** Empty if the revision has failed for its responses, or on another service. */
  readonly taskId: string
  readonly failure: string
  /** The service of the same group on which the release has failed. */
  readonly name?: string
}

export function revisionFailure(
  draft: PlanDraft,
  progress: readonly SlotProgress[],
): RevisionFailure | undefined {
  const { service, updateConfig, nowMs } = draft
  if (updateConfig?.failureAction === UpdateFailureAction.FAILURE_CONTINUE) return undefined
  const early = isUpdating(service) ? earlyFailure(draft, progress) : undefined
  if (early) return { taskId: early.id, failure: `a new task ${failureText(early)}` }
  if (!mayFailRevision(service)) return undefined
  if (!service.watch) return isUpdating(service) ? peerFailure(draft) : undefined
  if (service.watch.ended) return undefined
  const { failedSuccessor } = service.watch
  if (failedSuccessor)
    return { taskId: '', failure: `${failedSuccessor} failed after taking over its route` }
  const endMs = watchEndMs(service) ?? Infinity
  if (nowMs >= endMs && !isUnproven(draft)) return undefined
  const shared = peerFailure(draft)
  if (shared) return shared
  const { total = 0, errors = 0 } = service.watch.responses ?? {}
  if (servesErrors(service))
    return {
      taskId: '',
      failure: `${errors} of ${total} responses of the new tasks were 5xx errors`,
    }
  return isWatched(draft)
    ? repeatedCrashes(
        draft,
        progress.map(({ slot }) => slot),
      )
    : undefined
}

function peerFailure(draft: PlanDraft): RevisionFailure | undefined {
  const name = draft.situation.failedPeer
  if (!name || !keepsOldMember(draft)) return undefined
  return { taskId: '', name, failure: `the update of ${name} in the same group failed` }
}

function keepsOldMember(draft: PlanDraft): boolean {
  return draft.tasks.some(
    task => isWorkingMember(task, draft.node(task.nodeId)) && draft.isDirty(task),
  )
}

function earlyFailure(draft: PlanDraft, progress: readonly SlotProgress[]): Task | undefined {
  const failures = progress.flatMap(p => p.failed ?? [])
  const touched = progress.filter(p => p.dirty || p.underWay || p.doneAtMs !== undefined).length
  // A task that is stuck starting is never restarted, so tolerating it would stall the update.
  return isTolerated(draft, failures.length, touched)
    ? failures.find(task => hasFailedToListen(task) || isHealthOverdue(task))
    : failures[0]
}

function repeatedCrashes(
  draft: PlanDraft,
  slots: readonly TaskSlot[],
): RevisionFailure | undefined {
  const updated = slots.filter(slot => slot.tasks.some(task => isOfNewRevision(draft, task)))
  const crashed = updated
    .map(slot => ({ slot, crashes: slot.tasks.filter(task => isCrash(draft, slot, task)) }))
    .filter(({ crashes }) => crashes.length > 0)
  const isLasting = crashed.some(
    ({ slot, crashes }) =>
      crashes.length >= LOOP_FROM || crashes.some(task => !mayRestart(task, slot.tasks)),
  )
  const isWidespread = crashed.length >= Math.max(2, updated.length / 2)
  const all = crashed.flatMap(({ crashes }) => crashes)
  const last = all.at(-1)
  if (!last || !(isLasting || isWidespread) || isTolerated(draft, crashed.length, slots.length))
    return undefined
  const failure = `${pluralize(all.length, 'new task')} failed within a minute of starting; the last one ${failureText(last)}`
  return { taskId: last.id, failure }
}

function isTolerated({ updateConfig }: PlanDraft, failed: number, all: number): boolean {
  return failed / Math.max(1, all) <= (updateConfig?.maxFailureRatio ?? 0)
}

function isWatched({ service }: PlanDraft): boolean {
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
    if (!isWatched(draft)) return endWatch(draft)
    if (!tasks.some(isRunning)) return
    completedAtMs = nowMs
  }
  completedAtMs = Math.max(completedAtMs, restartAfterExcuseMs(draft))
  const lacksProof = isWatched(draft) && isUnproven(draft)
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
