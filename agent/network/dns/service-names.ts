// Decides what a service's name or an alias resolves to.
// @see docs/design/groups.md#identity
import type { EndpointEntry, ServiceEntry } from '../../../proto/index.ts'

export interface ServiceNames {
  /** The addresses that the name resolves to. */
  readonly addresses: readonly string[]
  /** The addresses that `tasks.<name>` resolves to. */
  readonly tasks: readonly string[]
}

/** A client that is a member of a group. */
export interface MemberClient {
  readonly groupId: string
  readonly isReady: boolean
}

/**
 * @param services the services that have the name
 * @param ready the READY endpoints that have the name
 */
export function serviceNames(
  services: readonly ServiceEntry[],
  ready: readonly EndpointEntry[],
  client: MemberClient | undefined,
): ServiceNames {
  const hasPeers = isPeer(client, services)
  // A member that is starting looks for its peers, which a virtual IP does not lead to yet.
  const isJoining = hasPeers && !client?.isReady
  const balanced = services.filter(
    ({ virtualIp, group }) => virtualIp !== '' && (!group || (group.replicated && !isJoining)),
  )
  const direct = services.filter(service => !balanced.includes(service))
  const addresses = addressesOf([
    ...balanced.map(({ virtualIp }) => ({ address: virtualIp })),
    ...ready.filter(row => !balanced.some(({ serviceId }) => serviceId === row.serviceId)),
    ...(hasPeers ? membersOf(direct) : []),
  ])
  const single = services.filter(({ group }) => group?.replicated === false)
  return {
    // If several members share an alias, clients get those that are ready.
    addresses: addresses.length > 0 ? addresses : addressesOf(membersOf(single)),
    tasks: addressesOf([...ready, ...(hasPeers ? membersOf(services) : [])]),
  }
}

export function isPeer(
  client: MemberClient | undefined,
  services: readonly ServiceEntry[],
): boolean {
  return client !== undefined && services.some(({ group }) => group?.id === client.groupId)
}

export function addressesOf(rows: readonly { readonly address: string }[]): readonly string[] {
  return [...new Set(rows.map(row => row.address))]
}

function membersOf(services: readonly ServiceEntry[]): readonly { readonly address: string }[] {
  return services.flatMap(({ group }) => group?.members ?? [])
}
