// Defers the removal of a pruned service until its successors are ready and its name is unused.
// @see docs/design/handover.md#renamed-services
import {
  type NetworkAlias,
  type Retirement,
  type Service,
  type Task,
  v1,
  type Wait,
  WaitReason,
} from '../../../proto/index.ts'
import { namesText } from '../../../services/format/counted.ts'
import { publishedTcpPorts, routedPorts } from '../../../services/model/listening.ts'
import { isLostNode } from '../../../services/model/node.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import { isDirty } from '../../../services/model/outdated.ts'
import { isRolloutHeld } from '../../../services/model/rollout.ts'
import { desiredReplicas } from '../../../services/model/service.ts'
import { isDesired } from '../../../services/model/task.ts'
import { checkPorts } from '../../allocator/ports.ts'
import { takesRequests } from '../../nodes/routes/in-force.ts'
import { type TrafficHandover, trafficHandovers } from '../../nodes/routes/retiring.ts'
import { SPEC_CHANGED } from '../../state/store/kinds.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { deleteService } from '../../state/delete-service.ts'
import { hasWorked } from '../rollout/working.ts'
import { make } from '../../../proto/codec.ts'
import { equal } from '../../../runtime/equal.ts'
import { retirementText } from '../../../services/status/replacement.ts'
import { deleteIfSpared } from '../../gate/predecessors.ts'
import { storedOwner } from '../../state/owner.ts'
import { isServer, stopTasks } from './data-checks.ts'
import {
  acceptsConnections,
  dnsNamesOf,
  hasOutdatedRevisionOn,
  isInGrace,
  NAME_GRACE_MS,
  stillDependsOn,
} from './name-users.ts'
import { canTakeOver, hasServingTask, successorsOf } from './takeover.ts'
import { routeId } from '../../../services/routes/identity.ts'
import { pendingMoves, routeMoves } from '../../nodes/routes/moves.ts'
import { waitOf, waitText } from '../../../services/model/wait.ts'
import { retirementFields } from '../../../services/model/stored-waits.ts'

/**
 * Releases the routes and ports of a service that is no longer declared. It is deleted unless it
 * serves. Call removeRetired() once the others have been written.
 */
export function takeOutService(tx: Tx, id: string, nowMs: number): void {
  const service = tx.get('service', id)
  if (!service || service.retiring) return
  if (!hasServingTask(tx, service)) return deleteService(tx, id)
  const unservedRoutes = pendingMoves(tx)
    .filter(({ to }) => to.id === id)
    .map(({ route }) => routeId(route))
  const retirement = make(v1.Retirement, { unservedRoutes, namesUntilMs: nowMs + NAME_GRACE_MS })
  tx.update('service', { ...service, retiring: true, retirement })
}

/**
 * Keeps a retiring service that is declared again.
 * @throws StatusError InvalidArgument if another service has one of its ports
 */
export function reinstate(tx: Tx, id: string): void {
  const service = tx.get('service', id)
  if (!service?.spec) return
  checkPorts(tx, service.spec, id)
  tx.update('service', { ...service, retiring: false, retirement: null })
}

/** Deletes those of a stack's services that retire and have nothing to wait for. */
export function removeRetired(tx: Tx, ids: readonly string[], nowMs: number): void {
  const retiring = ids.flatMap(id => tx.get('service', id) ?? []).filter(each => each.retiring)
  const [first] = retiring
  if (!first) return
  const kept = new Map<string, Retirement>()
  const awaiting = retiring.filter(({ retirement }) => !retirement?.lacksHandover)
  for (const old of awaiting) {
    const wait = awaitedTakeover(tx, old, nowMs)
    if (wait)
      kept.set(old.id, make(v1.Retirement, { ...old.retirement, ...retirementFields(wait) }))
  }
  const clients = tx
    .list('service')
    .filter(
      each => storedOwner(each) === storedOwner(first) && (!each.retiring || kept.has(each.id)),
    )
  const unclaimed = awaiting
    .filter(old => successorsOf(tx, old).length === 0)
    .map(old => ({ old, names: exclusiveNamesOf(old, clients) }))
  // The list grows, because a service that is kept needs its own dependencies.
  for (const client of clients)
    for (const { old, names } of unclaimed) {
      if (kept.has(old.id)) continue
      const namesUntilMs = old.retirement?.namesUntilMs ?? 0
      const isDeclared = stillDependsOn(client, names)
      const isPossible =
        isInGrace(namesUntilMs, nowMs) &&
        mayBeRenamed(tx, old, client, clients) &&
        hasOutdatedRevisionOn(tx, client, names)
      if (!isDeclared && !isPossible) continue
      const fields = retirementFields(clientWait(old, client, isDeclared ? 0 : namesUntilMs))
      kept.set(old.id, make(v1.Retirement, { ...fields, handedOver: true, namesUntilMs }))
      clients.push(old)
    }
  for (const old of retiring) {
    const retirement = kept.get(old.id) ?? tryToRemove(tx, old, nowMs)
    if (retirement && !equal(retirement, old.retirement))
      tx.update('service', { ...old, retirement })
  }
}

