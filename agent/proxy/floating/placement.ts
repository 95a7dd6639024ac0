// Decides on which interface a host can hold the floating address.
import { contains, parseCidr } from '../../../services/net/ip.ts'
import { isSkeinDevice } from '../../network/plan/plan.ts'

/** An entry in the output of `ip -json -4 address show`. */
export interface AddressedLink {
  readonly ifname: string
  readonly flags: readonly string[]
  readonly addr_info: readonly { readonly local: string; readonly prefixlen: number }[]
}

export interface FloatingPlacement {
  /** The interface whose subnet contains the address, if any. */
  readonly device: string | undefined
  /** Why the host should not be chosen as the holder, or ''. */
  readonly problem: string
}

/** Returns the interfaces that have `address` as a /32, which is how the agent adds it. */
export function devicesWith(links: readonly AddressedLink[], address: string): readonly string[] {
  return links
    .filter(link => link.addr_info.some(each => each.local === address && each.prefixlen === 32))
    .map(({ ifname }) => ifname)
}

/** @param added the address that the agent has added earlier, or '' */
export function placeAddress(
  links: readonly AddressedLink[],
  address: string,
  added: string,
): FloatingPlacement {
  const unable = (problem: string): FloatingPlacement => ({ device: undefined, problem })
  const owner = links.find(link =>
    link.addr_info.some(
      each => each.local === address && (each.prefixlen < 32 || added !== address),
    ),
  )
  if (owner) return unable(`${address} is already configured on ${owner.ifname}`)
  const onLink = links.filter(link => usesArp(link) && ownAddress(link, address) !== undefined)
  const link = onLink.find(hasCarrier) ?? onLink[0]
  if (!link) return unable(`no interface is in a subnet that contains ${address}`)
  // The address stays during an outage of the link, unless the leader assigns it to another node.
  return { device: link.ifname, problem: hasCarrier(link) ? '' : `link ${link.ifname} is down` }
}

const hasCarrier = ({ flags }: AddressedLink): boolean => flags.includes('LOWER_UP')

const usesArp = ({ ifname, flags }: AddressedLink): boolean =>
  flags.includes('BROADCAST') &&
  !flags.includes('NOARP') &&
  !isSkeinDevice(ifname) &&
  !/^(docker0|br-[0-9a-f]{12})$/.test(ifname)

/** Returns the link's own address in the subnet that contains `address`. */
export const ownAddress = (link: AddressedLink | undefined, address: string): string | undefined =>
  link?.addr_info.find(
    ({ local, prefixlen }) =>
      prefixlen < 32 && contains(parseCidr(`${local}/${prefixlen}`), address),
  )?.local
