import {
  type Rollout,
  RolloutCode,
  RolloutPhase,
  RolloutStage,
  RolloutVerdict,
  type Service,
  type ServiceSpec,
} from '../../proto/index.ts'
import { PHASE_CONDITIONS } from '../docker/swarm/enum-names.ts'
import { formatDuration } from '../resource/parse.ts'
import { rolloutOf } from './rollout-record.ts'
import { isUpdating } from './update.ts'
import { hasFallenBack, mayReturn, workingService } from './working-revision.ts'
import { hasHookBefore, stepsOf, stepWords } from './pre-start.ts'

// The phases in which a new service revision is rolled out. See docs/design/rollout.md.

/** Default timeout for dependencies to become ready and for canary tasks to start. */
export const WAIT_LIMIT_MS = 600_000
/** Default timeout of a hook. */
export const HOOK_LIMIT_MS = 600_000
/** Default length of time that canary tasks must run before they are promoted. */
export const BAKE_MS = 300_000

/**
 * Whether the service's latest revision is held back, which means that it is not yet allowed to
 * replace tasks.
 */
export function isRolloutHeld({ rollout }: Pick<Service, 'rollout'>): boolean {
  return (
    rollout !== null &&
    (rollout.phase < RolloutPhase.ROLLOUT_UPDATING ||
      rollout.phase === RolloutPhase.ROLLOUT_STOPPED)
  )
}

/** Whether the rollout is still in progress and its outcome is undecided. */
export function isRolloutInProgress({ phase, hookOf }: Rollout): boolean {
  return phase < RolloutPhase.ROLLOUT_ENDED && hookOf === ''
}

/**
 * Returns the service with the revision that is in force: the working one after a failed update,
 * and otherwise the one that the rollout has released.
 * @param slot defaults to a slot that is not a canary slot
 */
export function effectiveService(service: Service, slot = 0): Service {
  return (hasFallenBack(service) && workingService(service)) || releasedService(service, slot)
}

/**
 * Returns the service with the newest revision that may replace a slot's tasks. While the rollout
 * is held, that is the revision before it (null for a first revision), unless that never worked.
 */
export function releasedService(service: Service, slot = 0): Service {
  if (!isRolloutHeld(service) || isCanarySlot(service.rollout, slot)) return service
  const { meta, previousSpec, previousSpecVersion, rollbackVersion } = service
  const working = rollbackVersion && mayReturn(service) && workingService(service, previousSpec)
  if (working) return working
  return {
    ...service,
    spec: previousSpec,
    meta: meta && { ...meta, specVersion: previousSpecVersion },
  }
}

/**
 * The outcome of a rollout. `idle` means that no update has started since the spec was accepted, so
 * only the tasks show whether an update is needed. `failed` means that a hook failed and the
 * revision was not reverted. `reverted` means that the previous spec was restored.
 */
export type RolloutOutcome =
  'idle' | 'inProgress' | 'paused' | 'awaitingPromotion' | 'succeeded' | 'failed' | 'reverted'

/**
 * The outcome of rolling out the service's latest spec. A rollback that a user requested is
 * reported as succeeded once it completes.
 */
export function rolloutOutcome(service: Service): RolloutOutcome {
  const { stage, open, pause, failed, verdict, reason, runningAtMs } = rolloutOf(service)
  if (pause) return 'paused'
  const isCanaryUp = open && runningAtMs > 0 && reason?.code !== RolloutCode.CANARY_STARTING
  if (isCanaryUp && service.spec?.rollout?.canary?.manual) return 'awaitingPromotion'
  if (open || isUpdating(service)) return 'inProgress'
  if (stage === RolloutStage.STAGE_STOPPED) return 'failed'
  if (failed) return verdict === RolloutVerdict.ROLLOUT_REVERTED ? 'reverted' : 'failed'
  // `previousSpec` is retained only if a user requested the rollback, so its absence means that the
  // rollout was reverted automatically.
  if (stage === RolloutStage.STAGE_ROLLED_BACK && !service.previousSpec) return 'reverted'
  return stage === RolloutStage.STAGE_IDLE ? 'idle' : 'succeeded'
}

/** Whether the slot is used for canary tasks. */
export function isCanarySlot(
  rollout: Pick<Rollout, 'canarySlot' | 'canarySlots'> | null,
  slot: number,
): boolean {
  if (rollout === null) return false
  return slot >= rollout.canarySlot && slot < rollout.canarySlot + rollout.canarySlots
}

/** Whether the spec defines any dependencies, hooks or a canary. */
export function hasPhases(spec: ServiceSpec | null): boolean {
  const { dependsOn = [], after, canary } = spec?.rollout ?? {}
  return dependsOn.length > 0 || hasHookBefore(spec) || Boolean(after ?? canary)
}

/**
 * Describes what the current rollout is waiting for and how long it has been waiting. Returns '' if
 * no rollout is in progress.
 * @param nowMs wall time; if undefined, the duration is omitted
 */
export function rolloutText({ rollout }: Pick<Service, 'rollout'>, nowMs?: number): string {
  if (rollout === null || !isRolloutInProgress(rollout) || rollout.message === '') return ''
  if (nowMs === undefined) return rollout.message
  const waitedMs = Math.max(0, nowMs - (rollout.runningAtMs || rollout.sinceMs))
  return `${rollout.message}, ${formatDuration(Math.floor(waitedMs / 1_000) * 1_000)} so far`
}

/** Describes each phase of the spec's rollouts, in order. */
export function phaseTexts(spec: ServiceSpec | null): readonly string[] {
  const { dependsOn = [], before, after, canary } = spec?.rollout ?? {}
  const needs = dependsOn.map(each => `${each.service} ${PHASE_CONDITIONS[each.condition]}`)
  const bake = canary?.manual
    ? 'until it is promoted'
    : `for ${formatDuration(canary?.bakeMs || BAKE_MS)}`
  return [
    ...(needs.length > 0 ? [`waits for ${needs.join(', ')}`] : []),
    ...stepsOf(spec).map(
      step => `pre_start: ${stepWords(step).join(' ') || 'the default command'}`,
    ),
    ...(before ? [`before: ${before.command.join(' ')}`] : []),
    ...(canary ? [`canary: ${canary.tasks} ${bake}`] : []),
    ...(after ? [`after: ${after.command.join(' ')}`] : []),
  ]
}
