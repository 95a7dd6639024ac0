// The ports that Skein itself uses on a node, which no workload may publish (see
// docs/reference/ports.md).
import {
  ClientIp,
  type Node,
  type NodeDescription,
  type Port,
  PortProtocol,
  PublishMode,
  type Task,
} from '../../proto/index.ts'
import { portKey, PortSet } from './port.ts'
import { tryIpToNumber } from './ip.ts'

/**
 * UDP port for unencrypted VXLAN. Skein does not use Swarm's port 4789, so that Skein and Swarm can
 * run on the same host.
 */
export const VXLAN_PORT = 4790
/**
 * UDP port for VXLAN inside WireGuard. The packet filter drops packets for this port on any device
 * other than the WireGuard device.
 */
export const ENCRYPTED_VXLAN_PORT = 4791
/** UDP port of the tunnels on every node. */
export const WIREGUARD_PORT = 51_840
/** DNS is served only on gateway addresses, so the routing mesh can publish this port. */
export const DNS_PORT = 53

export type NodeListeners = NodeDescription['listeners']

/** Returns a node's reserved ports. The name of each port describes its purpose. */
export function reservedPorts(listeners: NodeListeners = {}): readonly Port[] {
  const tunnels = [VXLAN_PORT, ENCRYPTED_VXLAN_PORT, WIREGUARD_PORT].map(port =>
    hostPort(port, { name: "Skein's container networks", protocol: PortProtocol.UDP }),
  )
  const servers = Object.entries(listeners).flatMap(([option, address]) => {
    const [, host = '', port] = /^(.*):(\d+)$/.exec(address) ?? []
    const hostIp = tryIpToNumber(host) === undefined ? '' : host
    return port ? hostPort(Number(port), { name: `the Skein daemon (--${option})`, hostIp }) : []
  })
  return [...tunnels, ...servers]
}

/** Describes a port on a host. By default, it is a TCP port on all addresses. */
export function hostPort(published: number, details: Partial<Port> = {}): Port {
  const defaults = { name: '', hostIp: '', protocol: PortProtocol.TCP, clientIp: ClientIp.PRESERVE }
  return { ...defaults, mode: PublishMode.HOST, target: published, published, ...details }
}

/** Returns why one of the ports cannot be published, or undefined if none of them is reserved. */
export function reservedPortProblem(
  ports: readonly Port[],
  reserved: readonly Port[],
): string | undefined {
  const wanted = new PortSet(ports)
  const port = reserved.find(each => wanted.has(each))
  return port && `port ${portKey(port)} is reserved for ${port.name}`
}

/** Like reservedPortProblem(), for the ports that the node's engine binds for a task. */
export function boundPortProblem({ endpoint }: Task, { description }: Node): string | undefined {
  const bound = endpoint?.ports.filter(({ mode }) => mode === PublishMode.HOST) ?? []
  if (bound.length === 0) return undefined
  return reservedPortProblem(bound, reservedPorts(description?.listeners))
}
