import { equal } from '../../../runtime/equal.ts'
import {
  type Node,
  NodeState,
  RestartCondition,
  type Task,
  TaskState,
} from '../../../proto/index.ts'
import { hasExclusiveVolume } from '../../../services/data/fencing.ts'
import { isStandalone, holdsResources } from '../../../services/task/task.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { LoopDeps, LeaderLoop } from '../../controller/loop.ts'
import type { WriteWork } from '../../controller/writer.ts'
import { Reconciler } from '../../controller/reconciler.ts'
import type { TransactionSize } from '../../state/store/batch.ts'
import type { StoreChange, Tx } from '../../state/store/types.ts'
import { stopTogether } from '../../gate/stop.ts'
import { statusIn } from '../../state/task-status.ts'
import { unfitOn } from './unfit.ts'
import { mayStillWrite } from '../../data/unfenced.ts'

const REJECTION = 'task rejected by constraint enforcer'
const UNFIT = 'assigned node no longer meets constraints'

/** Stopping tasks and job tasks are marked ORPHANED once their node has been DOWN for this long. */
export const ORPHAN_AFTER_MS = 24 * 3_600_000

/**
 * Returns the tasks that are given up, because their node has been removed or has been DOWN for a
 * day. A task that has not been replaced is kept for as long as its node exists, unless it belongs
 * to a job, whose run has to end.
 * @param holdsStorage whether a task must be kept because it keeps a second writer from starting
 */
export function orphans(
  node: Node | undefined,
  tasks: readonly Task[],
  nowMs: number,
  holdsStorage: (task: Task) => boolean = () => false,
): readonly Task[] {
  if (node === undefined) return tasks.filter(holdsResources)
  const { state, sinceMs = nowMs } = node.status ?? {}
  if (state !== NodeState.DOWN || nowMs - sinceMs < ORPHAN_AFTER_MS) return []
  return tasks.filter(
    task => holdsResources(task) && task.desiredState > TaskState.RUNNING && !holdsStorage(task),
  )
}

/**
 * Whenever a node changes, gives up its orphaned tasks and stops the standalone containers that
 * it may no longer run. The orchestrator replaces such tasks of services.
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
  for (const task of orphans(node, tasks, downtime.nowFor(node), each => mayStillWrite(tx, each))) {
    if (load.isFull) return false
    const message = node
      ? "the task's node has been down for 24 hours"
      : 'the node this task was on has been removed'
    tx.update('task', { ...task, status: statusIn(task, TaskState.ORPHANED, message, nowMs) })
  }
  if (!tasks.some(isStandalone)) return true
  for (const task of unfitOn(tx, nodeId).filter(isStandalone)) {
    if (load.isFull) return false
    if (hasExclusiveVolume(task)) {
      // The volume is in use until the agent reports that the container has stopped.
      const stopFirst = task.spec?.restart?.condition === RestartCondition.NONE ? undefined : UNFIT
      stopTogether(tx, [task], () => ({ cause: 'unfit', stopFirst }), { nowMs })
      continue
    }
    const status = statusIn(task, TaskState.REJECTED, REJECTION, nowMs, UNFIT)
    tx.update('task', { ...task, status })
  }
  return true
}
