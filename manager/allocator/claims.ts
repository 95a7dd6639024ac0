// What a stack declares about an address takes precedence over a dynamic allocation in that stack.
// @see docs/design/network.md#declared-addresses
import type { IpamConfig, Network, Service } from '../../proto/index.ts'
import { memoized } from '../../runtime/collections.ts'
import { maxReplicas } from '../../services/service/service.ts'
import { isIpv6Text, numberToIpv6, tryIpv6ToNumber } from '../../services/net/ipv6.ts'
import { subnetAt, subnetsOf } from '../../services/net/subnets.ts'
import { storedOwner } from '../state/owner.ts'
import type { ReadTx } from '../state/store/types.ts'
import { fixedAddresses } from './held-addresses.ts'

/** The static address of a slot. */
export interface AddressClaim {
  readonly service: Service
  readonly slot: number
}

/** An address of a service's slot or, without a slot, its virtual IP. */
export interface AddressUse {
  readonly networkId: string
  readonly address: string
  readonly slot?: number
}

export function claimOn(tx: ReadTx, use: AddressUse): AddressClaim | undefined {
  return claimsOf(tx.list('service')).get(keyOf(use))
}

/** Whether the service would not be allocated this address now, because of its own stack. */
export function mustYield(tx: ReadTx, service: Service, use: AddressUse): boolean {
  const claim = claimOn(tx, use)
  if (claim?.service.id === service.id)
    return use.slot === undefined || claim.slot !== (use.slot || 1)
  if (claim) return storedOwner(claim.service) === storedOwner(service)
  const network = tx.get('network', use.networkId)
  if (!network || storedOwner(network) !== storedOwner(service)) return false
  return (
    isReserved(subnetsOf(network), use.address) ||
    (use.slot !== undefined && isOutOfRange(network, use.address))
  )
}

export function isReserved(subnets: readonly IpamConfig[], address: string): boolean {
  return subnets.some(
    ({ gateway, reserved }) => gateway === address || Object.values(reserved).includes(address),
  )
}

function isOutOfRange(network: Network, address: string): boolean {
  return subnetsOf(network).some(
    ({ subnet, range }) => range !== '' && subnetAt([range, subnet], address) === 1,
  )
}

const claimsOf = memoized((services: readonly Service[]): ReadonlyMap<string, AddressClaim> => {
  const claims = new Map<string, AddressClaim>()
  for (const service of services.filter(({ retiring }) => !retiring)) {
    const slots = (service.spec && maxReplicas(service.spec)) ?? 0
    for (const { target, addresses, ipv6Addresses } of service.spec?.task?.networks ?? [])
      for (const family of [addresses, ipv6Addresses])
        for (const [index, address] of fixedAddresses(family, slots).entries())
          if (address !== '')
            claims.set(keyOf({ networkId: target, address }), { service, slot: index + 1 })
  }
  return claims
})

function keyOf({ networkId, address }: AddressUse): string {
  const number = isIpv6Text(address) ? tryIpv6ToNumber(address) : undefined
  return `${networkId}/${number === undefined ? address : numberToIpv6(number)}`
}
