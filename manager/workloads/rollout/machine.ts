// The state machine for updates, rollbacks and their phases (docs/design/rollout.md). Admission,
// the orchestrator, the rollout loop and the API never change the state directly; they raise
// events.
import {
  type Rollout,
  RolloutCode,
  type RolloutReason,
  RolloutStage as Stage,
  RolloutVerdict,
  type Service,
  type ServiceSpec,
} from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { NO_ROLLOUT, recordOf, rolloutOf } from '../../../services/release/rollout-record.ts'
import { reasonOf, reasonText } from '../../../services/release/rollout-text.ts'
import { isJob } from '../../../services/service/service.ts'
import { beginRun, runsWith } from '../schedules/runs.ts'
import { carriedScaling } from '../../../services/service/autoscale.ts'
import { isRolloutHeld, releasedService } from '../../../services/release/rollout.ts'
import { revertTarget } from '../../../services/release/revert-target.ts'
import { behavesAlike, hasSameImage } from '../../../services/release/same-tasks.ts'
import {
  hasFailedRevision,
  NO_WATCH,
  restartedWatch,
} from '../../../services/release/working-revision.ts'

/** The result of checking the current phase. */
export type RolloutStep =
  | {
      readonly kind: 'wait'
      readonly reason?: RolloutReason
      readonly canary?: Pick<Rollout, 'canarySlot' | 'canarySlots' | 'runningAtMs'>
      /** When the phase's timeout expires, in Unix ms. */
      readonly dueAtMs?: number | undefined
    }
  /** The phase has succeeded. `reason`, if set, is the result to record in the history. */
  | { readonly kind: 'pass'; readonly reason?: RolloutReason }
  | {
      readonly kind: 'fail'
      readonly reason: RolloutReason
      readonly logLines?: readonly string[] | undefined
    }

export type RolloutEvent =
  | RolloutStep
  /**
   * A new spec was accepted. The kind is `begin` if the spec has rollout phases, `supersede` if it
   * has none, and `amend` if it does not require replacing any tasks.
   */
  | { readonly kind: 'begin' | 'supersede' | 'amend' }
  /** The orchestrator is replacing tasks. */
  | { readonly kind: 'replace'; readonly reason?: RolloutReason }
  | { readonly kind: 'complete' | 'pause'; readonly reason: RolloutReason }
  | { readonly kind: 'resume' }
  /** The spec that was just accepted only restarts the tasks, or starts a sealed copy's. */
  | { readonly kind: 'restart' }
  /** The service's stack was started after a stop. */
  | { readonly kind: 'start' }
  /** A rollback to an earlier spec. It has a `cause` unless a user has requested it. */
  | {
      readonly kind: 'rollBack'
      readonly spec: ServiceSpec
      readonly message: string
      readonly cause?: string
    }

/** The fields that a transition changes. The derived fields of `rollout` are not computed yet. */
type Next = Partial<Service> & { readonly rollout: Rollout }

const NO_UPDATE = { pause: null, updateReason: null, updateStartedAtMs: 0, updateCompletedAtMs: 0 }
const NO_CANARY = { canarySlot: 0, canarySlots: 0 }

/** Returns the service after an event, or the same object if the event changes nothing. */
export function transition(service: Service, event: RolloutEvent, nowMs: number): Service {
  const rollout = rolloutOf(service)
  const next = apply(service, rollout, event, nowMs)
  const record = recordOf(next.rollout)
  if (!next.spec && equal(record.rollout, rollout)) return service
  const scaling = next.spec ? carriedScaling(service, next.spec) : service.scaling
  const result = withFileChange(service, { ...service, ...next, ...record, scaling }, event, nowMs)
  return { ...result, ...watchAfter(service, result, nowMs), ...runsAfter(service, result, nowMs) }
}

/**
 * Updates `filesChangedAtMs`. After a failed update, the new files are still in the volume, so the
 * next attempt counts as a change of files too, whatever its spec.
 */
function withFileChange(
  before: Service,
  after: Service,
  { kind }: RolloutEvent,
  nowMs: number,
): Service {
  const { filesChangedAtMs, ...withoutChange } = after
  if (!filesChangedAtMs || hasFailedRevision(after)) return after
  if (hasFailedRevision(before)) return { ...after, filesChangedAtMs: nowMs }
  return kind === 'begin' || kind === 'supersede' ? withoutChange : after
}

/** Begins or ends a job's runs when a change to or from a job mode is released or reverted. */
function runsAfter(before: Service, after: Service, nowMs: number): Partial<Service> {
  const [was, spec] = [releasedService(before).spec, releasedService(after).spec]
  if (!was || !spec || isJob(was) === isJob(spec)) return {}
  return isJob(spec) === (after.jobStatus !== null) ? {} : runsWith(after, was, spec, nowMs)
}

