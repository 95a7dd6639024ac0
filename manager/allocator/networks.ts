import type { Cluster, Network } from '../../proto/index.ts'
import { displayName } from '../../services/kinds/object-names.ts'
import { numberToIp, parseCidr } from '../../services/net/ip.ts'
import { containerMtu, IPV6_MTU_MIN, type Encapsulation } from '../../services/net/mtu.ts'
import { addressPoolsOf, DEFAULT_SUBNET_SIZE, subnetsOf } from '../../services/net/subnets.ts'
import { messageOf, StatusError } from '../../runtime/errors.ts'
import type { ReadTx, Tx } from '../state/store/types.ts'
import { collision, findFreeSubnet, type UsedSubnet, IPV4, takenSubnets } from './subnet.ts'
import { isAllocated, isOverlay } from './allocated.ts'
import { isIdleIngress } from './ingress.ts'
import { chooseIpv6 } from './ipv6-subnet.ts'
import { blocksAllocation, replacedAmong } from './replaced-networks.ts'
import { takeVni } from './vni.ts'

/**
 * Minimum prefix length of the ingress network. Nodes are identified by the lower 16 bits of their
 * address on this network.
 */
export const INGRESS_SIZE = 16
const LARGE_POOL_PREFIX = 12
/** Subnets with a longer prefix are too small to reserve an address for a default gateway. */
const GATEWAY_PREFIX_MAX = 29

/** Whether an address pool is many times larger than the ingress network's subnet. */
function isLargePool(pool: string): boolean {
  return parseCidr(pool).prefix <= LARGE_POOL_PREFIX
}

/**
 * Returns the IDs of overlay networks that have no VXLAN ID or subnet yet. An unused ingress
 * network is excluded, because its subnet is large and its MTU and encryption depend on the nodes
 * and settings at the time it is first needed.
 */
export function unallocated(tx: ReadTx): readonly string[] {
  const pending = tx.list('network').filter(n => isOverlay(n) && !isAllocated(n))
  return pending.flatMap(network => (isIdleIngress(tx, network) ? [] : network.id))
}

/**
 * Allocates a VXLAN ID and a subnet for an overlay network, and returns whether the network now has
 * both. A failure is recorded in the network's `blocked_by`.
 */
export function allocateNetwork(tx: Tx, id: string): boolean {
  const network = tx.get('network', id)
  if (!network || isAllocated(network)) return true
  try {
    allocate(tx, network)
    return true
  } catch (error) {
    const blockedBy = messageOf(error)
    if (network.blockedBy !== blockedBy) tx.update('network', { ...network, blockedBy })
    return false
  }
}

function allocate(tx: Tx, network: Network): void {
  const blocking = replacedAmong(tx.list('network')).find(old => blocksAllocation(old, network))
  if (blocking)
    throw new StatusError(
      'Unavailable',
      `network ${displayName(network)}: waiting for the tasks on network ${displayName(blocking)} to stop, because it has the subnet`,
    )
  const cluster = tx.cluster()
  const used = new Set(tx.list('network').map(other => other.vni))
  const taken = takeVni(cluster.nextVni, used)
  if (!taken) throw new StatusError('ResourceExhausted', 'no free VXLAN ID is available')
  const subnet = chooseSubnet(tx, cluster, network)
  for (const added of network.spec?.ipam.slice(1) ?? []) checkRequested(tx, network, added.subnet)
  const gateway =
    network.gateway || network.spec?.ipam[0]?.gateway || defaultGateway(network, subnet)
  const encrypted = isToBeEncrypted(cluster, network)
  // Only VXLAN preserves MAC addresses. The ingress network needs them to route replies, and IPv6
  // needs them for neighbour discovery.
  const routed = encrypted && network.spec?.ingress !== true && network.spec?.ipv6 !== true
  const linksMtu = mtuForLinks(tx, { encrypted, routed })
  const mtu = network.spec?.mtu || linksMtu
  // The kernel rejects such an MTU for a VXLAN device inside the tunnel, which a single node would
  // notice only when the next one joins.
  if (encrypted && !routed && linksMtu > 0 && mtu > linksMtu)
    throw new StatusError(
      'FailedPrecondition',
      `network ${displayName(network)}: MTU ${mtu} is too large, because the nodes' links only allow ${linksMtu} with encryption; remove the MTU option, or set the option encrypted=false`,
    )
  const { vni } = taken
  const ipv6 = chooseIpv6(tx, { ...network, vni })
  if (ipv6.ipv6Subnet !== '' && mtu > 0 && mtu < IPV6_MTU_MIN)
    throw new StatusError(
      'FailedPrecondition',
      `network ${displayName(network)}: IPv6 requires an MTU of at least ${IPV6_MTU_MIN}, but the nodes' links only allow ${mtu}; create the network without IPv6${encrypted ? ' or with the option encrypted=false' : ''}`,
    )
  const given = { vni, subnet, gateway, mtu, encrypted, routed, ...ipv6 }
  tx.update('network', { ...network, ...given, blockedBy: '' })
  tx.update('cluster', { ...cluster, nextVni: taken.next })
}

