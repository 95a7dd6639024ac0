import { make } from '../../../proto/codec.ts'
import { type StandaloneContainer, type Task, TaskState, v1 } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { mountedVolumes } from '../../../services/data/selections.ts'
import { isEngineUp } from '../../../services/node/node.ts'
import { isDesired } from '../../../services/task/task.ts'
import { ownAnonymousVolumes } from '../../data/volumes/container-volumes.ts'
import { setAsideLeftVolumes } from '../../state/left-volumes.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { createdOrder } from '../../state/task-order.ts'
import { taskOf } from './reconcile.ts'

const FORMER_IDS_MAX = 8

/**
 * Replaces a container's task. The old container is removed from its node, and the new task
 * recreates it from its configuration on any suitable node. If an identical replacement task has
 * already been prepared, that task is used instead.
 */
export function recreateContainer(
  tx: Tx,
  container: StandaloneContainer,
  before: Task | undefined,
  newId: string,
  nowMs: number,
): void {
  const fresh = taskOf(container, newId, createdOrder(tx), before)
  const prepared = before && successorOf(tx, before)
  const next = prepared && isUpToDate(prepared, fresh) ? prepared : fresh
  if (next === fresh) {
    if (prepared) remove(tx, prepared)
    tx.create('task', before ? withVolumesOf(tx, before, fresh) : fresh)
  } else tx.require('task', next.id)
  if (before) {
    remove(tx, before)
    setAsideVolumes(tx, before, nowMs)
  }
  const former = before?.status?.container?.containerId ?? ''
  const formerIds = former === '' ? container.formerIds : [...container.formerIds, former]
  tx.update('container', {
    ...container,
    ...(container.stoppedForMove && { stoppedForMove: false }),
    taskId: next.id,
    formerIds: formerIds.slice(-FORMER_IDS_MAX),
  })
}

/** Passes a container's anonymous volumes on. Until the new one has them, they are set aside. */
function withVolumesOf(tx: ReadTx, before: Task, next: Task): Task {
  // A move begins only if the volumes are empty, or if the user has given them up.
  const isMoved = mountedVolumes(before).some(({ name }) =>
    tx.byName('volume', name).some(({ move }) => move && !move.restore),
  )
  const node = tx.get('node', before.nodeId)
  const isLeftEmpty = before.status?.anonymousVolumes?.areEmpty && !isEngineUp(node)
  const inheritedVolumes = isMoved || isLeftEmpty ? {} : ownAnonymousVolumes(before)
  if (Object.keys(inheritedVolumes).length === 0) return next
  return { ...next, storage: make(v1.TaskStorage, { inheritedVolumes }) }
}

/** Lists the anonymous volumes of a container that ends although no user has removed it. */
export function setAsideVolumes(tx: Tx, task: Task, nowMs: number): void {
  const { names: volumes = {}, areEmpty } = task.status?.anonymousVolumes ?? {}
  // A node that is cut off may have written to the volumes since its last report.
  const node = tx.get('node', task.nodeId)
  if (areEmpty && (!node || isEngineUp(node))) return
  setAsideLeftVolumes(tx, task, { nodeId: task.nodeId, volumes }, nowMs)
}

/** Removes a container from all nodes that have it. */
export function removeTasks(tx: Tx, { taskId }: StandaloneContainer): void {
  const task = tx.get('task', taskId)
  if (!task) return
  const successor = successorOf(tx, task)
  if (successor) remove(tx, successor)
  remove(tx, task)
}

/** Creates the replacement task that takes over once the container's volume has moved. */
export function prepare(tx: Tx, container: StandaloneContainer, before: Task, newId: string): void {
  const { nodeId = '', volumeMove: awaitsMove = '' } = before.move ?? {}
  const next = taskOf(container, newId, createdOrder(tx), before)
  tx.create('task', { ...next, nodeId, awaitsMove, desiredState: TaskState.READY })
}

/** Keeps the container on its current node, because the replacement task cannot take over. */
export function stay(tx: Tx, task: Task, givenUp: string): void {
  const successor = successorOf(tx, task)
  if (successor) remove(tx, successor)
  if (task.move) tx.update('task', { ...task, move: { ...task.move, givenUp } })
}

/** Returns the replacement task on the node that the container's volume is moving to. */
export function successorOf(
  tx: Pick<ReadTx, 'tasksOnNode'>,
  { containerWorkloadId, move }: Task,
): Task | undefined {
  if (!move || move.volumeMove === '') return undefined
  return tx
    .tasksOnNode(move.nodeId)
    .find(
      task =>
        task.containerWorkloadId === containerWorkloadId &&
        task.awaitsMove === move.volumeMove &&
        isDesired(task),
    )
}

/**
 * Whether the prepared task is still current, meaning that the container has not been changed,
 * started or stopped since that task was created.
 */
function isUpToDate(prepared: Task, fresh: Task): boolean {
  const facts = ({ serviceName, spec, engine, endpoint }: Task): unknown => [
    serviceName,
    spec,
    engine,
    endpoint?.ports,
  ]
  return equal(facts(prepared), facts(fresh))
}

function remove(tx: Tx, task: Task): void {
  tx.update('task', { ...task, desiredState: TaskState.REMOVE })
}
