import { hash } from 'node:crypto'
import type { IpamConfig, Network, NetworkSpec } from '../../proto/index.ts'
import { objectError } from '../../runtime/errors.ts'
import { specName } from '../../services/kinds/object-names.ts'
import {
  formatIpv6Cidr,
  type Ipv6Cidr,
  ipv6CidrOf,
  isIpv6Text,
  numberToIpv6,
  overlapsIpv6,
  parseIpv6Cidr,
} from '../../services/net/ipv6.ts'
import type { ReadTx } from '../state/store/types.ts'
import { type UsedSubnet, takenSubnets } from './subnet.ts'

// An IPv6-enabled network has one IPv6 subnet: either the requested subnet or a /64 within the
// cluster's prefix.

const SITE_BITS = 48
const SUBNET_BITS = 64
const SUBNETS = 1 << (SUBNET_BITS - SITE_BITS)

type TakenIpv6 = UsedSubnet<Ipv6Cidr>

export interface Ipv6Allocation {
  readonly ipv6Subnet: string
  readonly ipv6Gateway: string
}

/**
 * @throws StatusError FailedPrecondition if the requested subnet overlaps another,
 * ResourceExhausted if no subnet is free
 */
export function chooseIpv6(tx: ReadTx, { id, spec, vni }: Network): Ipv6Allocation {
  if (spec?.ipv6 !== true) return { ipv6Subnet: '', ipv6Gateway: '' }
  const taken = takenIpv6(tx, false)
  const [requested] = spec.ipv6Ipam
  const name = specName(spec) || id
  if (requested === undefined) return toAllocation(freeSubnet(tx.cluster().id, vni, taken, name))
  const conflict = ipv6Collision(requested, taken)
  if (conflict === undefined)
    return toAllocation(parseIpv6Cidr(requested.subnet), requested.gateway)
  throw objectError(
    'FailedPrecondition',
    `network ${name}`,
    `subnet ${requested.subnet} overlaps ${conflict}; choose a different subnet with --subnet`,
  )
}

/** @throws StatusError InvalidArgument when the requested IPv6 subnet overlaps another */
export function checkIpv6Free(
  tx: ReadTx,
  spec: NetworkSpec,
  name: string,
  remedy: string,
  ignores?: (network: Network) => boolean,
): void {
  const [requested] = spec.ipv6 ? spec.ipv6Ipam : []
  const conflict = requested && ipv6Collision(requested, takenIpv6(tx, true, ignores))
  if (conflict === undefined) return
  throw objectError(
    'InvalidArgument',
    `network ${name}`,
    `subnet ${requested?.subnet} overlaps with ${conflict}; ${remedy}`,
  )
}

/** The default gateway is the subnet's first host address, as in Docker Engine. */
function toAllocation(cidr: Ipv6Cidr, gateway = ''): Ipv6Allocation {
  return {
    ipv6Subnet: formatIpv6Cidr(cidr),
    ipv6Gateway: gateway || numberToIpv6(cidr.base + 1n),
  }
}

/**
 * Finds a free /64 within a unique local prefix (RFC 4193). The prefix is derived from the cluster
 * ID, so that subnets do not collide if two clusters are connected later.
 */
function freeSubnet(
  clusterId: string,
  vni: number,
  taken: readonly TakenIpv6[],
  name: string,
): Ipv6Cidr {
  const unique = hash('sha256', clusterId).slice(0, 10)
  const site = BigInt(`0xfd${unique}`) << BigInt(128 - SITE_BITS)
  for (let tries = 0; tries < SUBNETS; tries++) {
    const place = BigInt((vni + tries) % SUBNETS) << BigInt(128 - SUBNET_BITS)
    const cidr = ipv6CidrOf(site + place, SUBNET_BITS)
    if (!taken.some(other => overlapsIpv6(other.cidr, cidr))) return cidr
  }
  throw objectError(
    'ResourceExhausted',
    `network ${name}`,
    `no free IPv6 subnet in ${formatIpv6Cidr(ipv6CidrOf(site, SITE_BITS))}; specify a subnet with --subnet`,
  )
}

function ipv6Collision({ subnet }: IpamConfig, taken: readonly TakenIpv6[]): string | undefined {
  const cidr = parseIpv6Cidr(subnet)
  return taken.find(other => overlapsIpv6(other.cidr, cidr))?.what
}

/**
 * @param includeRequested whether to include the subnets requested by networks that are not
 * allocated yet
 */
function takenIpv6(
  tx: ReadTx,
  includeRequested: boolean,
  ignores?: (network: Network) => boolean,
): readonly TakenIpv6[] {
  return takenSubnets(tx, { parse: parseIpv6Cidr, takenByRoute }, network => {
    if (ignores?.(network)) return []
    const { spec, ipv6Subnet } = network
    const requestedSubnet = includeRequested && spec?.ipv6 ? (spec.ipv6Ipam[0]?.subnet ?? '') : ''
    return [ipv6Subnet || requestedSubnet]
  })
}

/** Returns the subnet of a host's IPv6 route, or undefined if the route cannot be parsed. */
function takenByRoute(route: string, hostname: string): TakenIpv6 | undefined {
  if (!isIpv6Text(route)) return undefined
  try {
    return { cidr: parseIpv6Cidr(route), what: `route ${route} of node ${hostname}` }
  } catch {
    return undefined
  }
}
