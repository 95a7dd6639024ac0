// Decides when a successor can take over. If both services can run together, it has to be ready.
// Otherwise its tasks only have to be prepared.
// @see docs/design/handover.md#between-services
import { type Service, type Task, TaskState } from '../../../../proto/index.ts'
import { listens } from '../../../../services/task/listening.ts'
import { isEngineUp, isLostNode } from '../../../../services/node/node.ts'
import { isDirty } from '../../../../services/task/outdated.ts'
import { isRolloutHeld } from '../../../../services/release/rollout.ts'
import { desiredReplicas, isBetweenRuns } from '../../../../services/service/service.ts'
import { isImageKnown } from '../../../../services/task/standby.ts'
import { holdsResources, isDesired, observedState } from '../../../../services/task/task.ts'
import { isUpdating } from '../../../../services/release/update.ts'
import { outgoingSpec } from '../../../../services/release/working-revision.ts'
import { unstoppableWait } from '../../../gate/handover.ts'
import { takesRequests } from '../../../routes/in-force.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { awaitsStopForSteps } from '../../rollout/step-data.ts'
import { hasWorked } from '../../rollout/working.ts'
import { capacityOutlook } from '../../../scheduler/room.ts'
import { needsService } from '../../../gate/dependents.ts'

interface ServicePair {
  readonly from: Service
  readonly to: Service
}

/** The successor needs as many working tasks as it replaces, or all of its own. */
export function isSuccessorReady(tx: ReadTx, { from, to }: ServicePair, nowMs: number): boolean {
  const replicas =
    (to.spec && desiredReplicas(to.spec, to.scaling)) ??
    Math.max(1, tx.tasksOfService(to.id).filter(isDesired).length)
  const working = servingTasks(tx, to).filter(
    task =>
      !isDirty(task, to, tx.get('node', task.nodeId)) && hasWorked(task, nowMs) && listens(task),
  )
  return (
    !isRolloutHeld(to) && working.length >= Math.min(replicas, servingTasks(tx, from).length || 1)
  )
}

/** Like isSuccessorReady(), but no older task of the successor may be left to get the traffic. */
export function canServeInstead(tx: ReadTx, pair: ServicePair, nowMs: number): boolean {
  return !outgoingSpec(pair.to) && !isUpdating(pair.to) && isSuccessorReady(tx, pair, nowMs)
}

export function servingTasks(tx: ReadTx, { id }: Service): readonly Task[] {
  return tx
    .tasksOfService(id)
    .filter(task => takesRequests(task) && !isLostNode(tx.get('node', task.nodeId)))
}

/**
 * Returns the successors that would not start if the tasks stopped now.
 * @param stopping the tasks of one predecessor
 */
export function unpreparedSuccessors(
  tx: ReadTx,
  stopping: readonly Task[],
  successors: readonly Service[],
): readonly Service[] {
  const nodeOf = ({ nodeId }: Task) => tx.get('node', nodeId)
  const holders = stopping.filter(task => isDesired(task) && holdsResources(task))
  if (holders.some(task => unstoppableWait(task, nodeOf(task)))) return successors
  const isPrepared = (next: Service): boolean => {
    if (isBetweenRuns(next) || (next.spec && desiredReplicas(next.spec, next.scaling) === 0))
      return true
    if (awaitsStopForSteps(next)) return true
    const own = tx.tasksOfService(next.id)
    const earlier = next.predecessors.flatMap(({ serviceId }) => tx.tasksOfService(serviceId))
    // A registry may resolve an image without listing its platforms.
    const isResolved = Boolean(next.spec?.task?.container?.imageDigest)
    const hasImage =
      isResolved || isImageKnown({ spec: next.spec?.task ?? null }, [...earlier, ...own])
    // A successor that depends on another successor gets no task before the old holder stops.
    if (successors.some(other => needsService(tx, next, other))) return hasImage
    const tasks = own.filter(task => isDesired(task) && !isDirty(task, next, nodeOf(task)))
    const startable = tasks.filter(task => {
      const state = observedState(task)
      if (state > TaskState.PENDING)
        return state >= TaskState.READY && state <= TaskState.RUNNING && isEngineUp(nodeOf(task))
      // A task gets no node while a predecessor has its host port, and stays NEW for an address.
      if (!hasImage || (state === TaskState.NEW && !task.status?.error)) return false
      const outlook = capacityOutlook(
        task,
        [...earlier, ...own.filter(it => !tasks.includes(it))],
        tx,
      )
      return state === TaskState.NEW ? outlook !== 'none' : outlook === 'instead'
    })
    return startable.length >= Math.max(1, Math.min(tasks.length, holders.length))
  }
  return successors.filter(next => !isPrepared(next))
}
