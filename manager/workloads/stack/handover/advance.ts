// Stops each old holder once its successors can take over, and discards finished handovers.
// @see docs/design/handover.md#between-services
import { make } from '../../../../proto/codec.ts'
import {
  type Retirement,
  type Service,
  v1,
  type Wait,
  WaitReason,
} from '../../../../proto/index.ts'
import { addTo } from '../../../../runtime/collections.ts'
import { equal } from '../../../../runtime/equal.ts'
import { namesText } from '../../../../services/format/counted.ts'
import { joinedService } from '../../../../services/service/joined.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { PortSet } from '../../../../services/net/port.ts'
import { retirementFields } from '../../../../services/wait/stored.ts'
import { holdsResources, isRunnable } from '../../../../services/task/task.ts'
import { waitOf, waitText } from '../../../../services/wait/wait.ts'
import {
  heldTasks,
  holdsAsWhole,
  stopPruned,
  stopRevision,
  yieldRevision,
} from '../../../gate/predecessors.ts'
import { type TrafficHandover, trafficHandoversOf } from '../../../routes/handovers.ts'
import { routeMoves } from '../../../routes/moves.ts'
import { storedOwner } from '../../../state/owner.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { groupExcess } from './group-limit.ts'
import { NameUsers, waitsForClients } from './names.ts'
import { advanceMovingPorts } from './ports.ts'
import { isSuccessorReady, unpreparedSuccessors } from './readiness.ts'
import { advanceMovedRoutes } from './routes.ts'
import { releaseCopies } from './slots.ts'
import { passOnVirtualIps } from './virtual-ips.ts'

export function hasHandover({
  retiring,
  predecessors,
  movingRoutes,
  movingPorts,
}: Service): boolean {
  return retiring === true || predecessors.length + movingRoutes.length + movingPorts.length > 0
}

/** Returns the IDs of both sides of the handovers that the service has a record of. */
export function handoverParties(tx: ReadTx, service: Service): readonly string[] {
  return [
    service.id,
    ...service.predecessors.map(({ serviceId }) => serviceId),
    ...service.movingRoutes.map(each => each.splitFromId || each.successorId),
    ...service.movingPorts.map(({ successorId }) => successorId),
    ...(service.retiring ? trafficHandoversOf(tx, service).map(({ to }) => to.id) : []),
  ]
}

/** @param owner a stack, or a service outside any stack */
export function advanceHandovers(tx: Tx, owner: string, nowMs: number): void {
  const current = (): readonly Service[] =>
    tx.list('service').filter(it => storedOwner(it) === owner)
  for (const { id, movingRoutes, movingPorts } of current()) {
    if (movingRoutes.length > 0) advanceMovedRoutes(tx, id, nowMs)
    if (movingPorts.length > 0) advanceMovingPorts(tx, id, nowMs)
  }
  advanceRevisions(tx, current(), nowMs)
  advancePruned(tx, current(), nowMs)
  releasePredecessors(tx, current(), nowMs)
}

/** If an old holder stays in its stack, stops its old tasks once the successor is prepared. */
function advanceRevisions(tx: Tx, services: readonly Service[], nowMs: number): void {
  for (const [id, successors] of successorIndex(services)) {
    const old = tx.get('service', id)
    const records = successors.flatMap(each => each.predecessors.filter(it => it.serviceId === id))
    if (!old || old.retiring) continue
    const tasks = [...new Set(records.flatMap(each => heldTasks(tx, old, each)))].filter(isRunnable)
    const mayStop = tasks.length > 0 && !successors.some(next => groupExcess(tx, old, next))
    if (mayStop && unpreparedSuccessors(tx, tasks, successors).length === 0)
      stopRevision(tx, old, tasks, nowMs)
    yieldRevision(tx, id, records)
  }
}

/**
 * Deletes the pruned services that have nothing to wait for, and stores the waits of the others.
 * @param services all services of one stack
 */
