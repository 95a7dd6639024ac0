import type { Network } from '../../proto/index.ts'
import { displayName, nodeName } from '../../services/kinds/object-names.ts'
import { cidrOf, type Cidr, formatCidr, overlaps, parseCidr } from '../../services/net/ip.ts'
import type { ReadTx } from '../state/store/types.ts'
import { allRoutes } from '../../services/net/overlaps.ts'

/**
 * A subnet that is in use. `what` describes the network or route that uses it, for error messages.
 */
export interface UsedSubnet<C = Cidr> {
  readonly cidr: C
  readonly what: string
}

/**
 * Returns the first subnet in the pools that does not overlap a subnet in use, or undefined if
 * there is none.
 */
export function findFreeSubnet(
  pools: readonly string[],
  size: number,
  taken: readonly UsedSubnet[],
): string | undefined {
  for (const text of pools) {
    const pool = parseCidr(text)
    const prefix = Math.max(size, pool.prefix)
    let at = pool.base
    while (at < pool.base + pool.size) {
      const cut = cidrOf(at, prefix)
      const blocking = taken.find(other => overlaps(other.cidr, cut))
      if (!blocking) return formatCidr(cut)
      // Skip past the occupied subnet instead of trying every candidate inside it.
      const end = Math.max(cut.base + cut.size, blocking.cidr.base + blocking.cidr.size)
      at = Math.ceil(end / cut.size) * cut.size
    }
  }
  return undefined
}

/**
 * Describes the existing subnet that a requested subnet overlaps, for example `network db
 * (10.0.0.0/24)`.
 */
export function collision(subnet: string, taken: readonly UsedSubnet[]): string | undefined {
  const cidr = parseCidr(subnet)
  return taken.find(other => overlaps(other.cidr, cidr))?.what
}

/**
 * Returns the subnet of a host route. Default routes and routes that cannot be parsed (IPv6) never
 * conflict.
 */
export function takenByRoute(route: string, hostname: string): UsedSubnet | undefined {
  try {
    const cidr = parseCidr(route)
    return cidr.prefix === 0 ? undefined : { cidr, what: `route ${route} of node ${hostname}` }
  } catch {
    return undefined
  }
}

/** Returns the host routes that overlap an IPv4 subnet. An invalid subnet overlaps nothing. */
export function overlappingRoutes(subnet: string, routes: readonly string[]): readonly string[] {
  const own = takenByRoute(subnet, '')
  return routes.filter(route => {
    const taken = takenByRoute(route, '')
    return own !== undefined && taken !== undefined && overlaps(own.cidr, taken.cidr)
  })
}

/**
 * Returns the subnets of one address family that are used by networks or by the nodes' routes.
 * Routes are included because an overlay network on a routed subnet would break the node's
 * connectivity.
 * @param subnetsOf returns the subnets to include for a network. Empty strings are skipped.
 */
export function takenSubnets<C>(
  tx: ReadTx,
  family: Family<C>,
  subnetsOf: (network: Network) => readonly string[],
): readonly UsedSubnet<C>[] {
  const own = new Set<string>()
  const networks: UsedSubnet<C>[] = []
  for (const network of tx.list('network'))
    for (const subnet of subnetsOf(network).filter(text => text !== '')) {
      own.add(subnet)
      const what = `network ${displayName(network)} (${subnet})`
      networks.push({ cidr: family.parse(subnet), what })
    }
  const routes = tx.list('node').flatMap(node =>
    allRoutes(node.description)
      // Ignore routes that were created for one of this cluster's overlay networks.
      .filter(route => !own.has(route))
      .flatMap(route => family.takenByRoute(route, nodeName(node)) ?? []),
  )
  return [...networks, ...routes]
}

interface Family<C> {
  parse(subnet: string): C
  takenByRoute(route: string, hostname: string): UsedSubnet<C> | undefined
}

export const IPV4: Family<Cidr> = { parse: parseCidr, takenByRoute }
