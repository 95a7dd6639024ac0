import {
  type Node,
  NodeAvailability,
  NodeState,
  type Service,
  type Task,
} from '../../proto/index.ts'
import { matchesAll } from '../constraint/match.ts'
import { parseConstraint } from '../constraint/parse.ts'
import { platformCheck } from '../image/platform.ts'
import { isRolloutHeld } from '../release/rollout.ts'
import { isDesired } from '../task/task.ts'
import { nodeMatches } from '../task/constraints.ts'

/** Returns the nodes on which a global service must run. */
export function eligibleNodes(service: Service, nodes: readonly Node[]): readonly Node[] {
  const texts = service.spec?.task?.placement?.constraints ?? []
  const constraints = texts.map(parseConstraint)
  const supports = globalPlatformCheck(service, nodes)
  return nodes.filter(
    node =>
      node.status?.state === NodeState.NODE_READY &&
      (node.spec?.availability ?? NodeAvailability.ACTIVE) === NodeAvailability.ACTIVE &&
      matchesAll(constraints, node) &&
      supports(node),
  )
}

/**
 * Returns a function that checks whether a global service gets a task on a node, considering only
 * the platform. If none of the service's nodes supports the image, every node gets a task, and the
 * pending tasks report the reason.
 */
export function globalPlatformCheck(
  service: Service,
  nodes: Iterable<Node>,
): (node: Node) => boolean {
  const supports = platformCheck(service.spec?.task)
  for (const node of nodes) if (supports(node) && nodeMatches(service, node)) return supports
  return () => true
}

/** Whether a global service stays on excluded nodes because its new constraints leave no other. */
export function awaitsEligibleNode(
  service: Service,
  tasks: readonly Task[],
  nodes: ReadonlyMap<string, Node>,
): boolean {
  if (service.spec?.mode !== 'global' || isRolloutHeld(service)) return false
  const used = tasks.filter(isDesired).flatMap(({ nodeId }) => nodes.get(nodeId) ?? [])
  if (used.every(node => nodeMatches(service, node))) return false
  return eligibleNodes(service, [...nodes.values()]).length === 0
}
