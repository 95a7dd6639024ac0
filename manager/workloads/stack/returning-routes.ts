// A deploy that moves a route may also move its previous service to another port. If the successor
// fails, that service has to fall back before the route can return.
// @see docs/design/handover.md#moved-routes
import { TaskState } from '../../../proto/index.ts'
import { routedPorts } from '../../../services/model/listening.ts'
import { isLostNode } from '../../../services/model/node.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import { isDesired, observedState } from '../../../services/model/task.ts'
import {
  isLastResort,
  mayFailRevision,
  mayReturn,
  WATCH_MS,
} from '../../../services/model/working-revision.ts'
import { watchLimitMs } from '../../../services/routes/moving.ts'
import type { RouteMove } from '../../nodes/routes/moves.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { servingTasks } from './retiring.ts'

/**
 * Whether a task of the previous service listens only on other ports. It would wait for the route's
 * port throughout the watch, although the successor may need it.
 */
export function hasLeftPort(tx: ReadTx, { from, route }: RouteMove): boolean {
  return tx
    .tasksOfService(from.id)
    .filter(isDesired)
    .some(({ status }) => {
      const { listeners, exposedPorts = [] } = status?.container ?? {}
      const open = listeners?.ports ?? []
      return (
        open.length > 0 &&
        !routedPorts([route.port], exposedPorts).some(port => open.includes(port))
      )
    })
}

/** Whether the successor is down in the last minute in which the previous service can fall back. */
export function isSuccessorOverdue(tx: ReadTx, move: RouteMove, nowMs: number): boolean {
  const lastMinuteMs = (watchLimitMs(move.from) ?? Infinity) - WATCH_MS
  return move.lastVersion > 0 && nowMs >= lastMinuteMs && servingTasks(tx, move.to).length === 0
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
