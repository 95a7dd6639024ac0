// The gate between two services: stops the old holder of what a successor needs, and keeps the
// successor's tasks from starting before that.
// @see docs/design/handover.md#between-services
import {
  type Mount,
  type Predecessor,
  type Service,
  type Task,
  type Wait,
  WaitReason,
} from '../../proto/index.ts'
import { memoized } from '../../runtime/collections.ts'
import type { MemberGroup } from '../../services/group/group.ts'
import { groupWait, holdsSlot, isWorkingMember } from '../../services/group/members.ts'
import { isLostNode } from '../../services/node/node.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { isDirty } from '../../services/task/outdated.ts'
import { isRolloutHeld } from '../../services/release/rollout.ts'
import { holdsResources, isDesired, isRunnable } from '../../services/task/task.ts'
import { isRollback } from '../../services/release/update.ts'
import { waitOf } from '../../services/wait/wait.ts'
import { deleteKeepingData } from '../state/delete-service.ts'
import type { ReadTx, Tx } from '../state/store/types.ts'
import {
  affectedGroups,
  groupObstacle,
  groupsOfTasks,
  requireMembers,
  storedMembers,
} from './group.ts'
import { isWrittenOff } from './handover.ts'
import { stopTask, stopTogether } from './stop.ts'

/** Returns the records of the predecessors that may still be using what the service needs. */
export function awaitedPredecessors(tx: ReadTx, service: Service): readonly AwaitedPredecessor[] {
  return service.predecessors.flatMap(record => {
    const old = tx.get('service', record.serviceId)
    const isWhole = old !== undefined && holdsAsWhole(old, service, record)
    const tasks = old && !isWhole ? heldTasks(tx, old, record) : tx.tasksOfService(record.serviceId)
    const holders = tasks.filter(task => (isWhole && holdsSlot(task)) || mayHold(tx, task))
    if (holders.length === 0 && !old?.retiring && !(old && awaitsYield(tx, old, record))) return []
    return { ...record, heldSlots: new Set(holders.map(({ slot }) => slot)) }
  })
}

/** Whether every task of the old holder counts, and not only the outdated ones. */
export function holdsAsWhole(old: Service, successor: Service, record: Predecessor): boolean {
  return Boolean(old.retiring || successor.retiring) || hasTakenBack(old, record)
}

/** A service that is reverted keeps what it was to give away, until it is deployed again. */
export function hasTakenBack(old: Service, { mounts }: Predecessor): boolean {
  const isPassed = ({ source, volumeSubpath, readOnly, volumeExclusive }: Mount): boolean =>
    (!readOnly || volumeExclusive) &&
    mounts.some(each => each.source === source && each.volumeSubpath === volumeSubpath)
  const own = old.spec?.task?.container?.mounts ?? []
  return (isRollback(old) && !old.previousSpec) || own.some(isPassed)
}

/**
 * Whether the old holder's tasks have been stopped, but a fallback could still start their revision
 * again. The successor waits until `yieldRevision` has ruled that out, whatever has stopped them.
 */
export function awaitsYield(tx: ReadTx, old: Service, record: Predecessor): boolean {
  const version = givenVersion(old, record)
  if (version <= (old.yieldedVersion ?? 0) || hasTakenBack(old, record)) return false
  return !tx.tasksOfService(old.id).some(task => task.specVersion <= version && isRunnable(task))
}

export function yieldRevision(tx: Tx, id: string, records: readonly Predecessor[]): void {
  const old = tx.resolve('service', id)
  const due = records.filter(each => awaitsYield(tx, old, each))
  const yieldedVersion = Math.max(...due.map(each => givenVersion(old, each)))
  if (due.length > 0) tx.update('service', { ...old, yieldedVersion })
}

/** The record has the newest version if only a revision before it had the holding. */
function givenVersion({ meta }: Service, { lastVersion = 0 }: Predecessor): number {
  return Math.min(lastVersion, (meta?.specVersion ?? 0) - 1)
}

export interface AwaitedPredecessor extends Predecessor {
  readonly heldSlots: ReadonlySet<number>
}

/** Whether a task must only be prepared for now. */
export function awaitsPredecessor(
  awaited: readonly AwaitedPredecessor[],
  { slot, specVersion }: Pick<Task, 'slot' | 'specVersion'>,
): boolean {
  return awaited.some(({ slots, heldSlots, unaffectedVersion }) => {
    if (unaffectedVersion && specVersion <= unaffectedVersion) return false
    const counterpart = slots[slot - 1]
    return counterpart === undefined || heldSlots.has(counterpart)
  })
}

