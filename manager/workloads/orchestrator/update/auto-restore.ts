// Holds a sole replica's slot while its volumes are copied or restored. The checkpoint loop does
// that work, and ends each hold.
// @see docs/design/checkpoints.md#the-automatic-restore
import { type Service, type Task, TaskState, v1, type Wait } from '../../../../proto/index.ts'
import {
  dataCopyWait,
  hasWorkingImage,
  isProtected,
  isWithdrawn,
  withoutAutoRestore,
  withRestoreStage,
} from '../../../../services/model/auto-restore.ts'
import { isRunnable, observedState } from '../../../../services/model/task.ts'
import type { PlanDraft } from '../draft.ts'

const { Stage } = v1.AutoRestore

/** Protects the next attempt after a restore, and drops the result of an earlier spec. */
export function withNextAttempt(service: Service, nowMs: number): Service {
  const { autoRestore, watch, meta } = service
  if (!autoRestore || isProtected(service)) return service
  if (autoRestore.stage === Stage.RESTORED && watch?.restoredOrder && !isWithdrawn(service))
    return withRestoreStage(service, Stage.PREPARING, nowMs, { checkpointId: '' })
  const isCurrent = autoRestore.specVersion === meta?.specVersion || isWithdrawn(service)
  return isCurrent ? service : withoutAutoRestore(service)
}

/** Keeps the old task running while most of its data is being copied. */
export function copyObstacle({ service }: PlanDraft, successor: Task): Wait | undefined {
  const isCopying =
    service.autoRestore?.stage === Stage.PREPARING && !hasWorkingImage(service, successor.spec)
  return isCopying ? dataCopyWait(service) : undefined
}

/** Whether a task that could start now has to wait for the last changes to be copied. */
export function awaitsCopy(draft: PlanDraft, task: Task): boolean {
  const { service, nowMs } = draft
  const stage = service.autoRestore?.stage ?? Stage.COPIED
  if (stage >= Stage.FINISHING) return stage === Stage.FINISHING
  if (hasWorkingImage(service, task.spec)) return false
  // Until the new task is prepared, the working revision may still return to the slot.
  if (observedState(task) === TaskState.READY)
    draft.setService(withRestoreStage(service, Stage.FINISHING, nowMs))
  return true
}

/** Begins the restore if it is due, and stops the tasks for it. Returns true while it lasts. */
export function holdForRestore(draft: PlanDraft): boolean {
  const { service, nowMs } = draft
  if (service.autoRestore?.stage === Stage.COPIED && isWithdrawn(service))
    draft.setService(withRestoreStage(service, Stage.RESTORING, nowMs))
  if (draft.service.autoRestore?.stage !== Stage.RESTORING) return false
  for (const task of draft.tasks.filter(isRunnable))
    draft.stop(task, { cause: 'request', stopFirst: 'its volumes are being restored' })
  return true
}
