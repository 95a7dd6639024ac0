// Passes the data, host ports and names of a pruned service to new services that cannot run beside
// it. Their tasks are only prepared until its tasks have stopped.
// @see docs/design/handover.md#data-and-host-ports
import { type Service, type ServiceSpec, type Task, TaskState } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { joinedService } from '../../../services/model/joined.ts'
import { isEngineUp } from '../../../services/model/node.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import { isDirty } from '../../../services/model/outdated.ts'
import { portsConflict } from '../../../services/model/port.ts'
import { effectiveService } from '../../../services/model/rollout.ts'
import { isJob } from '../../../services/model/service.ts'
import { isImageKnown } from '../../../services/model/standby.ts'
import { holdsResources, isDesired, observedState } from '../../../services/model/task.ts'
import { isMeshPort } from '../../allocator/ingress.ts'
import { isWrittenOff } from '../../gate/handover.ts'
import { takesRequests } from '../../nodes/routes/in-force.ts'
import { storedOwner } from '../../state/owner.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { capacityOutlook } from '../scheduler/room.ts'
import { hasSameRepository, isServer, sharedData } from './data-checks.ts'
import {
  dnsNamesOf,
  hasOutdatedRevisionOn,
  isInGrace,
  NAME_GRACE_MS,
  stillDependsOn,
} from './name-users.ts'
import type { ServicesBefore } from './pipeline/comparison.ts'

export function hasServingTask(tx: ReadTx, { id, spec }: Service): boolean {
  return spec !== null && !isJob(spec) && tx.tasksOfService(id).some(takesRequests)
}

/** Returns the services that begin to need the data or a host port of a pruned service. */
export function rivalsOf(tx: ReadTx, old: Service, declared: ServicesBefore): readonly Service[] {
  const linked = successorsOf(tx, old).map(({ id }) => id)
  return [...declared]
    .filter(([id, before]) => !linked.includes(id) && !(before && competes(old, before)))
    .flatMap(([id]) => tx.get('service', id) ?? [])
    .filter(each => competes(old, each))
}

/** Records a pruned service as the predecessor of the new services that need what it holds. */
export function linkSuccessors(
  tx: Tx,
  old: Service,
  declared: ServicesBefore,
  nowMs: number,
): void {
  const linked = successorsOf(tx, old)
  const added = rivalsOf(tx, old, declared)
    .filter(each => !declared.get(each.id) && isServer(each))
    .sort((a, b) => similarity(old, b) - similarity(old, a))
  for (const next of added) {
    const aliases = next === added[0] && linked.length === 0 ? dnsNamesOf(old) : []
    // The tasks of an earlier name may still be stopping.
    const earlier = old.predecessors.map(each => ({ ...each, aliases: [] }))
    const own = { serviceId: old.id, aliases, namesUntilMs: nowMs + NAME_GRACE_MS }
    const predecessors = [...next.predecessors, ...earlier, own]
    tx.update('service', { ...next, predecessors })
  }
}

function competes(old: Service, next: Service): boolean {
  const ports = next.spec?.endpoint?.ports ?? []
  const exclusive = (spec: ServiceSpec | null): readonly string[] =>
    spec?.task?.container?.mounts.flatMap(each => (each.volumeExclusive ? each.source : [])) ?? []
  return [old.spec, old.workingSpec, effectiveService(old).spec].some(
    spec =>
      sharedData({ ...old, spec }, next).length > 0 ||
      exclusive(spec).some(source => exclusive(next.spec).includes(source)) ||
      spec?.endpoint?.ports.some(a =>
        ports.some(b => portsConflict(a, b) && ![a, b].every(isMeshPort)),
      ),
  )
}

export function similarity(old: Service, next: Service): number {
  const [a, b] = [old, next].map(({ spec }) => spec?.task?.container)
  const same = (['command', 'args', 'mounts'] as const).filter(key => equal(a?.[key], b?.[key]))
  return same.length + Number(hasSameRepository(old, next))
}

export function successorsOf(tx: ReadTx, { id }: Service): readonly Service[] {
  return tx
    .list('service')
    .filter(each => each.predecessors.some(({ serviceId }) => serviceId === id))
}

/** Whether `next` would start if `old` and its other predecessors stopped now. */
export function canTakeOver(tx: ReadTx, old: Service, next: Service): boolean {
  const nodeOf = ({ nodeId }: Task) => tx.get('node', nodeId)
  const earlier = next.predecessors.flatMap(({ serviceId }) => tx.tasksOfService(serviceId))
  const holders = tx.tasksOfService(old.id).filter(task => isDesired(task) && holdsResources(task))
  if (!holders.every(task => isEngineUp(nodeOf(task)) || isWrittenOff(task, nodeOf(task))))
    return false
  const hasImage = isImageKnown({ spec: next.spec?.task ?? null }, earlier)
  // Such a service cannot be prepared before the other successor runs.
  const needed = prerequisitesOf(tx, next)
  if (successorsOf(tx, old).some(other => needed.has(nameOf(other)))) return hasImage
  const tasks = tx
    .tasksOfService(next.id)
    .filter(task => isDesired(task) && !isDirty(task, next, nodeOf(task)))
  const startable = tasks.filter(task =>
    observedState(task) === TaskState.PENDING
      ? hasImage && capacityOutlook(task, earlier, tx) === 'instead'
      : observedState(task) === TaskState.READY && isEngineUp(nodeOf(task)),
  )
  return startable.length >= Math.max(1, Math.min(tasks.length, holders.length))
}

/** Returns the names of the services that it depends on or joins, directly or indirectly. */
function prerequisitesOf(tx: ReadTx, service: Service): ReadonlySet<string> {
  const direct = ({ spec }: Service): readonly string[] =>
    (spec?.rollout?.dependsOn.map(each => each.service) ?? []).concat(
      joinedService(spec?.task?.container) ?? [],
    )
  const names = new Set(direct(service))
  for (const name of names)
    for (const each of tx.byName('service', name).flatMap(direct)) names.add(each)
  return names
}

/** Discards the predecessors that are declared again, or have neither tasks nor clients left. */
export function releasePredecessors(tx: Tx, id: string, nowMs: number): void {
  const service = tx.get('service', id)
  if (!service?.predecessors.length) return
  const clients = tx.list('service').filter(each => storedOwner(each) === storedOwner(service))
  const predecessors = service.predecessors.filter(({ serviceId, aliases, namesUntilMs }) => {
    const old = tx.get('service', serviceId)
    if (old) return old.retiring
    return (
      tx.tasksOfService(serviceId).some(holdsResources) ||
      clients.some(client => stillDependsOn(client, aliases)) ||
      (isInGrace(namesUntilMs, nowMs) &&
        clients.some(client => client.id !== id && hasOutdatedRevisionOn(tx, client, aliases)))
    )
  })
  if (predecessors.length < service.predecessors.length)
    tx.update('service', { ...service, predecessors })
}
