// Combines the nodes' reports of the peers that they cannot reach over the overlay networks.
import { type Node, NodeState, type Task } from '../../proto/index.ts'
import { namesText } from '../format/counted.ts'
import { naturalCompare } from '../format/natural.ts'
import { isLostNode } from '../node/node.ts'
import { nodeName } from '../kinds/object-names.ts'
import { isRunnable, isServing } from '../task/task.ts'

/** A node that other nodes cannot reach on one port. */
export interface BrokenPath {
  readonly from: readonly Node[]
  readonly to: Node
  /** Such as `4790/udp`. */
  readonly port: string
}

/** Ignores the outdated reports of disconnected nodes, and paths to nodes that are DOWN anyway. */
export function brokenPaths(nodes: readonly Node[]): readonly BrokenPath[] {
  const byId = new Map(nodes.map(node => [node.id, node]))
  const reports = nodes.filter(isReporting).flatMap(from =>
    (from.description?.unreachablePeers ?? []).flatMap(({ nodeId, encrypted }) => {
      const to = byId.get(nodeId)
      return to && !isLostNode(to) ? { from, to, port: encrypted ? '51840/udp' : '4790/udp' } : []
    }),
  )
  return [...Map.groupBy(reports, ({ to, port }) => `${to.id} ${port}`).values()]
    .flatMap(group => (group[0] ? { ...group[0], from: group.map(({ from }) => from) } : []))
    .sort((a, b) => b.from.length - a.from.length || naturalCompare(nodeName(a.to), nodeName(b.to)))
}

function isReporting({ status }: Node): boolean {
  return status?.state === NodeState.NODE_READY || status?.state === NodeState.UNABLE
}

/** Selects the paths that lead to running tasks. */
export function pathsToTasks(
  paths: readonly BrokenPath[],
  tasks: readonly Task[],
): readonly BrokenPath[] {
  const running = tasks.filter(
    task => isRunnable(task) && isServing(task) && task.networks.length > 0,
  )
  const nodeIds = new Set(running.map(({ nodeId }) => nodeId))
  return paths.filter(({ to }) => nodeIds.has(to.id))
}

/** Selects the paths that start at the node. */
export function pathsFrom(paths: readonly BrokenPath[], { id }: Node): readonly BrokenPath[] {
  return paths.flatMap(path => {
    const from = path.from.filter(node => node.id === id)
    return from.length > 0 ? { ...path, from } : []
  })
}

export function sortedNodeNames(nodes: readonly Node[]): readonly string[] {
  return [...new Set(nodes.map(nodeName))].sort(naturalCompare)
}

export function brokenPathText({ from, to, port }: BrokenPath): string {
  return `${namesText(sortedNodeNames(from))} cannot reach ${nodeName(to)} over the overlay network (${port})`
}

export function brokenPathRemedy({ from, to, port }: BrokenPath): string {
  const [first] = sortedNodeNames(from)
  return `allow ${port} between the nodes in both directions, then run "skein net doctor --node ${first} --node ${nodeName(to)}"`
}
