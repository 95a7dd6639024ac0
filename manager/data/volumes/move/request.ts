// Checks and records requests to move volumes. manager/data/operation carries them out.
import { make } from '../../../../proto/codec.ts'
import {
  type Node,
  NodeAvailability,
  v1,
  type Volume,
  type VolumeMove,
} from '../../../../proto/index.ts'
import { displayName, nodeName } from '../../../../services/kinds/object-names.ts'
import { isStandalone, taskName } from '../../../../services/task/task.ts'
import { satisfies } from '../../../../services/task/constraints.ts'
import { staleSenderFinder } from '../../../nodes/dispatcher/stale-hosts.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { relocationObstacle } from '../directories/limits.ts'
import { isOn } from '../together.ts'
import { tasksUsing } from '../users.ts'
import { isEngineUp, isReady } from '../../../../services/node/node.ts'
import { isOutOfService } from '../restore/state.ts'
import { lastBackupMs } from '../restore/lost-home.ts'
import { localPreferredPath, isDataGivenUp } from '../../slot-data.ts'
import { idRangeObstacle } from '../id-ranges.ts'

/** Returns the reason why the volumes cannot move between these nodes, or '' if they can. */
export function moveObstacle(tx: ReadTx, volumes: readonly Volume[], from: Node, to: Node): string {
  for (const volume of volumes) {
    const obstacle =
      nodeObstacle(volume, from, to) ||
      relocationObstacle(tx, volume) ||
      idRangeObstacle(tx, volume, from, to) ||
      taskObstacle(tx, volume, from, to) ||
      staleHostObstacle(tx, volume, from)
    if (obstacle !== '') return obstacle
  }
  return ''
}

/** Records one move for volumes that must stay together, and returns the updated volumes. */
export function beginMove(
  tx: Tx,
  volumes: readonly Volume[],
  order: Pick<
    VolumeMove,
    'id' | 'fromNodeId' | 'toNodeId' | 'startedAtMs' | 'keepSource' | 'forDrain' | 'force'
  >,
): readonly Volume[] {
  return volumes.map((volume, at) => {
    const move = make(v1.VolumeMove, {
      ...order,
      id: at === 0 ? order.id : `${order.id}-${at}`,
      together: volumes.filter(other => other !== volume).map(other => other.id),
    })
    const after = { ...volume, move }
    if (tx.get('volume', volume.id)) tx.update('volume', after)
    else tx.create('volume', after)
    return after
  })
}

/** The error of a move or restore that was cancelled. */
export const CANCELLED = 'cancelled'

/** Explains that a move or restore of the volume is in progress, and how to cancel it. */
export function busyReason(volume: Volume): string {
  const name = displayName(volume)
  if (volume.restoringStack)
    return `volume ${name} is being restored from a checkpoint of stack ${volume.restoringStack}`
  return volume.move?.restore
    ? `volume ${name} is already being restored; to cancel, run: skein volume restore --cancel ${name}`
    : `volume ${name} is already being moved; to cancel, run: skein volume move --cancel ${name}`
}

function nodeObstacle(volume: Volume, from: Node, to: Node): string {
  const [name, host] = [displayName(volume), nodeName(to)]
  if (volume.move || volume.restoringStack) return busyReason(volume)
  if (volume.spec?.options['device'] !== undefined)
    return `volume ${name} is a mount of a host path or a share; only volumes stored in the Docker Engine's data directory can be moved`
  if (from.id === to.id) return `volume ${name} is already on ${host}`
  if (isOn(volume, to.id)) return `${host} already has its own data for volume ${name}`
  if (!isEngineUp(from)) return unreadableSource(volume, from)
  if (!isReady(to)) return notReady(to)
  if (to.drain?.failed === false) return `${host} is being drained`
  return (to.spec?.availability ?? NodeAvailability.ACTIVE) === NodeAvailability.ACTIVE
    ? ''
    : `${host} is not accepting tasks because it is drained or paused`
}

function staleHostObstacle(tx: ReadTx, volume: Volume, from: Node): string {
  const tasks = tasksUsing(tx, displayName(volume), from.id)
  const sender = tasks.map(staleSenderFinder(tx)).find(Boolean)
  if (!sender) return ''
  const host = nodeName(sender)
  return `the daemon on ${host} is not running, so that host would keep sending requests to ${nodeName(from)}; start the daemon or, to continue without that node, run: skein node update --availability pause ${host}`
}

function unreadableSource(volume: Volume, from: Node): string {
  const canFailOver = isOutOfService(from) && lastBackupMs(volume) > 0
  const advice = `; to restore the latest backup on another node instead: skein volume failover ${displayName(volume)}`
  return notReady(from) + (canFailOver ? advice : '')
}

function notReady(node: Node): string {
  const cause = node.status?.message
  return `${nodeName(node)} is not ready${cause ? ` (${cause})` : ''}`
}

function taskObstacle(tx: ReadTx, volume: Volume, from: Node, to: Node): string {
  const name = displayName(volume)
  for (const task of tasksUsing(tx, name, from.id)) {
    if (task.slot === 0 && !isStandalone(task))
      return `cannot move volume ${name} because global service ${task.serviceName} has a separate copy on each node`
    const path = localPreferredPath(tx, task)
    if (path && !isDataGivenUp(from, task))
      return `${taskName(task)} also writes to the host path ${path}, which Skein does not move`
    // Use the service's current constraints. The task's constraints may be outdated, because a
    // constraint change does not replace a task whose node still satisfies it.
    const spec = tx.get('service', task.serviceId)?.spec?.task ?? task.spec
    if (!satisfies(spec?.placement?.constraints ?? [], to))
      return `${taskName(task)} mounts volume ${name}, but its placement constraints exclude ${nodeName(to)}`
  }
  return ''
}
