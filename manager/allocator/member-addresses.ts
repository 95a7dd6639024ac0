// Decides which addresses the members of a group keep.
// @see docs/design/groups.md#identity
import {
  type MemberAddress,
  type NetworkAttachmentSpec,
  type Service,
  type Task,
  TaskState,
} from '../../proto/index.ts'
import { groupOf, mayBeInGroup } from '../../services/group/group.ts'
import { memberAddresses, mountsData } from '../../services/task/identity.ts'
import { isLostNode } from '../../services/node/node.ts'
import { overlapConflict } from '../../services/task/overlap.ts'
import { effectiveService, isCanarySlot } from '../../services/release/rollout.ts'
import { desiredReplicas } from '../../services/service/service.ts'
import { byAge, isDesired, observedState } from '../../services/task/task.ts'
import { outgoingSpec } from '../../services/release/working-revision.ts'
import type { ReadTx } from '../state/store/types.ts'
import { mustYield } from './claims.ts'
import { addressesOf, holdsAddresses } from './held-addresses.ts'
import { isOverlay } from './allocated.ts'
import { groupSettings } from '../../services/group/settings.ts'

/** Bounds the size of a service and of its entries in the endpoint tables. */
const SLOTS_MAX = 256

/** During a change of mode, a group has global tasks. They all have slot 0, on different nodes. */
const isRecordable = (slot: number): boolean => slot > 0 && slot <= SLOTS_MAX

export interface MemberAttachment {
  readonly slot: number
  readonly spec: NetworkAttachmentSpec
  /** The addresses of the slot's current task. */
  readonly used: MemberAddress | undefined
  readonly recorded: MemberAddress | undefined
}

/** Members keep their addresses when their group shrinks, because their peers still use them. */
export function keepsAddresses(tx: ReadTx, service: Service): boolean {
  if (!mayBeInGroup(service) || mayBeStateless(tx, service)) return false
  if (memberAddresses(service).length > 0) return true
  return (
    networksOf(tx, service).length > 0 &&
    groupOf(tx.list('service'), service.id, tx.list('volume')) !== undefined
  )
}

/** A sole replica with only anonymous volumes must be able to overlap with its successor. */
function mayBeStateless(tx: ReadTx, { id, spec, scaling }: Service): boolean {
  if (!spec || mountsData(spec.task) || groupSettings(spec).name !== undefined) return false
  const services = groupOf(tx.list('service'), id, tx.list('volume'))?.services.length ?? 1
  return services === 1 && desiredReplicas(spec, scaling) === 1
}

/** Lists each slot on each network, including slots that have no task yet. */
export function memberAttachments(tx: ReadTx, service: Service): readonly MemberAttachment[] {
  if (!keepsAddresses(tx, service)) return []
  const desired = tx.tasksOfService(service.id).filter(isDesired).sort(byAge)
  const bySlot = Map.groupBy(desired, ({ slot }) => slot)
  const networks = networksOf(tx, service)
  return slotsOf(service, [...bySlot.keys()]).flatMap(slot =>
    networks.map(spec => ({
      slot,
      spec,
      used: usedAddress(bySlot.get(slot) ?? [], spec.target),
      recorded: recordedAddress(tx, service, slot, spec.target),
    })),
  )
}

/** Returns the slot's address, unless the task may run beside another task that has it. */
export function inheritedAddress(
  tx: ReadTx,
  task: Task,
  networkId: string,
): MemberAddress | undefined {
  const service = task.serviceId === '' ? undefined : tx.get('service', task.serviceId)
  const kept = service && recordedAddress(tx, service, task.slot, networkId)
  // The overlap rule keeps a prepared task from starting beside one that has its address.
  if (!kept || task.desiredState === TaskState.READY) return kept
  const isRival = (other: Task): boolean =>
    holdsAddresses(other) &&
    other.networks.some(each => each.networkId === networkId && each.address === kept.address) &&
    (isDesired(other) || !isLostNode(tx.get('node', other.nodeId))) &&
    overlapConflict(service.spec, other, task)?.kind !== 'spec'
  return tx.tasksOfSlot(service.id, task.slot).some(isRival) ? undefined : kept
}

/** Whether the slot's addresses have to be recorded before the task gets them. */
export function awaitsRecord(tx: ReadTx, service: Service, { slot }: Task): boolean {
  if (!isRecordable(slot) || !keepsAddresses(tx, service)) return false
  return networksOf(tx, service).some(({ target }) => !recordedAddress(tx, service, slot, target))
}

/** Returns the slot's record, unless the slot has to give up the address. */
function recordedAddress(
  tx: ReadTx,
  service: Service,
  slot: number,
  id: string,
): MemberAddress | undefined {
  const record = memberAddresses(service).find(each => each.slot === slot && each.networkId === id)
  const isLost =
    record && addressesOf(record).some(address => mustYield(tx, service, { ...record, address }))
  return isLost ? undefined : record
}

function usedAddress(tasks: readonly Task[], networkId: string): MemberAddress | undefined {
  const attached = tasks.filter(
    task => holdsAddresses(task) && task.networks.some(each => each.networkId === networkId),
  )
  const task = attached.find(each => observedState(each) >= TaskState.STARTING) ?? attached.at(-1)
  const { address, ipv6Address = '' } = task?.networks.find(it => it.networkId === networkId) ?? {}
  return task && address ? { slot: task.slot, networkId, address, ipv6Address } : undefined
}

/** Scaling to zero is a way to stop a service, so it releases nothing. */
function slotsOf(service: Service, occupied: readonly number[]): readonly number[] {
  const recorded = new Set(memberAddresses(service).map(({ slot }) => slot))
  const count = (service.spec && desiredReplicas(service.spec, service.scaling)) || recorded.size
  const slots = new Set(
    occupied.filter(slot => isRecordable(slot) && !isCanarySlot(service.rollout, slot)),
  )
  for (const slot of recorded) if (slots.size < count) slots.add(slot)
  for (let slot = 1; slots.size < count && slot <= SLOTS_MAX; slot++) slots.add(slot)
  return [...slots].sort((a, b) => a - b)
}

function networksOf(tx: ReadTx, service: Service): readonly NetworkAttachmentSpec[] {
  const specs = [outgoingSpec(service), effectiveService(service).spec ?? service.spec]
  const all = specs.flatMap(spec => spec?.task?.networks ?? [])
  return [...new Map(all.map(each => [each.target, each])).values()].filter(({ target }) => {
    const network = tx.get('network', target)
    return network !== undefined && isOverlay(network) && !network.spec?.ingress
  })
}