/** Returns how a transition changes the watch. working.ts begins it, and the orchestrator ends it. */
function watchAfter(before: Service, after: Service, nowMs: number): Partial<Service> {
  const { watch, workingSpec, spec } = after
  if (!watch) return {}
  if ((spec !== before.spec || isRolloutHeld(before)) && isBackAtWorking(after)) return NO_WATCH
  if (hasFailedRevision(before) && !hasFailedRevision(after))
    return { watch: restartedWatch(watch, nowMs) }
  const runsHook = rolloutOf(after).reason?.code === RolloutCode.HOOK_RUNNING
  const mayMigrate = runsHook && !hasSameImage(spec?.task, workingSpec?.task)
  return mayMigrate ? { watch: { ...watch, hookRan: true } } : {}
}

/**
 * Whether the service has returned to its working revision, which it then need not store. During a
 * held rollout it still needs that revision, or it would run the failed one until the hold ends.
 */
export function isBackAtWorking(service: Service): boolean {
  return !isRolloutHeld(service) && behavesAlike(service.spec, service.workingSpec)
}

function apply(service: Service, rollout: Rollout, event: RolloutEvent, nowMs: number): Next {
  const { stage, number, pause } = rollout
  const to = (changes: Partial<Rollout>): Next => ({ rollout: { ...rollout, ...changes } })
  const reason = 'reason' in event && event.reason ? { ...event.reason, stage } : null
  const isHeld = stage < Stage.STAGE_IDLE
  const isBack = stage === Stage.STAGE_ROLLING_BACK
  switch (event.kind) {
    case 'begin': {
      const first = { stage: Stage.STAGE_WAITING, open: true, startedAtMs: nowMs, sinceMs: nowMs }
      return to({ ...NO_ROLLOUT, ...first, number: number + 1 })
    }
    case 'supersede':
      // Preserve the rollout number, because hook jobs refer to it.
      return to({ ...NO_ROLLOUT, number })
    case 'amend': {
      const next = isHeld || stage === Stage.STAGE_AFTER ? stage : Stage.STAGE_IDLE
      // Clear the failure of a finished rollout, because that failure has already been reported.
      return to({ ...NO_UPDATE, stage: next, failed: false, logLines: [] })
    }
    case 'wait': {
      const isUpdate =
        isHeld && [service.previousSpec, service.spec].every(spec => spec && !isJob(spec))
      const updateStartedAtMs = rollout.updateStartedAtMs || (isUpdate ? rollout.startedAtMs : 0)
      return to({ ...event.canary, reason, updateStartedAtMs })
    }
    case 'pass':
      // A paused phase cannot succeed. It only ends if the new revision fails.
      return pause ? to({ reason: null }) : passPhase(service, withReport(rollout, reason), nowMs)
    case 'fail':
      return failPhase(service, { ...rollout, reason }, event.logLines ?? [], nowMs)
    case 'replace':
      if (stage === Stage.STAGE_UPDATING) return to({ updateReason: reason })
      return to({ ...NO_UPDATE, stage: Stage.STAGE_UPDATING, updateStartedAtMs: nowMs })
    case 'complete': {
      const next = isBack ? Stage.STAGE_ROLLED_BACK : Stage.STAGE_UPDATED
      return to({ stage: next, updateReason: reason, updateCompletedAtMs: nowMs })
    }
    case 'pause': {
      if (stage === Stage.STAGE_ROLLED_BACK) {
        const reopened = rollingBack(null, rollout.updateStartedAtMs)
        return apply(service, { ...rollout, ...reopened }, event, nowMs)
      }
      const next = stage === Stage.STAGE_IDLE ? Stage.STAGE_UPDATING : stage
      const updateStartedAtMs = rollout.updateStartedAtMs || nowMs
      return to({ stage: next, pause: reason, updateStartedAtMs })
    }
    case 'resume': {
      const updateReason = isBack ? reasonOf(RolloutCode.ROLLBACK_RESUMED, { stage }) : null
      // Restart the phase's timer, so that time spent paused does not count towards its timeout.
      return to({ pause: null, updateReason, sinceMs: isHeld ? nowMs : rollout.sinceMs })
    }
    case 'restart':
      return to({ restart: true })
    case 'start':
      // Time spent stopped counts neither towards a phase's timeout nor as a canary's bake time.
      return to(isHeld ? { sinceMs: nowMs, runningAtMs: 0 } : {})
    case 'rollBack': {
      const updateReason = reasonOf(RolloutCode.ROLLBACK_REQUESTED, {
        stage,
        detail: event.cause ?? '',
      })
      const back = { ...NO_ROLLOUT, number, ...rollingBack(updateReason, nowMs) }
      return {
        ...withRestoredSpec(event.spec, event.message, back),
        // Store the current spec as the previous one, so that a second rollback undoes this one.
        previousSpec: service.spec,
        previousSpecVersion: service.meta?.specVersion ?? 0,
        ...runsWith(service, service.spec, event.spec, nowMs),
        blockedBy: '',
      }
    }
  }
}

