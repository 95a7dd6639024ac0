import { numberToIpv6 } from '../../../services/net/ipv6.ts'
import type { NetworkNames } from './names.ts'

// A name resolves to the IPv6 addresses of the same containers that its IPv4 addresses belong to.
// Virtual IPs are IPv4 only.

/** @param addresses IPv4 addresses of a name */
export function ipv6Of(
  addresses: readonly string[],
  networks: readonly NetworkNames[],
): readonly string[] {
  const found = addresses.flatMap(address =>
    networks.map(
      network => (network.at(address).at(-1) ?? network.memberAt(address))?.ipv6Address ?? '',
    ),
  )
  return [...new Set(found)].filter(address => address !== '')
}

/**
 * Returns the IPv6 address that a reverse lookup name (`a.0. … .0.0.d.f.ip6.arpa`) refers to, or
 * undefined for other names.
 */
export function addressOfPointer(name: string): string | undefined {
  const [, digits] = /^((?:[0-9a-f]\.){32})ip6\.arpa$/.exec(name) ?? []
  return digits && numberToIpv6(BigInt(`0x${digits.split('.').reverse().join('')}`))
}
