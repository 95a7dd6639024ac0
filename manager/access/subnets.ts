// A node routes a network's subnet to its containers, which hides any server that has an address in
// it. Users without host access are therefore subject to the cluster's subnet policy.
import type { Network, SubnetPolicy } from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'
import { objectError } from '../../runtime/errors.ts'
import { overlaps, parseCidr } from '../../services/net/ip.ts'
import { isIpv6Text, parseIpv6Cidr } from '../../services/net/ipv6.ts'
import { canonicalCidr, isSubnetOf } from '../../services/net/ranges.ts'
import { addressPoolsOf, DEFAULT_SUBNET_SIZE } from '../../services/net/subnets.ts'
import { isOverlay } from '../allocator/allocated.ts'
import { storedOwner } from '../state/owner.ts'
import type { ReadTx } from '../state/store/types.ts'
import type { Principal } from './principal.ts'
import type { Referrer } from './references.ts'
import { permissionDenied } from './require.ts'

const RANGES_MAX = 100
/** The default quota is this share of the pools, up to DEFAULT_QUOTA_MAX subnets. */
const DEFAULT_QUOTA_SHARE = 1 / 4
const DEFAULT_QUOTA_MAX = 256
/** A larger subnet could cover the prefix from which all IPv6 subnets are allocated. */
const IPV6_PREFIX_MIN = 64

/**
 * Returns the policy to store. A request that omits the policy keeps it.
 * @throws StatusError InvalidArgument
 */
export function admitSubnetPolicy(tx: ReadTx, requested: SubnetPolicy | null): SubnetPolicy | null {
  const before = tx.cluster().spec?.subnetPolicy ?? null
  if (!requested || equal(requested, before)) return before
  if (requested.allowed.length > RANGES_MAX)
    throw objectError(
      'InvalidArgument',
      'cluster',
      `too many allowed subnets (limit ${RANGES_MAX}); combine them into larger ranges`,
    )
  return { ...requested, allowed: [...new Set(requested.allowed.map(canonicalCidr))] }
}

/**
 * Checks the subnets that a network gains.
 * @throws StatusError PermissionDenied or ResourceExhausted
 */
export function requireAllowedSubnets(
  tx: ReadTx,
  user: Principal,
  stored: Network | undefined,
  requested: Network,
  { what, owner }: Referrer,
): void {
  if (user.rights.allows('host', owner) || user.rights.allowsAllStacks('cluster')) return
  const kept = stored ? allSubnets(stored) : []
  const gained = allSubnets(requested).filter(subnet => !kept.includes(subnet))
  const allowed = tx.cluster().spec?.subnetPolicy?.allowed ?? []
  for (const subnet of gained.filter(each => each !== '')) {
    const deny = (hint: string): never => {
      throw permissionDenied(user, 'host', `${what}: subnet ${subnet}`, owner, hint)
    }
    if (!allowed.some(range => isSubnetOf(subnet, range)))
      deny(
        `it is outside the allowed ranges (${allowed.join(', ') || 'none'}); omit the subnet to have one allocated, or ask an administrator to run: skein swarm update --allowed-subnet-add ${subnet}`,
      )
    if (isIpv6Text(subnet) && parseIpv6Cidr(subnet).prefix < IPV6_PREFIX_MIN)
      deny(`it is larger than a /${IPV6_PREFIX_MIN}, so choose a smaller subnet`)
  }
  if (gained.length > 0 && !user.rights.allowsAllStacks('deploy'))
    requireQuota(tx, user, requested, what)
}

/** Counts the networks of all of the user's stacks, because a pattern allows any number of stacks. */
function requireQuota(tx: ReadTx, user: Principal, requested: Network, what: string): void {
  const { spec } = tx.cluster()
  const pools = addressPoolsOf(spec).map(parseCidr)
  const prefix = spec?.defaultSubnetSize || DEFAULT_SUBNET_SIZE
  // Even the smallest subnet makes a default-sized part of a pool unavailable.
  const partsIn = (subnet: string): number => {
    const cidr = parseCidr(subnet)
    return pools
      .filter(pool => overlaps(pool, cidr))
      .reduce((sum, pool) => sum + Math.ceil(2 ** (prefix - Math.max(pool.prefix, cidr.prefix))), 0)
  }
  const share = Math.ceil(partsIn('0.0.0.0/0') * DEFAULT_QUOTA_SHARE)
  const quota = spec?.subnetPolicy?.quota || Math.min(share, DEFAULT_QUOTA_MAX)
  const used = tx
    .list('network')
    .filter(each => each.id !== requested.id && user.rights.allows('deploy', storedOwner(each)))
    .concat(requested)
    .flatMap(ipv4Subnets)
    .reduce((sum, subnet) => sum + (subnet === '' ? 1 : Math.max(1, partsIn(subnet))), 0)
  if (used > quota)
    throw objectError(
      'ResourceExhausted',
      what,
      `the stacks of user ${user.name} would use ${used} subnets of size /${prefix} (limit ${quota}); remove unused networks, choose a smaller subnet, or ask an administrator to run: skein swarm update --subnet-quota N`,
    )
}

function allSubnets(network: Network): readonly string[] {
  const ipv6 = network.spec?.ipv6 ? network.spec.ipv6Ipam : []
  return [...ipv4Subnets(network), ...ipv6.map(({ subnet }) => subnet)]
}

/** An empty string stands for the subnet that the allocator will choose. */
function ipv4Subnets(network: Network): readonly string[] {
  const [first, ...others] = (network.spec?.ipam ?? []).map(({ subnet }) => subnet)
  return isOverlay(network) ? [first || network.subnet, ...others] : []
}
