import { type Node, NodeState } from '../../../proto/index.ts'
import { joinAddress, splitAddress } from '../../../runtime/address.ts'
import {
  FENCE_RECEIPT,
  FENCED_AFTER_MS,
  hasExclusiveVolume,
  outlivesLease,
} from '../../../services/data/fencing.ts'
import type { LoopDeps } from '../../controller/loop.ts'
import {
  type NodeContact,
  type HealthConfig,
  hadMissedHeartbeats,
  probeAddress,
} from './node-health.ts'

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
 * Whether a lost node's containers have stopped, now that its leases have expired. A host that does
 * not respond is off or enforces its lease, provided that it has a watchdog. One that responds
 * without a working daemon must prove it, because its watchdog may have been killed too.
 */
export async function checkFence(deps: LoopDeps, node: Node): Promise<boolean> {
  const { id, description, status, volumeLeases } = node
  const hasLeases =
    volumeLeases.length > 0 || deps.store.view(tx => tx.tasksOnNode(id).some(hasExclusiveVolume))
  if (!hasLeases || description?.leaseReleased) return true
  if (!description?.hasWatchdog) return false
  if (!status?.unattended) return true
  const address = probeAddress(node)
  if (address === undefined) return true
  const listen = description.listeners['volume-listen']
  if (listen === undefined) return !(await deps.isReachable(address))
  const receiptAddress = joinAddress(splitAddress(address).host, splitAddress(listen).port)
  // A worker's firewall may drop connections to the manager port.
  const responses = await Promise.all([address, receiptAddress].map(each => deps.isReachable(each)))
  return !responses.includes(true) || (await deps.readGreeting?.(receiptAddress)) === FENCE_RECEIPT
}

/** Records the result of checkFence(). */
export function withFence(node: Node, isFenced: boolean): Node {
  const { status, description } = node
  if (isFenced) return { ...node, status: status && { ...status, fenced: true } }
  return {
    ...node,
    status: status && { ...status, unattended: true },
    description: description && { ...description, hasWatchdog: false },
  }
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
    const sinceMs = this.#lostSinceMs.getOrInsert(id, nowMs)
    return sinceMs + FENCED_AFTER_MS
  }

  forget(nodeId: string): void {
    this.#lostSinceMs.delete(nodeId)
  }
}
