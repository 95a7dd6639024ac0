// Keeps `Service.identities` up to date.
// @see docs/design/groups.md#identity
import { make } from '../../proto/codec.ts'
import { type MemberAddress, type Service, TaskState, v1 } from '../../proto/index.ts'
import { memoized } from '../../runtime/collections.ts'
import { equal } from '../../runtime/equal.ts'
import { StatusError } from '../../runtime/errors.ts'
import { mayBeInGroup } from '../../services/group/group.ts'
import { memberAddresses, mountsData } from '../../services/task/identity.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { isJob } from '../../services/service/service.ts'
import { hasStaticAddresses } from '../../services/template/expand.ts'
import type { ReadTx, Tx } from '../state/store/types.ts'
import type { AddressReservation } from './address-reservation.ts'
import { adoptedHostnames } from './hostnames.ts'
import {
  awaitsRecord,
  keepsAddresses,
  type MemberAttachment,
  memberAttachments,
} from './member-addresses.ts'
import { attachmentOf } from './tasks.ts'

/** A cheap check. If it fails, the service's tasks do not affect any record. */
export const mayHaveIdentities = memoized((service: Service): boolean => {
  const { spec, identities, keptVolumes } = service
  if (!spec || isJob(spec)) return false
  if (identities || keptVolumes?.slots.length) return true
  return mountsData(spec.task) || mayBeInGroup(service)
})

/** Returns the members without a record. A change to one service can put others into a group. */
export function newMembers(tx: ReadTx): readonly string[] {
  return tx
    .list('service')
    .filter(service => memberAddresses(service).length === 0 && keepsAddresses(tx, service))
    .map(({ id }) => id)
}

/** Records a new slot's addresses, so that its name resolves before its task is assigned. */
export function recordSlotOf(tx: Tx, reservation: AddressReservation, taskId: string): void {
  const task = tx.get('task', taskId)
  const service = task?.serviceId ? tx.get('service', task.serviceId) : undefined
  // After a failure, such as a full subnet, the allocator's next step records the task's address.
  if (task && service && !task.status?.error && awaitsRecord(tx, service, task))
    recordIdentities(tx, reservation, service.id)
}

export function recordIdentities(tx: Tx, reservation: AddressReservation, id: string): void {
  const service = tx.get('service', id)
  if (!service) return
  const hostnames = adoptedHostnames(tx, service)
  const addresses = memberAttachments(tx, service).flatMap(
    each => each.used ?? reserve(tx, reservation, service, each) ?? [],
  )
  const identities = hostnames.length + addresses.length > 0 ? { hostnames, addresses } : null
  if (!equal(identities, service.identities)) tx.update('service', { ...service, identities })
}

/** Returns the addresses that the slot's next task would get. That task reports any failure. */
function reserve(
  tx: Tx,
  reservation: AddressReservation,
  service: Service,
  { slot, spec, recorded }: MemberAttachment,
): MemberAddress | undefined {
  if (recorded && !hasStaticAddresses(spec)) return recorded
  // On a small subnet, the members must not take the room that the virtual IP needs.
  if (!service.endpoint) return undefined
  const next = make(v1.Task, {
    id: `${service.id}/${slot}`,
    serviceId: service.id,
    serviceName: nameOf(service),
    slot,
    desiredState: TaskState.READY,
  })
  try {
    const { address, ipv6Address = '' } = attachmentOf(tx, reservation, next, spec) ?? {}
    return address ? { slot, networkId: spec.target, address, ipv6Address } : undefined
  } catch (error) {
    if (error instanceof StatusError) return undefined
    throw error
  }
}
