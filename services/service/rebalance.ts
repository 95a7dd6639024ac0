import {
  type Node,
  NodeAvailability,
  NodeState,
  PlacementStrategy,
  RestartCondition,
  type Service,
} from '../../proto/index.ts'
import { movesStopFirst } from '../spec/default-order.ts'
import { isPaused, isUpdating } from '../release/update.ts'
import { hasKeptVolumes } from '../data/kept-volumes.ts'
import { exclusiveReason } from '../task/overlap.ts'

/**
 * Whether tasks may be moved off the node. Drained nodes are excluded because they are emptied
 * anyway.
 */
export function isMoveSource(node: Node): boolean {
  const availability = node.spec?.availability ?? NodeAvailability.ACTIVE
  return node.status?.state === NodeState.NODE_READY && availability !== NodeAvailability.DRAIN
}

/** Whether the service is replicated and uses the spread placement strategy. */
export function isSpread({ spec }: Service): boolean {
  const isPacked = spec?.task?.placement?.strategy === PlacementStrategy.BINPACK
  return spec?.mode === 'replicated' && !isPacked
}

/**
 * Returns the reason why a service's tasks cannot be moved right now, or '' if they can.
 * @param isFromFile see movesStopFirst(). It matters only for a sole replica.
 */
export function immovableReason(service: Service, isFromFile = false): string {
  if (isUpdating(service)) return 'the service is being updated'
  // Moving a task would apply the new spec, because the replacement task is created from it.
  if (isPaused(service)) return "the service's update is paused"
  if (service.spec?.task?.restart?.condition === RestartCondition.NONE)
    return 'the service\'s restart condition is "none"'
  if (hasKeptVolumes(service)) return 'its tasks would lose their anonymous volumes'
  const isInterrupted =
    service.spec?.replicated?.replicas === 1 && movesStopFirst(service.spec, isFromFile)
  const reason = isInterrupted ? 'its only replica would stop first' : ''
  return exclusiveReason(service.spec) || reason
}
