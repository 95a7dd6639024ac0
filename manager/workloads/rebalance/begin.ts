import type { PlannedMove, RebalanceResponse, Service, Task } from '../../../proto/index.ts'
import { isMoving } from '../../../services/task/shutdown.ts'
import { taskName } from '../../../services/task/task.ts'
import { isStopped } from '../orchestrator/slots.ts'
import { ClusterView } from '../../scheduler/cluster-view.ts'
import { Estimates } from '../../scheduler/estimates.ts'
import { explainOn } from '../../scheduler/explain.ts'
import { isDeployedFromFile } from '../../state/owner.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { type BalanceInput, type BalancePlan, planBalance } from './plan.ts'

/** Maximum number of task moves in a rebalancing plan that is shown to the user. */
const PLAN_MAX = 100

export interface RebalanceOptions {
  /** Services whose tasks may be moved. */
  readonly services: readonly Service[]
  /**
   * Maximum number of concurrent moves in the cluster. If 0, the cluster's setting is used, which
   * defaults to 1.
   */
  readonly maxMoves: number
  readonly nowMs: number
  readonly allows?: BalanceInput['allows']
}

/**
 * Plans the task moves that a rebalance would make now. Later moves may differ from the plan once
 * the first moves have finished.
 */
export function planMoves(tx: ReadTx, options: RebalanceOptions): RebalanceResponse {
  const { moves, staying } = plan(tx, options, PLAN_MAX)
  return { moves, staying, begun: 0, underWay: movingTasks(tx).map(moveOf) }
}

/**
 * Starts as many moves as the limit allows. Each move is recorded on its task and executed by the
 * orchestrator.
 */
export function beginMoves(tx: Tx, options: RebalanceOptions): RebalanceResponse {
  const moving = movingTasks(tx)
  const limit = options.maxMoves || tx.list('cluster')[0]?.spec?.rebalance?.maxMoves || 1
  const available = Math.max(0, limit - moving.length)
  const { moves, staying } = available === 0 ? NOTHING : plan(tx, options, available)
  const begun = moves.filter(move => isWithinService(tx, move, moves))
  for (const { taskId, toNodeId, reason } of begun) {
    const task = tx.get('task', taskId)
    const move = { nodeId: toNodeId, sinceMs: options.nowMs, reason, givenUp: '', volumeMove: '' }
    if (task) tx.update('task', { ...task, move })
  }
  return { moves: begun, staying, begun: begun.length, underWay: moving.map(moveOf) }
}

const NOTHING: BalancePlan = { moves: [], staying: [] }

function plan(
  tx: ReadTx,
  { services, nowMs, allows }: RebalanceOptions,
  limit: number,
): BalancePlan {
  const view = ClusterView.of(tx)
  const reports = tx.loads?.snapshot()
  return planBalance({
    nodes: tx.list('node'),
    services,
    tasks: tx.list('task'),
    limit,
    nowMs,
    estimates: reports && new Estimates(reports),
    allows,
    isFromFile: service => isDeployedFromFile(tx, service),
    fits: (task, nodeId) => {
      const probe = { ...task, id: `move/${task.id}`, nodeId }
      return explainOn(probe, view).nodes.some(verdict => verdict.fits)
    },
    placed: (task, nodeId) => {
      view.removeTask(task.id)
      view.putTask({ ...task, nodeId })
    },
  })
}

/** Whether the move can start without exceeding the service's limit on concurrent moves. */
function isWithinService(tx: ReadTx, move: PlannedMove, all: readonly PlannedMove[]): boolean {
  const serviceId = tx.get('task', move.taskId)?.serviceId ?? ''
  const limit = tx.get('service', serviceId)?.spec?.rebalance?.maxMoves ?? 0
  if (limit === 0) return true
  const earlier = all.slice(0, all.indexOf(move))
  const same = earlier.filter(({ taskId }) => tx.get('task', taskId)?.serviceId === serviceId)
  const moving = movingTasks(tx).filter(task => task.serviceId === serviceId)
  return same.length + moving.length < limit
}

/** Returns the tasks that are being moved to another node and have not stopped yet. */
export function movingTasks(tx: ReadTx): readonly Task[] {
  return tx.list('task').filter(task => isMoving(task) && !isStopped(task))
}

function moveOf(task: Task): PlannedMove {
  return {
    taskId: task.id,
    name: taskName(task),
    fromNodeId: task.nodeId,
    toNodeId: task.move?.nodeId ?? '',
    reason: task.move?.reason ?? '',
  }
}
