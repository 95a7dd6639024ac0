import { NodeState, type Service, type Task, TaskState, type Node } from '../../../proto/index.ts'
import { isDesired, observedState } from '../../../services/task/task.ts'
import { isUpdating } from '../../../services/release/update.ts'
import type { LoopDeps, LeaderLoop } from '../../controller/loop.ts'
import type { LoopWriter } from '../../controller/writer.ts'
import { incrementCounter } from '../../metrics/instruments.ts'
import { Reconciler } from '../../controller/reconciler.ts'
import type { StoreChange, ReadTx } from '../../state/store/types.ts'
import { beginMoves } from './begin.ts'
import { MoveDamper } from './damper.ts'
import { hasNewState } from '../../state/task-status.ts'

/** The cluster must be stable for this long before a task is moved. */
export const CALM_MS = 10_000
const DEBOUNCE_MS = 500

/**
 * Moves the tasks of services that have automatic rebalancing enabled (`rebalance: {auto: true}`).
 * It only acts while the cluster is stable: every node has been ready or DOWN for `CALM_MS`, no
 * task is starting or stopping, and no service is being updated.
 */
export function rebalancer(deps: LoopDeps): LeaderLoop {
  const { store, clock, registry, log } = deps
  let changedAtMs = clock.now()
  const damper = new MoveDamper(clock)

  const notice = (change: StoreChange): boolean => {
    const matters =
      change.kind === 'service' ||
      change.kind === 'cluster' ||
      (change.kind === 'node' && nodeMoved(change.before, change.after)) ||
      (change.kind === 'task' && hasNewState(change.before, change.after))
    if (matters) changedAtMs = clock.now()
    return matters
  }

  const pass = async (writer: LoopWriter): Promise<number | undefined> => {
    const due = store.view(tx => automatic(tx).length > 0 && isCalm(tx, clock.now()))
    if (!due) return undefined
    const calmAtMs = changedAtMs + CALM_MS
    if (clock.now() < calmAtMs) return calmAtMs
    const id = store.view(tx => tx.list('cluster')[0]?.id ?? '')
    const begun = await writer.one({ kind: 'cluster', id }, tx =>
      isCalm(tx, clock.now())
        ? beginMoves(tx, {
            services: automatic(tx),
            maxMoves: 0,
            nowMs: clock.now(),
            allows: (task, gain) => damper.allows(task, gain),
          })
        : undefined,
    )
    const moves = begun?.moves ?? []
    for (const { name, reason } of moves)
      log.info('moving task to rebalance the cluster', { task: name, reason })
    incrementCounter(registry, 'skein_rebalance_moves_total', {}, moves.length)
    return damper.passed(
      moves.flatMap(({ taskId }) => store.view(tx => tx.get('task', taskId)) ?? []),
    )
  }

  return new Reconciler(deps, {
    name: 'rebalancer',
    debounceMs: DEBOUNCE_MS,
    notice,
    reset: () => {
      changedAtMs = clock.now()
    },
    pass,
  })
}

/**
 * Returns the services that have automatic rebalancing enabled. A service's setting overrides the
 * cluster's.
 */
function automatic(tx: ReadTx): readonly Service[] {
  const cluster = tx.list('cluster')[0]?.spec?.rebalance?.auto ?? false
  return tx.list('service').filter(({ spec }) => spec?.rebalance?.auto ?? cluster)
}

function isCalm(tx: ReadTx, nowMs: number): boolean {
  const states = new Map(tx.list('node').map(({ id, status }) => [id, status?.state]))
  const { NODE_READY, DOWN } = NodeState
  return (
    [...states.values()].every(state => state === NODE_READY || state === DOWN) &&
    !tx.list('service').some(isUpdating) &&
    !tx
      .list('task')
      .some(task => states.get(task.nodeId) !== DOWN && isStartingOrStopping(task, nowMs))
  )
}

/**
 * Whether the task is starting or stopping. Tasks that are unschedulable or waiting for a restart
 * delay are excluded, because they may stay in that state indefinitely.
 */
function isStartingOrStopping(task: Task, nowMs: number): boolean {
  const state = observedState(task)
  if (!isDesired(task)) return state >= TaskState.ASSIGNED && state <= TaskState.RUNNING
  if (state >= TaskState.RUNNING || task.startAfterMs > nowMs) return false
  return state >= TaskState.ASSIGNED || !task.status?.error
}

function nodeMoved(before: Node | undefined, after: Node | undefined): boolean {
  return (
    before?.status?.state !== after?.status?.state ||
    before?.meta?.specVersion !== after?.meta?.specVersion ||
    before?.spec?.availability !== after?.spec?.availability
  )
}
