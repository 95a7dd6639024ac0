import { make } from '../../proto/codec.ts'
import { type Network, type Port, PublishMode, type Service, v1 } from '../../proto/index.ts'
import { messageOf } from '../../runtime/errors.ts'
import { equal } from '../../runtime/equal.ts'
import type { ReadTx, Tx } from '../state/store/types.ts'
import type { AddressReservation } from './address-reservation.ts'
import { isAllocated } from './allocated.ts'
import { claimedRoutes } from '../../services/routes/claims.ts'
import { tasksOnNetwork } from '../../services/net/ingress.ts'

// The ingress network forwards connections to published ports from the node that accepted them to
// the node that runs the task, and requests from the proxy to routed tasks. As long as any port is
// published or any route exists, every node has an address on this network, even if it runs no
// tasks.

/**
 * The default name of the ingress network, used unless a user-defined network already has that
 * name.
 */
export const INGRESS_NAME = 'ingress'

/**
 * Whether the port is published through the routing mesh, so that nodes without a task also handle
 * connections to it.
 */
export function isMeshPort(port: Port): boolean {
  return port.mode !== PublishMode.HOST
}

/**
 * Whether the service publishes routing mesh ports. This includes ports from the previous spec,
 * which tasks continue to serve until the new spec has replaced them.
 */
export function publishesMeshPorts({ spec, endpoint, watch, movingPorts }: Service): boolean {
  return (
    movingPorts.length > 0 ||
    spec?.endpoint?.ports.some(isMeshPort) === true ||
    endpoint?.ports.some(isMeshPort) === true ||
    Boolean(watch?.workingPorts.length)
  )
}

/** Whether the service publishes routing mesh ports or has routes, in force or held back. */
export function usesIngress(service: Service): boolean {
  return publishesMeshPorts(service) || claimedRoutes(service).length > 0
}

/** Returns the ingress network that new tasks join. */
export function ingressNetwork(tx: ReadTx): Network | undefined {
  return tx.list('network').find(network => network.spec?.ingress && !network.retiring)
}

export function retiringNetwork(tx: ReadTx): Network | undefined {
  return tx.list('network').find(network => network.retiring)
}

/** Call with the address pools locked, so that no task joins the network concurrently. */
export function removeRetiredNetwork(tx: Tx, id: string): void {
  if (tx.get('network', id)?.retiring && tasksOnNetwork(tx.list('task'), id).length === 0)
    tx.delete('network', id)
}

/**
 * Returns the ingress network for a new cluster. It is created with the cluster so that users can
 * list it and replace it before they publish any ports.
 */
export function defaultIngressNetwork(id: string, name = INGRESS_NAME): Network {
  const spec = { annotations: { name }, driver: 'overlay', ingress: true }
  return make(v1.Network, { id, spec })
}

export function needsIngressNetwork(tx: ReadTx): boolean {
  return isIngressUsed(tx) && ingressNetwork(tx) === undefined
}

/** Creates the ingress network when it is needed and missing, e.g. because a user removed it. */
export function ensureIngressNetwork(tx: Tx, newId: () => string): void {
  if (!needsIngressNetwork(tx)) return
  const isTaken = tx.byName('network', INGRESS_NAME).length > 0
  const name = isTaken ? `${INGRESS_NAME}-mesh` : INGRESS_NAME
  tx.create('network', defaultIngressNetwork(newId(), name))
}

/** Whether this is the cluster's default ingress network and nothing uses it. */
export function isIdleIngress(tx: ReadTx, { id, spec }: Network): boolean {
  return spec?.ingress === true && !isIngressUsed(tx) && equal(spec, defaultIngressNetwork(id).spec)
}

/**
 * Removes the default ingress network if nothing uses it, so that a user-defined one can
 * replace it.
 */
export function removeIdleIngressNetwork(tx: Tx): void {
  const network = ingressNetwork(tx)
  if (network && isIdleIngress(tx, network)) tx.delete('network', network.id)
}

/**
 * Whether nodes need addresses on the ingress network even if they run no tasks on that network.
 */
export function isIngressUsed(tx: ReadTx): boolean {
  if (tx.list('service').some(usesIngress)) return true
  return tx
    .list('container')
    .some(({ spec }) => spec && (spec.routes.length > 0 || spec.ports.some(isMeshPort)))
}

/**
 * Allocates an address on the ingress network for every node that does not have one, in a single
 * write. A failure is recorded in the network's `blocked_by`.
 */
export function ensureIngressGateways(tx: Tx, reservation: AddressReservation, id: string): void {
  const network = tx.get('network', id)
  if (!network || !isAllocated(network) || !isIngressUsed(tx)) return
  const served = new Set(network.gateways.map(gateway => gateway.nodeId))
  const gateways = [...network.gateways]
  let blockedBy = ''
  for (const { id: nodeId } of tx.list('node')) {
    if (served.has(nodeId)) continue
    try {
      const address = reservation.gateway(network.id, nodeId)
      if (address !== undefined) gateways.push({ nodeId, address })
    } catch (error) {
      blockedBy = `failed to allocate an address for every node: ${messageOf(error)}`
      break
    }
  }
  if (gateways.length === network.gateways.length && blockedBy === network.blockedBy) return
  tx.update('network', { ...network, gateways, blockedBy })
}
