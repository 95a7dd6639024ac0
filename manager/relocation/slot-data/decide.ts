// Decides what happens to the data of a slot whose next task is pending.
import {
  type Node,
  NodeState,
  type Task,
  type TaskStorage,
  type Volume,
} from '../../../proto/index.ts'
import { dataVolumeNames, mountedVolumes } from '../../../services/data/selections.ts'
import { isEngineUp, isLostNode, isDrainedFor } from '../../../services/node/node.ts'
import { nameOf, nodeName } from '../../../services/kinds/object-names.ts'
import { isStandby } from '../../../services/task/standby.ts'
import { createdAtMs, isActive, isServing } from '../../../services/task/task.ts'
import {
  areKnownEmpty,
  isDataGivenUp,
  isDrainedNode,
  waitsForSlotData,
} from '../../data/slot-data.ts'
import { volumesToMove } from '../../data/volumes/move/members.ts'
import { moveObstacle, CANCELLED } from '../../data/volumes/move/request.ts'
import { tasksUsingAny } from '../../data/volumes/users.ts'
import type { ReadTx } from '../../state/store/types.ts'
import type { DestinationPlanner } from '../../scheduler/data-groups/destination.ts'
import { maxReplicas } from '../../scheduler/filters/capacity-filters.ts'
import {
  awaitedVolumes,
  isExcludedBySpec,
  type SlotData,
  slotDataOf,
  volumeOnAllNodes,
} from '../../scheduler/filters/data-home.ts'
import { passesAll } from '../../scheduler/filters/filter.ts'
import { anchorFilters } from '../../scheduler/filters/local-data.ts'
import type { SchedulerNodeInfo } from '../../scheduler/node-info.ts'
import { yieldsToMember } from './precedence.ts'
import { storedWaitText, waitToStore } from '../../../services/wait/wait.ts'

/** How long a task waits for a node that cannot start tasks. Enough for an engine upgrade. */
const UNABLE_LIMIT_MS = 120_000
/** The pause after a failed move, unless its destination has become unavailable. */
const RETRY_MS = 30_000

export interface SlotDataContext {
  readonly planner: DestinationPlanner
  readonly nowMs: number
  /** Whether all of these volumes are empty, or undefined until the node has been asked. */
  areEmpty(nodeId: string, names: readonly string[]): boolean | undefined
}

export interface SlotDataMove {
  readonly volumes: readonly Volume[]
  readonly fromNodeId: string
  readonly toNodeId: string
}

export interface SlotDataDecision
  extends Pick<
    TaskStorage,
    'leavesData' | 'awaitsDataFrom' | 'awaitsNode' | 'moveObstacle' | 'moveWait'
  > {
  readonly move?: SlotDataMove
}

/** The data that has to leave one node. */
interface Departure {
  readonly task: Task
  readonly from: Node
  readonly data: readonly SlotData[]
  /** Whether the task's other data, and the task that it joins, allow this node. */
  readonly accepts: (nodeId: string) => boolean
}

export function decideSlotData(task: Task, context: SlotDataContext): SlotDataDecision {
  const { view } = context.planner
  const limit =
    isStandby(task) || view.slots.others(task).length === 0 ? maxReplicas(task) : undefined
  const all = slotDataOf(task, view, limit).filter(({ home }) => !isDataGivenUp(home.node, task))
  if (all.length === 0) return {}
  // A container can outlive its engine, and then its data is not lost.
  const isInUse = view.slots.others(task).some(other => isServing(other.task))
  const mayGiveUp = !isInUse && !awaitedVolumes(task, view)
  if (mayGiveUp && all.every(({ home }) => hasFailed(home.node, task, context.nowMs)))
    return { leavesData: true }
  const anchors = anchorFilters(task, view)
  const anchored = [...view.nodes.values()].filter(info => passesAll(anchors, info))
  const canStay = (info: SchedulerNodeInfo): boolean =>
    !isDrainedFor(info.node, task.serviceId) &&
    !isLostNode(info.node) &&
    (anchored.length === 0 || anchored.includes(info)) &&
    !view.forTask(task, () => isExcludedBySpec(task, info, limit))
  const staying = all.find(({ home }) => canStay(home))?.home
  const leaving = all.find(({ home }) => home !== staying)?.home
  if (!leaving) return {}
  const from = leaving.node
  const data = all.filter(({ home }) => home === leaving)
  const awaitsDataFrom = from.id
  if (data.some(({ name }) => isLeaving(context.planner.tx, name, from.id)))
    return { awaitsDataFrom }
  // Required data keeps the task on this node, and moves only on request.
  if (anchored.length === 1 && anchored[0] === leaving && !waitsForSlotData(task, from)) return {}
  if (isDrainedNode(from) && !isLostNode(from) && volumeOnAllNodes(task, view, from.id))
    return { awaitsNode: true }
  if (all.every(({ kind }) => kind === 'anonymous')) {
    const names = data.map(({ name }) => name)
    const areEmpty = isEngineUp(from)
      ? context.areEmpty(from.id, names)
      : areKnownEmpty(from, names)
    if (areEmpty !== false) return areEmpty ? { leavesData: true } : { awaitsDataFrom }
  }
  const others = anchored.filter(info => info !== leaving && info === (staying ?? info))
  const [anchor] = anchors
  if (anchor && others.length === 0) return { awaitsDataFrom, moveObstacle: anchor.explain(1) }
  const ids = new Set(others.map(({ node }) => node.id))
  return { awaitsDataFrom, ...planMove({ task, from, data, accepts: id => ids.has(id) }, context) }
}

