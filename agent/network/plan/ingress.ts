import { type EndpointEntry, EndpointState, type NetworkTable } from '../../../proto/index.ts'
import { isPort } from '../../../services/net/port.ts'
import { canonicalIp, ipToNumber, numberToIp } from '../../../services/net/ip.ts'
import type { NetworkState } from '../types.ts'
import { isRelayed, meshPorts, type MeshPort } from './balance.ts'
import { entryNodeOf, type MeshEntryNode } from './mesh.ts'
import { meshMembers } from '../../../services/net/ingress.ts'

/** The cluster's published ports on this node. */
export interface Ingress {
  /** See Network.retiring. */
  readonly isRetiring?: true
  /** Published ports, sorted by port number. They are the same for both ingress networks. */
  readonly ports: readonly MeshPort[]
  /** The other nodes of the ingress network, sorted by address. */
  readonly entrances: readonly MeshEntryNode[]
  /**
   * Whether this node has a task on the network. If so, the network must also exist in the engine.
   */
  readonly occupied: boolean
  readonly proxied: readonly ProxiedTask[]
}

/** A task, and the TCP ports to which this node's proxy and relay may connect. */
export interface ProxiedTask {
  readonly address: string
  readonly ports: readonly number[]
}

/** @param holders one endpoint for each address in the table */
export function ingressOf(
  table: NetworkTable,
  holders: readonly EndpointEntry[],
  state: NetworkState,
  own: readonly string[],
): Ingress {
  const { nodeId } = state
  const ports = meshPorts(meshMembers(state.networks, nodeId), nodeId, own)
  const others = table.gateways.filter(gateway => gateway.nodeId !== nodeId)
  return {
    ports,
    ...(table.retiring && { isRetiring: true }),
    proxied: proxiedTasks(holders, ports, state),
    entrances: others
      .map(({ address }) => ipToNumber(address))
      .sort((a, b) => a - b)
      .map(address => entryNodeOf(numberToIp(address))),
    occupied: table.endpoints.some(entry => entry.nodeId === nodeId),
  }
}

/**
 * Returns the tasks that this host may reach only on certain ports. A task is omitted while its
 * ports are not known, so that no request has to wait.
 */
function proxiedTasks(
  endpoints: readonly EndpointEntry[],
  mesh: readonly MeshPort[],
  { authPorts, openToHost }: NetworkState,
): ProxiedTask[] {
  const relayed = mesh.filter(isRelayed).flatMap(({ backends }) => backends)
  return endpoints.flatMap(entry => {
    const routed = [...entry.routePorts, ...(authPorts?.get(entry.serviceId) ?? [])]
    const isUnknown =
      (routed.length > 0 && authPorts === undefined) ||
      (routed.includes(0) && entry.state === EndpointState.ENDPOINT_STARTING)
    if (openToHost?.has(entry.taskId) || isUnknown) return []
    const address = canonicalIp(entry.address)
    const published = [...entry.ports, ...relayed.filter(each => each.address === address)]
    const ports = [
      ...routed.map(port => port || entry.exposedPort),
      ...published.map(({ target }) => target),
    ]
    return { address, ports: [...new Set(ports.filter(isPort))] }
  })
}
