import type { Task } from '../../../../proto/index.ts'
import type { ClusterView } from '../cluster-view.ts'
import { boundNodes } from '../filters/bound-nodes.ts'
import { nodeFilters, nodeInputs } from '../filters/node-filters.ts'

/**
 * Returns a function that reports whether a task can run only on its current node, because it is
 * global, or because of its data or constraints. The function is valid until a node changes.
 */
export function pinnedCheck(view: ClusterView): (task: Task) => boolean {
  /** The nodes that satisfy each set of requirements. */
  const eligible = new Map<string, readonly string[]>()
  const eligibleFor = (task: Task): readonly string[] => {
    const filters = nodeFilters(task)
    return [...view.nodes.values()]
      .filter(info => filters.every(filter => filter.passes(info)))
      .map(({ node }) => node.id)
  }
  return task => {
    const isOwn = (nodeId: string): boolean => nodeId === task.nodeId
    const bound = boundNodes(task, view)
    if (bound.length > 0 && bound.every(isOwn)) return true
    if (!task.spec?.placement?.constraints.length) return false
    const nodeIds = eligible.get(nodeInputs(task)) ?? eligibleFor(task)
    eligible.set(nodeInputs(task), nodeIds)
    return nodeIds.every(isOwn)
  }
}
