// Finds the tasks that must run on a volume's new node after a move or restore.
import { type Task, TaskState, type Volume } from '../../../proto/index.ts'
import { anonymousVolumes, mountedVolumes } from '../../../services/data/selections.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import {
  diedWithoutEngine,
  hasProcess,
  isDesired,
  isStandalone,
  observedState,
  ownerId,
  isActive,
} from '../../../services/task/task.ts'
import { localNetworks } from '../../allocator/tasks.ts'
import { tasksUsingAny } from '../../data/volumes/users.ts'
import type { ReadTx } from '../../state/store/types.ts'
import type { ClusterView } from '../cluster-view.ts'

export interface VolumeFollower {
  /** The task as it would be prepared on the new node, where its volumes do not restrict it. */
  readonly task: Task
  /** False for a stopped container, or a service without tasks. It needs no free capacity. */
  readonly runs: boolean
  /** The names of all volumes that the task mounts. */
  readonly volumes: readonly string[]
}

/** Returns the tasks that have no node yet. */
export function unassignedTasks(tx: ReadTx): readonly Task[] {
  return tx.list('task').filter(task => task.nodeId === '' && isActive(task))
}

/**
 * Returns one follower for each slot and container that uses the volumes on the node or is waiting
 * for them, and for each other service that mounts them.
 */
export function followersOf(
  {
    tx,
    view,
    unassigned,
  }: { readonly tx: ReadTx; readonly view: ClusterView; readonly unassigned: readonly Task[] },
  volumes: readonly Volume[],
  fromNodeId: string,
): readonly VolumeFollower[] {
  const names = volumes.map(nameOf)
  const needsData = (task: Task): boolean =>
    anonymousVolumes(task).some(({ name }) => names.includes(name)) ||
    mountedVolumes(task).some(mounted => {
      if (!names.includes(mounted.name)) return false
      const { nodeIds } = view.volumes.home(task, mounted)
      return nodeIds.length === 0 || nodeIds.includes(fromNodeId)
    })
  const tasks = [
    ...unassigned.filter(needsData),
    ...tasksUsingAny(tx, names, fromNodeId).filter(isDesired),
  ]
  const others = names
    .flatMap(name => [...view.links.mounting(name)])
    .filter(({ id, model }) => needsData(model) && !tasks.some(task => task.serviceId === id))
  const followers = [
    ...tasks.map(task => followerOf(tx, task, !isStoppedContainer(task))),
    ...others.map(({ model, replicas, isJob }) => followerOf(tx, model, replicas > 0 && !isJob)),
  ]
  return [...new Map(followers.map(each => [each.task.id, each])).values()]
}

export function followerOf(tx: ReadTx, task: Task, runs: boolean): VolumeFollower {
  return {
    task: successorOf(tx, task),
    runs,
    volumes: mountedVolumes(task).map(({ name }) => name),
  }
}

function isStoppedContainer(task: Task): boolean {
  const exists = isStandalone(task) && observedState(task) === TaskState.RUNNING
  return exists && !hasProcess(task) && !diedWithoutEngine(task)
}

function successorOf(tx: ReadTx, task: Task): Task {
  const current = { ...task, spec: tx.get('service', task.serviceId)?.spec?.task ?? task.spec }
  return {
    ...current,
    id: `follower/${ownerId(task)}/${task.slot}`,
    meta: null,
    nodeId: '',
    awaitsMove: 'planned',
    assignedGeneric: null,
    localNetworks: localNetworks(tx, current),
    status: task.status && { ...task.status, state: TaskState.PENDING },
  }
}
