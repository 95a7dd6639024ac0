// A deploy that moves a route may also move its previous service to another port. If the successor
// fails, that service has to fall back before the route can return, which requires `depends_on`
// between the two.
// @see docs/design/handover.md#moved-routes
import { type Service, type Task, TaskState } from '../../../proto/index.ts'
import { routedPorts } from '../../../services/model/listening.ts'
import { isEngineUp, isLostNode } from '../../../services/model/node.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import { isFailure } from '../../../services/model/restart.ts'
import { isRolloutHeld } from '../../../services/model/rollout.ts'
import { appliedAtMs, isDesired, observedState } from '../../../services/model/task.ts'
import {
  isLastResort,
  mayFailRevision,
  mayReturn,
} from '../../../services/model/working-revision.ts'
import type { RouteMove } from '../../nodes/routes/moves.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { dependenciesOf, troubleFinder } from '../rollout/watch/dependencies.ts'
import { servingTasks } from './retiring.ts'

/** One crash can be chance, so the successor gets as long as the proxies hold a request. */
const RECOVERY_MS = 30_000
/** How long a new task may take to open the route's port after its other ports. */
const OPENING_MS = 30_000

/**
 * Whether a task of the previous service listens only on other ports. It would wait for the route's
 * port throughout the watch, although the successor may need it.
 */
export function hasLeftPort(tx: ReadTx, move: RouteMove): boolean {
  return tasksOnOtherPorts(tx, move).length > 0
}

/**
 * Whether the successor waits for the previous service, whose new task waits for the route's port.
 * Only the handover ends both waits.
 */
export function awaitEachOther(tx: ReadTx, move: RouteMove, nowMs: number): boolean {
  const { from, to, handedOver } = move
  if (!handedOver && !isRolloutHeld(to)) return false
  if (!dependenciesOf(tx, to).some(({ id }) => id === from.id)) return false
  const isUrgent = handedOver || servingTasks(tx, from).length === 0
  return tasksOnOtherPorts(tx, move).some(
    task => isUrgent || nowMs - appliedAtMs(task) >= OPENING_MS,
  )
}

function tasksOnOtherPorts(tx: ReadTx, { from, route, isSplit }: RouteMove): readonly Task[] {
  if (isSplit) return []
  return tx
    .tasksOfService(from.id)
    .filter(isDesired)
    .filter(({ status }) => {
      const { listeners, exposedPorts = [] } = status?.container ?? {}
      const open = listeners?.ports ?? []
      return (
        open.length > 0 &&
        !routedPorts([route.port], exposedPorts).some(port => open.includes(port))
      )
    })
}

/** Whether the service should have a serving task, and has none. */
export function isDown(tx: ReadTx, service: Service): boolean {
  return tx.tasksOfService(service.id).some(isDesired) && servingTasks(tx, service).length === 0
}

/**
 * Whether the successor has lost its last task to a fault, and has not served again in time. An
 * outage of its nodes or dependencies does not count.
 */
export function isSuccessorOverdue(tx: ReadTx, { to }: RouteMove, nowMs: number): boolean {
  if (!isDown(tx, to)) return false
  const tasks = tx.tasksOfService(to.id)
  const last = tasks
    .filter(({ status }) => status?.runningAtMs)
    .toSorted((a, b) => appliedAtMs(a) - appliedAtMs(b))
    .at(-1)
  if (!last || !(isFailure(last) || isLostNode(tx.get('node', last.nodeId)))) return false
  const nodes = [last, ...tasks.filter(isDesired)].map(({ nodeId }) => tx.get('node', nodeId))
  const sinceMs = nodes
    .map(node => node?.status?.sinceMs ?? 0)
    .concat(appliedAtMs(last), troubleFinder(tx, to, to.watch?.startedAtMs ?? 0)() ?? 0)
    .reduce((a, b) => Math.max(a, b))
  return nodes.some(isEngineUp) && nowMs >= sinceMs + RECOVERY_MS
}

/**
 * Fails the revision that has left the route's port.
 * @returns false if the revision that has the port cannot return
 */
export function recallRevision(tx: Tx, { from, to, lastVersion }: RouteMove): boolean {
  if (isLastResort(from)) return true
  const service = tx.get('service', from.id)
  if (service?.watch?.workingVersion !== lastVersion) return false
  if (!mayReturn(service) || !mayFailRevision(service)) return false
  if (service.watch.failedSuccessor === '')
    tx.update('service', { ...service, watch: { ...service.watch, failedSuccessor: nameOf(to) } })
  return true
}

/** A task that has left the port would receive the requests on the port of another route. */
export function canServeAgain(tx: ReadTx, { from, route, lastVersion }: RouteMove): boolean {
  if (lastVersion === 0) return true
  return tx
    .tasksOfService(from.id)
    .filter(task => observedState(task) === TaskState.RUNNING)
    .filter(({ nodeId }) => !isLostNode(tx.get('node', nodeId)))
    .every(({ routePorts }) => routePorts.length === 0 || routePorts.includes(route.port))
}