function clientWait(old: Service, client: Service, deadlineMs: number): Wait {
  const detail = deadlineMs ? `at most ${NAME_GRACE_MS / 60_000} minutes without depends_on` : ''
  const facts = { subject: nameOf(client), service: nameOf(old), detail, deadlineMs }
  return waitOf(WaitReason.WAIT_RETIREMENT_CLIENT, facts)
}

/** Returns the service's retirement if its group keeps it, or undefined if it was deleted. */
function tryToRemove(tx: Tx, old: Service, nowMs: number): Retirement | undefined {
  const wait = deleteIfSpared(tx, old)
  if (!wait) {
    if (old.retirement?.lacksHandover) stopTasks(tx, old, nowMs)
    return undefined
  }
  const facts = { subject: wait.subject, service: nameOf(old), detail: waitText(wait) }
  const fields = retirementFields(waitOf(WaitReason.WAIT_RETIREMENT_GROUP, facts))
  return make(v1.Retirement, { ...old.retirement, ...fields })
}

/**
 * Whether a service that accepts connections may have a successor which the client does not know
 * yet. A worker has no clients, and must not keep running beside its successor.
 */
function mayBeRenamed(tx: ReadTx, old: Service, client: Service, all: readonly Service[]): boolean {
  const isAdded = (each: Service): boolean =>
    !each.retiring && !each.previousSpec && isServer(each) && versionOf(each) >= versionOf(client)
  return (
    (client.previousSpec !== null || client.retiring === true) &&
    (old.retirement?.handedOver || all.some(isAdded)) &&
    acceptsConnections(tx, old)
  )
}

const versionOf = ({ meta }: Service): number =>
  meta?.specVersion === SPEC_CHANGED ? Infinity : (meta?.specVersion ?? 0)

/** Returns no names if a declared service has adopted one, because both would get its clients. */
function exclusiveNamesOf(old: Service, others: readonly Service[]): readonly NetworkAlias[] {
  const declared = others.filter(each => !each.retiring).flatMap(dnsNamesOf)
  const names = dnsNamesOf(old)
  return names.some(name => declared.some(each => equal(each, name))) ? [] : names
}

/** Returns what the service's successors have yet to do, or undefined once they take over. */
function awaitedTakeover(tx: Tx, old: Service, nowMs: number): Wait | undefined {
  const waitFor = (reason: WaitReason, late: readonly string[]): Wait | undefined =>
    late.length > 0 ? waitOf(reason, { subject: namesText(late), service: nameOf(old) }) : undefined
  const successors = successorsOf(tx, old)
  if (successors.length > 0) {
    const late = successors.filter(next => !canTakeOver(tx, old, next)).map(nameOf)
    return waitFor(WaitReason.WAIT_RETIREMENT_START, late)
  }
  const own = trafficHandovers(tx).filter(({ from }) => from.id === old.id)
  const awaited = [
    ...own.filter(handover => !isSuccessorReady(tx, handover, nowMs)),
    ...routeMoves(tx, [old]).filter(({ handedOver }) => !handedOver),
  ]
  const late = [...new Set(awaited.map(({ to }) => nameOf(to)))]
  return waitFor(WaitReason.WAIT_RETIREMENT, late)
}

export function retiringWarning(service: Service): string {
  return `service ${nameOf(service)}: ${retirementText(service)}`
}

/** The successor needs as many working tasks as it replaces, or all of its own. */
export function isSuccessorReady(
  tx: ReadTx,
  { from, to }: Pick<TrafficHandover, 'from' | 'to'>,
  nowMs: number,
): boolean {
  const replicas =
    (to.spec && desiredReplicas(to.spec, to.scaling)) ??
    Math.max(1, tx.tasksOfService(to.id).filter(isDesired).length)
  const working = servingTasks(tx, to).filter(
    task =>
      !isDirty(task, to, tx.get('node', task.nodeId)) && hasWorked(task, nowMs) && listens(task),
  )
  return (
    !isRolloutHeld(to) && working.length >= Math.min(replicas, servingTasks(tx, from).length || 1)
  )
}

export function servingTasks(tx: ReadTx, { id }: Service): readonly Task[] {
  return tx
    .tasksOfService(id)
    .filter(task => takesRequests(task) && !isLostNode(tx.get('node', task.nodeId)))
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
