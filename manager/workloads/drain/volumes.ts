// Chooses a destination for each volume on a node that is about to be drained. A destination must
// pass the scheduler's filters for all tasks that mount the volume.
import { make } from '../../../proto/codec.ts'
import { type Task, TaskState, v1, type Volume } from '../../../proto/index.ts'
import { displayName, nameOf } from '../../../services/model/object-names.ts'
import { hasProcess, isDesired, isStandalone, taskName } from '../../../services/model/task.ts'
import { mountedVolumes } from '../../data/volumes/mounted.ts'
import { movedCopies } from '../../data/volumes/move/end.ts'
import { moveObstacle } from '../../data/volumes/move/request.ts'
import { isOn, volumesTogether } from '../../data/volumes/together.ts'
import { boundDirectory } from '../../../services/model/bound-volume.ts'
import { tasksUsingAny } from '../../data/volumes/users.ts'
import { filtersFor } from '../scheduler/filters.ts'
import { JOINED_SERVICE } from '../scheduler/filters/joined-service.ts'
import type { SchedulerNodeInfo } from '../scheduler/node-info.ts'
import { placementOn, toAssignedTask } from '../scheduler/place.ts'
import { isPending } from '../scheduler/waiting.ts'
import type { DrainDryRun } from './dry-run.ts'

/** The outcome for volumes that must move together. */
export interface VolumeGroupPlan {
  readonly volumes: readonly Volume[]
  /** Empty if the volumes cannot be moved. */
  readonly toNodeId: string
  /** The reason why the volumes cannot be moved, or ''. */
  readonly obstacle: string
}

/** Returns the volumes that have data on the node and that the user may view. */
export function volumesOn({ tx, node, access }: DrainDryRun): readonly Volume[] {
  return tx
    .list('volume')
    .filter(({ directory }) => !directory?.backupOnly)
    .filter(volume => isOn(volume, node.id) && access.allows('view', 'volume', volume))
}

/** Plans the volume moves and applies them to the dry run, so that later decisions include them. */
export function planVolumeMoves(run: DrainDryRun): readonly VolumeGroupPlan[] {
  const pending = run.tx.list('task').filter(task => isPending(task) && task.nodeId === '')
  const planned = new Set<string>()
  const plans: VolumeGroupPlan[] = []
  for (const volume of volumesOn(run)) {
    if (planned.has(volume.id)) continue
    const volumes = volumesTogether(run.tx, volume, run.node.id)
    for (const { id } of volumes) planned.add(id)
    plans.push({ volumes, ...planGroup(run, volumes, tasksToFollow(run, volumes, pending)) })
  }
  return plans
}

/** Returns the tasks that use the volumes on the node, or are waiting to use them there. */
function tasksToFollow(
  { tx, node, view }: DrainDryRun,
  volumes: readonly Volume[],
  pending: readonly Task[],
): readonly Task[] {
  const names = volumes.map(nameOf)
  const isWaiting = (task: Task): boolean =>
    mountedVolumes(task).some(
      mounted =>
        names.includes(mounted.name) && view.volumes.home(task, mounted).nodeIds.includes(node.id),
    )
  // A task that is waiting on an active node is blocked by something other than its volume.
  const waiting = view.nodes.get(node.id)?.isReady ? [] : pending.filter(isWaiting)
  return [...tasksUsingAny(tx, names, node.id).filter(isDesired), ...waiting]
}

function planGroup(
  run: DrainDryRun,
  volumes: readonly Volume[],
  tasks: readonly Task[],
): Omit<VolumeGroupPlan, 'volumes'> {
  const { tx, node, view, access } = run
  const stay = (obstacle: string) => ({ toNodeId: '', obstacle })
  if (!volumes.every(volume => access.allows('deploy', 'volume', volume)))
    return stay('moving it requires the "deploy" permission for the stacks that use it')
  if (volumes.some(volume => boundDirectory(volume) && !access.allows('host', 'volume', volume)))
    return stay('moving a directory of the host requires the "host" permission')
  const restored = volumes.find(({ move }) => move?.restore)
  if (restored) return stay(`volume ${displayName(restored)} is being restored`)
  const [target] = volumes.map(({ move }) => view.nodes.get(move?.toNodeId ?? ''))
  if (target && volumes.every(({ move }) => move?.fromNodeId === node.id)) {
    for (const task of tasks) follow(run, task, target)
    return moveData(run, volumes, target)
  }
  const candidates = [...view.nodes.values()]
    .filter(info => info.node.id !== node.id)
    .toSorted((a, b) => Number(b.isReady) - Number(a.isReady) || a.activeTotal - b.activeTotal)
  let first = ''
  for (const info of candidates) {
    const obstacle = moveObstacle(tx, volumes, node, info.node) || followAll(run, tasks, info)
    if (obstacle === '') return moveData(run, volumes, info)
    first ||= obstacle
  }
  if (first === '') return stay('the cluster has no other node')
  return stay(access.viewsAll ? first : 'no other node can run the tasks that mount it')
}

/**
 * Places all of the tasks on the node, or none of them.
 * @returns the reason why a task cannot run there, or ''
 */
function followAll(run: DrainDryRun, tasks: readonly Task[], info: SchedulerNodeInfo): string {
  for (const task of tasks) {
    const reason = rejectionOf(run, task, info)
    if (reason === undefined) {
      follow(run, task, info)
      continue
    }
    for (const each of tasks) if (run.followers.delete(each.id)) run.view.putTask(each)
    return `${taskName(task)} cannot run on ${info.hostname}: ${reason}`
  }
  return ''
}

/** Checks the replacement task that the volume mover would prepare on the node. */
function rejectionOf(run: DrainDryRun, task: Task, info: SchedulerNodeInfo): string | undefined {
  if (isStandalone(task) && !hasProcess(task)) return undefined
  const spec = run.tx.get('service', task.serviceId)?.spec?.task ?? task.spec
  const successor = { ...task, spec, meta: null, nodeId: '', awaitsMove: 'planned' }
  for (const filter of filtersFor(successor, run.view, run.addresses)) {
    // The task that it joins has not moved yet.
    const reason = filter.name === JOINED_SERVICE ? undefined : filter.check(info)
    if (reason !== undefined) return reason
  }
  return undefined
}

function follow({ view, followers, nowMs }: DrainDryRun, task: Task, info: SchedulerNodeInfo) {
  const assigned = toAssignedTask(task, placementOn(task, info), nowMs)
  const status = assigned.status && { ...assigned.status, state: TaskState.RUNNING }
  const moved = { ...assigned, status, move: null }
  followers.set(task.id, moved)
  // If the move is under way, a prepared replacement may already hold the capacity.
  const isPrepared = task.move !== null && task.move.nodeId === info.node.id
  if (isPrepared && task.move?.givenUp === '') view.removeTask(task.id)
  else view.putTask(moved)
}

function moveData(
  { view, node, nowMs }: DrainDryRun,
  volumes: readonly Volume[],
  { node: { id: toNodeId } }: SchedulerNodeInfo,
): Omit<VolumeGroupPlan, 'volumes'> {
  const move = make(v1.VolumeMove, { fromNodeId: node.id, toNodeId })
  for (const volume of volumes) {
    const copies = movedCopies(volume, move, nowMs)
    view.volumes.putVolume(volume.id, { ...volume, move: null, copies })
  }
  return { toNodeId, obstacle: '' }
}