/**
 * Moves the tasks that must only be prepared to the end. Such a task would otherwise take the room
 * that a predecessor has freed for another slot, and no further room would ever become free.
 */
export function startableFirst(tx: ReadTx, tasks: readonly Task[]): readonly Task[] {
  const held = new Set(
    [...Map.groupBy(tasks, ({ serviceId }) => serviceId)].flatMap(([id, own]) => {
      const service = tx.get('service', id)
      const awaited = service ? awaitedPredecessors(tx, service) : []
      return awaited.length > 0 ? own.filter(task => awaitsPredecessor(awaited, task)) : []
    }),
  )
  return held.size > 0 ? [...tasks.filter(task => !held.has(task)), ...held] : tasks
}

/** Returns the tasks with which a service that stays still holds what the successor needs. */
export function heldTasks(
  tx: ReadTx,
  old: Service,
  { lastVersion = 0 }: Predecessor,
): readonly Task[] {
  return tx
    .tasksOfService(old.id)
    .filter(task => task.specVersion <= lastVersion && (isRunnable(task) || mayHold(tx, task)))
    .filter(task => isDirty(task, old, tx.get('node', task.nodeId)))
}

/** Returns the newest version that a successor waits for, by the ID of the service that stays. */
export const lastHeldVersions = memoized(
  (services: readonly Service[]): ReadonlyMap<string, number> => {
    const versions = new Map<string, number>()
    for (const { serviceId, lastVersion } of services.flatMap(each => each.predecessors))
      if (lastVersion) versions.set(serviceId, Math.max(lastVersion, versions.get(serviceId) ?? 0))
    return versions
  },
)

function mayHold(tx: ReadTx, task: Task): boolean {
  return (
    holdsResources(task) && (isDesired(task) || !isWrittenOff(task, tx.get('node', task.nodeId)))
  )
}

/** Stops outdated tasks of a service that stays, unless their group cannot spare them. */
export function stopRevision(tx: Tx, old: Service, tasks: readonly Task[], nowMs: number): void {
  const stop = { cause: 'update', stopFirst: 'another service takes over what it holds' } as const
  stopTogether(tx, tasks, () => stop, { nowMs, spec: old.spec })
}

/** Whether another service has taken over what this revision needs. */
export function hasYielded({ meta, yieldedVersion }: Service): boolean {
  return meta !== null && meta.specVersion > 0 && meta.specVersion <= (yieldedVersion ?? 0)
}

/**
 * A node starts a task only after stopping tasks have released its data. The reaper would stop the
 * tasks of a deleted service too, but possibly after the new task has reached the node.
 */
export function stopDeletedTasks(tx: Tx, { id, spec }: Service, nowMs: number): void {
  removeTasks(tx, tx.tasksOfService(id).filter(isRunnable), spec, nowMs)
}

/**
 * Deletes pruned services. One whose group cannot spare all of its replicas loses one slot instead.
 * @param successors by the ID of their predecessor
 * @returns the waits of the services that a group keeps
 */
export function stopPruned(
  tx: Tx,
  pruned: readonly Service[],
  successors: ReadonlyMap<string, readonly Service[]>,
  nowMs: number,
): ReadonlyMap<Service, Wait> {
  const waits = new Map<Service, Wait>()
  const stops = new Map<Service, readonly Task[] | undefined>()
  // Every write makes the next check derive all groups again, so the decisions come first. They do
  // not see each other's stops, so each group loses one member in a transaction.
  const reduced = new Set<MemberGroup>()
  for (const old of pruned) {
    const next = successors.get(old.id) ?? []
    const all = tx.tasksOfService(old.id)
    const [group] = groupsOfTasks(tx, all)[0] ?? []
    const slot = group && nextSlot(tx, old, group, next)
    const tasks = slot ?? all
    const working = tasks.filter(task => isWorkingMember(task, tx.get('node', task.nodeId)))
    const affected = affectedGroups(tx, working)
    const wait =
      (group && working.length > 0 ? memberWait(tx, old, group, working, next) : undefined) ??
      groupObstacle(tx, tasks, { overlaps: true })
    if (wait) waits.set(old, wait)
    if (wait || affected.some(each => reduced.has(each))) continue
    for (const each of affected) reduced.add(each)
    requireMembers(tx, working)
    stops.set(old, slot)
  }
  for (const [old, slot] of stops) if (slot) removeSlot(tx, old, slot, nowMs)
  const ended = [...stops].flatMap(([old, slot]) => (slot ? [] : old))
  deleteKeepingData(tx, ended, nowMs)
  return waits
}

