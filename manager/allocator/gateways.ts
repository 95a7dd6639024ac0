import type { Network, NetworkAttachment, NodeGateway } from '../../proto/index.ts'
import { isTerminal, observedState } from '../../services/task/task.ts'
import { areNeighbours } from '../../services/net/subnets.ts'
import type { ReadTx, Tx } from '../state/store/types.ts'
import type { AddressReservation } from './address-reservation.ts'
import { isIngressUsed } from './ingress.ts'

/**
 * How long a node keeps its gateway address on a network after its last task on that network stops.
 */
export const GATEWAY_IDLE_MS = 60_000

/**
 * Allocates a gateway address for the node in the same subnet as a task's address. This runs in the
 * transaction that assigns the subnet's first task to the node. Does nothing if the node already
 * has a gateway in that subnet.
 * @throws StatusError ResourceExhausted, with the subnet in the message
 */
export function ensureGateway(
  tx: Tx,
  reservation: AddressReservation,
  { networkId, address: beside }: Pick<NetworkAttachment, 'networkId' | 'address'>,
  nodeId: string,
): void {
  const network = tx.get('network', networkId)
  if (!network || gatewayInSubnet(network, nodeId, beside) !== undefined) return
  const address = reservation.gateway(networkId, nodeId, beside)
  if (address === undefined) return
  tx.update('network', { ...network, gateways: [...network.gateways, { nodeId, address }] })
}

/** Returns the node's gateway addresses on the network. */
export function gatewaysOf(network: Network, nodeId: string): readonly string[] {
  return network.gateways.flatMap(gateway => (gateway.nodeId === nodeId ? gateway.address : []))
}

/** Returns the node's gateway that is in the same subnet as the given address. */
export function gatewayInSubnet(
  network: Network,
  nodeId: string,
  beside: string,
): NodeGateway | undefined {
  return network.gateways.find(
    ({ nodeId: id, address }) => id === nodeId && areNeighbours(network, address, beside),
  )
}

/**
 * Returns the network's unused gateways: those whose node has no task in the subnet or has been
 * removed from the cluster. A node's first gateway is kept while the node has any task on the
 * network, because the bridge's MAC address is derived from it. On the ingress network, every node
 * keeps its gateway as long as any port is published or any route exists.
 */
export function idleGateways(tx: ReadTx, network: Network): readonly NodeGateway[] {
  const everywhere = network.spec?.ingress === true && isIngressUsed(tx)
  const seenNodes = new Set<string>()
  return network.gateways.filter(({ nodeId, address }) => {
    const isFirst = !seenNodes.has(nodeId)
    seenNodes.add(nodeId)
    if (!tx.get('node', nodeId)) return true
    return !everywhere && !hasTaskOn(tx, network, nodeId, isFirst ? undefined : address)
  })
}

/** @param beside any address in the subnet to check, or undefined to check all subnets */
function hasTaskOn(tx: ReadTx, network: Network, nodeId: string, beside?: string): boolean {
  return tx
    .tasksOnNode(nodeId)
    .some(
      task =>
        !isTerminal(observedState(task)) &&
        task.networks.some(
          ({ networkId, address }) =>
            networkId === network.id &&
            (beside === undefined || areNeighbours(network, address, beside)),
        ),
    )
}

/** Removes the gateways with the given addresses, provided that they are still unused. */
export function releaseGateways(tx: Tx, networkId: string, addresses: readonly string[]): void {
  const network = tx.get('network', networkId)
  if (!network) return
  const idle = new Set(
    idleGateways(tx, network).filter(({ address }) => addresses.includes(address)),
  )
  if (idle.size === 0) return
  const gateways = network.gateways.filter(gateway => !idle.has(gateway))
  tx.update('network', { ...network, gateways })
}
