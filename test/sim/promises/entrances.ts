// Lists the virtual IPs, published ports and routes through which clients reach services.
import { PublishMode } from '../../../proto/index.ts'
import { effectiveService } from '../../../services/release/rollout.ts'
import { placeOf } from '../balancer.ts'
import type { World } from '../cluster.ts'
import type { Host } from '../host.ts'
import type { Replica } from './observer.ts'

export interface Entrance {
  readonly kind: 'virtual IP' | 'port' | 'route'
  readonly name: string
  readonly serviceId: string
  /** The network on which requests are forwarded to tasks. */
  readonly networkId: string
}

export function entrancesOf({ invariants }: World): readonly Entrance[] {
  const ingress = [...invariants.networks.values()].find(({ spec }) => spec?.ingress)?.id ?? ''
  const entrances: Entrance[] = []
  for (const service of invariants.services.values()) {
    const add = (kind: Entrance['kind'], name: string, networkId: string): void =>
      void entrances.push({ kind, name, networkId, serviceId: service.id })
    for (const { networkId, address } of service.endpoint?.virtualIps ?? [])
      add('virtual IP', placeOf(networkId, address), networkId)
    for (const { mode, published } of service.endpoint?.ports ?? [])
      if (mode === PublishMode.INGRESS) add('port', `${published}/tcp`, ingress)
    for (const { host } of effectiveService(service).spec?.routes ?? []) add('route', host, ingress)
  }
  return entrances
}

/** Returns the backends to which the host sends new requests, each as `network/address`. */
export function backendsAt(host: Host, { kind, name, networkId }: Entrance): readonly string[] {
  if (kind !== 'route') return host.balancer.placesOf(name) ?? []
  return host.proxy.servers(name).map(address => placeOf(networkId, address))
}

/** Returns the replica's `network/address` on the entrance's network, or '' if it has none. */
export function backendOf({ task }: Replica, { networkId }: Entrance): string {
  const attachment = task.networks.find(each => each.networkId === networkId)
  return attachment ? placeOf(networkId, attachment.address) : ''
}