function withReport(rollout: Rollout, reason: RolloutReason | null): Rollout {
  return reason ? { ...rollout, reports: [...rollout.reports, reason] } : rollout
}

/** Advances the rollout to its next phase, or completes it after the last one. */
function passPhase(service: Service, rollout: Rollout, nowMs: number): Next {
  const { spec, previousSpec } = service
  const next = { ...rollout, sinceMs: nowMs, runningAtMs: 0, reason: null }
  if (rollout.stage === Stage.STAGE_WAITING)
    return { rollout: { ...next, stage: Stage.STAGE_BEFORE } }
  if (rollout.stage === Stage.STAGE_BEFORE)
    return { rollout: { ...next, stage: Stage.STAGE_CANARY } }
  if (rollout.stage === Stage.STAGE_CANARY) {
    const runsAgain = [spec, previousSpec].every(each => each && isJob(each)) && !spec?.schedule
    const stage = rollout.updateStartedAtMs > 0 ? Stage.STAGE_UPDATING : Stage.STAGE_IDLE
    return {
      ...(runsAgain && beginRun(service, { dueAtMs: 0, nowMs })),
      rollout: { ...next, ...NO_CANARY, stage, updateReason: null },
    }
  }
  if (rollout.stage !== Stage.STAGE_AFTER) return { rollout: { ...next, stage: Stage.STAGE_AFTER } }
  const stage = rollout.updateCompletedAtMs > 0 ? Stage.STAGE_UPDATED : Stage.STAGE_IDLE
  const texts = [previousSpec ? 'completed' : 'started', ...rollout.reports.map(reasonText)]
  const verdict = RolloutVerdict.ROLLOUT_PROMOTED
  return { rollout: { ...next, stage, open: false, verdict, message: texts.join('; ') } }
}

/** @param rollout the rollout, with its `reason` set to the failure */
function failPhase(
  service: Service,
  rollout: Rollout,
  log: readonly string[],
  nowMs: number,
): Next {
  const target = revertTarget(service)
  const { stage, reason } = rollout
  const failure = { failed: true, logLines: log }
  // A failed `after` hook does not revert the revision, because its tasks have already replaced the
  // old ones.
  if (stage === Stage.STAGE_AFTER)
    return passPhase(service, { ...withReport(rollout, reason), ...failure }, nowMs)
  const message = `${target ? 'rolled back' : 'not started'}: ${reasonText(reason)}`
  const verdict = { open: false, verdict: RolloutVerdict.ROLLOUT_REVERTED, sinceMs: nowMs, message }
  const ended = rollout.open ? { ...rollout, ...verdict } : rollout
  // Tasks that still have the restored spec are recognized by its content, and are not replaced.
  if (stage === Stage.STAGE_UPDATING && target)
    return withRestoredSpec(target, reasonText(reason), { ...ended, ...rollingBack(reason, nowMs) })
  const reverted = { ...ended, ...failure, ...NO_CANARY, ...NO_UPDATE }
  // The service is left without tasks if this is its first revision, or if the earlier one has
  // stopped for a handover and must not run again.
  if (!target) return { rollout: { ...reverted, stage: Stage.STAGE_STOPPED } }
  return withRestoredSpec(target, message, {
    ...reverted,
    stage: Stage.STAGE_ROLLED_BACK,
    updateStartedAtMs: rollout.updateStartedAtMs || rollout.startedAtMs,
    updateCompletedAtMs: nowMs,
  })
}

function rollingBack(updateReason: RolloutReason | null, nowMs: number): Partial<Rollout> {
  return { ...NO_UPDATE, stage: Stage.STAGE_ROLLING_BACK, updateReason, updateStartedAtMs: nowMs }
}

/** Every kind of rollback restores its spec through this function, without phases or hooks. */
function withRestoredSpec(spec: ServiceSpec, message: string, rollout: Rollout): Next {
  const { updateReason } = rollout
  return {
    spec,
    previousSpec: null,
    previousSpecVersion: 0,
    rollbackVersion: 0,
    message,
    // Jobs do not use rolling updates, so only the reason shows that one was rolled back.
    rollout: isJob(spec)
      ? { ...rollout, ...NO_UPDATE, updateReason, stage: Stage.STAGE_IDLE }
      : rollout,
  }
}
