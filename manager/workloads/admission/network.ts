import type { IpamConfig, Network, NetworkSpec } from '../../../proto/index.ts'
import { StatusError, objectError } from '../../../runtime/errors.ts'
import { displayName, specName } from '../../../services/kinds/object-names.ts'
import { parseCidr } from '../../../services/net/ip.ts'
import { isNodeLocal, LOCAL_DRIVERS } from '../../../services/net/local.ts'
import { subnetsOf } from '../../../services/net/subnets.ts'
import { validateNetwork } from '../../../services/spec/validate.ts'
import { checkIpv6Free } from '../../allocator/ipv6-subnet.ts'
import { INGRESS_SIZE } from '../../allocator/networks.ts'
import { collision, IPV4, takenSubnets } from '../../allocator/subnet.ts'
import { ingressNetwork } from '../../allocator/ingress.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { unroutableReason } from '../../../services/net/ranges.ts'
import {
  HOST_BINDING_OPTION,
  MTU_OPTION,
  optionSupport,
} from '../../../services/net/driver-options.ts'

/** Network names that Docker Engine reserves. */
const PREDEFINED = ['bridge', 'host', 'none', 'default']

/**
 * Applies defaults to a network spec and validates it.
 * @throws StatusError InvalidArgument or Unimplemented
 */
export function normalizeNetworkSpec(given: NetworkSpec): NetworkSpec {
  const isLocal = isNodeLocal(given) || LOCAL_DRIVERS.includes(given.driver)
  const requested = isLocal ? given : withOptions(given)
  validateNetwork(requested)
  const name = specName(requested)
  if (PREDEFINED.includes(name.toLowerCase())) {
    throw objectError(
      'InvalidArgument',
      `network ${name}`,
      'this name is reserved by Docker Engine',
    )
  }
  const [config] = requested.ipam
  if (requested.ingress && config && parseCidr(config.subnet).prefix < INGRESS_SIZE) {
    throw objectError(
      'InvalidArgument',
      `network ${name}`,
      `subnet ${config.subnet} is too large: an ingress network must be a /${INGRESS_SIZE} or smaller, because nodes are identified by the host part of their address`,
    )
  }
  return isNodeLocal(requested) ? requested : { ...requested, driver: 'overlay' }
}

/**
 * Converts Docker driver options to the equivalent spec fields. Options that would have no effect
 * are rejected. The exception is a network that was requested as a bridge: it may have those that
 * restrict nothing, and the API warns that they are ignored.
 */
function withOptions(spec: NetworkSpec): NetworkSpec {
  const fail = (problem: string): never => {
    const name = specName(spec)
    throw objectError('InvalidArgument', `network ${name}`, `driverOptions: ${problem}`)
  }
  let { encrypted, mtu } = spec
  for (const [key, value] of Object.entries(spec.driverOptions)) {
    const support = optionSupport(key, value, spec.internal)
    if (support.kind === 'rejected') fail(`${key}: ${support.why}`)
    if (key === 'encrypted') {
      if (!['', 'true', 'false'].includes(value)) fail('encrypted: must be true or false')
      encrypted = value !== 'false'
    } else if (key === MTU_OPTION) {
      if (!/^[0-9]{1,5}$/.test(value)) fail(`${key}: must be a number of bytes`)
      mtu = Number(value)
    } else if (support.kind === 'ignored' && spec.askedDriver === '') {
      fail(
        `unknown option "${key}"; supported options are encrypted, ${MTU_OPTION} and ${HOST_BINDING_OPTION}`,
      )
    }
  }
  return { ...spec, encrypted, mtu }
}

/**
 * Returns the network's subnets with `added` appended.
 * @throws StatusError InvalidArgument if a subnet is invalid or overlaps another,
 * FailedPrecondition if the network's first subnet has not been allocated yet
 */
export function withSubnets(
  tx: Tx,
  network: Network,
  added: readonly IpamConfig[],
): readonly IpamConfig[] {
  const name = displayName(network)
  const present = subnetsOf(network)
  if (isNodeLocal(network.spec))
    throw objectError(
      'FailedPrecondition',
      `network ${name}`,
      `cannot add subnets to a node-local network; its addresses are configured on each node in ${network.spec?.configFrom}`,
    )
  if (network.spec === null || present.length === 0)
    throw new StatusError(
      'FailedPrecondition',
      network.blockedBy || `network ${name}: still waiting for its first subnet to be allocated`,
    )
  const ipam = [...present, ...added]
  validateNetwork({ ...network.spec, ipam })
  checkSubnets(tx, added, name, 'choose a different subnet')
  // The allocator updates the cluster object whenever it allocates a subnet. Do the same here, so
  // that a concurrent allocation causes a transaction conflict.
  tx.update('cluster', tx.cluster())
  return ipam
}

/**
 * @param ignores selects the networks that are about to give up their subnets
 * @throws StatusError if the network conflicts with another network
 */
export function checkFree(
  tx: ReadTx,
  spec: NetworkSpec,
  name: string,
  ignores?: (network: Network) => boolean,
): void {
  const other = spec.ingress ? ingressNetwork(tx) : undefined
  if (other && !ignores?.(other)) {
    const problem = `the cluster already has an ingress network (${displayName(other)})`
    throw objectError('AlreadyExists', `network ${name}`, problem)
  }
  const remedy = 'choose a different subnet, or omit it to have one allocated automatically'
  checkSubnets(tx, spec.ipam, name, remedy, ignores)
  checkIpv6Free(tx, spec, name, remedy, ignores)
}

/** @throws StatusError InvalidArgument if a subnet overlaps another network or a route on a host */
export function checkSubnets(
  tx: ReadTx,
  requested: readonly IpamConfig[],
  name: string,
  remedy: string,
  ignores?: (network: Network) => boolean,
): void {
  const taken = takenSubnets(tx, IPV4, network => {
    if (ignores?.(network)) return []
    const given = subnetsOf(network)
    return (given.length > 0 ? given : (network.spec?.ipam ?? [])).map(({ subnet }) => subnet)
  })
  for (const { subnet } of requested) {
    if (subnet === '') continue
    // This is not part of validation, so that a stack whose network exists can still be deployed.
    const reason = unroutableReason(subnet)
    if (reason !== undefined)
      throw objectError(
        'InvalidArgument',
        `network ${name}`,
        `invalid subnet ${subnet}: ${reason}; ${remedy}`,
      )
    const conflict = collision(subnet, taken)
    if (conflict === undefined) continue
    throw objectError(
      'InvalidArgument',
      `network ${name}`,
      `subnet ${subnet} overlaps with ${conflict}; ${remedy}`,
    )
  }
}
