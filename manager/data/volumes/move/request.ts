// Checks, records and cancels requests to move volumes. The volume mover executes them.
import { make } from '../../../../proto/codec.ts'
import {
  type Node,
  NodeAvailability,
  NodeState,
  v1,
  type Volume,
  type VolumeMove,
} from '../../../../proto/index.ts'
import { displayName, nodeName } from '../../../../services/model/object-names.ts'
import { isStandalone, taskName } from '../../../../services/model/task.ts'
import { satisfies } from '../../../../services/model/task-constraints.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { releaseObstacle, relocationObstacle } from '../directories/limits.ts'
import { isOn } from '../together.ts'
import { tasksUsing } from '../users.ts'
import { withMoveAborted } from './end.ts'
import { endSuccessors } from './successors.ts'

/** Returns the reason why the volumes cannot move between these nodes, or '' if they can. */
export function moveObstacle(tx: ReadTx, volumes: readonly Volume[], from: Node, to: Node): string {
  for (const volume of volumes) {
    const obstacle =
      nodeObstacle(volume, from, to) ||
      relocationObstacle(tx, volume, to) ||
      releaseObstacle(volume, from) ||
      taskObstacle(tx, volume, from, to)
    if (obstacle !== '') return obstacle
  }
  return ''
}

/** Records one move for volumes that must stay together, and returns the updated volumes. */
export function beginMove(
  tx: Tx,
  volumes: readonly Volume[],
  order: Pick<VolumeMove, 'id' | 'fromNodeId' | 'toNodeId' | 'startedAtMs' | 'keepSource'>,
): readonly Volume[] {
  return volumes.map((volume, at) => {
    const move = make(v1.VolumeMove, {
      ...order,
      id: at === 0 ? order.id : `${order.id}-${at}`,
      together: volumes.filter(other => other !== volume).map(other => other.id),
    })
    const after = { ...volume, move }
    tx.update('volume', after)
    return after
  })
}

/** Aborts the volume's move, and returns the updated volume. */
export function cancelMove(tx: Tx, volume: Volume, nowMs: number): Volume {
  endSuccessors(tx, volume, 'cancelled', nowMs)
  const after = withMoveAborted(volume, 'cancelled', nowMs)
  tx.update('volume', after)
  return after
}

function nodeObstacle(volume: Volume, from: Node, to: Node): string {
  const [name, host] = [displayName(volume), nodeName(to)]
  if (volume.move)
    return `volume ${name} is already being moved; to cancel that move, run: skein volume move --cancel ${name}`
  if (from.id === to.id) return `volume ${name} is already on ${host}`
  if (isOn(volume, to.id)) return `${host} already has its own data for volume ${name}`
  const unready = [from, to].find(node => node.status?.state !== NodeState.NODE_READY)
  if (unready) return `${nodeName(unready)} is not ready`
  return (to.spec?.availability ?? NodeAvailability.ACTIVE) === NodeAvailability.ACTIVE
    ? ''
    : `${host} is not accepting tasks because it is drained or paused`
}

function taskObstacle(tx: ReadTx, volume: Volume, from: Node, to: Node): string {
  const name = displayName(volume)
  for (const task of tasksUsing(tx, name, from.id)) {
    if (task.slot === 0 && !isStandalone(task))
      return `cannot move volume ${name} because global service ${task.serviceName} has a separate copy on each node`
    // Use the service's current constraints. The task's constraints may be outdated, because a
    // constraint change does not replace a task whose node still satisfies it.
    const spec = tx.get('service', task.serviceId)?.spec?.task ?? task.spec
    if (!satisfies(spec?.placement?.constraints ?? [], to))
      return `${taskName(task)} mounts volume ${name}, but its placement constraints exclude ${nodeName(to)}`
  }
  return ''
}
