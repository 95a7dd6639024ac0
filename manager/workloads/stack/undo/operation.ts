// The adapter for a rollback with data, which is a data operation that is stored in
// `Checkpoint.restore`. Its source is the checkpoint's local copies, so nothing has to be staged.
// @see docs/design/checkpoints.md#rolling-back-with-data
import { type CheckpointOrder, type Task, v1 } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { newId } from '../../../../runtime/random.ts'
import { isLostNode } from '../../../../services/node/node.ts'
import { nameOf, nodeNameOf } from '../../../../services/kinds/object-names.ts'
import { holdsResources, isRunnable, taskName } from '../../../../services/task/task.ts'
import type {
  DataOperation,
  NodeWork,
  OperationMember,
  OperationPhase,
  OperationRecord,
  OperationWait,
} from '../../../data/operation/operation.ts'
import { POLICIES } from '../../../data/operation/policy.ts'
import { type NodeLoopDeps, orderNode } from '../../../data/volumes/node-orders.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { checkpointOrders, nodesObstacle, onNodeError } from '../../../data/checkpoints/orders.ts'
import { updateCheckpoint } from '../../../data/checkpoints/records.ts'
import {
  recordAbandoned,
  recordExchanged,
  type Restoring,
  updateRestore,
  withSourcesOf,
} from '../../../data/checkpoints/restore.ts'
import { areHeld, dataObstacle, holdVolumes, isOfStack } from '../../../data/checkpoints/targets.ts'
import { type RestoreCode, resumeStack } from './finish.ts'

const { Phase } = v1.CheckpointRestore
const { Step } = v1.CheckpointOrder

export interface RollbackDeps extends NodeLoopDeps {
  readonly restoreCode: RestoreCode
}

export function rollbackOperations(deps: RollbackDeps, tx: ReadTx): readonly DataOperation[] {
  return rollbacksIn(tx).map(each => operationOf(deps, tx, each))
}

/** Ends a rollback that has changed nothing. Otherwise, makes the nodes undo their exchanges. */
export function abortRollback(tx: Tx, restoring: Restoring, nowMs: number, error: string): void {
  const { checkpoint, restore } = restoring
  if (restore.phase === Phase.STOPPING) abandon(tx, restoring, nowMs, error)
  else if (restore.phase === Phase.EXCHANGING) {
    const failed = { ...restoring, checkpoint: { ...checkpoint, error } }
    updateRestore(tx, failed, { phase: Phase.REVERTING, problem: '' })
  }
}

function abandon(tx: Tx, restoring: Restoring, nowMs: number, error: string): void {
  recordAbandoned(tx, restoring, error)
  resumeStack(tx, restoring, nowMs)
}

function rollbacksIn(tx: ReadTx): readonly Restoring[] {
  return tx
    .list('stack')
    .flatMap(stack =>
      stack.checkpoints.flatMap(checkpoint =>
        checkpoint.restore ? { stack, checkpoint, restore: checkpoint.restore } : [],
      ),
    )
}

function operationOf(deps: RollbackDeps, tx: ReadTx, restoring: Restoring): DataOperation {
  const { stack, restore } = restoring
  const phase = phaseOf(restoring)
  const nodeIds = [...new Set(restore.targets.map(({ nodeId }) => nodeId))]
  return {
    id: restore.setAsideId,
    subject: { kind: 'stack', id: stack.id },
    policy: POLICIES.rollback,
    phase,
    members: nodeIds.filter(id => tx.get('node', id)).map(id => memberOf(deps, restoring, id)),
    isHeld: areHeld(tx, restore.targets),
    obstacle: obstacleOf(tx, restoring),
    wait: phase === 'stopping' ? exchangeWait(tx, restoring) : undefined,
    reportedWait: restore.problem,
    record: recordOf(deps, restoring),
  }
}

function phaseOf({ restore }: Restoring): OperationPhase {
  if (restore.phase === Phase.STOPPING) return 'stopping'
  return restore.phase === Phase.EXCHANGING ? 'swapping' : 'undoing'
}

