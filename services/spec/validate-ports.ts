import {
  ClientIp,
  EndpointMode,
  type EndpointSpec,
  type Port,
  PortProtocol,
  PublishMode,
} from '../../proto/index.ts'
import { portText } from '../format/ports.ts'
import { addressesOf, portsConflict, bindsSubnet, PortSet } from '../net/port.ts'
import type { FailValidation } from './check.ts'

const PORT_MAX = 65535

/**
 * Validates the published ports within one spec. The control API checks for conflicts with other
 * services.
 */
export function validateEndpoint(endpoint: EndpointSpec, path: string, fail: FailValidation): void {
  if (endpoint.mode === EndpointMode.DNSRR && endpoint.ports.some(isIngress))
    fail(path, "EndpointSpec: port published with ingress mode can't be used with dnsrr mode")
  validatePorts(endpoint.ports, `${path}.ports`, fail)
}

export function validatePorts(ports: readonly Port[], path: string, fail: FailValidation): void {
  const earlier = new PortSet()
  for (const [i, port] of ports.entries()) {
    const place = `${path}[${i}]`
    if (port.target < 1 || port.target > PORT_MAX)
      fail(`${place}.target`, `must be between 1 and ${PORT_MAX}, got ${port.target}`)
    if (port.published > PORT_MAX)
      fail(`${place}.published`, `must be at most ${PORT_MAX}, got ${port.published}`)
    checkHostIp(port, `${place}.hostIp`, fail)
    const rejection = clientIpProblem(port)
    if (rejection !== undefined) fail(`${place}.clientIp`, rejection)
    if (earlier.has(port)) {
      const twin = ports.findIndex(other => portsConflict(other, port))
      fail(place, `duplicate published port: ${portText(port)} conflicts with ${path}[${twin}]`)
    }
    earlier.add(port)
  }
}

function checkHostIp(port: Port, place: string, fail: FailValidation): void {
  if (port.hostIp === '') return
  try {
    addressesOf(port)
  } catch {
    fail(
      place,
      `invalid IPv4 address "${port.hostIp}"; expected an address such as 10.0.0.5 or a subnet such as 10.0.0.0/24`,
    )
  }
  if (bindsSubnet(port) && port.mode === PublishMode.HOST)
    fail(place, `must be a single address for a host-mode port, not the subnet ${port.hostIp}`)
}

function isIngress(port: Port): boolean {
  return port.mode === PublishMode.INGRESS
}

/**
 * Explains why the port's `clientIp` setting is not supported. Returns undefined if it is
 * supported.
 */
function clientIpProblem({ clientIp, mode, protocol }: Port): string | undefined {
  if (clientIp === ClientIp.PRESERVE) return undefined
  if (mode === PublishMode.HOST)
    return 'must be preserve for a host-mode port, because Docker Engine forwards its connections'
  if (clientIp === ClientIp.MASQUERADE) return undefined
  if (protocol !== PortProtocol.TCP) return 'proxy_protocol is only supported for tcp ports'
  if (mode !== PublishMode.INGRESS) return 'proxy_protocol is only supported for ingress-mode ports'
  return undefined
}
