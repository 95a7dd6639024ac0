import { type Node, NodeState } from '../../../proto/index.ts'
import {
  FENCED_AFTER_MS,
  hasExclusiveVolume,
  outlivesLease,
} from '../../../services/model/fencing.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { type NodeContact, type HealthConfig, hadMissedHeartbeats } from './node-health.ts'

/**
 * Whether the node's containers are running without an agent because the daemon exited while the
 * host stayed up. In that case, only a watchdog stops the containers when their leases expire. An
 * agent that has released its lease has left no such containers.
 *
 * @param hostResponds whether the host responded to a probe even though its agent has not
 * registered
 */
export function isUnattended(
  node: Node,
  contact: NodeContact | undefined,
  config: HealthConfig,
  hostResponds: boolean,
): boolean {
  if (node.description?.leaseReleased) return false
  if (node.description?.leaseSuspended) return true
  if (contact?.connected) return false
  if (contact?.lostMs === undefined) return hostResponds || (node.status?.unattended ?? false)
  // The leader did not see what happened to the agent, as after a leader change.
  if (contact.isRelayLost && !contact.goodBye) return hostResponds
  return contact.goodBye || !hadMissedHeartbeats(contact, contact.lostMs, config)
}

/**
 * Whether only the node's daemon would stop its leased containers. If the host of such a node still
 * responds, the daemon may be hanging, so the node must not be considered fenced.
 */
export function reliesOnDaemon(tx: ReadTx, { id, description, volumeLeases }: Node): boolean {
  if (description?.hasWatchdog || description?.leaseReleased) return false
  return volumeLeases.length > 0 || tx.tasksOnNode(id).some(hasExclusiveVolume)
}

/**
 * Decides when an unreachable node can be assumed to have stopped the tasks that use exclusive
 * volumes. The waiting period starts when this leader detected the failure, because the clocks of
 * different leaders may disagree.
 */
export class Fences {
  /** The time at which this leader first saw each node as down (monotonic ms), keyed by node ID. */
  readonly #lostSinceMs = new Map<string, number>()

  /**
   * Returns the time (monotonic ms) at which the node becomes fenced, or undefined if it is already
   * fenced or will not be.
   */
  dueMs(node: Node, nowMs: number): number | undefined {
    const { id, status } = node
    if (status?.state !== NodeState.DOWN) {
      this.#lostSinceMs.delete(id)
      return undefined
    }
    if (outlivesLease(node) || status.fenced) return undefined
    const sinceMs = this.#lostSinceMs.get(id) ?? nowMs
    this.#lostSinceMs.set(id, sinceMs)
    return sinceMs + FENCED_AFTER_MS
  }

  forget(nodeId: string): void {
    this.#lostSinceMs.delete(nodeId)
  }
}
