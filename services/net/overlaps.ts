// Reports host routes that overlap existing networks, for example after a VPN was connected. The
// networks stay in place, because most of their traffic is usually not affected.
import type { Network, Node, NodeDescription } from '../../proto/index.ts'
import { addTo } from '../../runtime/collections.ts'
import { pluralize } from '../format/counted.ts'
import { displayName, nodeName } from '../kinds/object-names.ts'
import { isSubnetOf } from './ranges.ts'
import { subnetsOf } from './subnets.ts'

/** Returns the destinations in all of a host's routing tables. */
export function allRoutes(
  host: Pick<NodeDescription, 'hostRoutes' | 'policyRoutes'> | null,
): readonly string[] {
  return host ? [...host.hostRoutes, ...host.policyRoutes] : []
}

/** Returns one warning for each subnet that overlaps a route on any of the nodes. */
export function overlapWarnings(networks: readonly Network[], nodes: readonly Node[]): string[] {
  const owners = new Map<string, string[]>()
  for (const node of nodes)
    for (const route of allRoutes(node.description)) addTo(owners, route, nodeName(node))
  const routes = [...owners]
  return networks.flatMap(network => {
    const subnets = [...subnetsOf(network).map(({ subnet }) => subnet), network.ipv6Subnet]
    return subnets.filter(Boolean).flatMap(subnet => {
      const found = routes.find(([route]) => isOverlap(route, subnet))
      if (found === undefined) return []
      const [route, [first, ...others]] = found
      const where =
        others.length > 0 ? `${first} and ${pluralize(others.length, 'other node')}` : first
      return `network ${displayName(network)} (${subnet}) overlaps the route ${route} on ${where}, which can make containers or hosts in that range unreachable; remove the route, or ${remedyFor(network)}`
    })
  })
}

function isOverlap(route: string, subnet: string): boolean {
  try {
    return isSubnetOf(route, subnet) || isSubnetOf(subnet, route)
  } catch {
    // The managers do not validate the routes that nodes report.
    return false
  }
}

function remedyFor(network: Network): string {
  if (network.retiring) return 'restart the workloads that are still on the network'
  return network.spec?.ingress
    ? `run: skein network update ${displayName(network)} --subnet CIDR`
    : 'recreate the network with another subnet'
}
