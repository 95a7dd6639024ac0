import { equal } from '../../../runtime/equal.ts'
import {
  type Node,
  NodeState,
  type Resources,
  RestartCondition,
  type Service,
  type Task,
  TaskState,
} from '../../../proto/index.ts'
import { hasExclusiveVolume } from '../../../services/model/fencing.ts'
import { drainWaitMs, exclusiveReason } from '../../../services/model/task-shutdown.ts'
import { effectiveService } from '../../../services/model/rollout.ts'
import { byAge, isDesired, observedState } from '../../../services/model/task.ts'
import { heldBy } from '../../../services/resource/demand.ts'
import { fits, NO_RESOURCES, subtractResources } from '../../../services/resource/resource.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { LoopDeps, LeaderLoop } from '../../loops/loop.ts'
import type { WriteWork } from '../../loops/writer.ts'
import { Reconciler } from '../../loops/reconciler.ts'
import type { TransactionSize } from '../../state/store/batch.ts'
import type { StoreChange, Tx } from '../../state/store/types.ts'
import { meetsOwnConstraints } from '../../../services/model/task-constraints.ts'
import { beginWithdrawal } from '../../../services/model/task-withdrawal.ts'
import { acceptsTasks } from '../../../services/model/node.ts'
import { statusIn } from '../../state/task-status.ts'
import { boundPortProblem } from '../../../services/net/reserved-ports.ts'

const REJECTION = 'task rejected by constraint enforcer'
const UNFIT = 'assigned node no longer meets constraints'

/** Stopping tasks and job tasks are marked ORPHANED once their node has been DOWN for this long. */
export const ORPHAN_AFTER_MS = 24 * 3_600_000

/**
 * Returns the tasks that are no longer allowed to run on a node after the node has changed. Tasks
 * are checked, oldest first, against their own revision's constraints and the node's remaining
 * capacity. Only active, ready nodes are checked, because drained nodes are emptied anyway.
 */
export function violators(
  node: Node,
  tasks: readonly Task[],
  serviceOf: (id: string) => Service | undefined,
): readonly Task[] {
  if (!acceptsTasks(node)) return []
  const found: Task[] = []
  let left: Resources = node.description?.resources ?? NO_RESOURCES
  for (const task of tasks.toSorted(byAge)) {
    if (!isWithAgent(task) || !isDesired(task)) continue
    const need = heldBy(task)
    const service = serviceOf(task.serviceId)
    const fitsService =
      !service || meetsOwnConstraints(task, effectiveService(service, task.slot), node)
    if (!fitsService || !fits(need, left)) found.push(task)
    else if (boundPortProblem(task, node) !== undefined) found.push(task)
    else left = subtractResources(left, need)
  }
  return found
}

/**
 * Returns the tasks that are given up, because their node has been removed or has been DOWN for a
 * day. A task that has not been replaced is kept for as long as its node exists, unless it belongs
 * to a job, whose run has to end.
 */
export function orphans(
  node: Node | undefined,
  tasks: readonly Task[],
  nowMs: number,
): readonly Task[] {
  if (node === undefined) return tasks.filter(isWithAgent)
  const { state, sinceMs = nowMs } = node.status ?? {}
  if (state !== NodeState.DOWN || nowMs - sinceMs < ORPHAN_AFTER_MS) return []
  return tasks.filter(task => isWithAgent(task) && task.desiredState > TaskState.RUNNING)
}

function isWithAgent(task: Task): boolean {
  const state = observedState(task)
  return state >= TaskState.ASSIGNED && state <= TaskState.RUNNING
}

/**
 * Whenever a node changes, handles orphaned tasks and tasks that are no longer allowed to run on
 * their node (see `orphans` and `violators`).
 */
