// Defers the removal of a renamed service until its successors are ready.
// @see docs/design/handover.md#renamed-services
import type { Service, Task } from '../../../proto/index.ts'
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
import { hasWorked } from '../rollout/working.ts'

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
  const waiting = trafficHandovers(tx).filter(handover => !isReady(tx, handover, nowMs))
  for (const id of retiring) if (!waiting.some(({ from }) => from.id === id)) deleteService(tx, id)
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
