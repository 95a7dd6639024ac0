// Ends a service's automatic restore in the transaction that makes its new task reachable. Nodes
// send requests only to tasks whose status is stored, so no acknowledged write can precede this,
// and the evidence outlasts the task.
// @see docs/design/checkpoints.md#the-automatic-restore
import { type Service, type Task, TaskState, v1 } from '../../proto/index.ts'
import {
  hasWorkingImage,
  isProtected,
  withoutAutoRestore,
  withRestoreStage,
} from '../../services/model/auto-restore.ts'
import { awaitsPorts } from '../../services/model/listening.ts'
import { isRunnable, isStandalone, observedState } from '../../services/model/task.ts'
import type { ReadTx, Tx } from './store/types.ts'

const { Stage } = v1.AutoRestore

export const REACHABLE_BY_NAME = 'other containers could reach the new task before it was ready'

export function recordReachable(tx: Tx, task: Task, nowMs: number): void {
  const state = observedState(task)
  if (state !== TaskState.STARTING && state !== TaskState.RUNNING) return
  const service = tx.get('service', task.serviceId)
  if (!service?.autoRestore || !isProtected(service)) return
  const isOld = hasWorkingImage(service, task.spec)
  const isCopied = service.autoRestore.stage >= Stage.COPIED
  if (isOld && !isCopied) return
  const abandon = (problem: string): Service =>
    withRestoreStage(service, Stage.ABANDONED, nowMs, { problem })
  if (state === TaskState.RUNNING || isOld) tx.update('service', withoutAutoRestore(service))
  else if (!isCopied) tx.update('service', abandon('the new task started before the copy was made'))
  else if (isReachableByName(tx, service, task)) tx.update('service', abandon(REACHABLE_BY_NAME))
}

/** A task that only waits for its ports is already in DNS, and may be serving on another port. */
export function isReachableByName(tx: ReadTx, service: Service, task: Task): boolean {
  return isRunnable(task) && awaitsPorts(task) && hasNeighbors(tx, service)
}

/** Whether another service or a container is on one of the service's networks. */
export function hasNeighbors(tx: ReadTx, { id, spec }: Service): boolean {
  const own = new Set(spec?.task?.networks.map(({ target }) => target))
  const isNeighbor = (other: Service): boolean =>
    other.id !== id && (other.spec?.task?.networks ?? []).some(({ target }) => own.has(target))
  const isAttached = (task: Task): boolean =>
    isStandalone(task) && task.networks.some(({ networkId }) => own.has(networkId))
  return tx.list('service').some(isNeighbor) || tx.list('task').some(isAttached)
}
