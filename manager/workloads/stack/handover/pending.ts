// Finds the ports and routes that have yet to pass to a successor, for which its deploy waits.
// @see docs/design/handover.md#when-a-deploy-ends
import type { Service, Task } from '../../../../proto/index.ts'
import { listenLimitMs, listens, silenceText } from '../../../../services/task/listening.ts'
import { publishedTargets } from '../../../../services/routes/address.ts'
import { type TrafficHandover, trafficHandovers } from '../../../routes/handovers.ts'
import { pendingMoves } from '../../../routes/moves.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { servingTasks } from './readiness.ts'

/** Returns a test for the services that do not yet serve a port or route which passes to them. */
export function isPendingSuccessor(tx: ReadTx): (service: Service) => boolean {
  const handovers = [
    ...trafficHandovers(tx).filter(each => !isUnused(tx, each)),
    ...pendingMoves(tx).filter(({ isUndone }) => !isUndone),
  ]
  const ids = new Set(handovers.map(({ to }) => to.id))
  return service => ids.has(service.id) || hasClosedPassedPort(tx, service)
}

/** An old holder that stops first is deleted, so the new tasks record which ports used to work. */
function hasClosedPassedPort(tx: ReadTx, service: Service): boolean {
  if (service.previousSpec || service.updateStatus || !service.endpoint?.ports.length) return false
  return servingTasks(tx, service).some(task => task.portWait?.retargeted.length && !listens(task))
}

export interface Takeover {
  /** Why it has failed, if it has. */
  readonly failure: string | undefined
}

/**
 * A successor has as long to open its ports as the new task of an update.
 * @returns undefined if it has no task that could take over, as when it is scaled to 0
 */
export function takeoverBy(tx: ReadTx, successor: Service, nowMs: number): Takeover | undefined {
  const tasks = servingTasks(tx, successor)
  if (tasks.length === 0) return undefined
  const isOverdue = ({ status, portWait }: Task): boolean => {
    // A task that does not listen has become RUNNING only at the end of its own wait.
    const startedAtMs = (status?.runningAtMs || nowMs) - (portWait?.limitMs ?? 0)
    return nowMs - startedAtMs >= listenLimitMs(successor)
  }
  const silent = tasks.find(task => !listens(task) && isOverdue(task))
  return { failure: silent && `cannot take over its ports or routes: ${silenceText(silent)}` }
}

/** Many services publish ports that they never open, and their successors need not either. */
function isUnused(tx: ReadTx, { from, to, routes, ports }: TrafficHandover): boolean {
  if (routes.length > 0 || servingTasks(tx, to).every(listens)) return false
  const targets = publishedTargets(ports)
  const reports = tx.tasksOfService(from.id).flatMap(it => it.status?.container?.listeners ?? [])
  // A task that serves only ports which its spec no longer declares does not report its listeners.
  if (reports.length === 0) return servingTasks(tx, from).length === 0
  return !reports.some(({ ports: open }) => targets.some(port => open.includes(port)))
}
