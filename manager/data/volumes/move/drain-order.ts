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
import { isDesired, observedState } from '../../../../services/model/task.ts'
import { drainDependents } from '../../../gate/dependents.ts'
import { groupsOfTasks } from '../../../gate/group.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { isOn, movingWith } from '../together.ts'
import { tasksUsingAny } from '../users.ts'
import { isCopied, type VolumeMoveProgress } from './step.ts'
import { successorsOf } from './successors.ts'
import { storedOwner } from '../../../state/owner.ts'

export function isDrainMove(tx: ReadTx, { id, move }: Volume): boolean {
  const drain = move && !move.restore ? tx.get('node', move.fromNodeId)?.drain : undefined
  return drain?.failed === false && drain.volumeIds.includes(id)
}

type ProgressOf = (moveId: string) => VolumeMoveProgress | undefined

/** How long the moves of a drain may wait before the other stacks leave without them. */
const SHARED_WAIT_MS = 120_000

/** Whether the drain's moves have nothing left to copy while their tasks are running. */
export function areMovesCopied(tx: ReadTx, { id, drain }: Node, progressOf: ProgressOf): boolean {
  return (drain?.volumeIds ?? []).every(volumeId => {
    const move = tx.get('volume', volumeId)?.move
    if (move?.fromNodeId !== id || move.restore || move.phase === v1.VolumeMove.Phase.SETTLING)
      return true
    const progress = progressOf(move.id)
    return progress !== undefined && isCopied(progress)
  })
}

/**
 * Returns the node with the services that must leave before its drain can finish, if that list
 * changes. Until the moves are prepared, they could take the room of the tasks that follow them.
 * @param waitedMs for how long areMovesCopied() has been true
 */
export function withLeavingServices(
  tx: ReadTx,
  nodeId: string,
  progressOf: ProgressOf,
  { nowMs, waitedMs }: { readonly nowMs: number; readonly waitedMs: number },
): Node | undefined {
  const node = tx.get('node', nodeId)
  if (node?.drain?.failed !== false) return undefined
  const volumes = node.drain.volumeIds.flatMap(id => tx.get('volume', id) ?? [])
  const isOverdue = waitedMs >= SHARED_WAIT_MS
  if (node.drain.preparedAtMs) {
    const { dependentIds } = node.drain
    const finished = isOverdue ? finishedServices(tx, nodeId, volumes) : []
    const all = [...new Set([...dependentIds, ...finished.map(({ id }) => id)])]
    if (all.every(id => dependentIds.includes(id))) return undefined
    return { ...node, drain: { ...node.drain, dependentIds: all } }
  }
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
  const hasBegun = volumes.some(({ move }) => move?.fromNodeId === nodeId)
  if (!isOverdue && !(hasBegun && volumes.every(isPrepared))) return undefined
  const usersOf = (some: readonly Volume[]) =>
    servicesOf(tx, tasksUsingAny(tx, some.map(nameOf), nodeId))
  const bound = [
    ...usersOf(volumes),
    ...servicesOf(
      tx,
      tx.tasksOnNode(nodeId).filter(task => task.joinedTaskId !== ''),
    ),
  ]
  const dependentIds = drainDependents(tx, usersOf(volumes.filter(({ move }) => move)))
    .filter(each => !bound.some(({ id }) => id === each.id) && each.spec?.mode !== 'globalJob')
    .map(({ id }) => id)
  return { ...node, drain: { ...node.drain, dependentIds, preparedAtMs: nowMs } }
}

/** Returns the node's services whose stacks have none of the drain's volumes left on the node. */
function finishedServices(
  tx: ReadTx,
  nodeId: string,
  volumes: readonly Volume[],
): readonly Service[] {
  const left = volumes.filter(volume => isOn(volume, nodeId))
  const users = servicesOf(tx, tasksUsingAny(tx, left.map(nameOf), nodeId))
  const waiting = new Set([...left, ...users].map(storedOwner))
  return servicesOf(tx, tx.tasksOnNode(nodeId).filter(isDesired)).filter(
    each => !waiting.has(storedOwner(each)) && each.spec?.mode !== 'globalJob',
  )
}

/** Whether the task has to outlast one of the other tasks that its move stops. */
export function hasRunningDependent(tx: ReadTx, task: Task, stopping: readonly Task[]): boolean {
  // The group check holds only for the transaction in which the move settles.
  if (observedState(task) !== TaskState.RUNNING || groupsOfTasks(tx, [task]).length > 0)
    return false
  // A rollback can close a cycle, whose tasks must not wait for each other.
  const dependents = drainDependents(tx, servicesOf(tx, [task])).filter(
    each => !drainDependents(tx, [each]).some(({ id }) => id === task.serviceId),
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
