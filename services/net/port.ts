import type { Port } from '../../proto/index.ts'
import { protocolName } from '../format/ports.ts'
import { type Cidr, overlaps, parseCidr } from './ip.ts'

/**
 * Returns a key such as `8080/tcp`. Two published ports can conflict only if their keys are equal.
 */
export function portKey(port: Port): string {
  return `${port.published}/${protocolName(port.protocol)}`
}

/** Whether a published port is served on every address of a node. */
export function bindsAllAddresses({ hostIp }: Pick<Port, 'hostIp'>): boolean {
  return hostIp === '' || hostIp === '0.0.0.0'
}

/**
 * Whether two published ports conflict on a node because they use the same port number on the same
 * address. A port that has not been assigned a number never conflicts.
 */
export function portsConflict(a: Port, b: Port): boolean {
  return a.published !== 0 && portKey(a) === portKey(b) && hostAddressesOverlap(a, b)
}

/** Whether the host addresses of the two ports overlap. */
export function hostAddressesOverlap(a: Pick<Port, 'hostIp'>, b: Pick<Port, 'hostIp'>): boolean {
  return bindsAllAddresses(a) || bindsAllAddresses(b) || overlaps(addressesOf(a), addressesOf(b))
}

/**
 * Whether the port's host IP is a CIDR such as `10.0.0.0/24`, which selects the node's address in
 * that subnet.
 */
export function bindsSubnet({ hostIp }: Pick<Port, 'hostIp'>): boolean {
  return hostIp.includes('/')
}

/**
 * The address range of a port that is bound to a specific address or subnet.
 * @throws StatusError InvalidArgument
 */
export function addressesOf(port: Pick<Port, 'hostIp'>): Cidr {
  return parseCidr(bindsSubnet(port) ? port.hostIp : `${port.hostIp}/32`)
}

/** A group of published ports that have the same number and protocol. */
interface PortGroup {
  readonly byAddress: Map<string, Port>
  /** Ports that are bound to all addresses or to a subnet. */
  readonly wide: Port[]
}

function isWide(port: Port): boolean {
  return bindsAllAddresses(port) || bindsSubnet(port)
}

/** The published ports that are in use. */
export class PortSet {
  readonly #byKey = new Map<string, PortGroup>()

  constructor(ports: Iterable<Port> = []) {
    for (const port of ports) this.add(port)
  }

  add(port: Port): void {
    if (port.published === 0) return
    const group: PortGroup = this.#byKey.get(portKey(port)) ?? { byAddress: new Map(), wide: [] }
    this.#byKey.set(portKey(port), group)
    if (isWide(port)) group.wide.push(port)
    else if (!group.byAddress.has(port.hostIp)) group.byAddress.set(port.hostIp, port)
  }

  /** Finds a port in the set that conflicts with `port`. */
  find(port: Port): Port | undefined {
    const group = this.#byKey.get(portKey(port))
    if (group === undefined) return undefined
    const meets = (other: Port): boolean => hostAddressesOverlap(other, port)
    return (
      group.wide.find(meets) ??
      (isWide(port) ? [...group.byAddress.values()].find(meets) : group.byAddress.get(port.hostIp))
    )
  }

  has(port: Port): boolean {
    return this.find(port) !== undefined
  }
}

export function isPort(port: number): boolean {
  return Number.isInteger(port) && port >= 1 && port <= 65_535
}