export function advancePruned(tx: Tx, services: readonly Service[], nowMs: number): void {
  const pruned = services.filter(({ retiring }) => retiring)
  if (pruned.length === 0) return
  const [successors, joiners] = [successorIndex(services), leavingJoiners(tx, services)]
  const kept = new Map<Service, Retirement>()
  const keep = (old: Service, wait: Wait, more: Partial<Retirement> = {}): void =>
    void kept.set(
      old,
      make(v1.Retirement, { ...old.retirement, ...retirementFields(wait), ...more }),
    )
  for (const old of pruned) {
    const wait = awaitedTakeover(tx, old, successors.get(old.id), joiners.get(old.id) ?? [], nowMs)
    if (wait) keep(old, wait)
  }
  const unclaimed = pruned.filter(old => !kept.has(old) && !successors.has(old.id))
  const clients = services.filter(each => !each.retiring || kept.has(each))
  for (const [old, wait] of waitsForClients(tx, unclaimed, clients, nowMs))
    keep(old, wait, { handedOver: true })
  const due = pruned.filter(old => !kept.has(old))
  for (const [old, wait] of stopPruned(tx, due, successors, nowMs)) {
    const facts = { subject: wait.subject, service: nameOf(old), detail: waitText(wait) }
    keep(old, waitOf(WaitReason.WAIT_RETIREMENT_GROUP, facts))
  }
  for (const old of pruned) {
    const [current, retirement] = [tx.get('service', old.id), kept.get(old)]
    if (!current) for (const next of pairedWith(old, successors)) releaseCopies(tx, old, next)
    else if (retirement && !equal(retirement, current.retirement))
      tx.update('service', { ...current, retirement })
  }
  const deleted = pruned.filter(({ id }) => !tx.get('service', id))
  passOnVirtualIps(tx, deleted, services)
}

type ServiceIndex = ReadonlyMap<string, readonly Service[]>

/** Returns the declared services by the IDs of their predecessors. */
function successorIndex(services: readonly Service[]): ServiceIndex {
  const index = new Map<string, Service[]>()
  for (const next of services.filter(({ retiring }) => !retiring))
    for (const { serviceId } of next.predecessors) addTo(index, serviceId, next)
  return index
}

function pairedWith({ id }: Service, successors: ServiceIndex): readonly Service[] {
  return (successors.get(id) ?? []).filter(({ predecessors }) =>
    predecessors.some(({ serviceId, slots }) => serviceId === id && slots.length > 0),
  )
}

/** Maps a service's ID to the services whose tasks have yet to leave its namespaces. */
function leavingJoiners(tx: ReadTx, services: readonly Service[]): ServiceIndex {
  const index = new Map<string, Service[]>()
  for (const joiner of services) {
    const wanted = joiner.retiring ? undefined : joinedService(joiner.spec?.task?.container)
    for (const task of tx.tasksOfService(joiner.id).filter(isRunnable)) {
      const target = task.joinedTaskId === '' ? undefined : tx.get('task', task.joinedTaskId)
      if (target && target.serviceName !== wanted) addTo(index, target.serviceId, joiner)
    }
  }
  return index
}

/** Returns what the service's successors have yet to do, or undefined once they can take over. */
function awaitedTakeover(
  tx: ReadTx,
  old: Service,
  successors: readonly Service[] | undefined,
  joiners: readonly Service[],
  nowMs: number,
): Wait | undefined {
  const waitFor = (reason: WaitReason, late: readonly Service[]): Wait | undefined => {
    const subject = namesText([...new Set(late.map(nameOf))])
    return late.length > 0 ? waitOf(reason, { subject, service: nameOf(old) }) : undefined
  }
  if (successors) {
    const late = unpreparedSuccessors(tx, tx.tasksOfService(old.id), successors)
    return waitFor(WaitReason.WAIT_RETIREMENT_START, late)
  }
  const awaited = [
    ...trafficHandoversOf(tx, old).filter(
      each => !hasAllocatedPorts(each) || !isSuccessorReady(tx, each, nowMs),
    ),
    ...routeMoves(tx, [old]).filter(({ handedOver }) => !handedOver),
  ]
  return waitFor(WaitReason.WAIT_RETIREMENT, [...awaited.map(({ to }) => to), ...joiners])
}

/** After a rollback, the successor's old tasks are ready before it has its ports again. */
function hasAllocatedPorts({ to, ports }: TrafficHandover): boolean {
  const allocated = new PortSet(to.endpoint?.ports ?? [])
  return ports.every(port => allocated.has(port))
}

/** Discards the predecessors that are declared again, or have neither tasks nor clients left. */
function releasePredecessors(tx: Tx, services: readonly Service[], nowMs: number): void {
  let users: NameUsers | undefined
  for (const service of services) {
    const predecessors = service.predecessors.filter(record => {
      const old = tx.get('service', record.serviceId)
      // If a rename is undone halfway, the record stays, so that the retiring successor does not
      // start the slots that never passed to it.
      if (old) return holdsAsWhole(old, service, record) || heldTasks(tx, old, record).length > 0
      if (tx.tasksOfService(record.serviceId).some(holdsResources)) return true
      users ??= new NameUsers(tx, services)
      const isOther = ({ id }: Service): boolean => id !== service.id
      return users.find(record.aliases, record.namesUntilMs, nowMs, isOther) !== undefined
    })
    if (predecessors.length < service.predecessors.length)
      tx.update('service', { ...service, predecessors })
  }
}
