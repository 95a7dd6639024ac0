// What happens to a service when its automatic restore ends.
import { v1 } from '../../../../proto/index.ts'
import type { Clock } from '../../../../runtime/clock.ts'
import { withRestoreStage } from '../../../../services/model/auto-restore.ts'
import type { Tx } from '../../../state/store/types.ts'
import { servicesOf } from '../../revisions/stacks.ts'
import { restoreFilesOf } from '../../rollout/returning-files.ts'
import { findCheckpoint } from '../records.ts'
import type { RestoreEndings } from '../restorer.ts'
import { unrestoredData } from './conditions.ts'

const { Stage } = v1.AutoRestore

/** Ends a restore that has yet to begin its exchange. Returns the ID of its copy, if there is one. */
export function cancelWaitingRestore(
  tx: Tx,
  stack: string,
  problem: string,
  nowMs: number,
): string | undefined {
  const service = servicesOf(tx, stack).find(each => each.autoRestore?.stage === Stage.RESTORING)
  if (service) tx.update('service', withRestoreStage(service, Stage.ABANDONED, nowMs, { problem }))
  return service?.autoRestore?.checkpointId
}

/** @param ofStack the endings of a user's rollback, which affects the whole stack */
export function withAutomaticEndings(clock: Clock, ofStack: RestoreEndings): RestoreEndings {
  return {
    restored(tx, restoring) {
      const { serviceId } = restoring.checkpoint
      if (serviceId === '') return ofStack.restored(tx, restoring)
      const service = tx.get('service', serviceId)
      if (!service) return 0
      const restoredOrder = Math.max(1, ...tx.tasksOfService(serviceId).map(t => t.createdOrder))
      // Without migrated slots, the orchestrator falls back as it does for a service without data.
      const watch = service.watch && { ...service.watch, migratedSlots: [], restoredOrder }
      const change = { unrestored: unrestoredData(tx, restoring.stack, restoring.restore.targets) }
      const restored = withRestoreStage({ ...service, watch }, Stage.RESTORED, clock.now(), change)
      tx.update('service', restored)
      restoreFilesOf(tx, service)
      return 0
    },
    abandoned(tx, restoring) {
      const { stack, checkpoint } = restoring
      if (checkpoint.serviceId === '') return ofStack.abandoned(tx, restoring)
      const service = tx.get('service', checkpoint.serviceId)
      const problem = findCheckpoint(tx, stack.id, checkpoint.id)?.checkpoint.error ?? ''
      if (service)
        tx.update('service', withRestoreStage(service, Stage.ABANDONED, clock.now(), { problem }))
    },
  }
}