export function nodeEnforcer(deps: LoopDeps): LeaderLoop {
  const { clock } = deps
  const dirty = new Set<string>()
  const downtime = new DowntimeTracker(clock)

  const notice = (change: StoreChange): boolean => {
    if (change.kind !== 'node') return false
    const { before, after } = change
    if (before && !after) downtime.forget(before.id)
    const same =
      before !== undefined &&
      after !== undefined &&
      before.status?.state === after.status?.state &&
      before.meta?.specVersion === after.meta?.specVersion &&
      before.role === after.role &&
      equal(before.spec, after.spec) &&
      equal(before.description, after.description)
    if (same) return false
    dirty.add((after ?? before)?.id ?? '')
    return true
  }

  const work: WriteWork<string, boolean> = {
    subject: id => ({ kind: 'node', id }),
    change: (tx, id, load) => enforce(tx, id, downtime, load),
  }

  const loop = new Reconciler(deps, {
    name: 'node-enforcer',
    debounceMs: 10,
    notice,
    scan: tx => {
      for (const task of tx.list('task')) if (task.nodeId !== '') dirty.add(task.nodeId)
    },
    pass: async (writer): Promise<undefined> => {
      await writer.drain(dirty, work, (id, isComplete) => {
        if (!isComplete) dirty.add(id)
      })
      if (dirty.size > 0) loop.trigger()
    },
  })
  return loop
}

/**
 * Measures how long nodes have been DOWN, using this leader's monotonic clock. With the wall clock
 * alone, the tasks of a restarting node would be orphaned if the leader's clock jumped forward or
 * the whole cluster had been off for a long time.
 */
class DowntimeTracker {
  readonly clock: Clock
  readonly #seen = new Map<string, { readonly sinceMs: number; readonly seenMs: number }>()

  constructor(clock: Clock) {
    this.clock = clock
  }

  /**
   * Returns the effective current time for the node's orphan timeout. Only downtime that this
   * leader has observed is counted, and the result is never later than the wall clock.
   */
  nowFor(node: Node | undefined): number {
    const nowMs = this.clock.now()
    if (node?.status?.state !== NodeState.DOWN) {
      if (node) this.#seen.delete(node.id)
      return nowMs
    }
    const { sinceMs } = node.status
    const known = this.#seen.get(node.id)
    const seen = known?.sinceMs === sinceMs ? known : { sinceMs, seenMs: this.clock.monotonic() }
    this.#seen.set(node.id, seen)
    return Math.min(nowMs, sinceMs + this.clock.monotonic() - seen.seenMs)
  }

  forget(nodeId: string): void {
    this.#seen.delete(nodeId)
  }
}

/** Stops as many tasks as fit into the transaction. Returns whether all tasks were handled. */
function enforce(
  tx: Tx,
  nodeId: string,
  downtime: DowntimeTracker,
  load: TransactionSize,
): boolean {
  const node = tx.get('node', nodeId)
  const tasks = tx.tasksOnNode(nodeId)
  const nowMs = downtime.clock.now()
  for (const task of orphans(node, tasks, downtime.nowFor(node))) {
    if (load.isFull) return false
    const message = node
      ? "the task's node has been down for 24 hours"
      : 'the node this task was on has been removed'
    tx.update('task', { ...task, status: statusIn(task, TaskState.ORPHANED, message, nowMs) })
  }
  if (!node) return true
  for (const task of violators(node, tasks, id => tx.get('service', id))) {
    if (load.isFull) return false
    const spec = tx.get('service', task.serviceId)?.spec ?? null
    if (hasExclusiveVolume(task) || exclusiveReason(spec) !== '') {
      // Shut the task down and wait for its agent to report the result. The replacement must not
      // use exclusive resources until then, and a job task may have completed in the meantime.
      const isReplaced = task.spec?.restart?.condition !== RestartCondition.NONE
      const how = { nowMs, waitMs: drainWaitMs(task, spec), isLost: false }
      const stopFirst = isReplaced ? UNFIT : ''
      tx.update('task', beginWithdrawal(task, TaskState.SHUTDOWN, { ...how, stopFirst }))
      continue
    }
    const status = statusIn(task, TaskState.REJECTED, REJECTION, nowMs, UNFIT)
    tx.update('task', { ...task, status })
  }
  return true
}
