// A stack's network whose settings cannot change in place is renamed, and a new network takes its
// name. The relation is stored only in the name and a label, which every release preserves.
// @see docs/design/network.md#changing-a-stacks-network
import { make } from '../../proto/codec.ts'
import {
  type Network,
  type NetworkAttachmentSpec,
  type NetworkSpec,
  type Service,
  v1,
} from '../../proto/index.ts'
import { addTo, memoized } from '../../runtime/collections.ts'
import { SOURCE_LABEL, STACK_LABEL } from '../../services/compose/stack.ts'
import { OBJECT_NAME_MAX } from '../../services/kinds/names.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { maxReplicas } from '../../services/service/service.ts'
import { retainedSpecs } from '../../services/release/working-revision.ts'
import { overlaps, parseCidr } from '../../services/net/ip.ts'
import { isIpv6Text, overlapsIpv6, parseIpv6Cidr } from '../../services/net/ipv6.ts'
import type { ReadTx } from '../state/store/types.ts'
import { isAllocated, isOverlay } from './allocated.ts'

const suffixOf = ({ id }: Network): string => `-old-${id.slice(0, 6)}`

const stackOf = ({ spec }: Network | Service): string | undefined =>
  spec?.annotations?.labels[STACK_LABEL]

/** Returns the network as it is stored once the network with the name `successor` replaces it. */
export function asReplaced(network: Network, successor: string): Network {
  const suffix = suffixOf(network)
  const annotations = {
    name: successor.slice(0, OBJECT_NAME_MAX - suffix.length) + suffix,
    labels: { ...network.spec?.annotations?.labels, [SOURCE_LABEL]: successor },
  }
  return { ...network, spec: network.spec && { ...network.spec, annotations } }
}

/** Returns the name of the network that replaces this one, or undefined if none does. */
export function successorName(network: Network | undefined): string | undefined {
  return network && nameOf(network).endsWith(suffixOf(network))
    ? network.spec?.annotations?.labels[SOURCE_LABEL]
    : undefined
}

export function successorOf(tx: ReadTx, id: string): Network | undefined {
  const network = tx.get('network', id)
  const name = successorName(network)
  if (!network || name === undefined) return undefined
  return tx.byName('network', name).find(each => stackOf(each) === stackOf(network))
}

export const replacedAmong = memoized((networks: readonly Network[]): readonly Network[] =>
  networks.filter(network => successorName(network) !== undefined),
)

/** Returns the networks that the one with this ID replaces. */
export function replacedBy(tx: ReadTx, id: string): readonly Network[] {
  return replacedAmong(tx.list('network')).filter(old => successorOf(tx, old.id)?.id === id)
}

/** Returns the replaced networks on which the service's peers may look for it. */
export function formerNetworks(tx: ReadTx, service: Service, id: string): readonly Network[] {
  return replacedBy(tx, id).filter(old => isAllocated(old) && stackOf(old) === stackOf(service))
}

/** Maps each network's ID to the services that run on it, or may return to it. */
export const servicesByNetwork = memoized(
  (services: readonly Service[]): ReadonlyMap<string, readonly Service[]> => {
    const users = new Map<string, Service[]>()
    for (const service of services)
      for (const id of new Set(retainedAttachments(service).map(({ target }) => target)))
        addTo(users, id, service)
    return users
  },
)

/**
 * Returns the attachments that a new task needs besides `wanted`, so that it and the tasks that are
 * still on a replaced network reach each other. It keeps the names and addresses that they know.
 */
export function bridgingAttachments(
  tx: ReadTx,
  service: Service,
  wanted: NetworkAttachmentSpec,
): readonly NetworkAttachmentSpec[] {
  const isPeer = ({ id, spec }: Service): boolean =>
    id !== service.id || (spec !== null && maxReplicas(spec) !== 1)
  return formerNetworks(tx, service, wanted.target)
    .filter(({ id }) => servicesByNetwork(tx.list('service')).get(id)?.some(isPeer))
    .map(({ id }) => {
      const former = retainedAttachments(service).find(({ target }) => target === id)
      const aliases = [...new Set([...wanted.aliases, ...(former?.aliases ?? [])])]
      return make(v1.NetworkAttachmentSpec, { ...former, target: id, aliases })
    })
}

/** Whether `waiting` cannot be allocated for as long as the replaced network exists. */
export function blocksAllocation(replaced: Network, waiting: Network): boolean {
  return (
    isOverlay(waiting) &&
    !isAllocated(waiting) &&
    isAllocated(replaced) &&
    stackOf(replaced) === stackOf(waiting) &&
    overlapsNetwork(waiting.spec, replaced)
  )
}

/** Whether the spec asks for addresses that the network has, or has asked for. */
export function overlapsNetwork(spec: NetworkSpec | null, network: Network): boolean {
  const held = [network.subnet, network.ipv6Subnet, ...requestedSubnets(network.spec)]
  return requestedSubnets(spec).some(subnet => held.some(each => subnetsOverlap(subnet, each)))
}

export function subnetsOverlap(a: string, b: string): boolean {
  if (a === '' || b === '' || isIpv6Text(a) !== isIpv6Text(b)) return false
  return isIpv6Text(a)
    ? overlapsIpv6(parseIpv6Cidr(a), parseIpv6Cidr(b))
    : overlaps(parseCidr(a), parseCidr(b))
}

function requestedSubnets(spec: NetworkSpec | null): readonly string[] {
  return [...(spec?.ipam ?? []), ...(spec?.ipv6 ? spec.ipv6Ipam : [])].map(({ subnet }) => subnet)
}

function retainedAttachments(service: Service): readonly NetworkAttachmentSpec[] {
  return retainedSpecs(service).flatMap(({ task }) => task?.networks ?? [])
}
