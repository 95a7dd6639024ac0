// The step of a deploy that records its handovers.
// @see docs/design/handover.md#between-services
import { make } from '../../../../proto/codec.ts'
import {
  MountType,
  type Predecessor,
  type Service,
  type Task,
  TaskState,
  UpdateOrder,
  v1,
} from '../../../../proto/index.ts'
import { equal } from '../../../../runtime/equal.ts'
import type { MemberGroup } from '../../../../services/group/group.ts'
import { isRolloutHeld } from '../../../../services/release/rollout.ts'
import { isJob } from '../../../../services/service/service.ts'
import { isDesired, observedState } from '../../../../services/task/task.ts'
import { isRemote } from '../../../../services/data/volume-driver.ts'
import { routeId } from '../../../../services/routes/identity.ts'
import { isMeshPort } from '../../../allocator/ingress.ts'
import { hasTakenBack, stopDeletedTasks } from '../../../gate/predecessors.ts'
import { takesRequests } from '../../../routes/in-force.ts'
import { pendingMoves } from '../../../routes/moves.ts'
import { deleteKeepingData } from '../../../state/delete-service.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { hasSameRepository, isRenamed, shouldKeepRunning } from '../data/checks.ts'
import { keepGroups } from '../groups/kept-groups.ts'
import { partsOf } from '../model/labels.ts'
import type { DeclaredStack } from '../model/declared.ts'
import type { ServicesBefore } from '../model/comparison.ts'
import { advancePruned } from './advance.ts'
import { groupExcess } from './group-limit.ts'
import {
  findHandovers,
  type Holding,
  type RecordedHandover,
  type ServiceHandover,
} from '../model/holdings.ts'
import { dnsNamesOf, NAME_GRACE_MS } from './names.ts'
import { recordMovingPorts } from './ports.ts'
import { pairedSlots, passOnHostnames, releaseCopies, shareCopies } from './slots.ts'
import { passOnVirtualIps } from './virtual-ips.ts'

/**
 * Releases the routes and ports of the services that a deploy prunes, and deletes those that do not
 * serve. Call beginHandovers() once the declared services have been written.
 */
export function pruneServices(tx: Tx, ids: readonly string[], nowMs: number): void {
  const pruned = ids.flatMap(id => tx.get('service', id) ?? []).filter(each => !each.retiring)
  if (pruned.length === 0) return
  const awaited = Map.groupBy(pendingMoves(tx), ({ to }) => to.id)
  for (const service of pruned.filter(each => hasServingTask(tx, each))) {
    const unservedRoutes = (awaited.get(service.id) ?? []).map(({ route }) => routeId(route))
    const retirement = make(v1.Retirement, { unservedRoutes, namesUntilMs: nowMs + NAME_GRACE_MS })
    tx.update('service', { ...service, retiring: true, retirement })
  }
  const idle = pruned.filter(each => !hasServingTask(tx, each))
  deleteKeepingData(tx, idle, nowMs)
}

export function hasServingTask(tx: ReadTx, { id, spec }: Service): boolean {
  return spec !== null && !isJob(spec) && tx.tasksOfService(id).some(takesRequests)
}

/**
 * @param stored all services of the stack before the deploy
 * @param groups the stack's groups before the deploy
 */
export function beginHandovers(
  tx: Tx,
  { name, nowMs }: DeclaredStack,
  stored: readonly Service[],
  declared: ServicesBefore,
  groups: readonly MemberGroup[],
): readonly RecordedHandover[] {
  const awaited = new Map([...declared.keys()].map(id => [id, dropTakenBack(tx, id, declared)]))
  const found = findHandovers([
    ...stored.filter(({ id }) => !declared.has(id)).map(before => ({ before, after: undefined })),
    ...[...declared].map(([id, before]) => ({
      before,
      after: tx.get('service', id),
      isWaiting: tx.tasksOfService(id).some(isUnplaced),
      awaitedIds: awaited.get(id) ?? [],
    })),
  ]).toSorted((a, b) => similarity(b) - similarity(a))
  const isPruned = ({ id }: Service): boolean =>
    tx.get('service', id)?.retiring ?? !tx.get('service', id)
  passOnHostnames(
    tx,
    found.filter(
      ({ from, to }) => !declared.has(from.id) && !declared.get(to.id) && isRenamed(from, to),
    ),
  )
  // A service that is left over without --prune keeps what it has.
  const handovers = found
    .filter(({ from }) => isPruned(from) || declared.has(from.id))
    .map(each => ({ ...each, stopsFirst: isExclusive(tx, each, isPruned(each.from)) }))
  recordMovingPorts(tx, declared, handovers)
  const exclusive = handovers.filter(({ stopsFirst }) => stopsFirst)
  const succeeded = new Set(
    [...declared.keys()].flatMap(id => tx.get('service', id)?.predecessors.map(it => it.serviceId)),
  )
  const pairs = new Map(
    stored.flatMap(({ predecessors }) =>
      predecessors
        .filter(({ slots }) => slots.length > 0)
        .map(it => [it.serviceId, it.slots] as const),
    ),
  )
  for (const [from, own] of Map.groupBy(exclusive, each => each.from)) {
    if (!tx.get('service', from.id)) stopDeletedTasks(tx, from, nowMs)
    if (!shouldKeepRunning(from)) continue
    const heir = isPruned(from) && !succeeded.has(from.id) ? own[0] : undefined
    for (const each of own)
      recordPredecessor(tx, each, declared.get(each.to.id), {
        aliases: each === heir && shouldKeepRunning(each.to) ? dnsNamesOf(from) : [],
        namesUntilMs: nowMs + NAME_GRACE_MS,
        slots: isPruned(from) && each === own[0] ? pairedSlots(tx, each, pairs.get(from.id)) : [],
        lastVersion: isPruned(from) ? 0 : (from.meta?.specVersion ?? 0),
        mounts: isPruned(from) ? [] : each.holdings.flatMap(([held]) => held.mount ?? []),
      })
  }
  keepGroups(tx, groups, stored)
  const deleted = stored.filter(({ id }) => !tx.get('service', id))
  passOnVirtualIps(tx, deleted, partsOf(tx, 'service', name))
  advancePruned(tx, partsOf(tx, 'service', name), nowMs)
  return handovers
}

