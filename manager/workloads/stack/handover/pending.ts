// Finds the ports and routes that have yet to pass to a successor, for which its deploy waits.
// @see docs/design/handover.md#when-a-deploy-ends
import type { Service, Task } from '../../../../proto/index.ts'
import { listenLimitMs, listens, silenceText } from '../../../../services/model/listening.ts'
import { publishedTargets } from '../../../../services/routes/address.ts'
import { type TrafficHandover, trafficHandovers } from '../../../nodes/routes/handovers.ts'
import { pendingMoves } from '../../../nodes/routes/moves.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { servingTasks } from './readiness.ts'

/** Returns the IDs of the services whose ports or routes another service is still serving. */
export function pendingSuccessors(tx: ReadTx): ReadonlySet<string> {
  const handovers = [
    ...trafficHandovers(tx).filter(each => !isUnused(tx, each)),
    ...pendingMoves(tx).filter(({ isUndone }) => !isUndone),
  ]
  return new Set(handovers.map(({ to }) => to.id))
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
  return tx
    .tasksOfService(from.id)
    .every(
      ({ status }) => !targets.some(port => status?.container?.listeners?.ports.includes(port)),
    )
}
