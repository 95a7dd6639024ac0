// The automatic restore of a sole replica's volumes, as managers and clients see it.
// @see docs/design/checkpoints.md#the-automatic-restore
import {
  type AutoRestore,
  type Service,
  type TaskSpec,
  v1,
  type Wait,
  WaitReason,
} from '../../proto/index.ts'
import { nameOf } from './object-names.ts'
import { hasSameImage } from './same-tasks.ts'
import { waitOf } from './wait.ts'
import { hasFailedRevision } from './working-revision.ts'

const { Stage } = v1.AutoRestore

/** How long the copy may delay an update while the old task is serving. */
export const PREPARE_LIMIT_MS: number = 30 * 60_000
/** How long the copy may extend the interruption. */
export const FINISH_LIMIT_MS = 60_000

/** Whether a failure may still restore the volumes, or is restoring them. */
export function isProtected({ autoRestore }: Service): boolean {
  return autoRestore !== undefined && autoRestore.stage <= Stage.RESTORING
}

/** Whether the service's data has been restored, and a checkpoint of its stack covers no other. */
export function hasRestoredAllData({ autoRestore }: Service): boolean {
  return autoRestore?.stage === Stage.RESTORED && autoRestore.unrestored?.covered.length === 0
}

export function hasWorkingImage({ autoRestore }: Service, spec?: TaskSpec | null): boolean {
  return autoRestore !== undefined && hasSameImage(autoRestore.workingImage, spec)
}

/** Whether the new image has failed, or has been replaced with the one that ran before it. */
export function isWithdrawn(service: Service): boolean {
  return hasFailedRevision(service) || hasWorkingImage(service, service.spec?.task)
}

export function withRestoreStage(
  service: Service,
  stage: AutoRestore['stage'],
  nowMs: number,
  change: Partial<AutoRestore> = {},
): Service {
  const { autoRestore, meta } = service
  if (!autoRestore) return service
  const entered = { stage, sinceMs: nowMs, specVersion: meta?.specVersion ?? 0, problem: '' }
  return { ...service, autoRestore: { ...autoRestore, ...entered, ...change } }
}

export function withoutAutoRestore({ autoRestore: _ended, ...service }: Service): Service {
  return service
}

/** Returns when the update continues without the copy, or undefined if it is not waiting for it. */
export function copyDeadlineMs({ autoRestore }: Service): number | undefined {
  if (autoRestore?.stage === Stage.FINISHING) return autoRestore.sinceMs + FINISH_LIMIT_MS
  const isCopying = autoRestore?.stage === Stage.PREPARING && autoRestore.checkpointId !== ''
  return isCopying ? autoRestore.sinceMs + PREPARE_LIMIT_MS : undefined
}

export function dataCopyWait(service: Service): Wait {
  const deadlineMs = copyDeadlineMs(service) ?? 0
  return waitOf(WaitReason.WAIT_DATA_COPY, { subject: nameOf(service), deadlineMs })
}

/** Returns the wait for a node that is copying or restoring the service's volumes. */
export function autoRestoreWait(service: Service): Wait | undefined {
  if (copyDeadlineMs(service) !== undefined) return dataCopyWait(service)
  const { stage, problem: detail = '', sinceMs: progressAtMs = 0 } = service.autoRestore ?? {}
  return stage === Stage.RESTORING
    ? waitOf(WaitReason.WAIT_DATA_RESTORE, { subject: nameOf(service), detail, progressAtMs })
    : undefined
}
