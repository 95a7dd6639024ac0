// Spreads the members of groups over the nodes again by moving their volumes, as after each node
// has been drained in turn.
import type { PlannedMove, Service, StayingTask, Task, Volume } from '../../../proto/index.ts'
import { dataVolumeNames } from '../../../services/data/selections.ts'
import { groupsOf, type MemberGroup } from '../../../services/group/group.ts'
import { nameOf, nodeName, nodeNameOf } from '../../../services/kinds/object-names.ts'
import { isActive, isServing, taskName } from '../../../services/task/task.ts'
import { volumesToMove } from '../../data/volumes/move/members.ts'
import { moveObstacle } from '../../data/volumes/move/request.ts'
import { tasksUsingAny } from '../../data/volumes/users.ts'
import type { ReadTx } from '../../state/store/types.ts'
import type { DrainAccess } from '../drain/dry-run.ts'
import { permissionObstacle } from '../drain/volumes.ts'
import type { DestinationPlanner } from '../../scheduler/data-groups/destination.ts'

/** How long a member whose move has failed is left alone, so that a rebalance ends. */
const FAILED_MS = 600_000

export interface SpreadInput {
  readonly planner: DestinationPlanner
  /** Services whose tasks may be moved. */
  readonly services: readonly Service[]
  readonly access: DrainAccess
  readonly nowMs: number
}

export interface MemberMove extends PlannedMove {
  readonly volumes: readonly Volume[]
}

export interface SpreadPlan {
  readonly moves: readonly MemberMove[]
  readonly staying: readonly StayingTask[]
  /** While members are moving, no further moves are planned. */
  readonly underWay: readonly PlannedMove[]
}

export function planSpread(input: SpreadInput): SpreadPlan {
  const { tx } = input.planner
  const groups = groupsOf(tx.list('service'), tx.list('volume'))
  const visible = groups.filter(({ services }) =>
    services.every(service => input.access.allows('view', 'service', service)),
  )
  const underWay = visible.flatMap(group => movingMembers(tx, group))
  const memberIds = new Set(groups.flatMap(({ services }) => services.map(({ id }) => id)))
  const plans =
    underWay.length > 0 ? [] : visible.map(group => spreadGroup(input, group, memberIds))
  return {
    moves: plans.flatMap(({ moves }) => moves),
    staying: plans.flatMap(({ staying }) => staying),
    underWay,
  }
}

export function movingMembers(tx: ReadTx, { services }: MemberGroup): readonly PlannedMove[] {
  const moves = services
    .flatMap(({ id }) => tx.tasksOfService(id))
    .flatMap(task => {
      const [name = ''] = dataVolumeNames(task)
      const move = tx.byName('volume', name)[0]?.move
      if (move?.fromNodeId !== task.nodeId || move.restore) return []
      const { fromNodeId, toNodeId } = move
      const reason = move.groupWait || 'its data is being copied'
      return { taskId: task.id, name: taskName(task), fromNodeId, toNodeId, reason }
    })
  return [...new Map(moves.map(move => [move.name, move])).values()]
}

/** @param memberIds the IDs of the services of all groups */
export function spreadGroup(
  input: SpreadInput,
  group: MemberGroup,
  memberIds: ReadonlySet<string>,
): Omit<SpreadPlan, 'underWay'> {
  const { planner, services, access } = input
  const { tx, view } = planner
  const tasks = group.services.flatMap(({ id }) => tx.tasksOfService(id)).filter(isActive)
  const placed = memberNodes(tx, group)
  if (new Set(placed.values()).size === placed.size) return { moves: [], staying: [] }
  const count = (nodeId: string): number => [...placed.values()].filter(id => id === nodeId).length
  const ready = [...view.nodes.values()].flatMap(({ isReady, node }) => (isReady ? node.id : []))
  const emptier = (nodeId: string) => ready.filter(id => count(id) + 1 < count(nodeId))
  const moves: MemberMove[] = []
  const staying: StayingTask[] = []
  for (const task of tasks.filter(isServing).sort((a, b) => count(b.nodeId) - count(a.nodeId))) {
    const [from, targets] = [tx.get('node', task.nodeId), emptier(task.nodeId)]
    if (!from || targets.length === 0 || !services.some(({ id }) => id === task.serviceId)) continue
    const all = volumesToMove(tx, dataVolumeNames(task), from.id)
    if (all.length === 0) continue
    const obstacle = obstacleOf(input, task, all, memberIds)
    const { nodeId: toNodeId, problem } = obstacle
      ? { nodeId: '', problem: obstacle }
      : planner.choose({
          volumes: all,
          fromNodeId: from.id,
          obstacleOn: to => moveObstacle(tx, all, from, to),
          accepts: id => targets.includes(id),
        })
    const subject = { taskId: task.id, name: taskName(task) }
    if (problem !== '') {
      const reason = obstacle || (access.viewsAll ? problem : 'no other node can run it')
      staying.push({ ...subject, nodeId: from.id, reason })
      continue
    }
    const reason = `${nodeName(from)} has ${count(from.id)} members of group ${group.name}, ${nodeNameOf(tx, toNodeId)} has ${count(toNodeId)}`
    moves.push({ ...subject, fromNodeId: from.id, toNodeId, reason, volumes: all })
    planner.reserve(all, from.id, toNodeId)
    placed.set(subject.name, toNodeId)
  }
  return { moves, staying: staying.filter(({ nodeId }) => emptier(nodeId).length > 0) }
}

/** Returns the node ID of each member that has a node, by the member's name. */
export function memberNodes(tx: ReadTx, { services }: MemberGroup): Map<string, string> {
  const tasks = services.flatMap(({ id }) => tx.tasksOfService(id)).filter(isActive)
  return new Map(tasks.filter(task => task.nodeId).map(task => [taskName(task), task.nodeId]))
}

function obstacleOf(
  { planner, access, nowMs }: SpreadInput,
  task: Task,
  volumes: readonly Volume[],
  memberIds: ReadonlySet<string>,
): string {
  const users = tasksUsingAny(planner.tx, volumes.map(nameOf), task.nodeId)
  if (users.some(user => memberIds.has(user.serviceId) && taskName(user) !== taskName(task)))
    return 'it shares a volume with another member'
  const failed = volumes.find(
    ({ lastMove }) => lastMove?.error && nowMs < lastMove.endedAtMs + FAILED_MS,
  )
  return (
    permissionObstacle(access, volumes) ||
    (failed ? `its last move failed: ${failed.lastMove?.error}` : '')
  )
}
