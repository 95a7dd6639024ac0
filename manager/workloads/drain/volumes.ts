// Plans the moves of the volumes on a node that is about to be drained.
import { make } from '../../../proto/codec.ts'
import { type Task, TaskState, v1, type Volume } from '../../../proto/index.ts'
import { mountedVolumes } from '../../../services/data/selections.ts'
import { namesText } from '../../../services/format/counted.ts'
import { displayName, nameOf } from '../../../services/kinds/object-names.ts'
import { isDesired } from '../../../services/task/task.ts'
import { isDataGivenUp } from '../../data/slot-data.ts'
import { movedCopies } from '../../data/volumes/move/end.ts'
import { moveObstacle } from '../../data/volumes/move/request.ts'
import { isOn } from '../../data/volumes/together.ts'
import { boundDirectory } from '../../../services/data/bound-volume.ts'
import { tasksUsingAny } from '../../data/volumes/users.ts'
import type {
  DestinationPlanner,
  VolumeDestination,
} from '../../scheduler/data-groups/destination.ts'
import type { SchedulerNodeInfo } from '../../scheduler/node-info.ts'
import { placementOn, toAssignedTask } from '../../scheduler/place.ts'
import { isPending } from '../../scheduler/waiting.ts'
import type { DrainAccess, DrainDryRun } from './dry-run.ts'
import { storedVolumesToMove } from '../../data/volumes/move/members.ts'
import { requiredVolumeObstacle } from '../../relocation/slot-data/decide.ts'
import { stepWithoutReplacement } from '../../../services/node/drain.ts'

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
export function planVolumeMoves(
  run: DrainDryRun,
  planner: DestinationPlanner,
): readonly VolumeGroupPlan[] {
  const leaving = volumesOn(run).filter(volume => reasonToStay(run, volume) === '')
  return planMoves(run, planner, leaving, volumes => permissionObstacle(run.access, volumes))
}

/** Returns why the drain does not try to move the volume, or ''. */
export function reasonToStay({ outsideUsers, access }: DrainDryRun, { id, move }: Volume): string {
  const users = outsideUsers?.get(id)
  if (!users || move) return ''
  if (users.length === 0)
    return 'no workload needs it, and the engine did not list the containers that may use it; to move it, repeat the drain'
  const names = access.viewsAll ? ` (${namesText(users)})` : ''
  return `only containers outside the cluster use it${names}`
}

/** Like planVolumeMoves(), for the volumes that the leader moves once the node is drained. */
export function planPreferredMoves(
  run: DrainDryRun,
  planner: DestinationPlanner,
  requested: readonly VolumeGroupPlan[],
): readonly VolumeGroupPlan[] {
  const { tx, node } = run
  const planned = new Set(requested.flatMap(({ volumes }) => volumes.map(({ id }) => id)))
  const preferred = tx
    .tasksOnNode(node.id)
    .filter(task => !stepWithoutReplacement(task, tx.get('service', task.serviceId)))
    .filter(task => !isDataGivenUp(node, task))
    .map(task => mountedVolumes(task))
    .filter(volumes => !volumes.some(({ isRequired }) => isRequired))
    .flatMap(volumes => volumes.flatMap(({ name }) => tx.byName('volume', name)))
    .filter(volume => isOn(volume, node.id) && !planned.has(volume.id))
  return planMoves(run, planner, preferred, volumes => requiredVolumeObstacle(tx, volumes, node))
}

function planMoves(
  run: DrainDryRun,
  planner: DestinationPlanner,
  leaving: readonly Volume[],
  obstacleOf: (volumes: readonly Volume[]) => string,
): readonly VolumeGroupPlan[] {
  const pending = planner.unassigned.filter(isPending)
  const planned = new Set<string>()
  const plans: VolumeGroupPlan[] = []
  for (const volume of leaving) {
    if (planned.has(volume.id)) continue
    const volumes = storedVolumesToMove(run.tx, volume, run.node.id)
    for (const { id } of volumes) planned.add(id)
    const obstacle = obstacleOf(volumes)
    const { nodeId, problem } = obstacle ? stay(obstacle) : destinationOf(run, planner, volumes)
    plans.push({ volumes, toNodeId: nodeId, obstacle: problem })
    const target = run.view.nodes.get(nodeId)
    if (!target) continue
    for (const task of tasksToFollow(run, volumes, pending)) follow(run, task, target)
    moveData(run, volumes, target)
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

const stay = (problem: string): VolumeDestination => ({ nodeId: '', problem })

/** Returns why the user may not move the volumes, or ''. */
export function permissionObstacle(access: DrainAccess, volumes: readonly Volume[]): string {
  if (!volumes.every(volume => access.allows('deploy', 'volume', volume)))
    return 'moving it requires the "deploy" permission for the stacks that use it'
  if (volumes.some(volume => boundDirectory(volume) && !access.allows('host', 'volume', volume)))
    return 'moving a directory of the host requires the "host" permission'
  return ''
}

/** The copies of a volume move one at a time, so the node's own copy has to wait. */
export function isMovingElsewhere({ move }: Volume, nodeId: string): boolean {
  return move !== null && move.fromNodeId !== nodeId
}

function destinationOf(
  { tx, node, access }: DrainDryRun,
  planner: DestinationPlanner,
  volumes: readonly Volume[],
): VolumeDestination {
  const restored = volumes.find(({ move }) => move?.restore)
  if (restored) return stay(`volume ${displayName(restored)} is being restored`)
  const target = tx.get('node', volumes[0]?.move?.toNodeId ?? '')
  if (target && volumes.every(({ move }) => move?.fromNodeId === node.id))
    return { nodeId: target.id, problem: '' }
  const expected = volumes.map(volume =>
    volume.move && isMovingElsewhere(volume, node.id)
      ? { ...volume, move: null, copies: movedCopies(volume, volume.move, 0) }
      : volume,
  )
  const chosen = planner.choose({
    volumes,
    fromNodeId: node.id,
    obstacleOn: to => moveObstacle(tx, expected, node, to),
  })
  return chosen.nodeId !== '' || access.viewsAll
    ? chosen
    : stay('no other node can run the tasks that mount it')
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
): void {
  const move = make(v1.VolumeMove, { fromNodeId: node.id, toNodeId })
  for (const volume of volumes) {
    const copies = movedCopies(volume, move, nowMs)
    view.volumes.putVolume(volume.id, { ...volume, move: null, copies })
  }
}
