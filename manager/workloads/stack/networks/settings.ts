// Decides whether a network can take the settings that a file declares while tasks run on it.
// @see docs/design/network.md#changing-a-stacks-network
import type { IpamConfig, Network, NetworkSpec } from '../../../../proto/index.ts'
import { equal } from '../../../../runtime/equal.ts'
import { memberAddresses } from '../../../../services/task/identity.ts'
import { isEncrypting } from '../../../../services/net/encryption.ts'
import { tasksOnNetwork } from '../../../../services/net/ingress.ts'
import { canonicalCidr } from '../../../../services/net/ranges.ts'
import { subnetAt, subnetsOf } from '../../../../services/net/subnets.ts'
import { isAllocated, isOverlay } from '../../../allocator/allocated.ts'
import { isReserved } from '../../../allocator/claims.ts'
import { virtualIpsOf } from '../../../allocator/held-addresses.ts'
import { isToBeEncrypted } from '../../../allocator/networks.ts'
import { subnetsOverlap } from '../../../allocator/replaced-networks.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { hidden } from '../../../../services/permissions/field.ts'
import { NETWORK_SPEC } from '../../../../services/permissions/specs.ts'

/**
 * Returns the network with the declared settings, or undefined if only a new network can have them.
 * @param claimed the static addresses that the file declares on the network
 */
export function changedInPlace(
  tx: ReadTx,
  network: Network,
  spec: NetworkSpec,
  claimed: ReadonlySet<string>,
): Network | undefined {
  const before = network.spec
  if (!before || before.driver !== spec.driver || before.configFrom !== spec.configFrom)
    return undefined
  if (isOverlay(network) && !isAllocated(network) && network.subnet === '')
    return { ...network, spec }
  if (changesEngineNetwork(tx, network, before, spec)) return undefined
  if (!isOverlay(network)) return { ...network, spec }
  const ipam = subnetsInPlace(tx, network, spec.ipam)
  if (!ipam) return undefined
  // A node's gateway is part of its engine network too.
  const isTaken = (address: string): boolean => claimed.has(address) || isReserved(ipam, address)
  if (network.gateways.some(({ address }) => isTaken(address))) return undefined
  const gateway = ipam[0]?.gateway ?? network.gateway
  const isImplied = spec.ipam.length === 0 && ipam.length === 1
  return { ...network, gateway, spec: { ...spec, ipam: isImplied ? [] : ipam } }
}

/** Returns the spec of the network that replaces `old`, with the subnets that were added to it. */
export function replacementSpec(old: Network, spec: NetworkSpec): NetworkSpec {
  const added = addedSubnets(old).filter(
    ({ subnet }) => !spec.ipam.some(each => subnetsOverlap(each.subnet, subnet)),
  )
  if (added.length === 0) return spec
  const declared = spec.ipam.length > 0 ? spec.ipam : subnetsOf(old).slice(0, 1)
  return { ...spec, ipam: [...declared, ...added] }
}

/** Returns the subnets that no deploy is known to have declared, apart from the first. */
export function addedSubnets(network: Network): readonly IpamConfig[] {
  return (network.spec?.ipam ?? [])
    .slice(1)
    .filter(({ subnet }) => !network.declaredSubnets.includes(subnet))
}

/** Lists the settings that differ with their old and new values, by their keys in a Compose file. */
export function changedSettings(
  before: NetworkSpec,
  after: NetworkSpec,
  revealsValues = false,
): readonly string[] {
  const shown = (spec: NetworkSpec) =>
    composeSettings(revealsValues ? spec : hidden(NETWORK_SPEC, spec))
  const [had, has] = [composeSettings(before), composeSettings(after)]
  const [from, to] = [shown(before), shown(after)]
  return Object.keys(has)
    .filter(key => had[key] !== has[key])
    .map(
      key =>
        `${key}: ${from[key] || 'none'} → ${from[key] === to[key] ? '(changed)' : to[key] || 'none'}`,
    )
}

