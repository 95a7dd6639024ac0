// Defers the removal of a renamed service until its successors are ready.
// @see docs/design/handover.md#renamed-services
import { DependencyCondition, type Service, type Task, v1 } from '../../../proto/index.ts'
import { namesText } from '../../../services/format/counted.ts'
import { publishedTcpPorts, routedPorts } from '../../../services/model/listening.ts'
import { isLostNode } from '../../../services/model/node.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import { isDirty } from '../../../services/model/outdated.ts'
import { exclusiveReason } from '../../../services/model/overlap.ts'
import { effectiveService, isRolloutHeld } from '../../../services/model/rollout.ts'
import { desiredReplicas } from '../../../services/model/service.ts'
import { isDesired } from '../../../services/model/task.ts'
import { isMeshPort } from '../../allocator/ingress.ts'
import { checkPorts } from '../../allocator/ports.ts'
import { takesRequests } from '../../nodes/routes/in-force.ts'
import { type TrafficHandover, trafficHandovers } from '../../nodes/routes/retiring.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { deleteService } from '../revisions/history.ts'
import { hasWorked, isWorthKeeping } from '../rollout/working.ts'
import { portsConflict } from '../../../services/model/port.ts'
import { make } from '../../../proto/codec.ts'
import { withBackendOf } from '../../../services/routes/working.ts'

/**
 * Releases the routes and ports of a service that is no longer declared. It is deleted unless it
 * serves and may run beside a successor. Call removeRetired() once the others have been written.
 */
export function takeOutService(tx: Tx, id: string): void {
  const service = tx.get('service', id)
  if (!service) return
  const tasks = tx.tasksOfService(id)
  const specs = [service.spec, service.workingSpec, effectiveService(service).spec]
  const mayOverlap =
    specs.every(
      spec => exclusiveReason(spec) === '' && (spec?.endpoint?.ports ?? []).every(isMeshPort),
    ) && tasks.filter(isDesired).every(task => exclusiveReason(null, task.spec) === '')
  if (!mayOverlap || !(service.retiring || tasks.some(takesRequests))) deleteService(tx, id)
  else if (!service.retiring) tx.update('service', { ...service, retiring: true })
}

/**
 * Keeps a retiring service that is declared again.
 * @throws StatusError InvalidArgument if another service has one of its ports
 */
export function reinstate(tx: Tx, id: string): void {
  const service = tx.get('service', id)
  if (!service?.spec) return
  checkPorts(tx, service.spec, id)
  tx.update('service', { ...service, retiring: false })
}

/** Deletes those of the services that retire and have no successor to wait for. */
export function removeRetired(tx: Tx, ids: readonly string[], nowMs: number): void {
  const retiring = ids.filter(id => tx.get('service', id)?.retiring)
  if (retiring.length === 0) return
  const handovers = trafficHandovers(tx)
  for (const id of retiring) {
    const own = handovers.filter(({ from }) => from.id === id)
    if (!own.every(handover => isReady(tx, handover, nowMs))) continue
    for (const handover of own) passOnRevision(tx, handover, nowMs)
    deleteService(tx, id)
  }
}

/** A new service gets its first requests only now, so it may still have to fall back. */
function passOnRevision(tx: Tx, handover: TrafficHandover, nowMs: number): void {
  const { from, ports } = handover
  const [to, old] = [tx.get('service', handover.to.id), effectiveService(from)]
  const workingVersion = old.meta?.specVersion ?? 0
  if (!to?.spec?.task || !old.spec?.task || to.watch) return
  if ((to.meta?.specVersion ?? 0) <= workingVersion) return
  const { task, routes, endpoint, rollout } = to.spec
  // A service that has served other routes before is no rename.
  if (to.previousSpec && routes.length > handover.routes.length) return
  // The tasks keep the aliases of the new name.
  const networks = old.spec.task.networks.map(
    each => task.networks.find(({ target }) => target === each.target) ?? each,
  )
  const workingSpec = {
    ...to.spec,
    task: { ...old.spec.task, networks },
    routes: routes.map(route => withBackendOf(route, old.spec?.routes ?? [])),
    endpoint: endpoint && {
      ...endpoint,
      ports: endpoint.ports.map(port => ports.find(each => portsConflict(each, port)) ?? port),
    },
  }
  const hasJob = rollout?.dependsOn.some(
    ({ condition }) => condition === DependencyCondition.DEPENDENCY_COMPLETED,
  )
  const hookRan = Boolean(rollout?.before || rollout?.after || hasJob)
  const watch = make(v1.RevisionWatch, { workingVersion, hookRan, startedAtMs: nowMs })
  const next = { ...to, workingSpec, watch }
  if (isWorthKeeping(next)) tx.update('service', next)
}

export function retiringWarning(tx: ReadTx, service: Service): string {
  const name = nameOf(service)
  const next = trafficHandovers(tx).flatMap(({ from, to }) =>
    from.id === service.id ? nameOf(to) : [],
  )
  return `service ${name}: keeps serving until ${namesText(next)} can take over; to remove it sooner, run: skein service rm ${name}`
}

/** The successor needs as many working tasks as it replaces, or all of its own. */
function isReady(tx: ReadTx, { from, to }: TrafficHandover, nowMs: number): boolean {
  const serving = ({ id }: Service): readonly Task[] =>
    tx
      .tasksOfService(id)
      .filter(task => takesRequests(task) && !isLostNode(tx.get('node', task.nodeId)))
  const replicas =
    (to.spec && desiredReplicas(to.spec, to.scaling)) ??
    Math.max(1, tx.tasksOfService(to.id).filter(isDesired).length)
  const working = serving(to).filter(
    task =>
      !isDirty(task, to, tx.get('node', task.nodeId)) && hasWorked(task, nowMs) && listens(task),
  )
  return !isRolloutHeld(to) && working.length >= Math.min(replicas, serving(from).length || 1)
}

/** The first task of a service becomes RUNNING in the end, even if its port stays closed. */
function listens(task: Task): boolean {
  const { listeners, exposedPorts = [] } = task.status?.container ?? {}
  const isOpen = (port: number): boolean => !listeners || listeners.ports.includes(port)
  const [routed, published] = [routedPorts(task.routePorts, exposedPorts), publishedTcpPorts(task)]
  if (task.routePorts.length > 0)
    return routed.length === task.routePorts.length && routed.every(isOpen)
  return published.length === 0 || published.some(isOpen)
}
