import type { Task } from '../../../proto/index.ts'
import { mountedVolumes, preferredPaths } from '../../../services/data/selections.ts'
import { isSystemPath } from '../../../services/data/host-path.ts'
import { joinedService, joinedTask } from '../../../services/service/joined.ts'
import { inheritsVolumes, keptVolumesOf } from '../../../services/data/kept-volumes.ts'
import { pathLimits } from '../../data/paths/placement.ts'
import type { ClusterView } from '../cluster-view.ts'
import { hasHostPaths } from './host-paths.ts'

/**
 * Returns the nodes to which a task is bound: the node of a global task, and the nodes that have
 * its data or the container that it joins. A node that is nearly full or unstable accepts only
 * tasks that are bound to it. Constraints do not bind a task, and neither does a planned move.
 */
export function boundNodes(task: Task, view: ClusterView): readonly string[] {
  if (task.awaitsMove !== '') return []
  if (task.slot === 0 && task.serviceId !== '' && task.nodeId !== '') return [task.nodeId]
  return [
    ...mountedVolumes(task).flatMap(mounted => view.volumes.home(task, mounted).nodeIds),
    ...nodesWithPaths(task, view),
    ...nodeWithKeptVolumes(task, view),
    ...(preferredPaths(task).length > 0 ? [task.storage?.lastNodeId ?? ''] : []),
    ...nodeOfJoinedTask(task, view),
  ]
}

function nodesWithPaths(task: Task, view: ClusterView): readonly string[] {
  if (!hasHostPaths(task)) return []
  const context = { paths: view.paths, node: (id: string) => view.nodes.get(id)?.node }
  return pathLimits(task, context).flatMap(({ path, nodeIds }) =>
    isSystemPath(path) ? [] : nodeIds,
  )
}

function nodeWithKeptVolumes(task: Task, view: ClusterView): readonly string[] {
  if (!inheritsVolumes(task)) return []
  const kept = keptVolumesOf(view.volumeKeepers.get(task.serviceId), task, task.spec)
  return kept ? [kept.nodeId] : []
}

function nodeOfJoinedTask(task: Task, view: ClusterView): readonly string[] {
  const service = joinedService(task.spec?.container)
  const joined = service === undefined ? undefined : joinedTask(task, view.tasksOf(service))
  return joined ? [joined.nodeId] : []
}
