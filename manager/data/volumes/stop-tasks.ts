// Stops the tasks that mount a volume. The orchestrator creates replacement tasks, which wait for
// the volume. If a group cannot spare the tasks, these functions write nothing and return the wait.
import {
  type StandaloneContainer,
  type Task,
  TaskState,
  type Volume,
  type VolumeMove,
  type Wait,
} from '../../../proto/index.ts'
import { nameOf, nodeNameOf } from '../../../services/kinds/object-names.ts'
import { isDesired } from '../../../services/task/task.ts'
import { stopTogether, type TaskStop } from '../../gate/stop.ts'
import { withKeptFiles } from '../../state/left-volumes.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { tasksUsing } from './users.ts'

/** A task, and the first of the given volumes that it mounts. */
type VolumeUser = readonly [Task, Volume]

/**
 * Stops the tasks on the source node of volumes that move together. Standalone containers are
 * handled by `remake`.
 */
export function stopForMove(
  tx: Tx,
  volumes: readonly Volume[],
  { fromNodeId, toNodeId, restore, force }: VolumeMove,
  deps: {
    readonly nowMs: number
    readonly stopsLater?: (task: Task) => boolean
    readonly remake: (container: StandaloneContainer, task: Task) => void
  },
): Wait | undefined {
  // The volumes of a restore can be on different nodes.
  const nodesOf = ({ move }: Volume) => (restore && move) || { fromNodeId, toNodeId }
  const how = (volume: Volume): string =>
    `${restore ? 'is being restored on' : 'is moving to'} ${nodeNameOf(tx, nodesOf(volume).toNodeId)}`
  const users = usersOf(tx, volumes, volume => [nodesOf(volume).fromNodeId])
  const stops = new Map<Task, TaskStop>()
  const containers = new Map<Task, StandaloneContainer>()
  for (const [task, volume] of users) {
    if (!isDesired(task) || deps.stopsLater?.(task)) continue
    const container = tx.get('container', task.containerWorkloadId)
    if (container) containers.set(task, container)
    else stops.set(task, { cause: 'volume', stopFirst: `volume ${nameOf(volume)} ${how(volume)}` })
  }
  const tasks = users.map(([task]) => task)
  const ignoresGroup = Boolean(restore && force)
  const context = { nowMs: deps.nowMs, isFallback: !restore, ignoresGroup }
  const wait = stopTogether(tx, tasks, task => stops.get(task), context)
  if (!wait) for (const [task, container] of containers) deps.remake(container, withKeptFiles(task))
  return wait
}

/**
 * Stops service tasks for a backup. Job tasks are allowed to finish, because stopping them would
 * lose their work.
 */
export function stopForBackup(tx: Tx, volumes: readonly Volume[], nowMs: number): Wait | undefined {
  const users = new Map(usersOf(tx, volumes, ({ copies }) => copies.map(({ nodeId }) => nodeId)))
  const stopOf = (task: Task): TaskStop | undefined =>
    isDesired(task) && task.serviceId !== '' && task.desiredState !== TaskState.COMPLETE
      ? { cause: 'backup', stopFirst: `volume ${nameOf(users.get(task))} is being backed up` }
      : undefined
  return stopTogether(tx, [...users.keys()], stopOf, { nowMs, isFallback: true })
}

function usersOf(
  tx: ReadTx,
  volumes: readonly Volume[],
  nodeIdsOf: (volume: Volume) => readonly string[],
): readonly VolumeUser[] {
  const users = new Map<string, VolumeUser>()
  for (const volume of volumes)
    for (const task of nodeIdsOf(volume).flatMap(id => tasksUsing(tx, nameOf(volume), id)))
      if (!users.has(task.id)) users.set(task.id, [task, volume])
  return [...users.values()]
}
