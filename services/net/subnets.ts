import type { ClusterSpec, IpamConfig, Network } from '../../proto/index.ts'
import { contains, parseCidr, tryIpToNumber } from './ip.ts'
import { containsIpv6, isIpv6Text, parseIpv6Cidr, tryIpv6ToNumber } from './ipv6.ts'

/**
 * Default prefix length of the subnets allocated from an address pool. The cluster settings can
 * override it.
 */
export const DEFAULT_SUBNET_SIZE = 20

const DEFAULT_POOLS: readonly string[] = ['10.0.0.0/8']

/** Returns the pools from which subnets are allocated. An empty list selects Docker's default. */
export function addressPoolsOf(spec: ClusterSpec | null | undefined): readonly string[] {
  return spec?.defaultAddressPools.length ? spec.defaultAddressPools : DEFAULT_POOLS
}

/** Maximum number of subnets per network. */
export const SUBNETS_MAX = 16

/**
 * A network's subnets in creation order. The allocator chooses the first subnet, and the rest come
 * from the spec. The list is empty until the first subnet is allocated. A subnet's index never
 * changes.
 */
export function subnetsOf({ subnet, gateway, spec }: Network): readonly IpamConfig[] {
  if (subnet === '') return []
  const [first, ...others] = spec?.ipam ?? []
  return [
    { range: first?.range ?? '', reserved: first?.reserved ?? {}, subnet, gateway },
    ...others,
  ]
}

/** Returns the network's IPv6 subnet, or undefined if the network is IPv4-only. */
export function ipv6SubnetOf({ ipv6Subnet, ipv6Gateway, spec }: Network): IpamConfig | undefined {
  if (ipv6Subnet === '') return undefined
  const [asked] = spec?.ipv6Ipam ?? []
  return {
    subnet: ipv6Subnet,
    gateway: ipv6Gateway,
    range: asked?.range ?? '',
    reserved: asked?.reserved ?? {},
  }
}

/** Groups subnets by address family (IPv4 or IPv6), which is how specs store them. */
export function byFamily<T extends { readonly subnet?: string | null | undefined }>(
  configs: readonly T[],
): { readonly ipam: readonly T[]; readonly ipv6Ipam: readonly T[] } {
  const isIpv6 = ({ subnet }: T): boolean => isIpv6Text(subnet ?? '')
  return { ipam: configs.filter(config => !isIpv6(config)), ipv6Ipam: configs.filter(isIpv6) }
}

/**
 * Returns the index of the subnet that contains an IPv4 or IPv6 address, or -1 if no subnet
 * contains it.
 */
export function subnetAt(subnets: readonly string[], address: string): number {
  const isIpv6 = isIpv6Text(address)
  const number = isIpv6 ? tryIpv6ToNumber(address) : tryIpToNumber(address)
  if (number === undefined) return -1
  return subnets.findIndex(subnet => {
    if (isIpv6Text(subnet) !== isIpv6) return false
    return typeof number === 'bigint'
      ? containsIpv6(parseIpv6Cidr(subnet), number)
      : contains(parseCidr(subnet), number)
  })
}

/**
 * The prefix length of the network's subnet that contains the address, or 32 (128 for IPv6) if no
 * subnet contains it.
 */
export function prefixFor(network: Network, address: string): number {
  if (isIpv6Text(address))
    return network.ipv6Subnet === '' ? 128 : parseIpv6Cidr(network.ipv6Subnet).prefix
  const subnets = subnetsOf(network).map(({ subnet }) => subnet)
  const subnet = subnets[subnetAt(subnets, address)]
  return subnet === undefined ? 32 : parseCidr(subnet).prefix
}

/** Whether two addresses of a network are in the same subnet. */
export function areNeighbours(network: Network, a: string, b: string): boolean {
  if ((network.spec?.ipam.length ?? 0) < 2) return true
  const subnets = subnetsOf(network).map(({ subnet }) => subnet)
  return subnetAt(subnets, a) === subnetAt(subnets, b)
}
