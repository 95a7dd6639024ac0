import { RolloutCode, RolloutStage, type Service, type UpdateConfig } from '../../proto/index.ts'
import { type RolloutRecord, rolloutOf } from './rollout-record.ts'
import { reasonText } from './rollout-text.ts'

/** Whether an update or a rollback is in progress, including its phases, and is not paused. */
export function isUpdating(service: RolloutRecord): boolean {
  const { stage, pause, updateStartedAtMs } = rolloutOf(service)
  if (pause) return false
  if (stage < RolloutStage.STAGE_IDLE) return updateStartedAtMs > 0
  return stage === RolloutStage.STAGE_UPDATING || stage === RolloutStage.STAGE_ROLLING_BACK
}

/** Whether the service is being rolled back or has been rolled back to an earlier spec. */
export function isRollback(service: RolloutRecord): boolean {
  const { stage } = rolloutOf(service)
  return stage === RolloutStage.STAGE_ROLLING_BACK || stage === RolloutStage.STAGE_ROLLED_BACK
}

/** The config of the update or rollback in progress, or null if there is none. */
export function activeConfig(service: RolloutRecord & Pick<Service, 'spec'>): UpdateConfig | null {
  if (!isUpdating(service)) return null
  return (isRollback(service) ? service.spec?.rollback : service.spec?.update) ?? null
}

/** Whether the update or rollback is paused, either by a user or because of task failures. */
export function isPaused(service: RolloutRecord): boolean {
  return rolloutOf(service).pause !== null
}

/**
 * Whether a user paused the update or rollback. Failures that a manager saw before the pause are
 * still counted.
 */
export function isPausedManually(service: RolloutRecord): boolean {
  return rolloutOf(service).pause?.code === RolloutCode.PAUSED_BY_USER
}

/**
 * Describes a paused update and the reason for the pause. Returns '' if the update is not paused.
 */
export function pauseText(service: RolloutRecord): string {
  return reasonText(rolloutOf(service).pause)
}
