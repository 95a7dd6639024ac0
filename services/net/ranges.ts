// Compares subnets of either address family. Each function throws StatusError InvalidArgument if a
// CIDR is malformed.
import { formatCidr, parseCidr } from './ip.ts'
import { formatIpv6Cidr, isIpv6Text, parseIpv6Cidr } from './ipv6.ts'

/** @see RFC 6890, RFC 4291 section 2.4 */
const UNROUTABLE = {
  '0.0.0.0/8': 'unspecified',
  '127.0.0.0/8': 'loopback',
  '169.254.0.0/16': 'link-local',
  '224.0.0.0/4': 'multicast',
  '255.255.255.255/32': 'broadcast',
  '::/8': 'loopback, IPv4-mapped and reserved',
  'fe80::/10': 'link-local',
  'ff00::/8': 'multicast',
}

/** Returns why no network can have this subnet, or undefined if the subnet is usable. */
export function unroutableReason(subnet: string): string | undefined {
  const found = Object.entries(UNROUTABLE).find(
    ([range]) => isSubnetOf(subnet, range) || isSubnetOf(range, subnet),
  )
  return found && `${found[1]} addresses (${found[0]}) are not routed`
}

/** Whether every address of `subnet` is in `range`. */
export function isSubnetOf(subnet: string, range: string): boolean {
  const [inner, outer] = [boundsOf(subnet), boundsOf(range)]
  const isInside = inner.base >= outer.base && inner.last <= outer.last
  return isInside && isIpv6Text(subnet) === isIpv6Text(range)
}

export function canonicalCidr(text: string): string {
  return isIpv6Text(text) ? formatIpv6Cidr(parseIpv6Cidr(text)) : formatCidr(parseCidr(text))
}

function boundsOf(text: string): { readonly base: bigint; readonly last: bigint } {
  if (isIpv6Text(text)) return parseIpv6Cidr(text)
  const { base, size } = parseCidr(text)
  return { base: BigInt(base), last: BigInt(base + size - 1) }
}
