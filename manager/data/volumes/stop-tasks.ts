// Stops the tasks that mount a volume. The orchestrator creates replacement tasks, which wait for
// the volume.
import {
  type StandaloneContainer,
  type Task,
  TaskState,
  type Volume,
  type VolumeMove,
} from '../../../proto/index.ts'
import { nameOf, nodeNameOf } from '../../../services/model/object-names.ts'
import { isDesired } from '../../../services/model/task.ts'
import type { Tx } from '../../state/store/types.ts'
import { tasksUsing } from './users.ts'
import { stopTask } from '../../gate/stop.ts'

/** Stops the tasks on the source node of a move. Standalone containers are handled by `remake`. */
export function stopForMove(
  tx: Tx,
  volume: Volume,
  { fromNodeId, toNodeId, restore }: VolumeMove,
  deps: {
    readonly nowMs: number
    readonly stopsLater?: (task: Task) => boolean
    readonly remake: (container: StandaloneContainer, task: Task) => void
  },
): void {
  const host = nodeNameOf(tx, toNodeId)
  const how = restore ? 'is being restored on' : 'is moving to'
  const stopFirst = `volume ${nameOf(volume)} ${how} ${host}`
  const context = { nowMs: deps.nowMs, isFallback: !restore }
  for (const task of tasksUsing(tx, nameOf(volume), fromNodeId)) {
    if (!isDesired(task) || deps.stopsLater?.(task)) continue
    const container = tx.get('container', task.containerWorkloadId)
    if (container) deps.remake(container, task)
    else tx.update('task', stopTask(task, { cause: 'volume', stopFirst }, context))
  }
}

/**
 * Stops service tasks for a backup. Job tasks are allowed to finish, because stopping them would
 * lose their work.
 */
export function stopForBackup(tx: Tx, volume: Volume, nowMs: number): void {
  const stopFirst = `volume ${nameOf(volume)} is being backed up`
  const context = { nowMs, isFallback: true }
  for (const { nodeId } of volume.copies)
    for (const task of tasksUsing(tx, nameOf(volume), nodeId))
      if (isDesired(task) && task.serviceId !== '' && task.desiredState !== TaskState.COMPLETE)
        tx.update('task', stopTask(task, { cause: 'backup', stopFirst }, context))
}
