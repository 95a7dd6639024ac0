// Finds successors that wait for each other's predecessors, as when two services exchange ports.
import type { Task } from '../../proto/index.ts'
import { isStandby } from '../../services/task/standby.ts'
import { byAge, holdsResources } from '../../services/task/task.ts'
import { demandOf } from '../../services/resource/demand.ts'
import { insufficientResources, NO_RESOURCES } from '../../services/resource/resource.ts'
import type { ClusterView } from './cluster-view.ts'
import { type Filter, rejecting } from './filters/filter.ts'
import { boundPorts } from '../../services/net/host-ports.ts'
import type { SchedulerNodeInfo } from './node-info.ts'
import { assign } from './place.ts'
import { slotKey } from './priority/place.ts'
import { isPending } from './waiting.ts'
import { dataGuards, fittingNode, withoutTasks } from './what-if.ts'

interface BlockedSuccessor {
  readonly task: Task
  readonly predecessors: readonly Task[]
  readonly guards: readonly Filter[]
}

/** For the ID of a successor, the IDs of the successors whose predecessors it waits for. */
export type WaitGraph = ReadonlyMap<string, readonly string[]>

/**
 * Includes only the pending standbys that would all fit if all their predecessors stopped. An
 * exchange is the last resort, so the handovers that already have a node are taken as finished.
 */
export function waitGraph(view: ClusterView): WaitGraph {
  const yielding = [...view.tasks()]
    .filter(task => isStandby(task) && holdsResources(task))
    .flatMap(task => view.slots.others(task).filter(other => byAge(other.task, task) < 0))
    .map(other => other.task)
  return withoutTasks(view, yielding, () => waitsAmongBlocked(view))
}

function waitsAmongBlocked(view: ClusterView): WaitGraph {
  let blocked = [...view.tasks()]
    .filter(task => isPending(task) && isStandby(task) && view.slots.others(task).length > 0)
    .filter(task => !fittingNode(view, task))
    .map(task => ({
      task,
      predecessors: view.slots.others(task).map(other => other.task),
      guards: dataGuards(view, task),
    }))
  let targets = placeTogether(blocked, view)
  while (targets.size < blocked.length) {
    const fitting = targets
    blocked = blocked.filter(({ task }) => fitting.has(task))
    targets = placeTogether(blocked, view)
  }
  const bySlot = Map.groupBy([...targets.keys()], slotKey)
  const successorsOf = (task: Task) => (bySlot.get(slotKey(task)) ?? []).map(({ id }) => id)
  return new Map(
    [...targets].map(([task, info]) => [
      task.id,
      obstacles(task, info, view).flatMap(successorsOf),
    ]),
  )
}

export function isInCycle(graph: WaitGraph, taskId: string): boolean {
  const reached = new Set(graph.get(taskId))
  for (const id of reached) {
    if (id === taskId) return true
    for (const next of graph.get(id) ?? []) reached.add(next)
  }
  return false
}

function placeTogether(
  blocked: readonly BlockedSuccessor[],
  view: ClusterView,
): ReadonlyMap<Task, SchedulerNodeInfo> {
  const targets = new Map<Task, SchedulerNodeInfo>()
  const all = blocked.flatMap(({ task, predecessors }) => [task, ...predecessors])
  withoutTasks(view, all, () => {
    for (const { task, guards, predecessors } of blocked) {
      // Trying the predecessor's node first keeps the cycles of replicas apart.
      const home = rejecting(
        'home',
        'another node',
        predecessors.map(({ nodeId }) => nodeId),
      )
      const info = fittingNode(view, task, [home, ...guards]) ?? fittingNode(view, task, guards)
      if (!info) continue
      assign(task, info, view)
      targets.set(task, info)
    }
  })
  return targets
}

/** Returns the tasks of other slots that hold something that the task lacks on the node. */
function obstacles(task: Task, info: SchedulerNodeInfo, view: ClusterView): readonly Task[] {
  return view.forTask(task, () => {
    const lacking = insufficientResources(demandOf(task.spec), info.available)
    const ports = boundPorts(task)
    const limit = task.spec?.placement?.maxReplicasPerNode || Infinity
    const isAtLimit = info.activeOf(task.serviceId) >= limit
    const neighbours = info.occupants.filter(
      ({ task: other, holds, held }) =>
        holds &&
        (insufficientResources(held, NO_RESOURCES).some(kind => lacking.includes(kind)) ||
          boundPorts(other).some(port => ports.includes(port)) ||
          (isAtLimit && other.serviceId === task.serviceId)),
    )
    return [
      ...neighbours.map(each => each.task),
      ...view.exclusiveVolumes.conflicts(task).flatMap(({ taskId }) => view.task(taskId) ?? []),
    ].filter(other => slotKey(other) !== slotKey(task))
  })
}
