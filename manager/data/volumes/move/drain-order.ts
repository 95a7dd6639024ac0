// Orders the stops of a drain that moves volumes, so that a busy task keeps its dependencies.
// @see docs/design/replacement.md#the-gate
import {
  type Node,
  type Service,
  type Task,
  TaskState,
  v1,
  type Volume,
} from '../../../../proto/index.ts'
import { nameOf } from '../../../../services/model/object-names.ts'
import { observedState } from '../../../../services/model/task.ts'
import { dependentsAmong } from '../../../gate/dependents.ts'
import { groupsOfTasks } from '../../../gate/group.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { movingWith } from '../together.ts'
import { tasksUsingAny } from '../users.ts'
import { isCopied, type VolumeMoveProgress } from './step.ts'
import { successorsOf } from './successors.ts'

export function isDrainMove(tx: ReadTx, { id, move }: Volume): boolean {
  const drain = move && !move.restore ? tx.get('node', move.fromNodeId)?.drain : undefined
  return drain?.failed === false && drain.volumeIds.includes(id)
}

/**
 * Returns the node with the services that must leave ahead of its volumes, if it is time for that.
 * Any earlier, they could take the room of the tasks that follow the volumes.
 */
export function withLeavingDependents(
  tx: ReadTx,
  nodeId: string,
  progressOf: (moveId: string) => VolumeMoveProgress | undefined,
  nowMs: number,
): Node | undefined {
  const node = tx.get('node', nodeId)
  if (node?.drain?.failed !== false || node.drain.preparedAtMs) return undefined
  const volumes = node.drain.volumeIds.flatMap(id => tx.get('volume', id) ?? [])
  const isPrepared = (volume: Volume): boolean => {
    const { move } = volume
    if (move?.fromNodeId !== nodeId || move.restore) return true
    if (move.phase === v1.VolumeMove.Phase.SETTLING) return true
    const progress = progressOf(move.id)
    if (!progress || !isCopied(progress)) return false
    const together = [volume, ...movingWith(tx, move)]
    const isReserved = together.every(each => progressOf(each.move?.id ?? '')?.isReserved)
    const { missing, areReady } = successorsOf(tx, together)
    return areReady && !(isReserved && missing.length > 0)
  }
  if (!volumes.every(isPrepared)) return undefined
  const usersOf = (some: readonly Volume[]) =>
    servicesOf(tx, tasksUsingAny(tx, some.map(nameOf), nodeId))
  const bound = [
    ...usersOf(volumes),
    ...servicesOf(
      tx,
      tx.tasksOnNode(nodeId).filter(task => task.joinedTaskId !== ''),
    ),
  ]
  const dependentIds = dependentsAmong(
    tx.list('service'),
    usersOf(volumes.filter(({ move }) => move)),
  )
    .filter(each => !bound.some(({ id }) => id === each.id) && each.spec?.mode !== 'globalJob')
    .map(({ id }) => id)
  return { ...node, drain: { ...node.drain, dependentIds, preparedAtMs: nowMs } }
}

/** Whether the task has to outlast one of the other tasks that its move stops. */
export function hasRunningDependent(tx: ReadTx, task: Task, stopping: readonly Task[]): boolean {
  // The group check holds only for the transaction in which the move settles.
  if (observedState(task) !== TaskState.RUNNING || groupsOfTasks(tx, [task]).length > 0)
    return false
  const all = tx.list('service')
  // A rollback can close a cycle, whose tasks must not wait for each other.
  const dependents = dependentsAmong(all, servicesOf(tx, [task])).filter(
    each => !dependentsAmong(all, [each]).some(({ id }) => id === task.serviceId),
  )
  return stopping.some(
    each =>
      observedState(each) === TaskState.RUNNING &&
      dependents.some(({ id }) => id === each.serviceId),
  )
}

function servicesOf(tx: ReadTx, tasks: readonly Task[]): readonly Service[] {
  return tasks.flatMap(({ serviceId }) => tx.get('service', serviceId) ?? [])
}