function composeSettings(spec: NetworkSpec): Readonly<Record<string, string>> {
  const { driver, askedDriver, configFrom, encrypted, mtu } = spec
  return {
    labels: pairsOf(spec.annotations?.labels ?? {}).join(', '),
    driver: joinPresent(
      [askedDriver && `${askedDriver} as`, driver, configFrom && `from ${configFrom}`],
      ' ',
    ),
    attachable: String(spec.attachable),
    internal: String(spec.internal),
    enable_ipv6: String(spec.ipv6),
    driver_opts: joinPresent(
      [...pairsOf(spec.driverOptions), encrypted && 'encrypted', mtu > 0 && `MTU ${mtu}`],
      ', ',
    ),
    subnets:
      [...spec.ipam, ...spec.ipv6Ipam]
        .map(({ subnet, gateway, range, reserved }) =>
          joinPresent(
            [
              subnet,
              gateway && `gateway ${gateway}`,
              range && `range ${range}`,
              ...pairsOf(reserved),
            ],
            ' ',
          ),
        )
        .join(', ') || 'automatic',
  }
}

function joinPresent(parts: readonly (string | false)[], separator: string): string {
  return parts.filter(Boolean).join(separator)
}

function pairsOf(map: Readonly<Record<string, string>>): readonly string[] {
  return Object.entries(map)
    .map(([key, value]) => `${key}=${value}`)
    .sort()
}

/** Docker Engine cannot change these settings of a network that has containers. */
function changesEngineNetwork(
  tx: ReadTx,
  network: Network,
  before: NetworkSpec,
  spec: NetworkSpec,
): boolean {
  // The cluster's defaults may have changed since the network was allocated.
  const changesEncryption =
    !equal(encryptionSettings(before), encryptionSettings(spec)) &&
    isToBeEncrypted(tx.cluster(), { ...network, spec }) !==
      (network.encrypted || isEncrypting(network))
  return (
    before.internal !== spec.internal ||
    before.ipv6 !== spec.ipv6 ||
    changesEncryption ||
    (before.mtu !== spec.mtu && spec.mtu !== network.mtu) ||
    (spec.ipv6 && !equal(before.ipv6Ipam, spec.ipv6Ipam) && !hasIpv6Subnet(network, spec))
  )
}

function encryptionSettings({ encrypted, driverOptions }: NetworkSpec): readonly unknown[] {
  return [encrypted, driverOptions['encrypted']]
}

/** Whether the network's IPv6 subnet is one that the spec could have been allocated. */
function hasIpv6Subnet(network: Network, { ipv6Ipam: [wanted] }: NetworkSpec): boolean {
  const hasOptions = (config: IpamConfig | undefined): boolean =>
    !!config && (config.gateway + config.range !== '' || Object.keys(config.reserved).length > 0)
  if (!wanted) return true
  return (
    canonicalCidr(wanted.subnet) === network.ipv6Subnet &&
    ![wanted, network.spec?.ipv6Ipam[0]].some(hasOptions)
  )
}

/** Returns undefined if a subnet that a node has configured would be lost, or change its index. */
function subnetsInPlace(
  tx: ReadTx,
  network: Network,
  declared: readonly IpamConfig[],
): readonly IpamConfig[] | undefined {
  const present = subnetsOf(network)
  const declaration = (subnet: string): IpamConfig | undefined =>
    declared.find(each => each.subnet === subnet)
  const gained = declared.filter(({ subnet }) => !present.some(each => each.subnet === subnet))
  if (gained.length > 0 && gained.length === declared.length) return undefined
  const kept = present.flatMap((config, index) => {
    const { subnet } = config
    const wasDeclared = network.declaredSubnets.includes(subnet)
    // A file without subnets accepts any, so the tasks keep their addresses.
    if (index === 0 && declared.length === 0) return { ...config, range: '', reserved: {} }
    return declaration(subnet) ?? (wasDeclared ? [] : config)
  })
  const isCovered = ({ subnet }: IpamConfig): boolean =>
    !declaration(subnet) && gained.some(each => subnetsOverlap(each.subnet, subnet))
  const isReordered = kept.some(({ subnet }, index) => subnet !== present[index]?.subnet)
  const removed = present.slice(kept.length).map(({ subnet }) => subnet)
  if (isReordered || present.some(isCovered) || isUsed(tx, network, removed)) return undefined
  return [...kept, ...gained]
}

function isUsed(tx: ReadTx, { id, gateways }: Network, subnets: readonly string[]): boolean {
  if (subnets.length === 0) return false
  const held = [
    ...tx.list('service').flatMap(each => [...virtualIpsOf(each), ...memberAddresses(each)]),
    ...tasksOnNetwork(tx.list('task'), id).flatMap(({ networks }) => networks),
  ].filter(({ networkId }) => networkId === id)
  return [...gateways, ...held].some(({ address }) => subnetAt(subnets, address) >= 0)
}
