import {
  NodeAvailability,
  NodeRole,
  NodeState,
  Reachability,
  type TaskState,
  UpdateState,
} from '../../proto/index.ts'
import { stateName } from '../task/task.ts'

// User-facing names for protobuf enum values.

/** The capitalized name of a task state, e.g. `Running`. */
export function taskStateText(state: TaskState): string {
  return capitalize(stateName(state))
}

/** The name of each node state. */
export const NODE_STATES: Readonly<Record<NodeState, string>> = {
  [NodeState.UNKNOWN]: 'unknown',
  [NodeState.NODE_READY]: 'ready',
  [NodeState.SUSPECT]: 'suspect',
  [NodeState.DISCONNECTED]: 'disconnected',
  [NodeState.DOWN]: 'down',
  [NodeState.UNABLE]: 'unable',
}

/**
 * The name of a node state, e.g. `ready` or `down`. SUSPECT is specific to Skein: the node's
 * connection was lost, but the node is not yet considered down.
 */
export function nodeStateName(state: NodeState): string {
  return NODE_STATES[state] ?? `state-${state}`
}

export function availabilityName(availability: NodeAvailability): string {
  if (availability === NodeAvailability.PAUSE) return 'pause'
  return availability === NodeAvailability.DRAIN ? 'drain' : 'active'
}

export function roleName(role: NodeRole): 'manager' | 'worker' {
  return role === NodeRole.MANAGER ? 'manager' : 'worker'
}

export function reachabilityName(reachability: Reachability): string {
  if (reachability === Reachability.REACHABLE) return 'reachable'
  return reachability === Reachability.UNREACHABLE ? 'unreachable' : 'unknown'
}

/** Docker's names for update states. UPDATE_NONE has an empty name. */
export const UPDATE_STATES: Readonly<Record<UpdateState, string>> = {
  [UpdateState.UPDATE_NONE]: '',
  [UpdateState.UPDATING]: 'updating',
  [UpdateState.UPDATE_PAUSED]: 'paused',
  [UpdateState.UPDATE_COMPLETED]: 'completed',
  [UpdateState.ROLLBACK_STARTED]: 'rollback_started',
  [UpdateState.ROLLBACK_PAUSED]: 'rollback_paused',
  [UpdateState.ROLLBACK_COMPLETED]: 'rollback_completed',
}

export function updateStateName(state: UpdateState): string {
  return UPDATE_STATES[state] ?? `state-${state}`
}

export function capitalize(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1)
}

/** Docker's names for mount types, indexed by enum value. */
export const MOUNT_TYPES = ['bind', 'volume', 'tmpfs', 'npipe', 'cluster', 'image'] as const
