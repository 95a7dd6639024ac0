// Replacement tasks (successors) for the tasks that mount a moving volume. They are prepared on the
// destination while the old tasks are running, so that setting up images, networks and containers
// does not add to the downtime. They are created in response to `Task.move`, by the orchestrator
// (manager/workloads/orchestrator/slot) or, for `docker run`, by manager/workloads/containers.
// They start in the transaction that commits the move.
import { make } from '../../../../proto/codec.ts'
import { type Task, TaskState, v1, type Volume, type VolumeMove } from '../../../../proto/index.ts'
import { dataVolumeNames } from '../../../../services/data/selections.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import {
  isRunningAsDesired,
  hasProcess,
  isStandalone,
  isDesired,
  isServing,
  observedState,
  ownerId,
  taskName,
} from '../../../../services/task/task.ts'
import { isPaused } from '../../../../services/release/update.ts'
import { isDirty } from '../../../../services/task/outdated.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { isOn } from '../together.ts'
import { tasksUsing, tasksUsingAny } from '../users.ts'
import { stopTogether } from '../../../gate/stop.ts'
import { workingService } from '../../../../services/release/working-revision.ts'
import { isMoving } from '../../../../services/task/shutdown.ts'
import { rollbackCommand } from '../../../../services/release/rollback-command.ts'

export interface Successors {
  /** Tasks for which no replacement has been requested yet. */
  readonly missing: readonly Task[]
  /** Whether the containers of all requested replacement tasks have been created. */
  readonly areReady: boolean
  /**
   * The reason why a replacement task cannot run on the destination, or an empty string if all of
   * them can.
   */
  readonly refusal: string
}

/** @param volumes the volumes that are moving together */
export function successorsOf(tx: ReadTx, volumes: readonly Volume[]): Successors {
  const moves = volumes.flatMap(({ move }) => move ?? [])
  const [first] = moves
  if (!first) return { missing: [], areReady: true, refusal: '' }
  const users = tasksUsingAny(tx, volumes.map(nameOf), first.fromNodeId)
  const followers = users.filter(task => canBePrepared(tx, task))
  const requested = followers.filter(task => moves.some(({ id }) => id === task.move?.volumeMove))
  const ready = moves
    .flatMap(move => awaiting(tx, move))
    .filter(task => observedState(task) === TaskState.READY)
  return {
    missing: followers.filter(task => !requested.includes(task)),
    areReady: requested.every(task => ready.some(other => isSuccessor(other, task))),
    refusal:
      rejectionOf(requested) ||
      staysBehind(tx, followers, volumes) ||
      awaitsUpdate(tx, first, users),
  }
}

/** Returns a message if a move would replace a working task with a revision that is paused. */
function awaitsUpdate(tx: ReadTx, move: VolumeMove, users: readonly Task[]): string {
  const task = users.find(each => {
    const service = tx.get('service', each.serviceId)
    if (!service || !isPaused(service) || !isDesired(each) || !isServing(each)) return false
    const revisions = [service, workingService(service) ?? service]
    return revisions.every(revision => isDirty(each, revision, tx.get('node', each.nodeId)))
  })
  const service = task && tx.get('service', task.serviceId)
  return task && service && !move.restore
    ? `${taskName(task)} would restart with the revision of a paused update; resume it, or run: ${rollbackCommand(service)}`
    : ''
}

const isSuccessor = (task: Task, before: Task): boolean =>
  ownerId(task) === ownerId(before) && task.slot === before.slot

function rejectionOf(requested: readonly Task[]): string {
  const rejectedTask = requested.find(task => task.move?.givenUp !== '')
  return rejectedTask
    ? `${taskName(rejectedTask)} cannot run on the destination node: ${rejectedTask.move?.givenUp}`
    : ''
}

/**
 * Returns a message if a task cannot run on the destination because it also mounts a volume that is
 * not moving, or '' otherwise. This happens if the task was created after the move started.
 */
function staysBehind(tx: ReadTx, tasks: readonly Task[], moving: readonly Volume[]): string {
  for (const task of tasks)
    for (const name of dataVolumeNames(task)) {
      const [volume] = tx.byName('volume', name)
      const isLeft =
        volume && isOn(volume, task.nodeId) && !moving.some(({ id }) => id === volume.id)
      if (isLeft) return `${taskName(task)} also mounts volume ${name}, which is not moving`
    }
  return ''
}

/** Requests the missing replacement tasks, which the orchestrator then creates on the new node. */
export function requestSuccessors(
  tx: Tx,
  move: VolumeMove,
  tasks: readonly Task[],
  { reason, nowMs }: { readonly reason: string; readonly nowMs: number },
): void {
  const order = { nodeId: move.toNodeId, sinceMs: nowMs, reason, volumeMove: move.id }
  for (const task of tasks) tx.update('task', { ...task, move: make(v1.Move, order) })
}

/** Starts the replacement tasks, in the transaction that commits the move. */
export function startSuccessors(tx: Tx, move: VolumeMove): void {
  for (const task of awaiting(tx, move))
    tx.update('task', { ...task, awaitsMove: '', desiredState: TaskState.RUNNING })
}

/**
 * Makes the transaction depend on the replacement tasks, so that the step is recomputed if one of
 * them fails before the old tasks are stopped.
 */
export function requireSuccessors(tx: Tx, volumes: readonly Volume[]): void {
  for (const { move } of volumes)
    if (move) for (const { id } of awaiting(tx, move)) tx.require('task', id)
}

/** Removes the replacement tasks, in the transaction that aborts the move. */
export function endSuccessors(tx: Tx, volume: Volume, reason: string, nowMs: number): void {
  const { move } = volume
  if (!move) return
  for (const task of tasksUsing(tx, nameOf(volume), move.fromNodeId))
    if (task.move?.volumeMove === move.id && task.move.givenUp === '')
      tx.update('task', { ...task, move: { ...task.move, givenUp: reason } })
  stopTogether(tx, awaiting(tx, move), () => ({ cause: 'volume', removes: true }), { nowMs })
}

function awaiting(tx: ReadTx, move: VolumeMove): readonly Task[] {
  return tx
    .tasksOnNode(move.toNodeId)
    .filter(task => task.awaitsMove === move.id && isDesired(task))
}

/**
 * Whether the task is running and its replacement can be created alongside it. False if an update
 * is about to replace the task on its own node.
 */
function canBePrepared(tx: ReadTx, task: Task): boolean {
  const isSteady = isRunningAsDesired(task)
  if (!isSteady || task.desiredState !== TaskState.RUNNING) return false
  if (isStandalone(task)) return hasProcess(task)
  const service = tx.get('service', task.serviceId)
  if (!service) return false
  if (isMoving(task) || !isDirty(task, service, tx.get('node', task.nodeId))) return true
  return !tx
    .tasksOnNode(task.nodeId)
    .some(other => other.id !== task.id && isDesired(other) && isSuccessor(other, task))
}
