// Chooses the address pools of a new cluster. The allocator skips the routes that nodes report, but
// not the rest of the network around them, such as the other subnets of a cloud's private network.
import { findFreeSubnet, overlappingRoutes, takenByRoute } from '../../manager/allocator/subnet.ts'
import type { HostFinding } from '../doctor/finding.ts'
import { unroutableReason } from '../../services/net/ranges.ts'

/**
 * The first group that has a pool without routes is used, and its pools fill up in order. The start
 * of 10.0.0.0/8 is left to the clouds' private networks, 10.32.0.0/12 to k3s and Weave, and
 * 100.64.0.0/10 to Tailscale, which drops other traffic from that range.
 */
const CANDIDATES: readonly (readonly string[])[] = [
  ['10.48.0.0/12', '10.16.0.0/12', '10.64.0.0/10', '10.128.0.0/10', '10.192.0.0/10'],
  Array.from({ length: 12 }, (_, index) => `10.${64 + index * 16}.0.0/12`),
  ['198.18.0.0/15'],
]
/** A pool is unusable if routes leave no subnet of this prefix length. */
const SMALLEST_SUBNET = 24

/**
 * @param requested the pools that the user specified, if any
 * @param routes the host's routes, as CIDRs
 * @param swarmSubnets the subnets of a Docker Swarm on the host. The allocator does not skip them.
 * @returns the pools to store
 */
export function choosePools(
  requested: readonly string[],
  routes: readonly string[],
  swarmSubnets: readonly string[] = [],
): { readonly pools: string[]; readonly findings: readonly HostFinding[] } {
  if (requested.length > 0)
    return {
      pools: [...requested],
      findings: requested.flatMap(pool => [
        ...checkPool(pool, routes),
        ...checkSwarmOverlap(pool, swarmSubnets),
      ]),
    }
  const taken = [...routes, ...swarmSubnets]
  const isFree = (pool: string): boolean => overlappingRoutes(pool, taken).length === 0
  const pools = CANDIDATES.map(group => group.filter(isFree)).find(free => free.length > 0)
  if (pools !== undefined) return { pools, findings: [] }
  const text = "every default address pool overlaps this host's routes"
  const next = 'specify an unused range with --default-addr-pool'
  return { pools: [], findings: [{ part: 'pools', verdict: 'fault', text, next }] }
}

function checkPool(pool: string, routes: readonly string[]): readonly HostFinding[] {
  const reason = takenByRoute(pool, '') && unroutableReason(pool)
  if (reason !== undefined) {
    const next = 'specify another range with --default-addr-pool'
    return [{ part: 'pools', verdict: 'fault', text: `address pool ${pool}: ${reason}`, next }]
  }
  const overlapping = overlappingRoutes(pool, routes)
  if (overlapping.length === 0) return []
  const taken = overlapping.flatMap(route => takenByRoute(route, '') ?? [])
  const text = `address pool ${pool} overlaps this host's routes (${overlapping.slice(0, 5).join(', ')})`
  if (findFreeSubnet([pool], SMALLEST_SUBNET, taken) === undefined) {
    const next = 'no subnet is left in it, so specify another range with --default-addr-pool'
    return [{ part: 'pools', verdict: 'fault', text, next }]
  }
  const next = 'networks will avoid those routes, but can hide other hosts in that range'
  return [{ part: 'pools', verdict: 'note', text, next }]
}

function checkSwarmOverlap(pool: string, swarmSubnets: readonly string[]): readonly HostFinding[] {
  const [subnet] = overlappingRoutes(pool, swarmSubnets)
  if (subnet === undefined) return []
  const text = `address pool ${pool} overlaps a Docker Swarm network on this host (${subnet})`
  const next = 'tasks on overlapping networks cannot start until this host leaves the Docker Swarm'
  return [{ part: 'pools', verdict: 'note', text, next }]
}
