import type { NetworkSpec } from '../../proto/index.ts'
import { IPV6_MTU_MIN } from '../net/mtu.ts'
import { containsIpv6, formatIpv6Cidr, ipv6ToNumber, parseIpv6Cidr } from '../net/ipv6.ts'
import { type FailValidation, within } from './check.ts'
import { unroutableReason } from '../net/ranges.ts'

/** The longest prefix length that still leaves enough addresses for a gateway and containers. */
const PREFIX_MAX = 125

/**
 * Validates a network's IPv6 settings. As in Docker Engine, an IPv6 subnet has no effect unless
 * `ipv6` is set.
 */
export function validateIpv6(spec: NetworkSpec, fail: FailValidation): void {
  const [config, ...others] = spec.ipv6Ipam
  if (others.length > 0) fail('ipv6Ipam', 'a network can have only one IPv6 subnet')
  if (spec.ipv6) {
    if (spec.ingress) fail('ipv6', 'the ingress network supports only IPv4')
    if (spec.ipam.length > 1) fail('ipam', 'a network with IPv6 can have only one IPv4 subnet')
    if (spec.mtu !== 0 && spec.mtu < IPV6_MTU_MIN)
      fail('mtu', `must be at least ${IPV6_MTU_MIN} with IPv6, got ${spec.mtu}`)
  }
  if (config === undefined) return
  within(fail, 'ipv6Ipam[0]', () => {
    const subnet = parseIpv6Cidr(config.subnet)
    const whole = formatIpv6Cidr(subnet)
    if (whole !== config.subnet)
      throw new Error(`invalid subnet ${config.subnet}: it should be ${whole}`)
    if (subnet.prefix > PREFIX_MAX)
      throw new Error(`invalid subnet ${whole}: the prefix length must not exceed ${PREFIX_MAX}`)
    const reason = unroutableReason(whole)
    if (reason !== undefined) throw new Error(`invalid subnet ${whole}: ${reason}`)
    const held = Object.entries(config.reserved)
    if (config.gateway !== '') held.push(['gateway', config.gateway])
    for (const [what, text] of held)
      if (!containsIpv6(subnet, ipv6ToNumber(text)))
        throw new Error(`${what} ${text} is not in ${whole}`)
    if (config.range !== '') {
      const range = parseIpv6Cidr(config.range)
      if (range.prefix < subnet.prefix || !containsIpv6(subnet, range.base))
        throw new Error(`range ${config.range} is not within ${whole}`)
    }
  })
}
