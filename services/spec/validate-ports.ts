import {
  ClientIp,
  EndpointMode,
  type EndpointSpec,
  type Port,
  PortProtocol,
  PublishMode,
} from '../../proto/index.ts'
import { portText } from '../format/ports.ts'
import { addressesOf, clash, isOfNetwork, PortSet } from '../model/port.ts'
import type { Fail } from './check.ts'

const PORT_MAX = 65535

/**
 * Checks the published ports within one spec (rows SF-35, SV-16). The control API checks conflicts
 * with others.
 */
export function validateEndpoint(endpoint: EndpointSpec, path: string, fail: Fail): void {
  if (endpoint.mode === EndpointMode.DNSRR && endpoint.ports.some(isIngress))
    fail(path, "EndpointSpec: port published with ingress mode can't be used with dnsrr mode")
  validatePorts(endpoint.ports, `${path}.ports`, fail)
}

export function validatePorts(ports: readonly Port[], path: string, fail: Fail): void {
  const earlier = new PortSet()
  for (const [i, port] of ports.entries()) {
    const place = `${path}[${i}]`
    if (port.target < 1 || port.target > PORT_MAX)
      fail(`${place}.target`, `must be between 1 and ${PORT_MAX}, is ${port.target}`)
    if (port.published > PORT_MAX)
      fail(`${place}.published`, `must be at most ${PORT_MAX}, is ${port.published}`)
    checkHostIp(port, `${place}.hostIp`, fail)
    const refusal = clientIpRefusal(port)
    if (refusal !== undefined) fail(`${place}.clientIp`, refusal)
    if (earlier.has(port)) {
      const twin = ports.findIndex(other => clash(other, port))
      fail(place, `duplicate published port: ${portText(port)} and ${path}[${twin}] share it`)
    }
    earlier.add(port)
  }
}

function checkHostIp(port: Port, place: string, fail: Fail): void {
  if (port.hostIp === '') return
  try {
    addressesOf(port)
  } catch {
    fail(place, `invalid IPv4 address "${port.hostIp}"; write 10.0.0.5, or 10.0.0.0/24`)
  }
  if (isOfNetwork(port) && port.mode === PublishMode.HOST)
    fail(place, `must be one address for a port of mode host, not the network ${port.hostIp}`)
}

function isIngress(port: Port): boolean {
  return port.mode === PublishMode.INGRESS
}

/** The reason why the port's `clientIp` is not supported; undefined when it is. */
function clientIpRefusal({ clientIp, mode, protocol }: Port): string | undefined {
  if (clientIp === ClientIp.PRESERVE) return undefined
  if (mode === PublishMode.HOST)
    return 'must be preserve for a port of mode host: the engine of the node hands its connections on'
  if (clientIp === ClientIp.MASQUERADE) return undefined
  if (protocol !== PortProtocol.TCP)
    return 'proxy_protocol is for tcp: other protocols have no beginning to put a header before'
  if (mode !== PublishMode.INGRESS) return 'proxy_protocol is for ports of mode ingress'
  return undefined
}
