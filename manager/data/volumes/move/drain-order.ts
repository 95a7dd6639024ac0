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
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { isDesired, observedState } from '../../../../services/task/task.ts'
import { drainDependents } from '../../../gate/dependents.ts'
import { groupsOfTasks } from '../../../gate/group.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { isOn, movingWith } from '../together.ts'
import { tasksUsingAny } from '../users.ts'
import { successorsOf } from './successors.ts'
import { labelledStack, storedOwner } from '../../../state/owner.ts'
import { mayTakeRoom } from './room.ts'

export function isDrainMove(tx: ReadTx, { id, move }: Volume): boolean {
  const drain = move && !move.restore ? tx.get('node', move.fromNodeId)?.drain : undefined
  return drain?.failed === false && drain.volumeIds.includes(id)
}

/** See MemberProgress in manager/data/operation/operation.ts. */
type ProgressOf = (
  moveId: string,
) => { readonly isStaged: boolean; readonly isReserved: boolean } | undefined

/** How long the stacks stay together, so that a drain that fails early has moved no other task. */
const SHARED_WAIT_MS = 120_000

/**
 * Returns the node with the services whose turn to leave has come, if there are new ones. Those are
 * the dependents of a stack's prepared moves, and the services of a stack that has no volume left.
 */
export function withLeavingServices(
  tx: ReadTx,
  nodeId: string,
  progressOf: ProgressOf,
  nowMs: number,
): Node | undefined {
  const node = tx.get('node', nodeId)
  if (node?.drain?.failed !== false) return undefined
  const { drain } = node
  const volumes = drain.volumeIds.flatMap(id => tx.get('volume', id) ?? [])
  const moving = volumes.filter(({ move }) => move?.fromNodeId === nodeId && !move.restore)
  const unprepared = moving.filter(volume => !isPrepared(tx, volume, progressOf))
  const isOverdue = Math.abs(nowMs - drain.startedAtMs) >= SHARED_WAIT_MS
  if (!isOverdue && unprepared.length > 0) return undefined

  const usersOf = (some: readonly Volume[]): readonly Service[] =>
    servicesOf(tx, tasksUsingAny(tx, some.map(nameOf), nodeId))
  // The node is still active, so a deploy or a failover may have added volumes since the request.
  const left = tx.list('volume').filter(each => isOn(each, nodeId) && !each.directory?.backupOnly)
  const finished = isOverdue ? finishedServices(tx, nodeId, left) : []
  const busyStacks = new Set(usersOf(unprepared).map(stackOf))
  const prepared = usersOf(moving).filter(each => !busyStacks.has(stackOf(each)))
  // Each is passed on its own, because a dependent may be one of these services too.
  const dependents = [...prepared, ...finished].flatMap(each => drainDependents(tx, [each]))
  const due = [
    ...finished.filter(({ id }) => !drain.dependentIds.includes(id)),
    ...dependents.filter(({ id }) => !(id in drain.turnAtMs)),
  ]

  // These leave with their volumes or with the task that they join, or end on the node.
  const joining = tx.tasksOnNode(nodeId).filter(task => task.joinedTaskId !== '')
  const bound = new Set(
    [...usersOf([...volumes, ...left]), ...servicesOf(tx, joining)].map(({ id }) => id),
  )
  const leaves = (each: Service): boolean =>
    finished.some(({ id }) => id === each.id) ||
    (!bound.has(each.id) && each.spec?.mode !== 'globalJob')
  let { dependentIds, turnAtMs } = drain
  for (const services of Map.groupBy(due, stackOf).values()) {
    const all = [...new Set([...dependentIds, ...services.filter(leaves).map(({ id }) => id)])]
    const tasks = all.flatMap(id =>
      tx.tasksOfService(id).filter(task => isToBePlaced(task, nodeId)),
    )
    if (mayTakeRoom(tx, tasks, unprepared)) continue
    dependentIds = all
    turnAtMs = { ...Object.fromEntries(services.map(({ id }) => [id, nowMs])), ...turnAtMs }
  }
  if (turnAtMs === drain.turnAtMs) return undefined
  return { ...node, drain: { ...drain, dependentIds, turnAtMs } }
}

/** Whether the volume has been copied, and its new tasks hold their room on the destination. */
function isPrepared(tx: ReadTx, volume: Volume, progressOf: ProgressOf): boolean {
  const { move } = volume
  if (!move || move.phase === v1.VolumeMove.Phase.SETTLING) return true
  if (!progressOf(move.id)?.isStaged) return false
  const together = [volume, ...movingWith(tx, move)]
  const isReserved = together.every(each => progressOf(each.move?.id ?? '')?.isReserved)
  const { missing, areReady } = successorsOf(tx, together)
  return areReady && !(isReserved && missing.length > 0)
}

/** A global service's task is not replaced on another node. */
function isToBePlaced(task: Task, nodeId: string): boolean {
  return isDesired(task) && task.nodeId === nodeId && task.slot !== 0
}

/** The services outside any stack count as one stack, because they may depend on each other. */
function stackOf({ spec }: Service): string {
  return labelledStack(spec?.annotations) ?? ''
}

/** Returns the node's services whose stacks have none of the volumes that are left on it. */
function finishedServices(tx: ReadTx, nodeId: string, left: readonly Volume[]): readonly Service[] {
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