/**
 * Discards the handovers whose old holder has kept the holding, or gets it back in this deploy. The
 * new file then decides whether the holding passes or is shared.
 * @returns the IDs of those holders
 */
function dropTakenBack(tx: Tx, id: string, declared: ServicesBefore): readonly string[] {
  const next = tx.get('service', id)
  if (!next) return []
  const dropped = next.predecessors.filter(record => {
    const before = record.lastVersion ? declared.get(record.serviceId) : undefined
    return (
      before && [before, tx.get('service', before.id)].some(it => it && hasTakenBack(it, record))
    )
  })
  const predecessors = next.predecessors.filter(record => !dropped.includes(record))
  if (dropped.length > 0) tx.update('service', { ...next, predecessors })
  return dropped.map(({ serviceId }) => serviceId)
}

function isUnplaced(task: Task): boolean {
  return isDesired(task) && observedState(task) <= TaskState.PENDING
}

/** Ranks the successors of a service. The first one gets its names. */
function similarity({ from, to }: ServiceHandover): number {
  const [a, b] = [from, to].map(({ spec }) => spec?.task?.container)
  const same = (['command', 'args', 'mounts'] as const).filter(key => equal(a?.[key], b?.[key]))
  return shouldKeepRunning(to) ? same.length + Number(hasSameRepository(from, to)) : -1
}

function isExclusive(tx: ReadTx, handover: ServiceHandover, isPruned: boolean): boolean {
  const { from, to, holdings } = handover
  const excludes = ([held, wanted]: readonly [Holding, Holding]): boolean => {
    if (held.kind === 'route') return false
    // Containers of the same program would bind the same ports in a shared namespace.
    if (held.kind === 'namespace')
      return isPruned && (hasSameRepository(from, to) || Boolean(from.spec?.routes.length))
    if (held.kind === 'data') return isPruned || !isSharedByReplicas(tx, from, held)
    if (!held.port || !wanted.port) return true
    const inMesh = [held.port, wanted.port].filter(isMeshPort).length
    if (isPruned || inMesh > 0) return isPruned && inMesh < 2
    // If its group cannot spare the old holder, the successor binds the port on other nodes.
    const old = tx.resolve('service', from.id)
    return mayKeepHostPort(old) && !groupExcess(tx, old, to)
  }
  return holdings.some(excludes)
}

/** If replicas share the data, it has several writers already, so a successor may be another. */
function isSharedByReplicas(tx: ReadTx, { id }: Service, { mount }: Holding): boolean {
  const tasks = tx.tasksOfService(id).filter(takesRequests)
  const isOnNode =
    mount?.type === MountType.VOLUME && !isRemote(mount.volumeDriver, mount.volumeOptions)
  // Replicas on different nodes each have a copy of their own.
  return isOnNode
    ? new Set(tasks.map(({ nodeId }) => nodeId)).size < tasks.length
    : tasks.length > 1
}

/**
 * Whether the old holder must be stopped to free a host port. Its update normally frees the port
 * node by node, but not if it waits for the successor, or starts first and needs a port itself.
 */
function mayKeepHostPort(service: Service): boolean {
  const { update, endpoint } = service.spec ?? {}
  const needsPort = endpoint?.ports.some(port => !isMeshPort(port)) ?? false
  return isRolloutHeld(service) || (needsPort && update?.order === UpdateOrder.START_FIRST)
}

/** @param before the successor before the deploy, if it has existed */
function recordPredecessor(
  tx: Tx,
  { from, to }: ServiceHandover,
  before: Service | undefined,
  terms: Omit<Predecessor, 'serviceId'>,
): void {
  const next = tx.get('service', to.id)
  if (!next) return
  // The tasks that were already waiting for this holder keep waiting.
  const waiting = before?.predecessors.find(it => it.serviceId === from.id && it.lastVersion)
  const lastVersion = before && !before.retiring ? (before.meta?.specVersion ?? 0) : 0
  const unaffectedVersion = waiting ? (waiting.unaffectedVersion ?? 0) : lastVersion
  const own = { ...terms, serviceId: from.id, unaffectedVersion }
  // If the old holder was itself renamed recently, its predecessor's tasks may still be stopping.
  const earlier = terms.lastVersion ? [] : from.predecessors.map(it => ({ ...it, aliases: [] }))
  const records = [...earlier, ...next.predecessors, own].filter(it => it.serviceId !== to.id)
  const predecessors = [...new Map(records.map(each => [each.serviceId, each])).values()]
  tx.update('service', { ...next, predecessors })
  shareCopies(tx, from, next, terms.slots)
  if (terms.slots.length > 0 && !tx.get('service', from.id)) releaseCopies(tx, from, next)
}
