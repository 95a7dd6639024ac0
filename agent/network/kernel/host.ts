import { StatusError } from '../../../runtime/errors.ts'
import { overlaps, parseCidr } from '../../../services/net/ip.ts'
import type { KernelRoute, KernelState } from './kernel.ts'
import { isSkeinDevice, type NetworkPlan } from '../plan/plan.ts'
import { WIREGUARD_DEVICE } from '../wireguard/config.ts'

// The host's network: its routes, and the device that carries overlay traffic.

type HostLinks = Pick<KernelState, 'links' | 'addresses'>

/**
 * Returns the MTU, in bytes, of the device that has the node's data-path address.
 * @throws StatusError FailedPrecondition if no device on the host has that address
 */
export function underlayMtu({ links, addresses }: HostLinks, address: string): number {
  for (const [device, found] of addresses) {
    const link = links.get(device)
    if (link !== undefined && found.some(a => a.address === address)) return link.mtu
  }
  throw new StatusError(
    'FailedPrecondition',
    `data-path address ${address} is not assigned to any interface on this host; set the node's data-path address to one of the host's addresses`,
  )
}

/** Returns the host's addresses in device order, excluding those on Skein's devices. */
export function hostAddresses({ addresses }: Pick<HostLinks, 'addresses'>): string[] {
  return [...addresses]
    .filter(([device]) => !isSkeinDevice(device))
    .flatMap(([, found]) => found.map(({ address }) => address))
}

/** VPNs replace the default route with a few very large ones, such as 0.0.0.0/1 and 128.0.0.0/1. */
const DEFAULT_ROUTE = /^default$|\/[0-6]$/

/** Returns the host's routes, excluding Skein's routes and default routes. */
export function hostRoutes(routes: readonly KernelRoute[]): KernelRoute[] {
  return routes.filter(
    ({ destination, device }) =>
      !DEFAULT_ROUTE.test(destination) && !isSkeinDevice(device) && device !== WIREGUARD_DEVICE,
  )
}

/**
 * Checks whether a new network overlaps the host's routes. Docker does not check this, and an
 * overlap would break the host's connectivity. Routes outside the main table are only reported,
 * because they may not apply to the network's traffic.
 * @returns a FailedPrecondition error if the network must not be created on this host
 */
export function overlapError(
  network: NetworkPlan,
  routes: readonly KernelRoute[],
  nodeName: string,
): StatusError | undefined {
  for (const { subnet } of [network.main, ...network.added]) {
    const cidr = parseCidr(subnet)
    const clash = hostRoutes(routes).find(
      ({ destination, table }) => table === undefined && overlaps(cidr, parseCidr(destination)),
    )
    if (clash !== undefined)
      return new StatusError(
        'FailedPrecondition',
        `network ${network.name}: subnet ${subnet} overlaps host route ${clash.destination} dev ${clash.device} on node ${nodeName}`,
      )
  }
  return undefined
}