function memberOf(deps: RollbackDeps, restoring: Restoring, nodeId: string): OperationMember {
  const { store } = deps
  const { stack, checkpoint, restore } = restoring
  const data = withSourcesOf(checkpoint, restore.targets).filter(each => each.nodeId === nodeId)
  const send =
    (step: CheckpointOrder['step']): NodeWork =>
    async ({ signal }) => {
      try {
        for (const order of store.view(tx => checkpointOrders(tx, step, data)).values())
          await orderNode(deps, nodeId, order, signal)
        return {}
      } catch (cause) {
        const { code, message } = store.view(tx => onNodeError(tx, nodeId, cause))
        throw new StatusError(code, store.view(tx => nodesObstacle(tx, data)) || message, { cause })
      }
    }
  return {
    id: `${restore.setAsideId}/${nodeId}`,
    subject: { kind: 'stack', id: stack.id },
    logFields: { stack: nameOf(stack), node: nodeId },
    source: { swap: send(Step.EXCHANGE), undo: send(Step.REVERT) },
    // The request has stopped the whole stack, and exchangeWait() waits for its tasks.
    users: [],
  }
}

function obstacleOf(tx: ReadTx, { stack, checkpoint, restore }: Restoring): string {
  const { phase, targets } = restore
  if (phase === Phase.STOPPING) {
    const lost = targets.filter(({ nodeId }) => isLostNode(tx.get('node', nodeId)))
    return dataObstacle(tx, stack, checkpoint) || nodesObstacle(tx, lost)
  }
  const isRemoved = targets.some(({ nodeId }) => !tx.get('node', nodeId))
  return isRemoved ? 'a node that had some of the data was removed' : ''
}

function exchangeWait(tx: ReadTx, restoring: Restoring): OperationWait | undefined {
  // Nodes are briefly unavailable after a change of leader, or while their daemon restarts.
  const absence = nodesObstacle(tx, restoring.restore.targets)
  if (absence !== '') return { text: absence }
  const task = runningTask(tx, restoring)
  if (!task) return undefined
  const where = task.nodeId && ` on node ${nodeNameOf(tx, task.nodeId)}`
  return { text: `waiting for ${taskName(task)}${where} to stop` }
}

/**
 * A task on a lost node may still be running, and may reach the restored database. But waiting for
 * it would keep the site down for as long as any node is, although that node has none of the data.
 */
function runningTask(tx: ReadTx, { stack, checkpoint }: Restoring): Task | undefined {
  const { serviceId } = checkpoint
  const tasks = serviceId ? tx.tasksOfService(serviceId) : tx.list('task')
  return tasks.find(
    task =>
      isOfStack(task, nameOf(stack)) &&
      !task.oneOffSource &&
      (isRunnable(task) || holdsResources(task)) &&
      !(task.nodeId !== '' && isLostNode(tx.get('node', task.nodeId))),
  )
}

function recordOf(deps: RollbackDeps, restoring: Restoring): OperationRecord {
  const { clock, random, restoreCode } = deps
  const { stack, checkpoint, restore } = restoring
  const context = () => ({ nowMs: clock.now(), newId: (): string => newId(random) })
  return {
    reread(tx) {
      const now = rollbacksIn(tx).find(each => each.restore.setAsideId === restore.setAsideId)
      return now && operationOf(deps, tx, now)
    },
    report: (tx, { text }) => updateRestore(tx, restoring, { problem: text }),
    stop: tx => holdVolumes(tx, nameOf(stack), restore.targets, context()),
    beginSwap: tx => updateRestore(tx, restoring, { phase: Phase.EXCHANGING, problem: '' }),
    commit(tx) {
      const setAside = recordExchanged(tx, restoring, context())
      updateCheckpoint(tx, stack.id, { ...setAside, nextRevision: restoreCode(tx, restoring) })
    },
    abort: (tx, error) => abortRollback(tx, restoring, clock.now(), error),
    endUndo: tx => abandon(tx, restoring, clock.now(), checkpoint.error),
  }
}
