// Defines how a cluster network treats each option of Docker's bridge and overlay drivers.
// @see https://docs.docker.com/engine/network/drivers/bridge/#options
import type { IgnoredCategory } from '../service/ignored-setting.ts'
import { tryIpToNumber } from './ip.ts'

const NETWORK = 'com.docker.network.'
const BRIDGE = `${NETWORK}bridge.`
export const MTU_OPTION = `${NETWORK}driver.mtu`
export const HOST_BINDING_OPTION = `${BRIDGE}host_binding_ipv4`

export type DriverOptions = Readonly<Record<string, string>>

export type OptionSupport =
  | { readonly kind: 'honoured' }
  | { readonly kind: 'ignored'; readonly controls: IgnoredCategory }
  | { readonly kind: 'rejected'; readonly why: string }

type OptionRule = (value: string, isInternal: boolean) => OptionSupport

const HONOURED: OptionSupport = { kind: 'honoured' }
const ignored = (controls: IgnoredCategory): OptionSupport => ({ kind: 'ignored', controls })
const rejected = (why: string): OptionSupport => ({ kind: 'rejected', why })

/** The spellings of Go's strconv.ParseBool, which the engine uses. */
const isTrue = (value: string): boolean => /^(?:1|t|true)$/i.test(value)
const isFalse = (value: string): boolean => /^(?:0|f|false)$/i.test(value)

const HOST_HAS_ADDRESS = rejected(
  'every node has an address on a cluster network; remove the option, and restrict access to the host in its firewall',
)

function gatewayMode(value: string): OptionSupport {
  if (value === 'nat') return HONOURED
  if (value === 'nat-unprotected') return ignored('extra access')
  if (value === 'isolated') return HOST_HAS_ADDRESS
  return rejected(
    'a cluster network always uses the mode nat; remove the option, and publish only the ports that the hosts should open',
  )
}

function sourceAddress(): OptionSupport {
  return rejected(
    "outgoing connections use the address of each task's node; remove the option, and select the address with a rule in the hosts' firewalls",
  )
}

const RULES: Readonly<Record<string, OptionRule>> = {
  encrypted: () => HONOURED,
  [MTU_OPTION]: () => HONOURED,
  [HOST_BINDING_OPTION]: value =>
    bindingAddress(value) === undefined
      ? rejected('ports are published on IPv4 addresses; specify one, such as 127.0.0.1')
      : HONOURED,
  [`${BRIDGE}enable_icc`]: value =>
    isTrue(value)
      ? HONOURED
      : rejected(
          'containers on a cluster network can always reach each other; remove the option, and give separate networks to those that must not',
        ),
  [`${BRIDGE}enable_ip_masquerade`]: (value, isInternal) =>
    isTrue(value) || isInternal
      ? HONOURED
      : rejected(
          'a cluster network masquerades all outgoing connections; to block them, make the network internal',
        ),
  [`${BRIDGE}gateway_mode_ipv4`]: gatewayMode,
  [`${BRIDGE}gateway_mode_ipv6`]: gatewayMode,
  [`${BRIDGE}inhibit_ipv4`]: value => (isFalse(value) ? HONOURED : HOST_HAS_ADDRESS),
  [`${NETWORK}enable_ipv4`]: value =>
    isTrue(value) ? HONOURED : rejected('IPv4 cannot be disabled on a cluster network'),
  [`${NETWORK}host_ipv4`]: sourceAddress,
  [`${NETWORK}host_ipv6`]: sourceAddress,
  [`${NETWORK}enable_ipv6`]: () => ignored('naming'),
  [`${NETWORK}container_iface_prefix`]: () => ignored('naming'),
  [`${NETWORK}driver.overlay.vxlanid_list`]: () => ignored('naming'),
  [`${BRIDGE}name`]: () => ignored('naming'),
  [`${BRIDGE}default_bridge`]: () => ignored('naming'),
  [`${BRIDGE}trusted_host_interfaces`]: () => ignored('extra access'),
}

/** An unknown option in Docker's namespace may be a new restriction, or a misspelled one. */
export function optionSupport(name: string, value: string, isInternal: boolean): OptionSupport {
  const rule = Object.hasOwn(RULES, name) ? RULES[name] : undefined
  if (rule) return rule(value, isInternal)
  return name.startsWith(NETWORK) && !name.startsWith(`${NETWORK}windowsshim.`)
    ? rejected('this option is unknown, and may restrict access; correct or remove it')
    : ignored('nothing')
}

/** Returns the host address that a value of HOST_BINDING_OPTION stands for, if ports can have it. */
export function bindingAddress(value: string): string | undefined {
  if (value === '::1') return '127.0.0.1'
  return tryIpToNumber(value) === undefined ? undefined : value
}

/**
 * The restrictions among an engine's defaults that do not reach a cluster network, because the
 * agent sets these options itself (agent/network/engine-network.ts). The engine applies the others.
 */
export const OVERRIDDEN_OPTIONS: Readonly<Record<string, string>> = {
  [`${BRIDGE}enable_icc`]: 'true',
  [`${BRIDGE}enable_ip_masquerade`]: 'true',
  [`${BRIDGE}gateway_mode_ipv4`]: 'nat',
}
