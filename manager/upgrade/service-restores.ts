// Release 0.6 copied a sole replica's volumes during an update, and restored them by itself if the
// new task failed. A new leader turns those records into ordinary checkpoints, and a restore that
// has begun into a rollback with data that stops only its service.
// @see docs/design/checkpoints.md#stored-copies-of-one-service
import { make } from '../../proto/codec.ts'
import { type Checkpoint, type Service, type Stack, v1 } from '../../proto/index.ts'
import type { Clock } from '../../runtime/clock.ts'
import { isSetAside } from '../../services/data/checkpoint.ts'
import { rollbackTarget } from '../../services/release/deploy-outcome.ts'
import { isRunnable } from '../../services/task/task.ts'
import type { ReadTx, Tx } from '../state/store/types.ts'
import { newestRevision } from '../data/checkpoints/records.ts'
import { restoreTargets } from '../data/checkpoints/targets.ts'
import { revisionsOf } from '../revisions/stacks.ts'
import { transition } from '../workloads/rollout/machine.ts'
import { restoreFilesOf } from '../workloads/rollout/returning-files.ts'
import type { RestoreCode } from '../workloads/stack/undo/finish.ts'

const { Cause, State } = v1.Checkpoint

export function hasServiceCopies(tx: ReadTx): boolean {
  return tx.list('stack').some(({ checkpoints }) => checkpoints.some(isServiceCopy))
}

export function convertServiceCopies(tx: Tx): void {
  for (const stack of tx.list('stack').filter(each => each.checkpoints.some(isServiceCopy))) {
    const checkpoints = stack.checkpoints.flatMap(each =>
      isServiceCopy(each) ? converted(tx, stack, each) : [each],
    )
    tx.update('stack', { ...stack, checkpoints })
  }
}

/** @param ofStack ends a user's rollback, which affects the whole stack */
export function withServiceRestores(clock: Clock, ofStack: RestoreCode): RestoreCode {
  return (tx, restoring) => {
    const { serviceId } = restoring.checkpoint
    if (serviceId === '') return ofStack(tx, restoring)
    const service = tx.get('service', serviceId)
    if (service) startOnRestoredData(tx, service, clock.now())
    return 0
  }
}

function isServiceCopy(checkpoint: Checkpoint): boolean {
  const { cause, serviceId } = checkpoint
  return cause === Cause.REPLACEMENT || (isSetAside(checkpoint) && serviceId !== '')
}

function converted(tx: Tx, stack: Stack, copy: Checkpoint): readonly Checkpoint[] {
  if (isSetAside(copy)) return [{ ...copy, serviceId: '' }]
  if (copy.state !== State.READY) return []
  // It has the old task's last writes, which the deploy's checkpoint lacks, but only one service's
  // data. `afterFailure` keeps it from becoming the default.
  const { number = copy.revision } = rollbackTarget(revisionsOf(tx, stack.id), copy.revision) ?? {}
  const kept = { ...copy, cause: Cause.DEPLOY, revision: number, afterFailure: true }
  const service = tx.get('service', copy.serviceId)
  // A restore began by stopping the tasks, and was recorded only once they had exited.
  const isStopping = service && !service.stopped && !tx.tasksOfService(service.id).some(isRunnable)
  if (!copy.restore && !isStopping) return [{ ...kept, serviceId: '' }]
  if (service) tx.update('service', { ...service, stopped: true })
  // The ID only has to differ from the copy's own.
  const setAsideId = copy.id.split('').toReversed().join('')
  const restore =
    copy.restore ??
    make(v1.CheckpointRestore, {
      setAsideId,
      targets: restoreTargets(tx, stack, copy, setAsideId),
      replacedRevision: newestRevision(tx, stack),
      startedAtMs: service?.meta?.updatedAtMs ?? 0,
      author: copy.author,
    })
  // The spec may already have the old image, which must not start if the restore is abandoned.
  return [{ ...kept, restore: { ...restore, wasStopped: true } }]
}

function startOnRestoredData(tx: Tx, stored: Service, nowMs: number): void {
  const { stopped: _, ...service } = stored
  const tasks = tx.tasksOfService(service.id)
  const restoredOrder = Math.max(1, ...tasks.map(({ createdOrder }) => createdOrder))
  // Without migrated slots, the orchestrator falls back as it does for a service without data.
  const watch = service.watch && { ...service.watch, migratedSlots: [], restoredOrder }
  tx.update('service', transition({ ...service, watch }, { kind: 'start' }, nowMs))
  restoreFilesOf(tx, service)
}
