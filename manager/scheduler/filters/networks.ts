import type { Network, Task } from '../../../proto/index.ts'
import { pluralize } from '../../../services/format/counted.ts'
import { displayName } from '../../../services/kinds/object-names.ts'
import { overlaps, parseCidr } from '../../../services/net/ip.ts'
import { subnetAt, subnetsOf } from '../../../services/net/subnets.ts'
import type { Addresses } from '../../allocator/addresses.ts'
import { gatewayInSubnet, gatewaysOf } from '../../allocator/gateways.ts'
import { hasStaticAddress } from '../../allocator/settle.ts'
import { takenByRoute } from '../../allocator/subnet.ts'
import type { ClusterView } from '../cluster-view.ts'
import type { SchedulerNodeInfo } from '../node-info.ts'
import type { Filter } from './filter.ts'

/** Networks by ID. */
export type NetworksById = ReadonlyMap<string, Network>

/**
 * Checks that the task's networks can be set up on the node: a gateway address must be available,
 * and no host route may overlap the networks' subnets.
 */
export function networks(task: Task, view: ClusterView, addresses?: Addresses): Filter | undefined {
  if (task.networks.length === 0) return undefined
  const wanted = task.networks.flatMap(({ networkId, address }) => {
    const network = view.networks.get(networkId)
    return network ? [{ network, address }] : []
  })
  if (wanted.length === 0) return undefined
  /**
   * Whether the node can be allocated a gateway address in the subnet of the task's address, or in
   * any subnet if the task has no static address.
   */
  const hasCapacity = (network: Network, address: string, nodeId: string): boolean => {
    const pool = addresses?.pool(network.id)
    if (pool === undefined || pool.hasFreeInSubnet(address)) return true
    return !hasStaticAddress(task, network.id) && pool.hasRoomFor(gatewaysOf(network, nodeId))
  }
  const rejectionReason = (info: SchedulerNodeInfo): string | undefined => {
    for (const { network, address } of wanted) {
      const name = displayName(network)
      if (network.subnet === '') return `network ${name} has no subnet yet`
      if (gatewayInSubnet(network, info.node.id, address) !== undefined) continue
      if (!hasCapacity(network, address, info.node.id))
        return `network ${name} has no free address for the node's gateway`
      for (const { subnet } of subnetsOf(network)) {
        const route = clashingRoute(info, subnet)
        if (route !== undefined)
          return `network ${name} (${subnet}) overlaps the node's route ${route}`
      }
    }
    return undefined
  }
  let shown = ''
  return {
    name: 'network',
    check(info) {
      const reason = rejectionReason(info)
      shown ||= reason ?? ''
      return reason
    },
    explain: count => `${shown} (${pluralize(count, 'node')})`,
  }
}

function clashingRoute(info: SchedulerNodeInfo, subnet: string): string | undefined {
  const own = parseCidr(subnet)
  return (info.node.description?.hostRoutes ?? []).find(route => {
    // A route to exactly this subnet is left over from an earlier use of the overlay network, so it
    // is not a conflict.
    const taken = route === subnet ? undefined : takenByRoute(route, info.hostname)
    return taken !== undefined && overlaps(taken.cidr, own)
  })
}

/** Returns the IDs of the networks that the allocator attached to the task. */
export function networkInputs({ networks: attached }: Task): string {
  let inputs = ''
  for (const { networkId } of attached) inputs += `${networkId} `
  return inputs
}

/**
 * Returns the subnet of the task's address on each network that has several subnets. This matters
 * because some subnets may have no free gateway address for a node.
 */
export function subnetInputs(task: Task, known: NetworksById): string {
  let inputs = ''
  for (const { networkId, address } of task.networks) {
    const network = known.get(networkId)
    if (!network || (network.spec?.ipam.length ?? 0) < 2) continue
    const subnets = subnetsOf(network).map(({ subnet }) => subnet)
    inputs += `/${subnetAt(subnets, address)}`
  }
  return inputs
}