/** Returns the tasks of the slot that passes next, or undefined if all stop together. */
function nextSlot(
  tx: ReadTx,
  old: Service,
  { maxUnavailable }: MemberGroup,
  successors: readonly Service[],
): readonly Task[] | undefined {
  const isPaired = successors.some(({ predecessors }) =>
    predecessors.some(({ serviceId, slots }) => serviceId === old.id && slots.length > 0),
  )
  const bySlot = Map.groupBy(tx.tasksOfService(old.id).filter(holdsSlot), ({ slot }) => slot)
  if (!isPaired || bySlot.size <= maxUnavailable) return undefined
  const slots = [...bySlot].sort(([a], [b]) => b - a).map(([, tasks]) => tasks)
  // A slot that is down would keep the others from stopping.
  const works = (task: Task): boolean => isWorkingMember(task, tx.get('node', task.nodeId))
  return slots.find(tasks => !tasks.some(works)) ?? slots[0]
}

/** The lower replica count keeps the orchestrator from filling the slot again. */
function removeSlot(tx: Tx, old: Service, tasks: readonly Task[], nowMs: number): void {
  removeTasks(tx, tasks, old.spec, nowMs)
  const left = new Set(
    tx
      .tasksOfService(old.id)
      .filter(holdsSlot)
      .map(({ slot }) => slot),
  )
  const scaled = (spec: Service['spec']): Service['spec'] =>
    spec?.mode === 'replicated'
      ? { ...spec, autoscale: null, replicated: { ...spec.replicated, replicas: left.size } }
      : spec
  const previousSpec = isRolloutHeld(old) ? scaled(old.previousSpec) : old.previousSpec
  tx.update(
    'service',
    { ...old, spec: scaled(old.spec), previousSpec, scaling: null },
    { spec: true },
  )
}

function removeTasks(tx: Tx, tasks: readonly Task[], spec: Service['spec'], nowMs: number): void {
  for (const task of tasks) {
    const isLost = isLostNode(tx.get('node', task.nodeId))
    tx.update('task', stopTask(task, { cause: 'request', removes: true }, { nowMs, spec, isLost }))
  }
}

/** Returns why the group cannot spare the working tasks of a pruned service. */
function memberWait(
  tx: ReadTx,
  old: Service,
  group: MemberGroup,
  working: readonly Task[],
  successors: readonly Service[],
): Wait | undefined {
  const declared = group.services.filter(({ retiring }) => !retiring)
  const heirs = successors.filter(({ id }) => declared.some(each => each.id === id))
  // Members that were added with the successors, or later, may be waiting for them.
  const addedAtMs = Math.min(...heirs.map(({ meta }) => meta?.createdAtMs ?? 0))
  const services = group.services.filter(
    ({ meta, keptGroup, retiring, predecessors }) =>
      retiring ||
      keptGroup ||
      predecessors.some(({ slots }) => slots.length > 0) ||
      (meta?.createdAtMs ?? 0) < addedAtMs,
  )
  const members = storedMembers(tx, { ...group, services })
  // The limit can only be raised on a service that is still declared.
  const service = nameOf(heirs[0] ?? declared[0])
  const waitFor = (subject: string, trouble: string, count: number): Wait =>
    waitOf(WaitReason.WAIT_GROUP, {
      subject,
      detail: `of group ${group.name}, which ${trouble}`,
      service,
      count,
    })
  if (heirs.some(({ keptGroup }) => keptGroup) && working.length > group.maxUnavailable)
    return waitFor(nameOf(old), 'would stop all of its replicas together', working.length)
  // A member that passes nothing on is replaced by a service that starts beside it.
  const unplaced = (heirs.length === 0 ? declared : []).filter(
    each =>
      each.spec?.replicated?.replicas !== 0 &&
      !members.some(({ task }) => task.serviceId === each.id),
  )
  if (unplaced.length >= group.maxUnavailable)
    return waitFor(nameOf(unplaced[0]), 'is not running', unplaced.length + 1)
  const stopping = working.map(task => ({ ...task, serviceName: service }))
  return groupWait(group, members, stopping, group.maxUnavailable)
}