/** Returns why only the user may move these volumes, or '' if no task requires any of them. */
export function requiredVolumeObstacle(tx: ReadTx, volumes: readonly Volume[], from: Node): string {
  const names = volumes.map(nameOf)
  const required = tasksUsingAny(tx, names, from.id)
    .flatMap(task => mountedVolumes(task))
    .find(({ name, isRequired }) => isRequired && names.includes(name))
  return required
    ? `volume ${required.name} has required locality (a drain with --move-data moves it)`
    : ''
}

function planMove(
  { task, from, data, accepts }: Departure,
  { planner, nowMs }: SlotDataContext,
): Pick<SlotDataDecision, 'move' | 'moveObstacle' | 'moveWait'> {
  const { tx, view } = planner
  const path = data.find(({ kind }) => kind === 'path')
  if (path) return { moveObstacle: `Skein does not move the host ${path.label}` }
  if (isLostNode(from)) return { moveObstacle: `${nodeName(from)} is down` }
  const volumes = volumesToMove(
    tx,
    data.map(({ name }) => name),
    from.id,
  )
  // The copies of a volume's replicas move one at a time.
  if (volumes.some(({ move }) => move)) return {}
  const wait = yieldsToMember(tx, volumes.map(nameOf), from.id)
  if (wait) {
    const moveWait = waitToStore(wait, nowMs)
    return { moveObstacle: storedWaitText(moveWait), ...(moveWait && { moveWait }) }
  }
  const required = requiredVolumeObstacle(tx, volumes, from)
  if (required !== '') return { moveObstacle: required }
  if (!isDrainedNode(from) && awaitsSibling(tx, task)) return {}
  const failed = lastFailure(volumes, from.id)
  const isRecent = failed && Math.abs(nowMs - failed.endedAtMs) < RETRY_MS
  if (isRecent && view.nodes.get(failed.toNodeId)?.isReady) return { moveObstacle: failed.error }
  const { nodeId: toNodeId, problem } = planner.choose({
    volumes,
    fromNodeId: from.id,
    obstacleOn: to => moveObstacle(tx, volumes, from, to),
    accepts,
    preferred: failed ? [...view.nodes.keys()].filter(id => id !== failed.toNodeId) : [],
  })
  return problem ? { moveObstacle: problem } : { move: { volumes, fromNodeId: from.id, toNodeId } }
}

/** The first volume of a move that fails has the cause. The others fail because of it. */
function lastFailure(
  volumes: readonly Volume[],
  fromNodeId: string,
): Volume['lastMove'] | undefined {
  return volumes
    .flatMap(({ lastMove }) => lastMove ?? [])
    .filter(move => move.fromNodeId === fromNodeId && !['', CANCELLED].includes(move.error))
    .sort((a, b) => a.endedAtMs - b.endedAtMs)[0]
}

function isLeaving(tx: ReadTx, name: string, nodeId: string): boolean {
  return tx.byName('volume', name)[0]?.move?.fromNodeId === nodeId
}

/** Pending slots use no turn of an update, so serving replicas take turns here. */
function awaitsSibling(tx: ReadTx, { serviceId, slot }: Task): boolean {
  const tasks = tx.tasksOfService(serviceId).filter(task => isActive(task) && task.nodeId !== '')
  const isBusy = (task: Task): boolean =>
    !isServing(task) || dataVolumeNames(task).some(name => isLeaving(tx, name, task.nodeId))
  return (
    tasks.some(task => task.slot === slot && isServing(task)) &&
    tasks.some(task => task.slot !== slot && isBusy(task))
  )
}

/** A node whose engine does not recover is as good as lost, unless it is under maintenance. */
function hasFailed(node: Node, task: Task, nowMs: number): boolean {
  if (node.status?.state !== NodeState.UNABLE || isDrainedNode(node)) return false
  return nowMs >= Math.max(node.status.sinceMs, createdAtMs(task)) + UNABLE_LIMIT_MS
}
