import type { Task } from '../../../proto/index.ts'
import { mountedVolumes, pathsOfTask } from '../../../services/data/selections.ts'
import { intersectIds, pathLimits } from '../../data/paths/placement.ts'
import type { ClusterView } from '../cluster-view.ts'
import type { Filter } from './filter.ts'

/**
 * Accepts only nodes that have the sources of the task's bind mounts. If there is no such node, the
 * task stays pending.
 */
export function hostPathFilter(task: Task, view: ClusterView): Filter | undefined {
  if (!hasHostPaths(task)) return undefined
  const around = {
    paths: view.paths,
    node: (id: string) => view.nodes.get(id)?.node,
    tasksOnNode: (id: string) => [...view.tasks()].filter(({ nodeId }) => nodeId === id),
  }
  const limits = pathLimits(task, around, nodesOfVolumes(task, view))
  if (limits.length === 0) return undefined
  const checks = limits.map(({ nodeIds, reason }) => ({ nodeIds: new Set(nodeIds), reason }))
  const blocking = limits.find(({ nodeIds }) => nodeIds.length === 0)
  const common = limits.reduce<readonly string[] | undefined>(
    (ids, { nodeIds }) => intersectIds(ids, nodeIds),
    undefined,
  )
  const reasons = common?.length === 0 ? limits : limits.slice(0, 1)
  return {
    name: 'host-path',
    check: ({ node }) => (blocking ?? checks.find(({ nodeIds }) => !nodeIds.has(node.id)))?.reason,
    explain: () => blocking?.reason ?? reasons.map(({ reason }) => reason).join(', but '),
    everywhere: true,
  }
}

export function hasHostPaths(task: Task): boolean {
  return pathsOfTask(task).length > 0 || (task.engine?.files.length ?? 0) > 0
}

/**
 * Returns the nodes that hold all of the task's volumes, or undefined if none of the volumes has
 * data yet.
 */
function nodesOfVolumes(task: Task, view: ClusterView): readonly string[] | undefined {
  return mountedVolumes(task)
    .filter(({ isRequired }) => isRequired)
    .map(mounted => view.volumes.home(task, mounted).nodeIds)
    .filter(nodeIds => nodeIds.length > 0)
    .reduce<readonly string[] | undefined>(intersectIds, undefined)
}
