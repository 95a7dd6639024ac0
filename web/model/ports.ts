// Describes published ports, and finds the URLs at which a browser can reach them.
import { type Port, PortProtocol, PublishMode } from '../../proto/index.ts'
import { protocolName } from '../../services/format/ports.ts'
import { addressesOf, bindsSubnet } from '../../services/net/port.ts'
import { contains, tryIpToNumber } from '../../services/net/ip.ts'

export type DisplayedPort = Pick<Port, 'published' | 'target' | 'protocol' | 'hostIp' | 'mode'>

export interface PortHosts {
  /** The host name or address in the browser's address bar. */
  readonly console: string
  /** The addresses of the nodes that are up. */
  readonly nodes: readonly string[]
  /** The addresses of the nodes that run the workload. */
  readonly running: readonly string[]
}

const HTTPS_PORTS = new Set([443, 8_443, 9_443])
/** Standard ports of SSH, mail, DNS, LDAP, databases and brokers, which a browser cannot open. */
const NON_HTTP_PORTS = new Set([
  21, 22, 25, 53, 110, 143, 389, 465, 587, 636, 993, 995, 1_433, 1_883, 3_306, 4_222, 5_432, 5_672,
  6_379, 9_092, 11_211, 27_017,
])

/** Formats a published port, e.g. `8080 → 80` or `10.0.0.5:53 → 53/udp`. */
export function portLabel({ published, target, protocol, hostIp }: DisplayedPort): string {
  const kind = protocol === PortProtocol.TCP ? '' : `/${protocolName(protocol)}`
  const host = isUnspecified(hostIp) ? '' : `${bracketed(hostIp)}:`
  return `${host}${published || 'any'} → ${target}${kind}`
}

/** Returns the URL of a published port, or an empty string if the browser cannot open the port. */
export function portUrl(port: DisplayedPort, hosts: PortHosts): string {
  const { protocol, published, target } = port
  if (protocol !== PortProtocol.TCP || published === 0 || NON_HTTP_PORTS.has(target)) return ''
  const host = hostOf(port, hosts)
  if (!host) return ''
  const scheme = HTTPS_PORTS.has(target) || published === 443 ? 'https' : 'http'
  return `${scheme}://${bracketed(host)}:${published}/`
}

function hostOf(port: DisplayedPort, hosts: PortHosts): string | undefined {
  const { hostIp, mode } = port
  const serving = mode === PublishMode.INGRESS ? hosts.nodes : hosts.running
  const isOnlyNode = hosts.nodes.length === 1
  // A loopback address leads to the browser's own machine, which is usually not the node.
  if (isLoopback(hostIp)) return isOnlyNode && isLoopback(hosts.console) ? hosts.console : undefined
  if (bindsSubnet(port))
    return serving.find(
      address => tryIpToNumber(address) !== undefined && contains(addressesOf(port), address),
    )
  if (!isUnspecified(hostIp)) return hostIp
  if (mode !== PublishMode.INGRESS && serving.length === 0) return undefined
  // Prefer the console's host, because the nodes' own addresses may be private. A console on a
  // loopback address may be an SSH tunnel, which does not forward other ports.
  const isConsoleServing =
    mode === PublishMode.INGRESS || isOnlyNode || serving.map(bracketed).includes(hosts.console)
  if (isConsoleServing && !isLoopback(hosts.console)) return hosts.console
  return serving[0] ?? hosts.console
}

const isUnspecified = (host: string): boolean => ['', '0.0.0.0', '::'].includes(host)
const isLoopback = (host: string): boolean => /^(?:localhost|127(?:\.\d+){3}|\[?::1]?)$/.test(host)
const bracketed = (host: string): string => (/^[^[]*:/.test(host) ? `[${host}]` : host)
