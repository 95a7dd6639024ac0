import type { NetworkAttachment, Task } from '../../proto/index.ts'
import { macOf } from '../../services/net/ip.ts'
import { addressFor } from '../../services/template/expand.ts'
import type { Tx } from '../state/store/types.ts'
import type { AddressReservation } from './address-reservation.ts'
import { ensureGateway, gatewayInSubnet, gatewaysOf } from './gateways.ts'

/**
 * Finalizes a task's network attachments once the task has a node. Addresses are allocated before
 * scheduling, so the node may have no gateway in an address's subnet. If that subnet is also full,
 * a task without a static address is given an address from another subnet.
 * @returns undefined if another task has been allocated the last free address. The scheduler
 * reports the reason in its next pass.
 */
export function finalizeAttachments(
  tx: Tx,
  reservation: AddressReservation,
  task: Task,
  nodeId: string,
): readonly NetworkAttachment[] | undefined {
  const withGateway = (attachment: NetworkAttachment): NetworkAttachment => {
    const { networkId, address } = attachment
    const network = tx.get('network', networkId)
    if (!network || gatewayInSubnet(network, nodeId, address)) return attachment
    if (
      reservation.pool(networkId)?.hasFreeInSubnet(address) !== false ||
      hasStaticAddress(task, networkId)
    ) {
      ensureGateway(tx, reservation, attachment, nodeId)
      return attachment
    }
    const other = reservation.dynamic(networkId, task, gatewaysOf(network, nodeId)) ?? address
    const moved = { ...attachment, address: other, mac: macOf(other) }
    ensureGateway(tx, reservation, moved, nodeId)
    return moved
  }
  try {
    return task.networks.map(withGateway)
  } catch {
    return undefined
  }
}

/** Whether the task's spec requests a static address on the network. */
export function hasStaticAddress(task: Task, networkId: string): boolean {
  const wanted = task.spec?.networks.find(({ target }) => target === networkId)
  try {
    return wanted !== undefined && addressFor(wanted, Math.max(1, task.slot)) !== undefined
  } catch {
    return false
  }
}
