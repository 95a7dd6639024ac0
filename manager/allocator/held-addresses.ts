// The addresses that stored objects hold or declare, and the holders that the pools record.
import { addTo } from '../../runtime/collections.ts'
import type {
  MemberAddress,
  NetworkAttachment,
  Service,
  Task,
  VirtualIp,
} from '../../proto/index.ts'
import { memberAddresses } from '../../services/task/identity.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { maxReplicas } from '../../services/service/service.ts'
import { isTerminal, observedState, taskName } from '../../services/task/task.ts'
import { addressFor, hasStaticAddresses } from '../../services/template/expand.ts'
import type { AddressHolder } from './address-ledger.ts'

/**
 * Returns the address owner record for a task. Tasks of the same slot, or of a standalone
 * container and its replacements, form a group that may share addresses. Any other task is in a
 * group of its own.
 */
export function holderOf(task: Task): AddressHolder {
  const group =
    task.serviceId !== ''
      ? `${task.serviceId}/${task.slot || task.nodeId || task.id}`
      : task.addressGroup || task.containerWorkloadId || task.id
  return { id: task.id, group, name: `task ${taskName(task)}` }
}

export function gatewayHolder(nodeId: string): AddressHolder {
  const id = `gateway:${nodeId}`
  return { id, group: id, name: `the gateway of node ${nodeId}`, isGateway: true }
}

export function virtualHolder(serviceId: string): AddressHolder {
  const id = `vip:${serviceId}`
  return { id, group: id, name: `the virtual IP of service ${serviceId}` }
}

interface MemberHold {
  readonly networkId: string
  readonly address: string
  readonly holder: AddressHolder
}

/** A member holds its addresses between tasks, and shares them with the tasks of its slot. */
export function memberHolds(service: Service | undefined): readonly MemberHold[] {
  if (!service) return []
  return memberAddresses(service).flatMap(each => {
    const group = `${service.id}/${each.slot}`
    const holder = { id: group, group, name: `member ${nameOf(service)}.${each.slot}` }
    return addressesOf(each).map(address => ({ networkId: each.networkId, address, holder }))
  })
}

/** Returns the attachment's IPv4 and IPv6 addresses. */
export function addressesOf({
  address,
  ipv6Address,
}: NetworkAttachment | MemberAddress): readonly string[] {
  return [address, ipv6Address].filter(each => each !== '')
}

export function virtualIpsOf(service: Service | undefined): readonly VirtualIp[] {
  return service?.endpoint?.virtualIps ?? []
}

export function releasedVirtualIps(
  before: Service | undefined,
  after: Service | undefined,
): readonly VirtualIp[] {
  const kept = virtualIpsOf(after)
  return virtualIpsOf(before).filter(
    old => !kept.some(vip => vip.networkId === old.networkId && vip.address === old.address),
  )
}

/**
 * A task holds its addresses until it is reported as stopped, because its container may still be
 * using them.
 */
export function holdsAddresses(task: Task): boolean {
  return !isTerminal(observedState(task))
}

/**
 * Whether two versions of a task hold the same addresses. Comparing by identity is enough, because
 * most updates only change the status and versions share their unchanged fields.
 */
export function holdsSameAddresses(before: Task, after: Task): boolean {
  return (
    before.networks === after.networks &&
    before.nodeId === after.nodeId &&
    before.slot === after.slot &&
    before.addressGroup === after.addressGroup &&
    before.serviceName === after.serviceName &&
    holdsAddresses(before) === holdsAddresses(after)
  )
}

export function tasksByNetwork(tasks: readonly Task[]): ReadonlyMap<string, readonly Task[]> {
  const attached = new Map<string, Task[]>()
  for (const task of tasks)
    for (const { networkId } of task.networks) addTo(attached, networkId, task)
  return attached
}

export function networksOf(service: Service | undefined): readonly string[] {
  const attachments = service?.spec?.task?.networks ?? []
  return attachments.filter(hasStaticAddresses).map(a => a.target)
}

/**
 * Returns the static addresses that a service's spec requests on a network. Templates that cannot
 * be expanded are skipped.
 */
export function declaredAddresses(service: Service, networkId: string): readonly string[] {
  const found: string[] = []
  for (const attachment of service.spec?.task?.networks ?? []) {
    if (attachment.target !== networkId) continue
    const slots = service.spec ? (maxReplicas(service.spec) ?? 0) : 0
    for (const addresses of [attachment.addresses, attachment.ipv6Addresses])
      found.push(...fixedAddresses(addresses, slots))
  }
  return found
}

/** Returns the static address of each slot, or an empty string for a slot that has none. */
export function fixedAddresses(addresses: readonly string[], slots: number): readonly string[] {
  if (addresses.length === 0) return []
  const found: string[] = []
  for (let slot = 1; slot <= Math.max(slots, addresses.length); slot++) {
    try {
      found.push(addressFor({ addresses }, slot) ?? '')
    } catch {
      // Ignore the template error here, because it is reported on the slot's task.
      break
    }
  }
  return found
}
