import type { Task } from '../../../proto/index.ts'
import { isStopHeld } from '../../../services/task/shutdown.ts'
import { isStopped } from './slots.ts'
import type { LoopDeps, LeaderLoop } from '../../controller/loop.ts'
import type { LoopWriter, WriteWork } from '../../controller/writer.ts'
import { incrementCounter } from '../../metrics/instruments.ts'
import { Reconciler } from '../../controller/reconciler.ts'
import type { StoreChange, Tx } from '../../state/store/types.ts'
import {
  ackDeadlineMs,
  completeWithdrawal,
  lostDrainEndMs,
} from '../../../services/task/withdrawal.ts'
import { isLostNode } from '../../../services/node/node.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import { isDirty } from '../../../services/task/outdated.ts'
import { isDesired, isJobTask, isServing } from '../../../services/task/task.ts'
import { type StaleSenderFinder, staleSenderFinder } from '../../nodes/dispatcher/stale-hosts.ts'
import type { EndpointTableAcks } from './orchestrator.ts'
import { wasStoppedFirst } from '../../../services/task/stop-cause.ts'

const DEBOUNCE_MS = 2
const RECHECK_MS = 2_000

/**
 * Allows a stopping task to terminate once every node has removed it from its endpoint table, or
 * after a timeout. A surplus task also waits for hosts that serve without their daemon. This
 * depends only on the store and on the nodes' acknowledgements, so a new leader can continue it.
 */
export function withdrawal(deps: LoopDeps, tables: EndpointTableAcks): LeaderLoop {
  const { clock, registry, log } = deps
  const held = new Set<string>()

  const notice = (change: StoreChange): boolean => {
    if (change.kind === 'node') return held.size > 0
    if (change.kind !== 'task') return false
    const { before, after } = change
    if (after && isWaiting(after)) {
      held.add(after.id)
      return true
    }
    if (before) held.delete(before.id)
    return false
  }

  const pass = async (writer: LoopWriter): Promise<number | undefined> => {
    let dueMs = Infinity
    let stale: { readonly tx: Tx; readonly find: StaleSenderFinder } | undefined
    const work: WriteWork<string, Release> = {
      subject: id => ({ kind: 'task', id }),
      change: (tx, id) => {
        if (stale?.tx !== tx) stale = { tx, find: staleSenderFinder(tx) }
        return release(tx, id, tables, stale.find, clock.now())
      },
    }
    for await (const done of writer.write([...held], work))
      for (const { value } of done) {
        dueMs = Math.min(dueMs, value.dueMs ?? Infinity)
        if (value.released === undefined) continue
        const { leaving, serviceName, id } = value.released
        const unacknowledged = leaving?.unacknowledged ?? ''
        const result = unacknowledged === '' ? 'acknowledged' : 'timeout'
        incrementCounter(registry, 'skein_task_withdrawals_total', { result })
        if (unacknowledged !== '')
          log.warn('stopping task before all nodes have removed it from their endpoint tables', {
            task_id: id,
            service: serviceName,
            nodes: unacknowledged,
          })
      }
    return dueMs
  }

  const loop = new Reconciler(deps, {
    name: 'withdrawal',
    debounceMs: DEBOUNCE_MS,
    notice,
    scan: tx => {
      held.clear()
      for (const task of tx.list('task')) if (isWaiting(task)) held.add(task.id)
    },
    pass,
  })
  tables.onApplied(() => {
    if (held.size > 0) loop.trigger()
  })
  return loop
}

function isWaiting(task: Task): boolean {
  return isStopHeld(task) && !isStopped(task)
}

interface Release {
  readonly released?: Task
  /**
   * If the task is not yet allowed to terminate, the time at which the wait times out, in Unix
   * milliseconds.
   */
  readonly dueMs?: number | undefined
}

function release(
  tx: Tx,
  id: string,
  tables: EndpointTableAcks,
  findStaleSender: StaleSenderFinder,
  nowMs: number,
): Release {
  const task = tx.get('task', id)
  if (!task || !isWaiting(task)) return {}
  const isLost = isLostNode(tx.get('node', task.nodeId))
  // While the task is waiting for nodes to acknowledge the removal of its endpoints, it is enough
  // to find one connected node. The full list of nodes is only needed to report a timeout.
  const isOver = nowMs >= ackDeadlineMs(task, [{ name: '', isConnected: true }])
  const senders = isLost ? [] : tables.sendersTo(task, isOver)
  const after = completeWithdrawal(task, senders, isLost, nowMs)
  if (!after) return { dueMs: isLost ? lostDrainEndMs(task) : ackDeadlineMs(task, senders) }
  const staleHost = isLost ? undefined : findStaleSender(task)
  if (staleHost && task.leaving && isSurplus(tx, task)) {
    const unacknowledged = nodeName(staleHost)
    if (task.leaving.unacknowledged !== unacknowledged)
      tx.update('task', { ...task, leaving: { ...task.leaving, unacknowledged } })
    return { dueMs: nowMs + RECHECK_MS }
  }
  tx.update('task', after)
  return { released: after }
}

/**
 * Whether it is harmless to keep the task running: it has the current spec, the service is still
 * serving, and no other task is waiting for it to stop.
 */
function isSurplus(tx: Tx, task: Task): boolean {
  const service = tx.get('service', task.serviceId)
  if (!service || wasStoppedFirst(task) || isJobTask(task)) return false
  if (isDirty(task, service, tx.get('node', task.nodeId))) return false
  const desired = tx.tasksOfService(service.id).filter(isDesired)
  const isInSlot = ({ slot, nodeId }: Task): boolean =>
    slot === task.slot && (slot > 0 || nodeId === task.nodeId)
  return desired.some(isServing) && desired.filter(isInSlot).every(isServing)
}
