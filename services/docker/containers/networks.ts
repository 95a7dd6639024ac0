// Presents a container's networks as the user expects to see them, with the cluster's names and IDs
// and the user's settings. Engines use different names for their local part of a cluster network,
// and attach extra networks; for example, a container with published ports is also on the ingress
// network.
import type { Network, NetworkAttachmentSpec, Task } from '../../../proto/index.ts'
import { specName } from '../../kinds/object-names.ts'
import { isStandalone } from '../../task/task.ts'
import { localNetworkName } from '../../net/local.ts'
import { type Json, omitEmpty } from '../json.ts'

/** Predefined networks that every engine has. The cluster uses their names as their IDs. */
const ENGINE_NETWORKS: ReadonlySet<string> = new Set(['bridge', 'host', 'none'])
/**
 * Matches the name suffix of an engine network that was created for an additional subnet of a
 * cluster network.
 */
const ADDED_SUBNET = /\.\d+\.\d+\.\d+\.\d+$/

/**
 * Label of the internal network that connects linked containers on different nodes. This network is
 * not listed.
 */
export const LINKS_LABEL = 'io.skein.links'

export const isHidden = (network: Network | undefined): boolean =>
  network?.spec?.annotations?.labels[LINKS_LABEL] !== undefined

export type ContainerNetworkLookup = ReadonlyMap<string, Network>

export interface ContainerEndpoint {
  /** The network's name. */
  readonly name: string
  /**
   * The network endpoint as reported by the engine, with its network ID replaced by the cluster's
   * network ID.
   */
  readonly json: Json
  /** The user's settings for a cluster network. Set only for standalone containers. */
  readonly requested: NetworkAttachmentSpec | undefined
}

/**
 * The endpoints of an engine container, sorted by network name. Cluster networks are identified by
 * the endpoint's address, because the managers assigned that address.
 * @param given the engine's `NetworkSettings.Networks`
 * @param task the container's task, or undefined for a container created outside the cluster
 */
export function containerEndpoints(
  given: unknown,
  task: Task | undefined,
  networks: ContainerNetworkLookup,
): readonly ContainerEndpoint[] {
  const ofStandalone = task !== undefined && isStandalone(task)
  const attached = new Map(task?.networks.map(each => [each.address, each.networkId]))
  const local = new Map(task?.localNetworks.map(each => [localNetworkName(each), each.networkId]))
  return Object.entries((given ?? {}) as Readonly<Record<string, Json>>)
    .flatMap(([name, endpoint]): ContainerEndpoint | ContainerEndpoint[] => {
      const address = addressOf(endpoint)
      const id = local.get(name) ?? (address === '' ? undefined : attached.get(address))
      if (id === undefined) return { name, json: ownId(name, endpoint), requested: undefined }
      const spec = networks.get(id)?.spec
      const requested = task?.spec?.networks.find(({ target }) => target === id)
      // A role that is limited to some stacks cannot see the ingress network, so it has no spec.
      if (ofStandalone && spec?.ingress !== false && !requested) return []
      if (isHidden(networks.get(id))) return []
      return {
        name: specName(spec) || name.replace(ADDED_SUBNET, ''),
        json: { ...endpoint, NetworkID: id },
        requested: ofStandalone ? requested : undefined,
      }
    })
    .toSorted((a, b) => (a.name < b.name ? -1 : 1))
}

/**
 * Returns the network endpoint as a standalone Docker Engine would report it for the same request,
 * without the addresses that the cluster assigned.
 */
export function requestedEndpoint({ json, requested }: ContainerEndpoint): Json {
  if (!requested) return json
  const [[address], [ipv6Address]] = [requested.addresses, requested.ipv6Addresses]
  const { LinkLocalIPs } = (json['IPAMConfig'] ?? {}) as Json
  const ipam = omitEmpty({ IPv4Address: address, IPv6Address: ipv6Address, LinkLocalIPs })
  return {
    ...json,
    IPAMConfig: Object.keys(ipam).length === 0 ? null : ipam,
    ...('GwPriority' in json && { GwPriority: requested.gatewayPriority }),
  }
}

function ownId(name: string, endpoint: Json): Json {
  return ENGINE_NETWORKS.has(name) ? { ...endpoint, NetworkID: name } : endpoint
}

function addressOf(endpoint: Json): string {
  const ipam = endpoint['IPAMConfig'] as { readonly IPv4Address?: string } | null | undefined
  return ipam?.IPv4Address ?? ''
}
