// Programs such as nginx resolve a name only once, so a virtual IP goes where its name goes.
// @see docs/design/handover.md#names
import { make } from '../../../../proto/codec.ts'
import { EndpointMode, type Service, v1, type VirtualIp } from '../../../../proto/index.ts'
import { addTo } from '../../../../runtime/collections.ts'
import { mustYield } from '../../../allocator/claims.ts'
import { virtualIpsOf } from '../../../allocator/held-addresses.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { aliasKey, dnsNamesOf } from './names.ts'

/** A service keeps only its latest addresses on a network, or renames would use up the subnet. */
const ADDRESSES_MAX = 8

/** Returns the service that takes over one of the virtual IPs of a pruned service, if any. */
type HeirFinder = (old: Service, address: VirtualIp) => Service | undefined

/** @param services all services of one stack, in any version */
export function heirFinder(tx: ReadTx, services: readonly Service[]): HeirFinder {
  const byName = new Map<string, Service>()
  for (const next of services.flatMap(({ id }) => tx.get('service', id) ?? [])) {
    if (next.retiring || next.spec?.endpoint?.mode === EndpointMode.DNSRR) continue
    const inherited = next.predecessors.flatMap(({ aliases }) => aliases)
    for (const { target, aliases } of next.spec?.task?.networks ?? []) {
      for (const name of aliases) byName.set(aliasKey({ networkId: target, name }), next)
      for (const each of inherited) if (each.networkId === target) byName.set(aliasKey(each), next)
    }
  }
  return (old, address) =>
    dnsNamesOf(old)
      .filter(({ networkId }) => networkId === address.networkId)
      .flatMap(name => byName.get(aliasKey(name)) ?? [])
      .find(heir => !mustYield(tx, heir, address))
}

/**
 * Call this in the transaction that deletes the services, so that no table lacks their addresses.
 * An heir keeps its own address too, because clients may have resolved its name already.
 */
export function passOnVirtualIps(
  tx: Tx,
  deleted: readonly Service[],
  services: readonly Service[],
): void {
  if (deleted.length === 0) return
  const heirOf = heirFinder(tx, services)
  const passed = new Map<Service, VirtualIp[]>()
  for (const old of deleted)
    for (const address of virtualIpsOf(old)) {
      const heir = heirOf(old, address)
      if (heir) addTo(passed, heir, address)
    }
  for (const [heir, addresses] of passed) {
    const byNetwork = Map.groupBy([...virtualIpsOf(heir), ...addresses], each => each.networkId)
    const virtualIps = [...byNetwork.values()].flatMap(each => each.slice(0, ADDRESSES_MAX))
    const endpoint = make(v1.Endpoint, { ...heir.endpoint, virtualIps })
    tx.update('service', { ...heir, endpoint })
  }
}
