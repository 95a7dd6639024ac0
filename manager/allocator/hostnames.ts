// Chooses the host name of a slot with data.
// @see docs/design/groups.md#identity
import { hash } from 'node:crypto'
import { make } from '../../proto/codec.ts'
import { type Service, type SlotHostname, type Task, TaskState, v1 } from '../../proto/index.ts'
import { hasDefaultHostname, mountsData, shortContainerId } from '../../services/task/identity.ts'
import { keptVolumesOf } from '../../services/data/kept-volumes.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { isGlobal, isJob, maxReplicas } from '../../services/service/service.ts'
import {
  byAge,
  isDesired,
  isSameSlot,
  isTerminal,
  observedState,
} from '../../services/task/task.ts'
import { KEPT_SLOTS_MAX } from '../state/kept-volumes.ts'
import type { ReadTx } from '../state/store/types.ts'

type Slot = Pick<Task, 'slot' | 'nodeId'>

/** Leaves room for the slot, the hash and a `domainname` within the kernel's 64 characters. */
const PREFIX_MAX = 24

/** Gives a new task its slot's host name, if the slot keeps one. */
export function withHostname(tx: ReadTx, service: Service, task: Task): Task {
  if (!keepsHostname(service, task, task.spec)) return task
  const tasks =
    task.slot === 0
      ? tx.tasksOnNode(task.nodeId).filter(({ serviceId }) => serviceId === service.id)
      : tx.tasksOfSlot(service.id, task.slot)
  const hostname = hostnameOf(service, task, tasks)
  return { ...task, storage: make(v1.TaskStorage, { ...task.storage, hostname }) }
}

/** Returns the names to record, which are those that cannot be derived. */
export function adoptedHostnames(tx: ReadTx, service: Service): readonly SlotHostname[] {
  const keyOf = ({ slot, nodeId }: Slot): number | string => slot || nodeId
  const names = new Map(service.identities?.hostnames.map(each => [keyOf(each), each]))
  for (const [key, tasks] of Map.groupBy(tx.tasksOfService(service.id), keyOf)) {
    const task = tasks.find(each => keepsHostname(service, each, each.spec))
    if (!task) continue
    const hostname = hostnameOf(service, task, tasks)
    if (hostname === derivedHostname(service, task)) names.delete(key)
    else names.set(key, { slot: task.slot, nodeId: task.slot ? '' : task.nodeId, hostname })
  }
  // The slot of a global service ends with its node.
  return [...names.values()]
    .filter(({ slot, nodeId }) => slot !== 0 || tx.get('node', nodeId))
    .slice(0, KEPT_SLOTS_MAX)
}

/** Returns the names to record for a new service that takes over the data of `old`. */
export function inheritedHostnames(
  tx: ReadTx,
  old: Service,
  next: Service,
): readonly SlotHostname[] {
  if (!old.spec || !next.spec || isGlobal(old.spec) !== isGlobal(next.spec)) return []
  const { task: spec } = old.spec
  const tasks = tx.tasksOfService(old.id)
  const count = Math.max(1, maxReplicas(old.spec) ?? 0, maxReplicas(next.spec) ?? 0)
  const slots: readonly Slot[] = isGlobal(old.spec)
    ? tx.list('node').map(({ id }) => ({ slot: 0, nodeId: id }))
    : inheritedSlots(tx, old, count).map(slot => ({ slot, nodeId: '' }))
  return slots.slice(0, KEPT_SLOTS_MAX).flatMap((from, index) => {
    if (!keepsHostname(old, from, spec)) return []
    const own = tasks.filter(task => isSameSlot(task, from))
    return { ...from, slot: from.slot && index + 1, hostname: hostnameOf(old, from, own) }
  })
}

/**
 * Returns the slots of `old` that the slots of a new service take over. Those are numbered from 1,
 * while scaling down may have left gaps in the old ones.
 */
export function inheritedSlots(tx: ReadTx, old: Service, count: number): readonly number[] {
  const isNumbered = old.spec?.task?.container?.mounts.some(it => it.source.includes('.Task.Slot'))
  const used = isNumbered ? [] : tx.tasksOfService(old.id).filter(isDesired)
  const numbers = new Set(used.map(({ slot }) => slot).sort((a, b) => a - b))
  for (let slot = 1; numbers.size < count; slot++) numbers.add(slot)
  return [...numbers]
}

/** Returns the name that the slot keeps while it has no task, if it keeps one. */
export function keptHostname(service: Service, slot: Slot): string | undefined {
  if (!keepsHostname(service, slot, service.spec?.task ?? null)) return undefined
  return recordedHostname(service, slot) ?? derivedHostname(service, slot)
}

function keepsHostname(service: Service, slot: Slot, spec: Task['spec']): boolean {
  if (!service.spec || isJob(service.spec) || !hasDefaultHostname(spec)) return false
  return mountsData(spec) || keptVolumesOf(service, slot, spec) !== undefined
}

/** A running container takes precedence over the record, because it has the current data. */
function hostnameOf(service: Service, slot: Slot, tasks: readonly Task[]): string {
  const named = tasks.filter(task => hostnameOfTask(task) !== '').sort(byAge)
  const last = named.findLast(hasRun) ?? named.at(-1)
  if (last && hasRun(last) && !isTerminal(observedState(last))) return hostnameOfTask(last)
  return (
    recordedHostname(service, slot) ??
    (last ? hostnameOfTask(last) : derivedHostname(service, slot))
  )
}

function hasRun(task: Task): boolean {
  return Boolean(task.status?.runningAtMs) || observedState(task) === TaskState.STARTING
}

function hostnameOfTask({ spec, status, storage }: Task): string {
  if (!hasDefaultHostname(spec)) return ''
  const { hostname, containerId = '' } = status?.container ?? {}
  return hostname || storage?.hostname || shortContainerId(containerId)
}

function recordedHostname(service: Service, slot: Slot): string | undefined {
  return service.identities?.hostnames.find(each => isSameSlot(each, slot))?.hostname
}

/** Applications store this name with their data, so the algorithm must never change. */
function derivedHostname(service: Service, { slot, nodeId }: Slot): string {
  const name = nameOf(service).toLowerCase()
  const digest = hash('sha256', `${name}/${slot || nodeId}`)
  const prefix = name.replace(/[^a-z0-9]/g, '-').slice(0, PREFIX_MAX)
  return slot === 0 ? `${prefix}-${digest.slice(0, 10)}` : `${prefix}-${slot}-${digest.slice(0, 6)}`
}