/**
 * Like Docker Engine, reserves the first address of a bridge network as its gateway if the user did
 * not specify a subnet.
 */
function defaultGateway({ spec }: Network, subnet: string): string {
  const { first, prefix } = parseCidr(subnet)
  const isDefaultBridge = spec?.askedDriver && !spec.ingress && !spec.ipam[0]?.subnet
  return isDefaultBridge && prefix <= GATEWAY_PREFIX_MAX ? numberToIp(first) : ''
}

export function isToBeEncrypted({ spec: cluster }: Cluster, { spec }: Network): boolean {
  const isDeclined = spec?.driverOptions['encrypted'] === 'false'
  return spec?.encrypted === true || (cluster?.encryptNetworks === true && !isDeclined)
}

/**
 * Returns the largest MTU that every node's link supports, or 0 if no node has reported its MTU
 * yet.
 */
export function mtuForLinks(tx: ReadTx, encapsulation: Encapsulation): number {
  const links = tx.list('node').flatMap(node => node.description?.underlayMtu || [])
  return links.length === 0 ? 0 : containerMtu(Math.min(...links), encapsulation)
}

/**
 * @throws StatusError if the requested subnet overlaps another, or if the address pools are
 * exhausted
 */
function chooseSubnet(tx: ReadTx, cluster: Cluster, network: Network): string {
  const name = displayName(network)
  const requested = network.subnet || (network.spec?.ipam[0]?.subnet ?? '')
  if (requested !== '') return checkRequested(tx, network, requested)
  const taken = takenByOthers(tx, network)
  const spec = cluster.spec
  const pools = addressPoolsOf(spec)
  const cut = spec?.defaultSubnetSize || DEFAULT_SUBNET_SIZE
  const size = network.spec?.ingress ? Math.max(cut, INGRESS_SIZE) : cut
  // Every node and every task with a published port needs an address on the ingress network, so it
  // is given a large subnet if the pools allow it.
  const large = network.spec?.ingress
    ? findFreeSubnet(pools.filter(isLargePool), INGRESS_SIZE, taken)
    : undefined
  const subnet = large ?? findFreeSubnet(pools, size, taken)
  if (subnet !== undefined) return subnet
  throw new StatusError(
    'ResourceExhausted',
    `network ${name}: no free subnet in ${pools.join(', ')}; remove unused networks or specify a subnet with --subnet`,
  )
}

/**
 * @returns the subnet
 * @throws StatusError FailedPrecondition if the subnet overlaps another network or a host route
 */
function checkRequested(tx: ReadTx, network: Network, subnet: string): string {
  const conflict = collision(subnet, takenByOthers(tx, network))
  if (conflict === undefined) return subnet
  throw new StatusError(
    'FailedPrecondition',
    `network ${displayName(network)}: subnet ${subnet} overlaps ${conflict}; choose a different subnet with --subnet`,
  )
}

function takenByOthers(tx: ReadTx, { id }: Network): readonly UsedSubnet[] {
  return takenSubnets(tx, IPV4, other =>
    other.id === id ? [] : subnetsOf(other).map(({ subnet }) => subnet),
  )
}
